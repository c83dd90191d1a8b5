#include "test/support/processes/tcp_relay.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <netinet/tcp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "test/support/processes/ports.hpp"

namespace paxtor::tools {

namespace {

using relay_clock = std::chrono::steady_clock;

int open_relay_socket() {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  // Accepted sockets inherit it.
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return fd;
}

} // namespace

struct tcp_relay::direction {
  /// Returns false if the connection has failed.
  bool read() {
    std::array<char, 16'384> buffer{};
    const auto size = ::recv(from, buffer.data(), buffer.size(), 0);
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
      return true;
    has_read_all = size <= 0;
    unjudged.emplace(buffer.data(), has_read_all ? 0 : static_cast<std::size_t>(size));
    return size >= 0;
  }

  int from;
  int to;
  bool is_answer;
  /// Here and in `queue`, an empty string stands for the end of the stream.
  std::optional<std::string> unjudged{};
  std::deque<std::pair<relay_clock::time_point, std::string>> queue{};
  std::size_t queued_bytes = 0;
  bool is_first = true;
  bool has_read_all = false;
  bool is_finished = false;
};

struct tcp_relay::connection {
  connection(int accepted, int outgoing)
      : ways{{{accepted, outgoing, false}, {outgoing, accepted, true}}} {}
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  ~connection() {
    // The other side of a failed connection sees a reset, as it would without a relay.
    const linger reset{has_failed ? 1 : 0, 0};
    for (const auto& way : ways) {
      ::setsockopt(way.from, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
      ::close(way.from);
    }
  }

  void disconnect() {
    for (auto& way : ways) {
      ::shutdown(way.from, SHUT_RDWR);
      way.is_finished = true;
    }
  }

  [[nodiscard]] bool is_finished() const { return ways[0].is_finished && ways[1].is_finished; }

  std::array<direction, 2> ways;
  std::string greeting;
  bool has_failed = false;
};

sockaddr_in tcp_relay::loopback(std::uint16_t port) {
  return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
}

tcp_relay::tcp_relay(const sockaddr_in& address, router route, filter judge)
    : route_(std::move(route)),
      judge_(std::move(judge)),
      listener_(open_relay_socket()),
      port_(ntohs(address.sin_port)) {
  if (::bind(listener_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0
      || ::listen(listener_, 64) != 0) {
    const int error = errno;
    ::close(listener_);
    throw std::system_error{error, std::generic_category(),
                            "the relay cannot listen on port " + std::to_string(port_)};
  }
  thread_ = std::thread{[this] { run(); }};
}

tcp_relay::tcp_relay(std::uint16_t target_port, filter judge)
    : tcp_relay(
      loopback(free_ports(1).front()), [target_port](int, int) { return loopback(target_port); },
      std::move(judge)) {}

tcp_relay::~tcp_relay() {
  {
    const std::lock_guard guard{mutex_};
    is_stopping_ = true;
  }
  // This wakes the thread.
  ::shutdown(listener_, SHUT_RDWR);
  thread_.join();
  ::close(listener_);
}

void tcp_relay::set_speed(const link_speed& speed) {
  const std::lock_guard guard{mutex_};
  speed_ = speed;
}

void tcp_relay::disconnect_all() {
  const std::lock_guard guard{mutex_};
  for (auto& link : connections_)
    link.disconnect();
}

void tcp_relay::run() {
  using namespace std::chrono_literals;
  // By default a timer may be 50 us late, which a benchmark would see.
  ::prctl(PR_SET_TIMERSLACK, 1);
  std::unique_lock guard{mutex_};
  while (!is_stopping_) {
    const auto now = relay_clock::now();
    std::chrono::nanoseconds timeout = 500ms;
    std::vector<pollfd> events{{listener_, POLLIN, 0}};
    for (const auto& link : connections_) {
      for (const auto& way : link.ways) {
        const auto wait = way.is_finished || way.queue.empty() ? 1h : way.queue.front().first - now;
        events.push_back({may_read(way) ? way.from : -1, POLLIN, 0});
        events.push_back({wait <= 0s ? way.to : -1, POLLOUT, 0});
        timeout = std::min({timeout, wait > 0s ? wait : timeout, way.unjudged ? 2ms : timeout});
      }
    }
    const timespec limit{0, timeout.count()};
    guard.unlock();
    ::ppoll(events.data(), events.size(), &limit, nullptr);
    guard.lock();
    auto readable = events.begin() + 1;
    for (auto& link : connections_) {
      for (auto& way : link.ways) {
        if (readable->revents != 0 && !way.read())
          link.has_failed = true;
        readable += 2;
        judge_chunk(link, way);
        send_due(link, way);
      }
    }
    connections_.remove_if([](const connection& link) { return link.is_finished(); });
    if (events.front().revents != 0)
      accept_connection();
  }
}

void tcp_relay::accept_connection() {
  const int accepted = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (accepted < 0)
    return;
  const int outgoing = open_relay_socket();
  connections_.emplace_back(accepted, outgoing);
  const auto target = route_(accepted, outgoing);
  if (target.sin_port == 0
      || (::connect(outgoing, reinterpret_cast<const sockaddr*>(&target), sizeof target) != 0
          && errno != EINPROGRESS))
    connections_.pop_back();
}

bool tcp_relay::may_read(const direction& way) const {
  // Only a delay needs a long queue. On a throttled link, that would add seconds.
  const bool is_long = (speed_.delay + speed_.jitter).count() > 0 && speed_.kb_per_second == 0;
  return !way.is_finished && !way.has_read_all && !way.unjudged
         && way.queued_bytes < (is_long ? 1'000'000U : 32'000U);
}

void tcp_relay::judge_chunk(connection& link, direction& way) {
  if (!way.unjudged || way.is_finished)
    return;
  auto& bytes = *way.unjudged;
  if (way.is_first && !way.is_answer)
    link.greeting = bytes;
  switch (judge_ ? judge_({bytes, way.is_answer, way.is_first, link.greeting}) : verdict::pass) {
    case verdict::hold:
      return;
    case verdict::drop:
      break;
    case verdict::disconnect:
      link.disconnect();
      break;
    case verdict::pass:
      using std::chrono::microseconds;
      auto due = relay_clock::now() + speed_.delay
                 + microseconds{random_()} % (speed_.jitter + microseconds{1});
      if (!way.queue.empty())
        due = std::max(due, way.queue.back().first);
      if (speed_.kb_per_second > 0)
        due += microseconds{bytes.size() * 1000 / speed_.kb_per_second};
      way.queued_bytes += bytes.size();
      way.queue.emplace_back(due, std::move(bytes));
  }
  way.unjudged.reset();
  way.is_first = false;
}

void tcp_relay::send_due(connection& link, direction& way) {
  while (!way.is_finished && !way.queue.empty() && way.queue.front().first <= relay_clock::now()) {
    auto& bytes = way.queue.front().second;
    if (bytes.empty()) {
      way.is_finished = true;
      if (link.has_failed)
        link.ways[way.is_answer ? 0 : 1].is_finished = true;
      else
        ::shutdown(way.to, SHUT_WR);
      return;
    }
    const auto sent = ::send(way.to, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0) {
      // The opposite direction still forwards what the failed side has sent, and then its end.
      if (errno != EAGAIN && errno != EINTR)
        link.has_failed = way.is_finished = true;
      return;
    }
    const auto size = static_cast<std::size_t>(sent);
    forwarded_bytes_ += size;
    way.queued_bytes -= size;
    if (bytes.erase(0, size).empty())
      way.queue.pop_front();
  }
}

} // namespace paxtor::tools
