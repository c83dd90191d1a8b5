#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "test/sim/agreement_checker.hpp"
#include "test/sim/balance_checker.hpp"
#include "test/sim/finding.hpp"
#include "test/sim/registry_checker.hpp"
#include "test/sim/supervision_checker.hpp"

namespace paxtor::sim {

/// Every replica picks the same indices for its image to be compared; all of them would cost too
/// much.
[[nodiscard]] bool picked_for_images(index at);

/// The log that led to a backup, from slot 1 on and through all earlier restores.
struct log_past {
  std::vector<blob> values;
  /// The slots after which a new cluster took over.
  std::set<slot> restored_after;
};

/// Sees each value at the moment at which it is chosen, before any node can: applies the log to a
/// registry of its own, which it has judged entry by entry, and which every voter's must equal.
class log_witness {
public:
  explicit log_witness(agreement_checker& log) : log_(log) {}

  /// Brings the registry and the models to the state of a backup. REQUIRES: nothing was applied.
  void continue_from(const log_past& past);

  /// Applies what has been chosen since.
  [[nodiscard]] verdict follow();

  /// The log begins with entries of an earlier release, whose last leader had this epoch.
  void old_log_has(ballot epoch) { old_epoch_ = epoch; }
  /// S6: the voters require an operator's certificate, and this node has none.
  void is_no_operator(node_id node) { no_operators_.insert(node); }
  /// B1: false until a new cluster has begun to grant.
  [[nodiscard]] bool grants() const {
    return state_.standing().phase == registry::cluster_phase::serving;
  }
  [[nodiscard]] std::uint64_t level() const { return state_.standing().level; }

  /// The last entry that is chosen.
  [[nodiscard]] index last() const { return last_; }
  /// The entry with which the latest leader began.
  [[nodiscard]] index last_epoch_entry() const { return last_epoch_entry_; }
  [[nodiscard]] const registry_checker& judged() const { return judged_; }
  [[nodiscard]] const balance_checker& balance() const { return balance_; }
  [[nodiscard]] const registry::machine& state() const { return state_; }
  /// What a read of this singleton's state would return now, with all its pages.
  [[nodiscard]] std::optional<stored_state> state_of(const term& name) const;
  /// The saves and erases since the last call, those that led to a backup too.
  [[nodiscard]] std::vector<cell_change> take_cell_changes() {
    return judged_.cells().take_changes();
  }
  [[nodiscard]] versions& reads() { return judged_.reads(); }

private:
  [[nodiscard]] verdict apply_next(const blob& value);
  [[nodiscard]] verdict apply(const paxos::entry& what);
  [[nodiscard]] verdict look();
  /// V3: no leader of this release admits a session at an old level.
  [[nodiscard]] verdict check_level(const registry::command& done) const;
  /// S6: no call of a node that is no operator is in the log, or recorded as an operator's.
  [[nodiscard]] verdict check_rights(const registry::command& done) const;

  agreement_checker& log_;
  registry::machine state_;
  registry_checker judged_;
  supervision_checker supervision_;
  balance_checker balance_;
  slot upto_;
  index last_;
  index last_epoch_entry_;
  ballot old_epoch_;
  std::set<node_id> no_operators_;
};

} // namespace paxtor::sim
