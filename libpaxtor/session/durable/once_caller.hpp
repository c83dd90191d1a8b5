#pragma once

/// \file
/// The caller's rules for a request that counts once (C6).

#include <algorithm>
#include <optional>
#include <variant>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/durable/back_off.hpp"

namespace paxtor::session {

/// C21: when the singleton ends a wait that began at `since`. That is a little before the caller's
/// `deadline`, because only the singleton can say that the call has not run and never will.
[[nodiscard]] time_point end_of_wait(time_point since, time_point deadline);

/// Decides what follows each try of one request with an idempotency key. Pure. The once_relay
/// drives it in production, and test/sim/name_user in the simulator.
///
/// The driver sends the first try, and calls `on_reply` once for each try. All tries have the same
/// key, so the singleton runs at most one of them. The request ends with the first step that is not
/// `retry`.
class once_caller {
public:
  /// Between two tries.
  static constexpr back_off_limits pauses{1, 500};

  /// Send the request again after `pause`.
  struct retry {
    duration pause;
  };
  /// Give the caller this try's reply or error.
  struct pass_reply {};
  /// Give the caller `outcome_unknown`. This try's error says that nothing ran, but an earlier try
  /// may have run. A caller that believed the error would send the request again under a new key.
  struct report_unknown {};
  /// C21: give the caller the error of a wait that has timed out. No try has run.
  struct report_timeout {};
  using step = std::variant<retry, pass_reply, report_unknown, report_timeout>;

  /// The caller's request times out at `deadline`.
  explicit once_caller(time_point deadline) : deadline_(deadline) {}

  /// `code` is errc::none unless the reply is one of Paxtor's errors. `caller_waits` is false if
  /// the calling actor has ended.
  [[nodiscard]] step on_reply(time_point now, errc code, bool caller_waits);
  /// In place of `on_reply`: the singleton has no room for the key until other calls have ended.
  [[nodiscard]] step on_no_room(time_point now, bool caller_waits);
  /// In place of `on_reply`: the singleton has handled the request, but its reply cannot travel or
  /// was not kept. Another try would only hear the same.
  [[nodiscard]] static step on_reply_lost() { return pass_reply{}; }

  /// C21, in place of `on_reply`: the handler has said "not yet". All further tries ask to wait.
  [[nodiscard]] step on_not_yet(time_point now, bool caller_waits);
  /// C21, in place of `on_reply`: the singleton has ended the wait, or has no room for it.
  [[nodiscard]] step on_wait_ended(time_point now, errc code, bool caller_waits);
  /// The caller has hung up. A try that is still on its way must not begin, so its deadline is now.
  void end_wait(time_point now) { deadline_ = std::min(deadline_, now); }

  [[nodiscard]] time_point deadline() const { return deadline_; }
  /// None: the handler has not said "not yet".
  [[nodiscard]] std::optional<time_point> waits_since() const { return waits_since_; }

  /// A try may still be on its way to the singleton.
  [[nodiscard]] bool copy_may_exist() const;

private:
  [[nodiscard]] step next_step(time_point now, errc code, bool may_retry);

  time_point deadline_;
  /// The pause before the latest try. It has no length during the first one.
  back_off pause_;
  /// A try has ended with `outcome_unknown`.
  bool may_have_run_ = false;
  std::optional<time_point> waits_since_;
};

} // namespace paxtor::session
