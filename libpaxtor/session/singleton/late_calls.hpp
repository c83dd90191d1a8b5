#pragma once

/// \file
/// Which calls have waited too long in an instance's mailbox.

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <map>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

inline constexpr time_point no_deadline = time_point::max();

/// When the caller stops waiting.
struct call_deadline {
  time_point at = no_deadline;
  /// The caller cannot safely repeat the call. So it also runs after `at`, unless its instance is
  /// overloaded.
  bool is_soft = false;
};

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
  /// An overload begins when calls with a soft deadline are so much too late, for so long. It does
  /// not scale with the timeout, because a client that wants no reply may choose a tiny one.
  static constexpr std::chrono::seconds soft_grace{1};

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

  /// The same for a soft deadline. `newest_deadline` is that of the last call in the mailbox. While
  /// that has passed too, a refusal helps nobody, so a batch that has the key to itself runs whole.
  [[nodiscard]] bool may_begin_soft(time_point now, time_point arrived, time_point deadline,
                                    time_point newest_deadline) {
    const auto timeout = std::max(deadline - arrived, duration{1});
    const auto waited = now - arrived;
    if (waited <= timeout / 4)
      return true;
    auto& backlog = backlogs_[std::bit_floor(static_cast<std::uint64_t>(timeout.count()))];
    if (arrived > backlog.last_turn + timeout / 2)
      backlog = {}; // The instance had caught up.
    backlog.last_turn = now;
    if (!backlog.sheds && waited >= timeout + soft_grace) {
      if (backlog.overdue++ == 0)
        backlog.first_overdue = now;
      // A caller with a much longer timeout is served behind this backlog too.
      const bool helps = now < newest_deadline && newest_deadline <= now + 2 * timeout;
      backlog.sheds = backlog.overdue > refusals_before_shedding
                      && now - backlog.first_overdue >= soft_grace && helps;
    }
    return !backlog.sheds || waited < timeout / 2;
  }

private:
  /// Calls with a soft deadline that follow each other, and have all waited for a part of it.
  struct soft_backlog {
    time_point last_turn{};
    time_point first_overdue{};
    std::uint64_t overdue = 0;
    bool sheds = false;
  };

  /// Refusals that follow each other within a timeout.
  struct refusal_run {
    time_point first{};
    time_point last{};
    std::uint64_t count = 0;
  };

  /// Both by the power of two below the timeout.
  std::map<std::uint64_t, refusal_run> runs_;
  std::map<std::uint64_t, soft_backlog> backlogs_;
};

} // namespace paxtor::session
