#pragma once

#include <atomic>
#include <cstdint>

#include "actors/common/boot_clock.hpp"

namespace paxtor::actors {

/// The wall clock of alarms and idempotency keys. It is the machine's, unless the test kit has
/// advanced it. No lease reads it. Thread-safe.
class time_of_day {
public:
  /// In ms since 1970.
  [[nodiscard]] std::uint64_t now_ms() const { return unix_ms() + ahead_ms_; }
  void advance(std::uint64_t ms) { ahead_ms_ += ms; }

private:
  std::atomic<std::uint64_t> ahead_ms_ = 0;
};

} // namespace paxtor::actors
