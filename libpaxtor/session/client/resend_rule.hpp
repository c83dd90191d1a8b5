#pragma once

#include <algorithm>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// When what is not answered is sent again: after twice `quick`, twice that, .. at most `slow`.
/// While others are answered that were not sent later, the cluster is at work, and not yet at this
/// one: sent again it would only have more to do.
class resend_rule {
public:
  void answered(time_point now, time_point sent_at) {
    answered_at_ = now;
    reached_ = std::max(reached_, sent_at);
  }

  /// `tries`: how often it was sent, the last time at `sent_at`.
  [[nodiscard]] bool due(time_point now, time_point sent_at, unsigned tries, duration quick,
                         duration slow) const {
    const auto wait = tries >= 8 ? slow : std::min(slow, quick * (1 << tries));
    const auto since = sent_at < reached_ ? sent_at : std::max(sent_at, answered_at_);
    return now - since >= wait;
  }

private:
  /// The last answer, and when the latest of all that have one was sent.
  time_point answered_at_{};
  time_point reached_{};
};

} // namespace paxtor::session
