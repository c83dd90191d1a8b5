#pragma once

/// \file
/// S11: the lease of a node that is the only voter of its cluster.

#include <algorithm>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// Only this node's own voter could expire its session, and that voter promises not to. Each moment
/// of the promise counts as an answered renewal, so the node survives a pause of its process.
///
/// The voter, the agent and the watchdog share one object and one clock. A promise is made once at
/// most. The driver supplies the memory, because its threads may call at the same time.
class sole_voter {
public:
  virtual ~sole_voter() = default;

  [[nodiscard]] virtual node_id node() const = 0;

  void promise() { replace(not_yet, for_now); }
  /// Also rules out a promise that has not been made.
  void withdraw(time_point now) {
    replace(not_yet, never);
    replace(for_now, now);
  }

  [[nodiscard]] bool has_promised() const { return until() > never; }
  [[nodiscard]] bool still_promises() const { return until() == for_now; }
  /// The latest moment that counts as a renewal. Without a promise, it is long ago.
  [[nodiscard]] time_point renewed_at(time_point now) const { return std::min(now, until()); }

protected:
  static constexpr time_point not_yet{-std::chrono::hours{2}};

  /// `not_yet` at first.
  [[nodiscard]] virtual time_point until() const = 0;
  /// Sets `until` in one step, if it is `expected`.
  virtual void replace(time_point expected, time_point next) = 0;

private:
  static constexpr time_point never{-std::chrono::hours{1}};
  static constexpr time_point for_now = time_point::max();
};

} // namespace paxtor::session
