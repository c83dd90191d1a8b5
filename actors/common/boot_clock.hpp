#pragma once

/// \file
/// The lease clock as a `time_point`, and the time of day.

#include <chrono>
#include <cstdint>
#include <ctime>

#include "libpaxtor/base/time.hpp"
#include "net/transport/lease_clock.hpp"

namespace paxtor::actors {

using net::boot_ns;
using net::kernel_clock_ns;
using net::timeout_before;

[[nodiscard]] inline time_point boot_now() noexcept {
  return time_point{duration{boot_ns() / 1000}};
}

/// The time of day, which no lease reads: Unix time in ms, 0 before 1970.
[[nodiscard]] inline std::uint64_t unix_ms() noexcept {
  timespec ts{};
  ::clock_gettime(CLOCK_REALTIME, &ts);
  return ts.tv_sec < 0 ? 0 : static_cast<std::uint64_t>(ts.tv_sec * 1000 + ts.tv_nsec / 1'000'000);
}

[[nodiscard]] inline std::int64_t to_ns(time_point t) noexcept {
  return t.time_since_epoch().count() * 1000;
}

} // namespace paxtor::actors
