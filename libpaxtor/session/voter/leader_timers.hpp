#pragma once

#include <cstdint>
#include <optional>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/voter/lessor.hpp"
#include "libpaxtor/session/voter/proposal_queue.hpp"
#include "libpaxtor/session/voter/service_io.hpp"

namespace paxtor::session {

/// Proposes the work that no node asks for, because the registry has no clock and acts only on
/// entries: the rest of a large end (S5), due alarms (C5), expired receipts (C6), the time that has
/// passed (R9), and the balancer's moves (R22). The registry remembers what is left to do, so the
/// next leader continues.
class leader_timers {
public:
  leader_timers(const service_io& io, proposal_queue& proposals, const lessor& leases)
      : io_(io), proposals_(proposals), lessor_(leases) {}

  void begin_epoch();
  void on_applied(const applied_note& note);
  /// The `reap` that was in flight is applied. Call it before `on_applied`.
  void on_reaped(const registry::reaped& done);
  /// The proposer did not take it.
  void on_reap_refused() { reaping_ = false; }

  /// `unix_ms`: the time of day; 0 if it is not known. REQUIRES: the barrier is passed.
  void tick(time_point now, std::uint64_t unix_ms);

private:
  void reap();
  void advance_clock(time_point now);

  const service_io& io_;
  proposal_queue& proposals_;
  const lessor& lessor_;
  bool to_reap_ = false;
  /// A `reap` of this epoch is in flight.
  bool reaping_ = false;
  /// The next `reap` need not wait for a tick.
  bool reap_at_once_ = false;
  std::uint64_t grants_since_tick_ = 0;
  /// The times of the last tick, until a `reap` has used them: a chain must not hold up alarms.
  std::uint64_t unix_ms_ = 0;
  std::uint64_t cluster_ms_ = 0;
  std::uint64_t next_wake_ms_ = 0;
  std::uint64_t next_receipt_expiry_ms_ = 0;
  bool needs_clock_ = false;
  /// Up to when this leader has told the registry of the time, while the registry needs to know.
  std::optional<time_point> clock_told_;
};

} // namespace paxtor::session
