#pragma once

/// \file
/// R5: decides which singletons move, and where to: drains, rebalancing, and operators' moves.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/singletons/balance_round.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

/// How many failed moves a drain lists.
inline constexpr std::size_t max_failed_moves_listed = 20;
/// From this level on, a drain counts its losses.
inline constexpr std::uint64_t drain_losses_level = 7;
/// From this level on, a node that drains itself can stay the host of last resort.
inline constexpr std::uint64_t last_resort_level = 7;

/// The refusal of an operator's order: "the singleton NAME " and `why`.
[[nodiscard]] refusal refuse_order(const term& name, const std::string& why);

/// For the history: what follows the reason of an end, to tell a rebalance from other moves.
[[nodiscard]] std::string describe_move_cause(const singleton& record);

/// Begins moves, and remembers those that have failed. Owned by `singleton_table`. It only makes
/// singletons `ending`. The next instance starts with the entry that says the last one has ended,
/// so the two never overlap.
class mover {
public:
  /// REQUIRES: both live as long as this.
  mover(sessions& hosts, names& records) : sessions_(hosts), names_(records) {}
  mover(const mover&) = delete;
  mover& operator=(const mover&) = delete;

  /// An operator wants `host` empty: `sweep` moves what can be hosted elsewhere. With `on` false
  /// no further move begins. A drain that has halted goes on only with `retry`.
  void drain(index at, session& host, bool on, bool retry);
  /// A drain outlasts a session of its node, and so do its losses.
  void resume_drain(const session& opened);
  /// `host` takes singletons from now on: `sweep` may move there what stayed on drained nodes.
  void offer(const session& host);
  /// Looks for a host for at most `most` singletons of drained nodes, and for one of each at least.
  void sweep(index at, std::uint64_t most, effect_list& out);
  /// How many drained nodes wait for `sweep`.
  [[nodiscard]] std::uint64_t to_sweep() const;
  /// Moves a singleton that is `running` on a drained node, if another node can host it.
  void move_if_drained(index at, name_it entry, effect_list& out);
  [[nodiscard]] drain_report describe_drain(const session& host) const;

  /// An operator's move to the node with this name.
  [[nodiscard]] refusal move_to(index at, name_it entry, const std::string& node, effect_list& out);
  /// Looks at `most` singletons at most.
  [[nodiscard]] rebalance_report rebalance(index at, const registry::rebalance& order,
                                           std::uint64_t most, effect_list& out);
  /// The report of a step that has done nothing.
  [[nodiscard]] rebalance_report balance(const registry::rebalance& order) const;

  /// R22: begins those of the leader's moves that are still allowed.
  void take_step(index at, const balance_step& step, const locks& held, effect_list& out);
  /// R22: `node` has joined, ends, or is drained or not any more. Call it while that is open.
  void on_host_changed(index at, const session& node);
  /// The same for its end.
  void on_host_ended(index at, const session& node, end_reason reason, const std::string& detail);
  /// R22: the host keeps an instance whose move was offered.
  void on_declined(index at, name_it entry, const move_declined& report, effect_list& out);
  /// The instance has ended. If that has lost work, its drain or its automatic move has failed.
  void on_exited(name_it entry, const std::string& reason);
  [[nodiscard]] const balance_round& round() const { return round_; }
  [[nodiscard]] const host_crashes& crashes() const { return crashes_; }

  /// If the singleton is `starting` after a move, records that the move has failed on its present
  /// host. A drain that began the move halts.
  void fail_move(name_it entry, const std::string& error);
  void end_session(session_id ended) {
    halted_.erase(ended);
    losses_.erase(ended);
  }

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;

  /// Two parts of image 9. `singleton_table` knows their places.
  void save_totals(image_writer& out) const;
  void load_totals(image_reader& in);
  void save_drains(image_writer& out) const;
  /// REQUIRES: the records are loaded.
  [[nodiscard]] bool load_drains(image_reader& in);

private:
  struct bad_moves {
    std::uint64_t failed = 0;
    /// The first `max_failed_moves_listed` of them.
    std::vector<failed_move> failures;

    void add(failed_move failure);
  };

  [[nodiscard]] bool has_rounds() const { return sessions_.level() >= balance_level; }
  [[nodiscard]] bool has_offers() const { return sessions_.level() >= offer_level; }
  /// The name that a pass looks at behind `last`, which is as `rebalance::after`.
  [[nodiscard]] std::optional<name_it> next_to_rebalance(const std::string& last) const;
  void move_in_round(index at, name_it entry, move_cause cause, const session& target,
                     effect_list& out);
  void set_back(failed_move failure);

  sessions& sessions_;
  names& names_;
  /// Open, drained sessions from which a move has failed.
  std::map<session_id, bad_moves> halted_;
  /// Open, drained sessions on which a hand-over has lost work since their drain began.
  std::map<session_id, bad_moves> losses_;
  std::uint64_t failed_moves_ = 0;
  failed_move last_failed_move_;
  /// R22: an operator's rebalance ends with a pass that finds nothing moving. So until then it must
  /// not offer a declined move again. These three stay zero below level 7.
  index rebalanced_at_;
  bool pass_has_moves_ = false;
  std::uint64_t declined_moves_ = 0;
  /// It stays empty below level 5.
  balance_round round_;
  host_crashes crashes_;
};

} // namespace paxtor::registry
