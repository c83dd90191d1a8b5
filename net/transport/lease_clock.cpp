#include "net/transport/lease_clock.hpp"

#include <atomic>
#include <limits>

namespace paxtor::net {

namespace {

/// Keeps the result positive in a time namespace whose CLOCK_BOOTTIME starts at zero: the raw clock
/// may be minutes behind the steered one.
constexpr std::int64_t clock_origin_ns = std::chrono::nanoseconds{std::chrono::days{365}}.count();

/// A sample of the suspended time is repeated if it may be wrong by more than this.
constexpr std::int64_t sample_error_ns = 50'000;
constexpr int max_samples = 4;

/// The greatest lower bound on the suspended time that this process has seen.
std::atomic<std::int64_t> known_suspended_ns{std::numeric_limits<std::int64_t>::min()};

/// The time that the machine was suspended. NTP steers CLOCK_BOOTTIME and CLOCK_MONOTONIC alike,
/// so their difference is free of it. No call reads both at once; reading CLOCK_MONOTONIC second
/// gives a lower bound, and keeping the greatest bound makes the result monotonic.
std::int64_t suspended_ns() noexcept {
  auto known = known_suspended_ns.load();
  auto boot = kernel_clock_ns(CLOCK_BOOTTIME);
  for (int i = 0; i < max_samples; ++i) {
    const auto monotonic = kernel_clock_ns(CLOCK_MONOTONIC);
    const auto at_least = boot - monotonic;
    while (known < at_least)
      if (known_suspended_ns.compare_exchange_weak(known, at_least))
        known = at_least;
    // The thread may have been preempted between the two reads. A third gives an upper bound.
    boot = kernel_clock_ns(CLOCK_BOOTTIME);
    if (boot - monotonic - known <= sample_error_ns)
      break;
  }
  return known;
}

} // namespace

std::int64_t boot_ns() noexcept {
  const auto suspended = suspended_ns();
  return clock_origin_ns + suspended + kernel_clock_ns(CLOCK_MONOTONIC_RAW);
}

} // namespace paxtor::net
