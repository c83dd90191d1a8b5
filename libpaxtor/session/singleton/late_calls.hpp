#pragma once

/// \file
/// Which calls have waited too long in an instance's mailbox.

#include <bit>
#include <cstdint>
#include <map>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

inline constexpr time_point no_deadline = time_point::max();

/// Judges each call of one instance when its turn has come. Pure.
///
/// Refusing only expired calls is not enough. Under lasting overload, the oldest call that has not
/// expired is always about to, so every reply would come too late. So once calls have kept expiring
/// for a quarter of their timeout, those that have spent half of their time are refused too.
///
/// Only calls with a similar timeout count for each other. A backlog that is too long for a health
/// check may be no problem for a batch.
class late_calls {
public:
  /// Fewer refusals are no lasting overload.
  static constexpr std::uint64_t refusals_before_shedding = 8;

  [[nodiscard]] bool may_begin(time_point now, time_point arrived, time_point deadline) {
    const auto timeout = deadline - arrived;
    if (timeout <= duration::zero())
      return false;
    if (now < arrived + timeout / 2)
      return true;
    auto& run = runs_[std::bit_floor(static_cast<std::uint64_t>(timeout.count()))];
    if (run.count == 0 || now - run.last >= timeout)
      run = {now, now};
    if (now < deadline
        && (run.count < refusals_before_shedding || run.last - run.first < timeout / 4))
      return true;
    run.last = now;
    ++run.count;
    return false;
  }

private:
  /// Refusals that follow each other within a timeout.
  struct refusal_run {
    time_point first{};
    time_point last{};
    std::uint64_t count = 0;
  };

  /// By the power of two below the timeout.
  std::map<std::uint64_t, refusal_run> runs_;
};

} // namespace paxtor::session
