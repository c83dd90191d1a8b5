#pragma once

/// \file
/// The timers that an instance has set for one purpose, and that have not fired yet.

#include <chrono>
#include <vector>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// A timer of CAF 0.17 cannot be cancelled, and takes memory until it fires. An instance that has a
/// far deadline, and near ones all the time, must therefore remember the timer of the far one.
class pending_timers {
public:
  /// True: set a timer for `due`. Otherwise one fires by then, and the instance then asks again.
  [[nodiscard]] bool needs_timer(time_point due) {
    // Timers have whole milliseconds, so one deadline does not always come out the same.
    if (!due_.empty() && due_.back() <= due + std::chrono::milliseconds{1})
      return false;
    due_.push_back(due);
    return true;
  }

  /// Call it once for each timer.
  void on_fired() {
    if (!due_.empty())
      due_.pop_back();
  }

private:
  /// The earliest comes last.
  std::vector<time_point> due_;
};

} // namespace paxtor::session
