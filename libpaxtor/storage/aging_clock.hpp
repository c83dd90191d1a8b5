#pragma once

/// \file
/// The time by which old events are deleted.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

namespace paxtor::storage {

/// Both clocks of this machine.
struct clock_reading {
  std::chrono::system_clock::time_point wall = std::chrono::system_clock::now();
  std::chrono::steady_clock::time_point steady = std::chrono::steady_clock::now();
};

/// A deletion cannot be undone, and a wall clock can be far ahead for a while, also when a process
/// starts. So this class trusts a time only after the clock has not shown an earlier one for an
/// hour.
class aging_clock {
public:
  static constexpr std::chrono::hours probation{1};

  /// Takes a reading. Once per `probation`, it returns the earliest time that was read in it.
  [[nodiscard]] std::optional<std::uint64_t> observe(std::uint64_t unix_ms,
                                                     std::chrono::steady_clock::time_point now) {
    if (began_ && now - *began_ < probation) {
      earliest_ms_ = std::min(earliest_ms_, unix_ms);
      return std::nullopt;
    }
    const auto trusted = began_ ? std::optional{std::min(earliest_ms_, unix_ms)} : std::nullopt;
    began_ = now;
    earliest_ms_ = unix_ms;
    return trusted;
  }

private:
  std::optional<std::chrono::steady_clock::time_point> began_;
  std::uint64_t earliest_ms_ = 0;
};

} // namespace paxtor::storage
