#pragma once

#include <cstdint>

#include "net/caf/runtime/backlog.hpp"

namespace test {

/// While it lives, all nodes of this process find that backlogs have taken most of their memory.
class scarce_memory {
public:
  /// `longest`: what one queue may count.
  explicit scarce_memory(std::uint64_t longest) {
    const paxtor::session::memory_reading now{
      std::uint64_t{1} << 36U, rule::max_memory_reserve + longest * rule::short_queue_divisor};
    paxtor::net::memory_gauge::read_from(nullptr);
    // At the second reading, the process has stopped growing.
    for (int readings = 0; readings < 2; ++readings)
      paxtor::net::memory_gauge::read_from([now] { return now; });
  }
  scarce_memory(const scarce_memory&) = delete;
  scarce_memory& operator=(const scarce_memory&) = delete;
  ~scarce_memory() { paxtor::net::memory_gauge::read_from(nullptr); }

  /// In the test's own queues.
  [[nodiscard]] std::uint64_t waiting() const {
    return paxtor::net::memory_gauge::all_backlogs() - standing_.bytes();
  }

private:
  using rule = paxtor::session::memory_rule;

  /// It uses up the floor.
  paxtor::net::backlog::share standing_{new paxtor::net::backlog, rule::max_memory_reserve};
};

} // namespace test
