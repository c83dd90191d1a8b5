#pragma once

/// \file
/// The cluster's feature level (V1), and whether the cluster grants yet (B1, V2).

#include <cstdint>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::registry {

/// The highest feature level that this build can apply.
/// - Level 0 is Paxtor 0.1.0: image 8.
/// - Level 1 adds the command `set_level`, the entry `begin`, image 9, the supervision of
///   singletons (singletons/failure_policy.hpp), and saved state (cell.hpp).
/// - Level 2 adds image 10, a ttl of its own for each session (S8), and crash reports (R9).
/// - Level 3 adds image 11, the command `record_order`, the rules that keep durable messages
///   moving (C18), the feed of changes (D9), and reports about several singletons (R16).
/// - Level 4 adds image 12, and the orders that hold a singleton or redefine it (C20).
/// - Level 5 adds image 13, shares by capacity, and the command `balance_step` (R22).
/// - Level 6 adds image 14, moves that a host may decline, and the count of its crashes (R22).
/// - Level 7 adds image 15, in which a wait names the owners that it is nested in (R3).
///   Keys that spell one id are one lock, and cannot be two singletons.
///   An operator's rebalance can leave plain singletons alone, and hosts may then decline its moves
///   (R22). Only its owner's node can erase an owned entry (F3). A drain counts the hand-overs that
///   have lost work (R5).
inline constexpr std::uint64_t newest_level = 7;
/// V1: a node has no session below this level. Lower levels only occur while an old log is applied,
/// until the leader has raised the level.
inline constexpr std::uint64_t oldest_served_level = 6;

/// F3: below this level, any node can erase an owned entry, and its owner is not told.
inline constexpr std::uint64_t guarded_entries_level = 7;

/// R3: below this level, the cluster sees no deadlock between nested locks.
inline constexpr std::uint64_t nested_locks_level = 7;

/// The number of each phase is stored in images.
enum class cluster_phase : std::uint8_t {
  serving,
  /// The log so far was written by the build 19d7842, and is applied by that build's rules.
  legacy,
  /// A new cluster. It grants nothing before its `begin` entry.
  founded,
  /// A new cluster with the state of an earlier one. It grants nothing before its `begin` entry.
  restored,
  /// At level 0, and no node has joined yet. It is derived from the state, and never stored.
  blank,
};

[[nodiscard]] constexpr bool awaits_begin(cluster_phase phase) {
  return phase == cluster_phase::founded || phase == cluster_phase::restored;
}

/// S8: what the registry knows of ttls, apart from those of its open sessions. All 0 below level 2.
struct ttl_record {
  /// The ttl that all nodes shared below level 2. A session that names none has this one.
  std::uint64_t shared_ms = 0;
  /// The longest ttl that the leader allowed when the last session was opened. Until a new cluster
  /// begins, it only rises, and covers the sessions of its predecessor (B1).
  std::uint64_t longest_ms = 0;
};

/// What the leader needs to know of the registry to found, migrate or upgrade the cluster.
struct standing {
  std::uint64_t level = 0;
  cluster_phase phase = cluster_phase::blank;
  /// The last entry that is applied.
  index last;
  ttl_record ttls{};
  /// B2: the last time of day in the data that this cluster was restored from, in ms since 1970.
  /// 0: it is not known.
  std::uint64_t restored_time_ms = 0;
};

} // namespace paxtor::registry
