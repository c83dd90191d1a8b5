#include "net/guardian/voter_link.hpp"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include <netdb.h>
#include <sys/socket.h>

namespace paxtor::guardian {

namespace {

/// Attempts follow each other at most this far apart once the ward has ended.
constexpr std::chrono::milliseconds hurried_max{250};

} // namespace

voter_link::voter_link(voter_address where, std::uint64_t own_id,
                       std::shared_ptr<net::certificates> tls, generator random)
    : where_(std::move(where)), own_id_(own_id), tls_(std::move(tls)), random_(random) {}

pollfd voter_link::wants() const {
  if (greeting_)
    return greeting_->wants();
  return {socket_.fd(), static_cast<short>(unsent_.empty() ? POLLIN : POLLOUT | POLLIN), 0};
}

std::optional<clock::time_point> voter_link::due() const {
  if (greeting_)
    return greeting_->due();
  return linked() ? std::nullopt : std::optional{due_};
}

void voter_link::fail(clock::time_point now, const std::string& why) {
  // An address that has served is the first to be called again.
  if (!linked())
    ++turn_;
  else if (now >= due_) {
    backoff_ = {};
    told_.clear();
  }
  socket_ = {};
  greeting_.reset();
  unsent_.clear();
  heard_ = net::frame_reader{};
  asked_at_.reset();
  refused_since_.reset();
  failed_ = true;
  if (told_.insert(why).second)
    problem_ = why;
  backoff_ = std::clamp(backoff_ * 2, redial_min, now < hurries_until_ ? hurried_max : redial_max);
  const auto half = static_cast<std::uint64_t>(backoff_.count()) / 2;
  due_ = now + std::chrono::milliseconds{half + random_.below(half + 1)};
}

void voter_link::cannot_connect(clock::time_point now, int code, const std::string& why) {
  const auto since = refused_since_.value_or(now);
  fail(now, why);
  if (code == ECONNREFUSED)
    refused_since_ = since;
}

bool voter_link::take_failure(std::string& why) {
  why = std::exchange(problem_, {});
  return std::exchange(failed_, false);
}

void voter_link::hurry(clock::time_point now) {
  hurries_until_ = now + redial_max;
  if (!linked() && !greeting_) {
    backoff_ = {};
    due_ = now;
  }
}

void voter_link::dial(clock::time_point now) {
  if (where_.hosts.empty())
    return fail(now, "it has no address");
  const auto& host = where_.hosts[turn_ % where_.hosts.size()];
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  addrinfo* list = nullptr;
  if (::getaddrinfo(host.c_str(), std::to_string(where_.port).c_str(), &hints, &list) != 0)
    return fail(now, "'" + host + "' is no address in numbers");
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> found{list, ::freeaddrinfo};
  net::channel socket{net::open_socket(found->ai_family)};
  if (socket.fd() < 0)
    return fail(now, "cannot open a socket: " + net::errno_text(errno));
  // The kernel's own timers see a host that is gone; this process sleeps.
  net::prepare(socket.fd());
  if (::connect(socket.fd(), found->ai_addr, found->ai_addrlen) != 0 && errno != EINPROGRESS)
    return cannot_connect(now, errno, "cannot connect to " + host + ": " + net::errno_text(errno));
  net::handshake::securing secure;
  if (tls_)
    secure = [tls = tls_](int fd, bool accepted) {
      // The node beside it says what is to be said of certificates.
      std::string news;
      return net::make_tls_session(tls->context(news), fd, accepted);
    };
  greeting_.emplace(std::move(socket), host + " port " + std::to_string(where_.port),
                    std::move(secure), net::guardian_preamble, own_id_, now + dial_timeout);
}

void voter_link::look(clock::time_point now, bool ready) {
  if (greeting_) {
    if (ready || now >= greeting_->due())
      greet(now, ready);
  } else if (!linked()) {
    if (now >= due_)
      dial(now);
  } else if (ready) {
    flush(now);
    if (linked())
      listen(now);
  }
}

void voter_link::greet(clock::time_point now, bool ready) {
  switch (greeting_->go_on(now, ready)) {
    case net::handshake::outcome::waits:
      if (greeting_->taken())
        refused_since_.reset();
      return;
    case net::handshake::outcome::done:
      socket_ = greeting_->take();
      greeting_.reset();
      // A voter that has too many guardians takes the link, and closes it at once.
      due_ = now + redial_max;
      refused_since_.reset();
      problem_.clear();
      return;
    case net::handshake::outcome::over:
      // `fail` ends the handshake, and its text.
      cannot_connect(now, greeting_->not_taken(), std::string{greeting_->why()});
  }
}

void voter_link::flush(clock::time_point now) {
  while (!unsent_.empty()) {
    std::size_t sent = 0;
    const auto outcome = socket_.transmit(unsent_.data(), unsent_.size(), sent);
    if (outcome == net::tls_io::closed)
      return fail(now, "the link was closed");
    if (outcome == net::tls_io::again)
      break;
    unsent_.erase(0, sent);
  }
}

void voter_link::listen(clock::time_point now) {
  char buffer[4096];
  for (;;) {
    std::size_t got = 0;
    const auto outcome = socket_.receive(buffer, sizeof(buffer), got);
    if (outcome == net::tls_io::closed)
      return fail(now, "the link was closed");
    if (outcome == net::tls_io::again)
      return;
    heard_.add({buffer, got});
    if (heard_.size() > 2 * net::max_guardian_frame)
      return fail(now, "it says more than it was asked");
  }
}

void voter_link::say(const std::string& frame) {
  const auto now = clock::now();
  if (linked() && asked_at_ && now - *asked_at_ > dial_timeout)
    return fail(now, "no answer in time");
  if (!linked() || !unsent_.empty())
    return;
  unsent_ = net::framed(net::mailbox::proposer, frame);
  asked_at_ = asked_at_.value_or(now);
  flush(now);
}

std::optional<std::string> voter_link::hear() {
  auto to = net::mailbox::none;
  std::string frame;
  switch (heard_.next(to, frame)) {
    case net::frame_reader::outcome::frame:
      asked_at_.reset();
      return frame;
    case net::frame_reader::outcome::none:
      return std::nullopt;
    case net::frame_reader::outcome::too_long:
      fail(clock::now(), "it sent a frame that is too long");
      return std::nullopt;
    case net::frame_reader::outcome::for_nobody:
      fail(clock::now(), "it sent a frame for a mailbox that there is not");
      return std::nullopt;
  }
  return std::nullopt;
}

} // namespace paxtor::guardian
