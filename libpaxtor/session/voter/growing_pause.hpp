#pragma once

/// \file
/// R22: the pause of a key or a host whose moves come to nothing.

#include <algorithm>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

class growing_pause {
public:
  static constexpr int longest_in_waits = 16;

  /// The first pause is `wait`, and each further one is twice as long. Several moves fail together,
  /// so a failure during the pause changes nothing.
  void on_failure(time_point now, duration wait) {
    if (lasts(now))
      return;
    length_ = std::clamp(2 * length_, wait, longest_in_waits * wait);
    until_ = now + length_;
  }

  [[nodiscard]] bool lasts(time_point now) const { return now < until_; }

private:
  duration length_{};
  time_point until_ = time_point::min();
};

} // namespace paxtor::session
