#pragma once

/// \file
/// R22: what the log remembers for the automatic rebalance, and which singletons that may move.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "libpaxtor/registry/locks/locks.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/singletons/host_crashes.hpp"
#include "libpaxtor/registry/singletons/names.hpp"

namespace paxtor::registry {

/// A *round* has the moves between two changes of the hosts. It outlasts a change of the leader.
struct balance_round {
  /// The last entry that has changed the hosts, or was a step. An older plan is void.
  index changed_at;
  /// The entry with the round's first move. Not valid(): it has had none.
  index began_at;
  /// Only at level 5: this move has failed, so the leader begins no more.
  std::optional<failed_move> halted_by;
  /// How many hosts the last step has left out. At level 5, the fewest of any step of this round.
  std::uint64_t left_out = 0;
  /// From level 6 on: how many moves have failed, and the last of them. Its node is to blame.
  std::uint64_t setbacks = 0;
  failed_move last_setback{};
  /// For people: the last offer that a host has declined.
  failed_move last_decline{};

  /// A host that is no longer left out begins a round, like one that joins.
  void on_step(std::uint64_t hosts_left_out, std::uint64_t level);
};

/// The parts of a registry that the automatic rebalance reads.
struct balance_view {
  const sessions& hosts;
  const names& records;
  const locks& held;
  const balance_round& round;
  const host_crashes& crashes;
  /// The last entry that is applied.
  index last;

  /// Whether the leader may move this singleton now, apart from `is_new`.
  [[nodiscard]] bool may_move(const singleton& record) const;
  /// It has started after the round's first move. A move gives a new token, so a round that leaves
  /// these alone moves no key twice, even if it is passivated in between.
  [[nodiscard]] bool is_new(const singleton& record) const;
  [[nodiscard]] bool is_halted() const { return round.halted_by && hosts.level() < offer_level; }
  /// How many of the latest processes with the name of `host` have crashed.
  [[nodiscard]] std::uint64_t crashes_of(const session& host) const;
};

/// With so many crashes in a row, a host *keeps crashing*.
inline constexpr std::uint64_t repeated_crashes = 2;

/// What a session will host when the moves that are under way are over.
[[nodiscard]] std::size_t settled_load(const session& host);

/// The moves and stops that are under way in the cluster. Costs O(sessions).
[[nodiscard]] std::uint64_t moves_under_way(const sessions& hosts);

} // namespace paxtor::registry
