#pragma once

/// \file
/// R22: what the log remembers for the automatic rebalance, and which singletons that may move.

#include <cstdint>
#include <optional>

#include "libpaxtor/registry/locks/locks.hpp"
#include "libpaxtor/registry/singletons/names.hpp"

namespace paxtor::registry {

/// A *round* has the moves between two changes of the hosts. It outlasts a change of the leader.
struct balance_round {
  /// The last entry that has changed the hosts, or was a step. An older plan is void.
  index changed_at;
  /// The entry with the round's first move. Not valid(): it has had none.
  index began_at;
  /// This move has failed, so the leader begins no more.
  std::optional<failed_move> halted_by;
  /// The fewest hosts that a step of this round has left out.
  std::uint64_t left_out = 0;

  /// A host that is no longer left out begins a round, like one that joins. A new leader makes that
  /// host wait again, which begins none.
  void on_step(std::uint64_t hosts_left_out);
};

/// The parts of a registry that the automatic rebalance reads.
struct balance_view {
  const sessions& hosts;
  const names& records;
  const locks& held;
  const balance_round& round;
  /// The last entry that is applied.
  index last;

  /// Whether the leader may move this singleton now.
  [[nodiscard]] bool may_move(const singleton& record) const;
};

/// With so many crashes in a row, a host *keeps crashing*.
inline constexpr std::uint64_t repeated_crashes = 2;

/// How many of the latest processes with the name of `host` have ended unasked.
/// Costs O(`max_ended_remembered`).
[[nodiscard]] std::uint64_t crashes_in_a_row(const sessions& hosts, const session& host);

/// The moves and stops that are under way in the cluster. Costs O(sessions).
[[nodiscard]] std::uint64_t moves_under_way(const sessions& hosts);

} // namespace paxtor::registry
