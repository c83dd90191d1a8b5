#pragma once

#include <algorithm>

#include "libpaxtor/base/time.hpp"

namespace paxtor::paxos {

/// How long to wait for an answer before the question is repeated: twice what the last answer took,
/// and twice as long after each repeat. On a slow link, each answer delays the next one.
class answer_wait {
public:
  /// The next question, or the open one again.
  void asked(time_point now) {
    if (open_) {
      ++repeats_;
    } else {
      open_ = true;
      asked_at_ = now;
    }
  }

  void answered(time_point now) {
    if (open_)
      took_ = now - asked_at_;
    open_ = false;
    repeats_ = 0;
  }

  /// Of the open question.
  [[nodiscard]] int repeats() const { return repeats_; }

  [[nodiscard]] duration patience(duration least, duration most) const {
    return std::min(std::max(least, 2 * took_) * (1 << std::min(repeats_, most_doubled)), most);
  }

private:
  static constexpr int most_doubled = 5;

  bool open_ = false;
  time_point asked_at_;
  duration took_{};
  int repeats_ = 0;
};

} // namespace paxtor::paxos
