#pragma once

/// \file
/// Which calls have waited too long in an instance's mailbox.

#include <algorithm>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

inline constexpr time_point no_deadline = time_point::max();

/// Judges each call of one instance when its turn has come. Pure.
///
/// Refusing only expired calls is not enough. Under lasting overload, the oldest call that has not
/// expired is always about to, so every reply would come too late. So after a refusal, the instance
/// counts as overloaded for as long as that call could wait, and refuses the calls that have spent
/// half of their time.
class late_calls {
public:
  [[nodiscard]] bool may_begin(time_point now, time_point arrived, time_point deadline) {
    const auto patience = deadline - arrived;
    if (now < (now < overloaded_until_ ? arrived + patience / 2 : deadline))
      return true;
    overloaded_until_ = std::max(overloaded_until_, now + patience);
    return false;
  }

private:
  time_point overloaded_until_{};
};

} // namespace paxtor::session
