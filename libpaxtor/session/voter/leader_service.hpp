#pragma once

#include <cstdint>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/session/voter/durable/cell_gate.hpp"
#include "libpaxtor/session/voter/intake.hpp"
#include "libpaxtor/session/voter/leader_timers.hpp"
#include "libpaxtor/session/voter/lessor.hpp"
#include "libpaxtor/session/voter/proposal_queue.hpp"
#include "libpaxtor/session/voter/service_io.hpp"

namespace paxtor::session {

/// Serves nodes on the leader; on any other voter it answers `not_leading`. It passes each input to
/// the part that has the rule: `lessor` keeps leases, `intake` admits commands, `cell_gate` holds
/// back those that need the disk, `leader_timers` proposes what is due, and `proposal_queue` orders
/// their proposals. `leader_side` owns it, and connects it with the proposer.
class leader_service {
public:
  leader_service(voter_id self, const lease_options& options) : io_{self, options} {}

  /// The parts refer to each other.
  leader_service(const leader_service&) = delete;
  leader_service& operator=(const leader_service&) = delete;

  /// The proposer's `changed`. `now` of becoming leader is the moment at which phase 1 ended (S1).
  void leadership_changed(time_point now, const paxos::leadership& state);

  /// From the registrar.
  void applied(time_point now, const applied_note& note);

  /// The reads for this ticket of `service_output::prefetch` are done.
  void prefetched(std::uint64_t ticket) { gate_.on_prefetched(ticket); }

  void pressure_is(const store_pressure& pressure) { gate_.on_pressure(pressure); }

  /// From a node that is no operator.
  void step(time_point now, node_id from, node_message message);
  void step(time_point now, const caller& from, node_message message);

  /// See intake::permits. `step` checks this itself.
  [[nodiscard]] bool permits(time_point now, const caller& from, const node_message& message) {
    return intake_.permits(now, from, message);
  }

  /// The proposer's confirmations.
  void confirmed(time_point now, const paxos::proposer_output::confirmed& done) {
    lessor_.on_confirmed(now, done);
  }

  /// The proposer did not take this proposal: its queue is full, or it does not lead.
  void refused(const service_output::proposal& proposal);
  /// F8: this proposal was dropped, because it is a copy of a pending one.
  void skipped(const service_output::proposal& proposal);

  /// `unix_ms`: the time of day, for alarms (C5) and for people. 0: it is not known.
  void tick(time_point now, std::uint64_t unix_ms = 0);

  /// While `admitted` is false, requests to open or renew a session wait.
  void admit_sessions(bool admitted);

  /// True if all that was proposed in this epoch is decided. Call it before take_output().
  void log_is_idle(bool idle) { proposals_.log_is_idle(idle); }

  /// Call it again after proposals: the next confirmation then counts them in.
  [[nodiscard]] service_output take_output();

  [[nodiscard]] bool barrier_passed() const { return io_.barrier_passed(); }
  /// The epoch in force as far as it is applied here: for proposer::epoch_in_force.
  [[nodiscard]] ballot epoch() const { return io_.epoch; }
  /// See lessor::unheard_node.
  [[nodiscard]] std::string unheard_node() const { return lessor_.unheard_node(); }
  /// Commands and messages that were refused without an answer.
  [[nodiscard]] std::uint64_t dropped() const { return io_.dropped; }

private:
  void on_event(time_point now, const registry::session_event& event);

  service_io io_;
  proposal_queue proposals_{io_};
  lessor lessor_{io_, proposals_};
  cell_gate gate_{io_, proposals_, lessor_};
  intake intake_{io_, proposals_, lessor_, gate_};
  leader_timers timers_{io_, proposals_, lessor_};
};

} // namespace paxtor::session
