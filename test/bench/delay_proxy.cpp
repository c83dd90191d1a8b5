#include "test/bench/delay_proxy.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <system_error>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "test/support/processes/process.hpp"

namespace paxtor::tools {

namespace {

/// Calls `bind` or `connect` with this port of loopback.
template <class Call>
bool at_loopback(Call call, int fd, std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return call(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

/// Returns true if `fd` is readable before `timeout` has passed.
bool wait_readable(int fd, clock::duration timeout) {
  const auto nanos = std::max(std::chrono::nanoseconds{timeout}, {}).count();
  const timespec limit{nanos / 1'000'000'000, nanos % 1'000'000'000};
  pollfd event{fd, POLLIN, 0};
  return ppoll(&event, 1, &limit, nullptr) > 0;
}

} // namespace

delay_proxy::delay_proxy(const std::string& target, std::chrono::microseconds round_trip)
    : target_port_(static_cast<std::uint16_t>(std::stoi(target.substr(target.rfind(':') + 1)))),
      port_(free_ports(1).front()),
      one_way_(round_trip / 2),
      listener_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  if (listener_ < 0 || !at_loopback(::bind, listener_, port_) || listen(listener_, 64) != 0) {
    const int error = errno;
    close(listener_);
    throw std::system_error{error, std::generic_category(), "cannot listen at " + address()};
  }
  acceptor_ = std::thread{[this] { accept_calls(); }};
}

delay_proxy::~delay_proxy() {
  stopping_ = true;
  shutdown(listener_, SHUT_RDWR);
  acceptor_.join();
  for (const int fd : sockets_)
    shutdown(fd, SHUT_RDWR);
  for (auto& carrier : carriers_)
    carrier.join();
  for (const int fd : sockets_)
    close(fd);
  close(listener_);
}

void delay_proxy::accept_calls() {
  // The threads that start here inherit it. By default a timer may be 50 us late.
  prctl(PR_SET_TIMERSLACK, 1);
  while (!stopping_) {
    const int caller = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    if (caller < 0)
      continue;
    const int callee = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (callee < 0 || !at_loopback(::connect, callee, target_port_)) {
      close(callee);
      close(caller);
      continue;
    }
    for (const int fd : {caller, callee}) {
      const int on = 1;
      setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      sockets_.push_back(fd);
    }
    carriers_.emplace_back([this, caller, callee] { carry(caller, callee); });
    carriers_.emplace_back([this, caller, callee] { carry(callee, caller); });
  }
}

void delay_proxy::carry(int from, int to) const {
  struct chunk {
    clock::time_point due;
    std::string bytes; ///< empty: the sender has closed the connection
  };
  std::deque<chunk> under_way;
  std::array<char, 65536> buffer{};
  while (!stopping_) {
    const auto timeout =
      under_way.empty() ? std::chrono::seconds{1} : under_way.front().due - clock::now();
    if (wait_readable(from, timeout)) {
      const auto size = std::max<ssize_t>(recv(from, buffer.data(), buffer.size(), 0), 0);
      under_way.push_back(
        {clock::now() + one_way_, {buffer.data(), static_cast<std::size_t>(size)}});
      if (size == 0)
        from = -1; // ppoll ignores it from now on
    }
    for (; !under_way.empty() && under_way.front().due <= clock::now(); under_way.pop_front()) {
      const auto& bytes = under_way.front().bytes;
      if (bytes.empty() || send(to, bytes.data(), bytes.size(), MSG_NOSIGNAL) < 0) {
        shutdown(to, SHUT_RDWR);
        return;
      }
    }
  }
}

} // namespace paxtor::tools
