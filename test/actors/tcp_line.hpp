#pragma once

/// \file
/// A relay in front of a node. It stalls, resets or damages connections when a test says so.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "net/transport/link.hpp"
#include "test/actors/nodes.hpp"
#include "test/support/processes/tcp_relay.hpp"

namespace test {

class tcp_line {
public:
  /// Sees the bytes of wires, and may change them.
  using wire_tap = std::function<void(std::span<char> chunk, bool is_answer)>;

  explicit tcp_line(wire_tap tap = {}) : tap_(std::move(tap)) {}

  /// Other nodes then call that node through this line. Its own calls stay direct.
  [[nodiscard]] auto in_front() const {
    return [this](paxtor::node_options& options) {
      options.advertise = "127.0.0.1:" + std::to_string(ports_[0]);
      options.listen = "127.0.0.1:" + std::to_string(ports_[1]);
    };
  }

  void reset() { relay_.disconnect_all(); }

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
  using relay = paxtor::tools::tcp_relay;

  sockaddr_in route() {
    const auto target = relay::loopback(refuses_calls ? 0 : ports_[1]);
    ++calls;
    return target;
  }

  relay::verdict judge(const relay::chunk& chunk) {
    using enum relay::verdict;
    if (chunk.bytes.empty())
      return holds_ends ? hold : pass;
    const bool is_wire = chunk.greeting.starts_with(paxtor::net::users_preamble);
    if (is_wire && refuses_wires)
      return disconnect;
    if (is_wire && chunk.is_answer && chunk.bytes.front() == paxtor::net::welcome
        && holds_wire_answers) {
      has_held_answer = true;
      return hold;
    }
    if (is_stalled || (is_wire && !chunk.is_answer && bytes > wires_stall_at))
      return hold;
    if (chunk.is_answer && !is_wire && damages_link_answers)
      std::ranges::fill(chunk.bytes, '\xff');
    if (is_wire && tap_)
      tap_(chunk.bytes, chunk.is_answer);
    bytes += chunk.bytes.size();
    return pass;
  }

  wire_tap tap_;
  /// The line's, and the node's.
  std::vector<std::uint16_t> ports_ = free_ports(2);
  relay relay_{relay::loopback(ports_[0]), [this](int, int) { return route(); },
               [this](const relay::chunk& chunk) { return judge(chunk); }};
};

} // namespace test
