#pragma once

/// \file
/// R20: when a hand-over lets the requests of singletons pass the handles that it has closed.

#include <cstdint>
#include <optional>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// The senders whose requests pass. A singleton's children count as that singleton.
enum class passage_for : std::uint8_t {
  leaving_singletons, ///< those that are being handed over themselves
  all_singletons,
};

/// The times of the *passages* of one hand-over. It begins when the instance waits for another
/// actor while the closed handles hold back a request, because that actor may wait for this
/// request.
///
/// Requests of leaving singletons pass at once. They come to an end, because the handles of their
/// senders are closed too. But two instances may keep each other busy for ever. So each passage is
/// followed by a pause, and both have random lengths that grow: sooner or later one instance is
/// served while it gets nothing new, and can finish.
///
/// Other singletons also bring new work from their own callers. So they pass only when the instance
/// has waited for longer than a few calls take, at intervals that double, and for a limited time.
class passage_plan {
public:
  /// `round_trip`: how long the peers took to let go.
  passage_plan(time_point now, duration round_trip, duration move_timeout, generator random);

  /// The instance waits, and a peer holds back a singleton's request. Opens a passage if its time
  /// has come. Returns the passage that is open.
  [[nodiscard]] std::optional<passage_for> open(time_point now);
  /// All peers have let go again. REQUIRES: `current`.
  void on_closed(time_point now);

  /// The passage from `open` until `on_closed`.
  [[nodiscard]] std::optional<passage_for> current() const { return current_; }
  /// When the current passage must close, or else when the next one may open.
  [[nodiscard]] time_point next_change() const;

private:
  [[nodiscard]] duration draw_length(time_point now);

  duration shortest_;
  duration longest_;
  /// The lengths grow with the time since then.
  time_point since_;
  time_point change_at_;
  /// When all singletons may pass next, the pause that has led to that, and their last chance.
  duration pause_for_all_;
  time_point all_at_;
  time_point all_until_;
  std::optional<passage_for> current_;
  generator random_;
};

} // namespace paxtor::session
