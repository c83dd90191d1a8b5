#pragma once

/// \file
/// The pause before something that has failed is tried again.

#include <algorithm>
#include <cstdint>

namespace paxtor::session {

/// A pause doubles with each failure in a row, from the first length to the longest.
struct back_off_limits {
  std::uint64_t first_ms = 1;
  std::uint64_t longest_ms = 1;
};

/// Its owner reads the clock. A new one is over, and has had no failure.
class back_off {
public:
  /// Begins the next longer pause.
  void on_failure(std::uint64_t now_ms, const back_off_limits& limits) {
    length_ms_ = std::min(std::max(length_ms_ * 2, limits.first_ms), limits.longest_ms);
    until_ms_ = now_ms + length_ms_;
  }
  /// Ends the pause now. The next one has the first length.
  void on_success(std::uint64_t now_ms) {
    length_ms_ = 0;
    until_ms_ = now_ms;
  }
  /// Begins the pause anew if the clock was set back. It could last for years otherwise.
  void follow_clock(std::uint64_t now_ms) { until_ms_ = std::min(until_ms_, now_ms + length_ms_); }

  [[nodiscard]] std::uint64_t length_ms() const { return length_ms_; }
  [[nodiscard]] std::uint64_t until_ms() const { return until_ms_; }

private:
  std::uint64_t length_ms_ = 0;
  std::uint64_t until_ms_ = 0;
};

} // namespace paxtor::session
