#include "net/transport/listener.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <poll.h>

#include "net/transport/descriptors.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::net {

listener::listener(event_loop& loop, channel socket, channel reserve, handshake::securing secure,
                   events callbacks)
    : loop_(loop),
      socket_(std::move(socket)),
      reserve_(std::move(reserve)),
      secure_(std::move(secure)),
      events_(std::move(callbacks)),
      incoming_(loop, socket_.fd(), [this] { accept_some(); }),
      pause_(loop, [this] { incoming_.wait_for({.read = true}); }) {}

channel listener::open_reserve() {
  return channel{above_standard(::open("/dev/null", O_RDONLY | O_CLOEXEC))};
}

void listener::accept_some() {
  // Then the handshakes under way have their turn. On a busy machine, hundreds that begin together
  // would all miss their deadline.
  constexpr std::size_t at_once = 4;
  for (std::size_t i = 0; i < at_once && socket_.has(POLLIN); ++i) {
    std::optional<place> silent;
    std::optional<place> greedy;
    if (count_ >= max_in_handshake) {
      queue_since_ = queue_since_.value_or(clock::now());
      silent = silent_caller();
      greedy = silent ? std::nullopt : greedy_caller();
      if (!silent && !greedy)
        return pause();
    }
    socket_address from;
    channel socket{above_standard(
      ::accept4(socket_.fd(), from.get(), &from.size, SOCK_CLOEXEC | SOCK_NONBLOCK))};
    if (socket.fd() < 0)
      return on_accept_error(errno);
    const auto host = from.host();
    if (silent) {
      events_.turned_away("a connection from " + silent->host->first
                          + " sent nothing while other connections were waiting");
      remove(*silent);
    } else if (greedy) {
      events_.turned_away(
        greedy->host->first
        + " has too many handshakes in progress while other connections are waiting");
      if (greedy->host->first == host)
        continue;
      remove(*greedy);
    }
    admit(std::move(socket), host, from.port());
  }
  if (!socket_.has(POLLIN))
    queue_since_.reset();
}

auto listener::silent_caller() -> std::optional<place> {
  const auto is_silent = [now = clock::now()](const handshake& one) {
    // It may have spoken while this thread did other handshakes.
    return now - one.served_at() >= (one.begun() ? silent_since_begun : silent_for) && !one.ready();
  };
  std::optional<place> result;
  for (auto host = callers_.begin(); host != callers_.end(); ++host) {
    if (result && result->host->second.size() >= host->second.size())
      continue;
    if (const auto one = std::ranges::find_if(host->second, is_silent); one != host->second.end())
      result = place{host, &*one};
  }
  return result;
}

auto listener::greedy_caller() -> std::optional<place> {
  const auto host = std::ranges::find_if(
    callers_, [](const auto& one) { return one.second.size() > max_in_handshake / 2; });
  if (host == callers_.end() || clock::now() - *queue_since_ < longest_queue)
    return std::nullopt;
  return place{host, &host->second.front()};
}

void listener::admit(channel socket, const std::string& host, std::uint16_t port) {
  prepare(socket.fd());
  const auto from = callers_.try_emplace(host).first;
  const auto done = [this, from](handshake& which, bool ok) {
    if (ok)
      events_.accepted(which.take(), which.preamble(), which.id());
    else if (!which.why().empty())
      events_.turned_away(which.why());
    remove({from, &which});
  };
  const auto where = "the peer at " + to_string(endpoint{host, port});
  const auto judge = [this, where, fd = socket.fd()](std::string_view preamble, std::uint64_t id,
                                                     std::string& why) {
    const auto verdict = events_.judge(preamble, id, why);
    return verdict == welcome && events_.screen ? events_.screen(fd, where, why) : verdict;
  };
  from->second.emplace_back(loop_, std::move(socket), where, secure_, done).answer(judge);
  ++count_;
}

void listener::remove(place which) {
  which.host->second.remove_if([&which](const auto& one) { return &one == which.caller; });
  if (which.host->second.empty())
    callers_.erase(which.host);
  --count_;
  incoming_.wait_for({.read = true});
}

void listener::on_accept_error(int code) {
  if (code != EMFILE && code != ENFILE)
    return pause();
  // The caller is closed, so that it tries another voter.
  reserve_ = {};
  if (channel{::accept4(socket_.fd(), nullptr, nullptr, SOCK_CLOEXEC)}.fd() < 0)
    pause(); // Another thread took the descriptor.
  reserve_ = open_reserve();
  events_.turned_away("this process has no file descriptors left: raise its limit (ulimit -n, or "
                      "LimitNOFILE of its service)");
}

void listener::pause() {
  incoming_.wait_for({});
  pause_.set(clock::now() + std::chrono::milliseconds{20});
}

} // namespace paxtor::net
