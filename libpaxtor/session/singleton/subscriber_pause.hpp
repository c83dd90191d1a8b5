#pragma once

/// \file
/// How long a subscriber waits before it starts a topic again.

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// Each subscription starts its topic, so a topic that keeps ending would keep the cluster busy.
/// But a subscriber misses the events of its pause. So the pause grows only while instances fail,
/// or end as soon as they have accepted the subscription.
class subscriber_pause {
public:
  static constexpr duration shortest = std::chrono::milliseconds{25};
  /// An instance that has lasted so long was healthy, also if it then fails.
  static constexpr duration longest = std::chrono::seconds{10};
  static constexpr duration at_once = std::chrono::milliseconds{100};

  void on_new_instance(time_point now) {
    since_ = now;
    is_accepted_ = false;
  }

  /// The instance's life counts from its first answer, so that a slow connection adds less to it.
  void on_accepted(time_point now) {
    if (!std::exchange(is_accepted_, true))
      since_ = now;
  }

  /// Returns the pause. `failed` also stands for a lost connection.
  [[nodiscard]] duration on_end(time_point now, bool failed) {
    if (now - since_ >= (failed ? longest : at_once))
      next_ = shortest;
    return std::exchange(next_, std::min(2 * next_, longest));
  }

private:
  time_point since_{};
  bool is_accepted_ = false;
  duration next_ = shortest;
};

} // namespace paxtor::session
