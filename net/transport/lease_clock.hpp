#pragma once

/// \file
/// The lease clock, the only clock that leases are measured with: CLOCK_MONOTONIC_RAW plus the time
/// that the machine was suspended. It never goes back, and NTP does not steer it. CLOCK_BOOTTIME
/// alone will not do: chrony slews it by up to 8.3 %, and leases allow for 1 %.

#include <chrono>
#include <cstdint>
#include <ctime>

namespace paxtor::net {

[[nodiscard]] inline std::int64_t kernel_clock_ns(clockid_t clock) noexcept {
  timespec ts{};
  ::clock_gettime(clock, &ts);
  return std::int64_t{ts.tv_sec} * 1'000'000'000 + ts.tv_nsec;
}

/// The lease clock. Always positive; only differences have a meaning. Processes of one machine
/// agree to within microseconds. Takes no lock and allocates nothing.
[[nodiscard]] std::int64_t boot_ns() noexcept;

/// The timeout to give a kernel or CAF timer when a lease deadline is `left` away. All timers run
/// on steered clocks, so this is short enough for one that is 25 % slow. The caller reads the lease
/// clock when it wakes, and waits again.
[[nodiscard]] constexpr std::chrono::nanoseconds
timeout_before(std::chrono::nanoseconds left) noexcept {
  return left < std::chrono::microseconds{100} ? left : left - left / 4;
}

} // namespace paxtor::net
