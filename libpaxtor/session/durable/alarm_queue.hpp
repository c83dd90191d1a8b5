#pragma once

/// \file
/// When the alarms of one instance run (C5, C13).

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/session/durable/back_off.hpp"

namespace paxtor::session {

/// Orders alarms by time, and pauses those whose handler fails. It follows the alarms as they are
/// at the end of each turn. A named alarm has the name of its row, and the single alarm has none.
class alarm_queue {
public:
  struct timer {
    std::uint64_t due_ms = 0;
    /// When it rings, it is set to this time. 0: it is unset.
    std::uint64_t afterwards_ms = 0;
    back_off pause{};
  };

  /// Replaces the alarm's timer, and so ends its pause. A `due_ms` of 0 removes it.
  void set(const std::string& name, std::uint64_t due_ms, std::uint64_t afterwards_ms = 0);
  /// Null if the alarm is not set.
  [[nodiscard]] const timer* find(const std::string& name) const;

  /// The earliest time that a named alarm is set to. 0: there is none.
  [[nodiscard]] std::uint64_t first_named_ms() const;
  /// When the next alarm runs, which a pause may delay. 0: there is none.
  [[nodiscard]] std::uint64_t next_run_ms() const;
  /// REQUIRES, for these two: there is a next alarm.
  [[nodiscard]] const std::string& next_name() const { return by_run_.begin()->second; }
  void pause_next(std::uint64_t now_ms, const back_off_limits& limits);

  /// As back_off::follow_clock, for all pauses.
  void follow_clock(std::uint64_t now_ms);

private:
  std::map<std::string, timer> by_name_;
  std::set<std::pair<std::uint64_t, std::string>> by_run_;
  std::multiset<std::uint64_t> named_times_;
  /// No pause began later.
  std::uint64_t paused_at_ms_ = 0;
};

} // namespace paxtor::session
