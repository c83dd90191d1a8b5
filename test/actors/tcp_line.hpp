#pragma once

/// \file
/// A relay in front of a node. It stalls, resets or damages connections when a test says so.

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <span>
#include <thread>
#include <vector>

#include "net/transport/link.hpp"
#include "test/actors/nodes.hpp"

namespace test {

class tcp_line {
public:
  /// Sees the bytes of wires, and may change them.
  using wire_tap = std::function<void(std::span<char> chunk, bool is_answer)>;

  explicit tcp_line(wire_tap tap = {}) : tap_(std::move(tap)) {
    const auto door = address_of(ports_[0]);
    REQUIRE(::bind(listener_, reinterpret_cast<const sockaddr*>(&door), sizeof door) == 0);
    REQUIRE(::listen(listener_, 64) == 0);
    acceptor_ = std::thread{[this] { accept_all(); }};
  }

  tcp_line(const tcp_line&) = delete;
  tcp_line& operator=(const tcp_line&) = delete;

  ~tcp_line() {
    is_stalled = holds_wire_answers = holds_ends = false;
    wires_stall_at = SIZE_MAX;
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    reset();
    for (auto& thread : pumps_)
      thread.join();
    for (const int fd : sockets_)
      ::close(fd);
    ::close(listener_);
  }

  /// Other nodes then call that node through this line. Its own calls stay direct.
  [[nodiscard]] auto in_front() const {
    return [this](paxtor::node_options& options) {
      options.advertise = "127.0.0.1:" + std::to_string(ports_[0]);
      options.listen = "127.0.0.1:" + std::to_string(ports_[1]);
    };
  }

  void reset() {
    const std::lock_guard guard{mutex_};
    for (const int fd : sockets_)
      ::shutdown(fd, SHUT_RDWR);
  }

  std::atomic<bool> is_stalled = false;
  /// The node takes wires, but their callers do not hear so yet.
  std::atomic<bool> holds_wire_answers = false;
  std::atomic<bool> has_held_answer = false;
  std::atomic<bool> holds_ends = false;
  std::atomic<bool> refuses_calls = false;
  std::atomic<bool> refuses_wires = false;
  std::atomic<bool> damages_link_answers = false;
  std::atomic<std::size_t> calls = 0;
  std::atomic<std::size_t> bytes = 0;
  /// Wires stall towards the node when `bytes` has passed this.
  std::atomic<std::size_t> wires_stall_at = SIZE_MAX;

private:
  static sockaddr_in address_of(std::uint16_t port) {
    return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  }

  void accept_all() {
    const auto goal = address_of(ports_[1]);
    for (int near = 0; (near = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;
         ++calls) {
      const int far = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
      if (refuses_calls
          || ::connect(far, reinterpret_cast<const sockaddr*>(&goal), sizeof goal) != 0) {
        ::close(near);
        ::close(far);
        continue;
      }
      const std::lock_guard guard{mutex_};
      sockets_.insert(sockets_.end(), {near, far});
      const auto is_wire = std::make_shared<std::atomic<bool>>(false);
      pumps_.emplace_back([=, this] { pump(near, far, false, *is_wire); });
      pumps_.emplace_back([=, this] { pump(far, near, true, *is_wire); });
    }
  }

  void pump(int from, int to, bool is_answer, std::atomic<bool>& is_wire) {
    const int on = 1;
    ::setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    std::array<char, 16384> buffer{};
    for (ssize_t got = 0; (got = ::recv(from, buffer.data(), buffer.size(), 0)) > 0;) {
      const std::string_view text{buffer.data(), static_cast<std::size_t>(got)};
      if (text.starts_with(paxtor::net::users_preamble))
        is_wire = true;
      if (is_wire && refuses_wires)
        break;
      const bool is_welcome = is_answer && is_wire && text.front() == paxtor::net::welcome;
      for (; is_welcome && holds_wire_answers; std::this_thread::sleep_for(2ms))
        has_held_answer = true;
      while (is_stalled || (is_wire && !is_answer && bytes > wires_stall_at))
        std::this_thread::sleep_for(2ms);
      if (is_answer && !is_wire && damages_link_answers)
        buffer.fill('\xff');
      if (is_wire && tap_)
        tap_({buffer.data(), text.size()}, is_answer);
      bytes += text.size();
      if (::send(to, text.data(), text.size(), MSG_NOSIGNAL) != got)
        break;
    }
    while (holds_ends)
      std::this_thread::sleep_for(2ms);
    ::shutdown(to, SHUT_RDWR);
  }

  wire_tap tap_;
  /// The line's, and the node's.
  std::vector<std::uint16_t> ports_ = free_ports(2);
  int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::mutex mutex_;
  std::vector<int> sockets_;
  std::vector<std::thread> pumps_;
  std::thread acceptor_;
};

} // namespace test
