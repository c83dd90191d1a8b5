#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "test/sim/cell_model.hpp"
#include "test/sim/event_checker.hpp"
#include "test/sim/finding.hpp"
#include "test/sim/lock_model.hpp"
#include "test/sim/name_model.hpp"
#include "test/sim/session_model.hpp"
#include "test/sim/versions.hpp"

namespace paxtor::sim {

/// Judges what a registry makes of each entry of the log (R1-R7, S3, S5, F4, F5, C), against models
/// that know nothing of its code. It keeps what each key, name and entry was like after which entry
/// (versions), for questions that nodes ask.
class registry_checker {
public:
  /// `by` applied `what` at `at`, with this outcome. `all_reaped`: no end is to be gone on with
  /// (S5). REQUIRES: every entry, in order.
  [[nodiscard]] verdict applied(index at, const registry::command& what,
                                const registry::outcome& out, bool all_reaped = true);
  /// S5: a resolve that is answered `starting` leaves the singleton on a host that
  /// lives. REQUIRES: `applied` has just seen this entry.
  [[nodiscard]] verdict placed_at_once(const registry::command& command,
                                       const registry::outcome& out) const;
  void began_epoch(ballot by) { sessions_.began_epoch(by); }

  /// B1: the cluster is new or restored. It grants nothing and starts nothing before `began`.
  void pause();
  /// The registry applied a `begin` entry at `at`, with this outcome.
  [[nodiscard]] verdict began(index at, const registry::outcome& out, bool all_reaped = true);

  /// R6, R7: do the registry's own answers agree with the models?
  [[nodiscard]] verdict looks(const registry::machine& state) const;
  [[nodiscard]] verdict looks_at(const registry::machine& state, const std::string& key) const;
  /// Compares the cells that entry `at` may have changed. REQUIRES: after every entry.
  [[nodiscard]] verdict looks_at_cells(index at, const registry::machine& state);
  /// C7: a cluster that is founded at level 2 or above has a larger quota.
  void founded_at(std::uint64_t level) {
    if (level >= 2)
      cells_.set_quota(std::uint64_t{8} << 30U);
  }

  /// A node tells an actor that it owns `what.keys` now: is it so, and is the session open?
  [[nodiscard]] verdict delivered(session_id session, const session::granted& what) const;

  [[nodiscard]] versions& reads() { return reads_; }
  [[nodiscard]] const versions& reads() const { return reads_; }
  [[nodiscard]] const lock_model& locks() const { return locks_; }
  [[nodiscard]] const session_model& sessions() const { return sessions_; }
  [[nodiscard]] const name_model& names() const { return names_; }
  [[nodiscard]] cell_model& cells() { return cells_; }
  [[nodiscard]] const cell_model& cells() const { return cells_; }
  [[nodiscard]] std::uint64_t applied_count() const { return applied_; }
  [[nodiscard]] std::uint64_t deadlocks() const { return deadlocks_; }
  /// A key that the last command changed; empty if there is none.
  [[nodiscard]] const std::string& last_key() const { return last_key_; }
  [[nodiscard]] event_checker& told() { return told_; }
  [[nodiscard]] const event_checker& told() const { return told_; }

private:
  [[nodiscard]] verdict events(const registry::command& what, index at,
                               const registry::outcome& out);
  [[nodiscard]] verdict carried_out(index at, const registry::command& what,
                                    const registry::answer& reply);
  [[nodiscard]] verdict effects(index at, const registry::outcome& out);
  [[nodiscard]] verdict effect_of(index at, const registry::effects_for& to,
                                  const registry::effect& what);
  [[nodiscard]] cell_model::ownership ownership_of(const cell_key& key) const;
  [[nodiscard]] verdict saved(index at, const registry::save& command,
                              const registry::answer& reply);
  void end_owner(const registry::owner_exited& what);
  void keep_versions(index at);

  session_model sessions_;
  lock_model locks_;
  /// The grants among the effects of the entry at hand.
  std::vector<std::pair<owner_id, registry::lock_granted>> grants_;
  name_model names_;
  entry_model entries_;
  cell_model cells_;
  /// S5: the registry had nothing to go on with when `looks_at_cells` last looked.
  bool all_reaped_ = true;
  /// R1: the last command was no repeat, and its session was open.
  bool took_effect_ = false;
  /// B1: the entry is the cluster's `begin`.
  bool begins_ = false;
  /// C18: the entry resolves this name for a durable message.
  std::optional<term> resolved_for_message_;
  /// C20: a resolve of these may have to wait.
  std::set<term> ever_held_;
  versions reads_;
  std::uint64_t applied_ = 0;
  std::uint64_t deadlocks_ = 0;
  std::string last_key_;
  event_checker told_;
};

} // namespace paxtor::sim
