#pragma once

/// \file
/// Time as an input. libpaxtor never reads a clock: whoever drives it passes `now`, a point on a
/// clock of the driver's choice that never goes back and does not stop while the machine sleeps
/// (actors/common/boot_clock.hpp in production, the simulator's clock in tests). Points of two
/// nodes never compare.

#include <chrono>
#include <cstdint>

namespace paxtor {

/// Tags time points of the driver's clock. Has no `now()` on purpose.
struct node_clock {
  using duration = std::chrono::microseconds;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<node_clock, duration>;
  static constexpr bool is_steady = true;
};

using duration = node_clock::duration;

using time_point = node_clock::time_point;

/// The time of day as it was last read, from which a pure class tells it at a later moment.
struct wall_reading {
  time_point at{};
  /// In ms since 1970. 0: it is not known.
  std::uint64_t unix_ms = 0;

  [[nodiscard]] std::uint64_t ms_at(time_point now) const {
    const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(now - at);
    return unix_ms == 0 ? 0 : unix_ms + static_cast<std::uint64_t>(since.count());
  }
};

} // namespace paxtor
