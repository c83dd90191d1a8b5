#include "actors/http/intake.hpp"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include <netdb.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/http/exchange.hpp"
#include "actors/http/request_head.hpp"
#include "net/log.hpp"
#include "net/transport/descriptors.hpp"
#include "net/transport/endpoint.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::http {

using net::tls_io;
using net::tls_step;

namespace {

/// For a client that still sends when it is refused: it would lose the answer if the connection
/// were closed at once.
constexpr std::chrono::seconds leave_patience{1};
constexpr std::size_t max_thrown_away = std::size_t{2} << 20;

/// What the kernel keeps for a client that does not read: it would take megabytes for each.
constexpr int unread_bytes = 64 << 10;

/// How long nobody is let in when there are no descriptors.
constexpr std::chrono::milliseconds accept_pause{100};

/// The address of this machine that the client has called.
std::string called_address(int fd) {
  sockaddr_storage here{};
  socklen_t size = sizeof(here);
  char text[NI_MAXHOST] = "";
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&here), &size) != 0
      || ::getnameinfo(reinterpret_cast<sockaddr*>(&here), size, text, sizeof(text), nullptr, 0,
                       NI_NUMERICHOST)
           != 0)
    return {};
  constexpr std::string_view mapped = "::ffff:";
  const std::string_view all{text};
  return std::string{all.starts_with(mapped) ? all.substr(mapped.size()) : all};
}

bool has_name(X509* certificate, const std::string& host) {
  return certificate != nullptr
         && (::X509_check_host(certificate, host.data(), host.size(),
                               X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr)
               == 1
             || ::X509_check_ip_asc(certificate, host.c_str(), 0) == 1);
}

} // namespace

intake::intake(intake_options options) : options_(std::move(options)) {
  bell_ = net::channel{net::above_standard(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))};
  if (bell_.fd() < 0)
    throw std::system_error{errno, std::generic_category(), "no descriptor is left for HTTP"};
  thread_ = net::quiet_thread([this] {
    ::pthread_setname_np(::pthread_self(), "paxtor.http");
    run();
  });
}

intake::~intake() {
  stopping_ = true;
  const std::uint64_t one = 1;
  [[maybe_unused]] const auto written = ::write(bell_.fd(), &one, sizeof(one));
  thread_.join();
}

int intake::wait_ms(clock::time_point now) const {
  auto first = accept_from_ > now ? accept_from_ : clock::time_point::max();
  for (const auto& one : clients_)
    first = std::min(first, one.until);
  if (first == clock::time_point::max())
    return -1;
  return static_cast<int>(
    std::max<std::int64_t>(std::chrono::ceil<std::chrono::milliseconds>(first - now).count(), 0));
}

void intake::run() {
  std::vector<pollfd> waits;
  while (!stopping_) {
    const auto accepts = clock::now() >= accept_from_;
    waits.clear();
    waits.push_back({bell_.fd(), POLLIN, 0});
    waits.push_back({accepts ? options_.listener.fd() : -1, POLLIN, 0});
    for (const auto& one : clients_)
      waits.push_back({one.by.fd(), static_cast<short>(one.wants_write ? POLLOUT : POLLIN), 0});
    ::poll(waits.data(), waits.size(), wait_ms(clock::now()));
    const auto now = clock::now();
    std::vector<client> still;
    for (std::size_t i = 0; i < clients_.size(); ++i) {
      const auto over = waits[2 + i].revents != 0 && advance(clients_[i]);
      if (!over && now < clients_[i].until)
        still.push_back(std::move(clients_[i]));
    }
    clients_ = std::move(still);
    if (waits[1].revents != 0)
      accept_some(now);
  }
}

void intake::accept_some(clock::time_point now) {
  // Then the others have their turn.
  for (std::size_t i = 0; i < max_clients; ++i) {
    const auto fd = net::above_standard(
      ::accept4(options_.listener.fd(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM))
      accept_from_ = now + accept_pause;
    if (fd < 0)
      return;
    net::prepare(fd);
    ::setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &unread_bytes, sizeof(unread_bytes));
    client made{net::channel{fd}, now + head_patience};
    if (options_.tls) {
      std::string news;
      made.by.tls = net::make_tls_session(options_.tls->context(news), fd, true);
      made.greets = true;
      if (!news.empty())
        net::log(net::level::warn, news);
      if (!made.by.tls)
        continue;
    }
    if (clients_.size() >= max_clients)
      clients_.erase(clients_.begin());
    clients_.push_back(std::move(made));
  }
}

bool intake::advance(client& one) {
  if (one.greets) {
    std::string ignored;
    const auto step = net::tls_handshake(one.by.tls.get(), ignored);
    one.wants_write = step == tls_step::want_write;
    if (step != tls_step::done)
      return step == tls_step::failed;
    one.greets = false;
  }
  for (char bytes[4096];;) {
    std::size_t moved = 0;
    const auto outcome = one.by.receive(bytes, sizeof(bytes), moved);
    if (outcome != tls_io::moved)
      return outcome == tls_io::closed;
    if (one.leaves) {
      one.thrown_away += moved;
      if (one.thrown_away > max_thrown_away)
        return true;
      continue;
    }
    const auto from = std::max(one.text.size(), head_end.size()) - head_end.size();
    one.text.append(bytes, moved);
    const auto end = one.text.find(head_end, from);
    if (end != std::string::npos)
      one.text.resize(end + head_end.size());
    if (one.text.size() > max_head_bytes)
      one.text.resize(max_head_bytes);
    else if (end == std::string::npos)
      continue;
    if (judge(one))
      return true;
  }
}

bool intake::judge(client& one) {
  const auto head = read_head(one.text);
  if (head.status != 0) {
    say(one, refusal(head.status, head.problem));
    return false;
  }
  if (!is_ours(one, head.host)) {
    say(one, refusal(421, "this node is not '" + head.host
                            + "': call it localhost, by the address that it listens on, or by a "
                              "name that its certificate has"));
    return false;
  }
  arrival what{std::move(one.by), head.text};
  if (options_.take(what))
    return true;
  one.by = std::move(what.by);
  // Whoever watches the process would end it for being busy.
  say(one, head.text.starts_with("GET /livez ") || head.text.starts_with("HEAD /livez ")
             ? is_live()
             : refusal(503, "too many requests are being answered: try again in a second"));
  return false;
}

bool intake::is_ours(const client& one, const std::string& host) const {
  return net::is_loopback(host) || host == options_.host || host == called_address(one.by.fd())
         || (one.by.tls && has_name(::SSL_get_certificate(one.by.tls.get()), host));
}

void intake::say(client& one, const reply& what) {
  auto text = "HTTP/1.1 " + std::to_string(what.status) + " \r\n";
  const auto add = [&text](std::string_view name, std::string_view value) {
    text.append(name).append(": ").append(value).append("\r\n");
  };
  for (const auto& [name, value] : usual_headers)
    add(name, value);
  add("Date", date_now());
  if (what.status == 405)
    add("Allow", "GET, HEAD");
  add("Connection", "close");
  add("Content-Type", what.type);
  add("Content-Length", std::to_string(what.body.size()));
  text += "\r\n" + what.body;
  // The first that is sent, and little: the socket takes it at once.
  std::size_t ignored = 0;
  [[maybe_unused]] const auto sent = one.by.transmit(text.data(), text.size(), ignored);
  if (one.by.tls)
    ::SSL_shutdown(one.by.tls.get());
  ::shutdown(one.by.fd(), SHUT_WR);
  one.leaves = true;
  one.until = clock::now() + leave_patience;
}

} // namespace paxtor::http
