#include "net/connector.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>
#include <memory>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/log.hpp"
#include "net/transport/descriptors.hpp"
#include "net/transport/endpoint.hpp"
#include "net/transport/link.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::net {

namespace {

std::string numbers_of(const sockaddr_storage& who, socklen_t size) {
  char host[NI_MAXHOST] = "?";
  char port[NI_MAXSERV] = "?";
  ::getnameinfo(reinterpret_cast<const sockaddr*>(&who), size, host, sizeof(host), port,
                sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
  return std::string{host} + ":" + port;
}

/// In a cluster to which nobody comes, too, the end of a certificate is warned of.
constexpr int look_at_certificate_ms = 3'600'000;

/// Once the node is away, its port may go to any program that calls somebody.
void warn_of_port(std::uint16_t port) {
  std::ifstream range{"/proc/sys/net/ipv4/ip_local_port_range"};
  unsigned first = 0;
  unsigned last = 0;
  if (range >> first >> last && port >= first && port <= last)
    log(level::info,
        "port " + std::to_string(port)
          + " is among those that this host gives to outgoing "
            "connections ("
          + std::to_string(first) + " to " + std::to_string(last)
          + "): while this node is away another program may get it; choose one outside, or reserve "
            "it (sysctl net.ipv4.ip_local_reserved_ports)");
}

} // namespace

connector::connector(std::uint64_t self, std::unique_ptr<certificates> tls, events callbacks)
    : self_(self), tls_(std::move(tls)), events_(std::move(callbacks)) {
  bell_ = channel{above_standard(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))};
  reserve_ = channel{above_standard(::open("/dev/null", O_RDONLY | O_CLOEXEC))};
  // Of its own: a look-up may come back when this object has gone.
  found_->bell = channel{::fcntl(bell_.fd(), F_DUPFD_CLOEXEC, 3)};
  if (bell_.fd() < 0 || found_->bell.fd() < 0)
    throw std::runtime_error{"no descriptor is left for links"};
  thread_ = quiet_thread([this] {
    ::pthread_setname_np(::pthread_self(), "paxtor.connector");
    run();
  });
}

connector::~connector() {
  stop();
}

void connector::stop() {
  stopping_ = true;
  {
    std::lock_guard guard{found_->mutex};
    found_->open = false;
    found_->all.clear();
  }
  wake();
  if (thread_.joinable() && thread_.get_id() != std::this_thread::get_id())
    thread_.join();
}

void connector::ring(const channel& bell) {
  const std::uint64_t one = 1;
  [[maybe_unused]] auto written = ::write(bell.fd(), &one, sizeof(one));
}

SSL_CTX* connector::context() {
  std::string news;
  auto* const result = tls_->context(news);
  if (!news.empty())
    log(level::warn, news);
  return result;
}

handshake::securing connector::securing() {
  if (!tls_)
    return nullptr;
  return [this](int fd, bool accepted) { return make_tls_session(context(), fd, accepted); };
}

bool connector::listen(const endpoint& where, std::atomic<std::uint16_t>& port, std::string& why) {
  std::uint16_t got = 0;
  auto socket = open_listener(where, got, why);
  if (socket.fd() < 0)
    return false;
  port = got;
  if (where.port != 0)
    warn_of_port(where.port);
  {
    std::lock_guard guard{mutex_};
    listener_ = std::move(socket);
    listening_ = true;
  }
  wake();
  return true;
}

int connector::wait_ms(clock::time_point now) const {
  if (open_.empty())
    return tls_ ? look_at_certificate_ms : -1;
  auto first = clock::time_point::max();
  for (const auto& one : open_)
    first = std::min(first, one.steps.due());
  for (const auto& [id, one] : calls_)
    if (one.second.next != nullptr)
      first = std::min(first, one.second.next_at);
  // Until somebody may go for others; who may already waits for one to come.
  if (strangers_ >= max_in_handshake)
    for (const auto& one : open_)
      if (one.is_stranger() && one.silent_at() > now)
        first = std::min(first, one.silent_at());
  auto left = std::chrono::duration_cast<std::chrono::milliseconds>(first - now).count() + 1;
  return static_cast<int>(std::clamp<std::int64_t>(left, 0, 10'000));
}

void connector::run() {
  std::vector<pollfd> waits;
  while (!stopping_) {
    std::move(begun_.begin(), begun_.end(), std::back_inserter(open_));
    begun_.clear();
    waits.clear();
    waits.push_back({bell_.fd(), POLLIN, 0});
    bool listening = false;
    {
      std::lock_guard guard{mutex_};
      listening = listening_;
    }
    // While there is no room the others wait in the kernel's queue.
    listening =
      listening
      && (strangers_ < max_in_handshake || whoever_is_silent(clock::now()) != open_.end());
    if (listening)
      waits.push_back({listener_.fd(), POLLIN, 0});
    auto first = waits.size();
    for (const auto& one : open_) {
      waits.push_back(one.steps.wants());
      waits.back().events |= POLLRDHUP;
    }
    ::poll(waits.data(), waits.size(), wait_ms(clock::now()));
    if (stopping_)
      break;
    if (tls_)
      (void)context();
    auto now = clock::now();
    // Before new ones are added: positions in `waits` and `open_` agree.
    std::vector<greeting> still;
    for (std::size_t i = 0; i < open_.size(); ++i) {
      auto& one = open_[i];
      if (!one.is_stranger() && calls_.count(one.key) == 0)
        continue; // Another address was faster.
      const auto events = waits[first + i].revents;
      if ((events == 0 && now < one.steps.due()) || !attend(one, events, now))
        still.push_back(std::move(one));
      else if (one.is_stranger())
        --strangers_;
    }
    open_ = std::move(still);
    try_more(now);
    if (waits[0].revents != 0) {
      std::uint64_t rings = 0;
      [[maybe_unused]] auto got = ::read(bell_.fd(), &rings, sizeof(rings));
      take_orders();
    }
    if (listening && waits[1].revents != 0)
      accept_some(now);
  }
  open_.clear();
  listener_ = channel{};
}

auto connector::whoever_is_silent(clock::time_point now) -> std::vector<greeting>::iterator {
  std::map<std::string_view, std::size_t> from;
  for (const auto& one : open_)
    if (one.is_stranger())
      ++from[one.host];
  auto result = open_.end();
  // The oldest comes first.
  for (auto i = open_.begin(); i != open_.end(); ++i)
    if (i->is_stranger() && now >= i->silent_at()
        && (result == open_.end() || from[i->host] > from[result->host]))
      result = i;
  return result;
}

void connector::turn_away_for_want_of_descriptors() {
  reserve_ = channel{};
  const channel whoever{::accept4(listener_.fd(), nullptr, nullptr, SOCK_CLOEXEC)};
  if (whoever.fd() < 0)
    ::poll(nullptr, 0, 50); // Somebody else took it.
  reserve_ = channel{above_standard(::open("/dev/null", O_RDONLY | O_CLOEXEC))};
  events_.turned_away("this process has no descriptors left: raise its limit (ulimit -n, or "
                      "LimitNOFILE of its service)");
}

void connector::accept_some(clock::time_point now) {
  for (std::size_t i = 0; i < max_in_handshake; ++i) {
    const auto full = strangers_ >= max_in_handshake;
    const auto silent = full ? whoever_is_silent(now) : open_.end();
    if (full && silent == open_.end())
      return;
    sockaddr_storage from{};
    socklen_t size = sizeof(from);
    auto fd = above_standard(::accept4(listener_.fd(), reinterpret_cast<sockaddr*>(&from), &size,
                                       SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (fd < 0 && (errno == EMFILE || errno == ENFILE))
      turn_away_for_want_of_descriptors();
    if (fd < 0)
      return;
    prepare(fd);
    const auto caller = numbers_of(from, size);
    greeting made{{channel{fd}, "the caller at " + caller, securing(),
                   [this](std::string_view what, std::uint64_t id, std::string& why) {
                     return judge(what, id, why);
                   }}};
    made.host = caller.substr(0, caller.rfind(':'));
    // Not before another is there.
    if (full) {
      events_.turned_away("a caller from " + silent->host + " said nothing, and others wait");
      open_.erase(silent);
      --strangers_;
    }
    ++strangers_;
    open_.push_back(std::move(made));
  }
}

char connector::judge(std::string_view what, std::uint64_t caller, std::string& why) const {
  // With none it would pass for a connection that this node has made.
  if (caller == 0) {
    why = "a caller says no id";
    return unknown;
  }
  if (what == guardian_preamble && !guardians_) {
    why = "a guardian called, but this node is no voter";
    return no_voter;
  }
  if (what == guardian_preamble && caller > most_guardian_id) {
    why = "a guardian called with the id of a node";
    return unknown;
  }
  if (what == node_preamble && caller == self_)
    return ourselves;
  // It may come before its ticket: then it comes again.
  return what == users_preamble && !events_.is_expected(caller) ? unknown : welcome;
}

bool connector::attend(greeting& one, short events, clock::time_point now) {
  using outcome = handshake::outcome;
  // It has waited for too long, and calls again: what TLS costs is for those who are still there.
  if (tls_ && one.is_stranger() && !one.begun && (events & POLLRDHUP) != 0) {
    events_.turned_away("a caller from " + one.host + " was gone before its turn came");
    return true;
  }
  one.begun = true;
  auto& steps = one.steps;
  const auto step = steps.go_on(now, events != 0);
  one.since = clock::now();
  if (step == outcome::waits)
    return false;
  if (one.is_stranger()) {
    if (step == outcome::done)
      events_.accepted(steps.take(), steps.preamble(), steps.id());
    else if (!steps.why().empty())
      events_.turned_away(steps.why());
    return true;
  }
  const auto [what, id] = one.key;
  if (step == outcome::done) {
    calls_.erase(one.key);
    events_.dialed(id, what, steps.take());
  } else {
    auto& call = calls_.at(one.key).second;
    call.ourselves = call.ourselves || steps.verdict() == ourselves;
    give_up(one.key, steps.why());
  }
  return true;
}

} // namespace paxtor::net
