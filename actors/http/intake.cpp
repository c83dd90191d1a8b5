#include "actors/http/intake.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <openssl/x509v3.h>
#include <strings.h>
#include <sys/socket.h>

#include "actors/http/exchange.hpp"
#include "actors/http/request_head.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/descriptors.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::http {

using net::tls_io;
using net::tls_step;

namespace {

/// What the kernel keeps for a client that does not read: it would take megabytes for each.
constexpr int unread_bytes = 64 << 10;

/// How long nobody is let in when there are no descriptors.
constexpr std::chrono::milliseconds accept_pause{100};

/// The address of this machine that the client has called.
std::string called_address(int fd) {
  constexpr std::string_view mapped = "::ffff:";
  const auto host = net::local_address(fd).host();
  return host.starts_with(mapped) ? host.substr(mapped.size()) : host;
}

bool has_name(X509* certificate, const std::string& host) {
  return certificate != nullptr
         && (::X509_check_host(certificate, host.data(), host.size(),
                               X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr)
               == 1
             || ::X509_check_ip_asc(certificate, host.c_str(), 0) == 1);
}

/// Reads once, so that an endless sender keeps no other client waiting, and below TLS, so that it
/// costs little. True: the connection has ended.
bool discard_input(int fd) {
  char bytes[64 << 10];
  const auto size = ::recv(fd, bytes, sizeof(bytes), 0);
  return size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR);
}

} // namespace

intake::intake(intake_options options) : options_(std::move(options)) {
  loop_.post([this] {
    incoming_.emplace(loop_, options_.listener.fd(), [this] { accept_some(); });
    pause_.emplace(loop_, [this] { incoming_->wait_for({.read = true}); });
  });
  loop_.start("paxtor.http");
}

intake::~intake() {
  loop_.stop([this] {
    clients_.clear();
    incoming_.reset();
    pause_.reset();
  });
}

void intake::serve(std::list<client>::iterator one) {
  if (advance(*one)) {
    clients_.erase(one);
    return;
  }
  if (!one->socket)
    one->socket.emplace(loop_, one->by.fd(), [this, one] { serve(one); });
  one->socket->wait_for({.read = !one->wants_write, .write = one->wants_write});
}

void intake::on_deadline(std::list<client>::iterator late) {
  // A browser connects ahead of time, and would take an answer for that of its next request.
  if (late->leaves || late->text.empty()) {
    clients_.erase(late);
    return;
  }
  const auto asked = read_head(late->text).parsed;
  const std::string advice = !late->head              ? "end the headers with an empty line"
                             : late->head->is_chunked ? "end the body with a chunk of size 0"
                                                      : "send all bytes of its 'Content-Length'";
  say(*late, asked,
      refusal(asked, 408,
              "the request was not complete within " + std::to_string(head_patience.count())
                + " s: send it faster, and " + advice));
}

void intake::accept_some() {
  // Then the others have their turn.
  for (std::size_t i = 0; i < max_clients; ++i) {
    const auto fd = net::above_standard(
      ::accept4(options_.listener.fd(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)) {
      incoming_->wait_for({});
      pause_->set(clock::now() + accept_pause);
    }
    if (fd < 0)
      return;
    net::prepare(fd);
    ::setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &unread_bytes, sizeof(unread_bytes));
    net::channel socket{fd};
    if (options_.tls) {
      std::string news; // The node's connector logs the same.
      socket.tls = net::make_tls_session(options_.tls->context(news).get(), fd, true);
      if (!socket.tls)
        continue;
    }
    if (clients_.size() >= max_clients)
      clients_.pop_front();
    const auto made = clients_.emplace(clients_.end());
    made->greets = socket.tls != nullptr;
    made->by = std::move(socket);
    made->deadline.emplace(loop_, [this, made] { on_deadline(made); });
    made->deadline->set(clock::now() + head_patience);
    // At once: the next flood may come before the loop has looked at it.
    serve(made);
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
  for (char bytes[4096]; !one.leaves;) {
    std::size_t moved = 0;
    const auto outcome = one.by.receive(bytes, sizeof(bytes), moved);
    if (outcome != tls_io::moved)
      return outcome == tls_io::closed;
    std::string_view received{bytes, moved};
    if (!one.head) {
      const auto before = one.text.size();
      if (!collect_head(one.text, received))
        continue;
      received.remove_prefix(one.text.size() - before);
      judge(one);
    }
    if (!one.head || !one.body.collect(*one.head, received))
      continue;
    if (const auto& head = *one.head; head.status != 0)
      say(one, head.parsed, refusal(head.parsed, head.status, head.problem));
    else if (hand_over(one))
      return true;
  }
  return discard_input(one.by.fd());
}

void intake::judge(client& one) {
  auto head = read_head(one.text);
  const auto refuse = [&](int status, const std::string& problem) {
    say(one, head.parsed, refusal(head.parsed, status, problem));
  };
  if (head.status != 0)
    return refuse(head.status, head.problem);
  if (!options_.any_host && !is_ours(one, head.host))
    return refuse(
      421, "this node is not '" + head.host
             + "': use localhost, its listen address, or a name in its certificate as the host, "
               "or add this name to its option http-hosts");
  std::optional<std::vector<std::string>> names;
  if (one.by.tls)
    names = net::peer_certificate{one.by.tls.get()}.names();
  if (const auto why = options_.access.check(head.parsed, names); !why.empty())
    return refuse(403, why);
  if (head.expects_continue) {
    constexpr std::string_view go_on = "HTTP/1.1 100 Continue\r\n\r\n";
    std::size_t ignored = 0;
    [[maybe_unused]] const auto sent = one.by.transmit(go_on.data(), go_on.size(), ignored);
  }
  one.head = std::move(head);
}

bool intake::hand_over(client& one) {
  // Another thread may close the socket from here on.
  one.socket.reset();
  arrival what{std::move(one.by), std::move(one.head->parsed)};
  if (options_.take(what))
    return true;
  one.by = std::move(what.by);
  // Whoever watches the process would end it for being busy.
  say(one, what.asked,
      what.asked.path == "/livez"
        ? is_live()
        : refusal(what.asked, 503, "too many concurrent requests: try again in a second"));
  return false;
}

bool intake::is_ours(const client& one, const std::string& host) const {
  const auto is_named = [&host](const std::string& name) {
    return ::strcasecmp(name.c_str(), (name.ends_with('.') ? host + "." : host).c_str()) == 0;
  };
  // A browser always names a host, so a request without one is no case of DNS rebinding.
  return host.empty() || std::ranges::any_of(options_.other_hosts, is_named)
         || net::is_loopback(host) || host == options_.host || host == called_address(one.by.fd())
         || (one.by.tls && has_name(::SSL_get_certificate(one.by.tls.get()), host));
}

void intake::say(client& one, const request& asked, const reply& what) {
  const auto text = response_bytes(asked, what);
  // The first that is sent, and little: the socket takes it at once.
  std::size_t ignored = 0;
  [[maybe_unused]] const auto sent = one.by.transmit(text.data(), text.size(), ignored);
  if (one.by.tls)
    ::SSL_shutdown(one.by.tls.get());
  ::shutdown(one.by.fd(), SHUT_WR);
  one.leaves = true;
  one.deadline->set(clock::now() + discard_patience);
}

} // namespace paxtor::http
