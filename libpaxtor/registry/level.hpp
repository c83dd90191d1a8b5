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
inline constexpr std::uint64_t newest_level = 6;
/// V1: a node has no session below this level. Lower levels only occur while an old log is applied,
/// until the leader has raised the level.
inline constexpr std::uint64_t oldest_served_level = 6;
/// S8: from this level on, the log knows the ttl of each session.
inline constexpr std::uint64_t own_ttl_level = 2;
/// R12 to R14: from this level on, locks can be shared, observed and delayed.
inline constexpr std::uint64_t shared_locks_level = 2;
/// C6: from this level on, the registry itself erases the expired receipts of a singleton that
/// sleeps. Below it, the singleton is started to do that.
inline constexpr std::uint64_t receipt_expiry_level = 2;
/// R5: from this level on, the singletons that wait for a host get the room that an end frees at
/// once. Below it, they look for a host every few seconds.
inline constexpr std::uint64_t freed_room_level = 2;
/// C10: from this level on, a caller's definition replaces one that runs nowhere.
inline constexpr std::uint64_t redefinition_level = 2;
/// R10: from this level on, an always-on singleton runs on when its state is erased.
inline constexpr std::uint64_t erase_keeps_on_level = 2;
/// R9: from this level on, a host's end counts only against a singleton that a report names.
inline constexpr std::uint64_t crash_report_level = 2;
/// D1: from this level on, snapshots leave most cells to the voters' cell stores.
inline constexpr std::uint64_t stored_cells_level = 2;
/// C7: from this level on, the last twentieth of the quota is only for keys that have state.
inline constexpr std::uint64_t quota_reserve_level = 2;
/// S5: from this level on, a resolve places a singleton of an ended host ahead of `reap`, and
/// `reap` keeps few start orders open. Below it, all of them restart in the order of their names.
inline constexpr std::uint64_t asked_first_level = 2;
/// From this level on, the registry knows the time of the last backup.
inline constexpr std::uint64_t backup_time_level = 2;

/// C11: from this level on, a singleton's cell may be extended.
inline constexpr std::uint64_t extended_cells_level = 2;

/// C18: from this level on, the quota and the disks' reserve heed `save::credit`.
inline constexpr std::uint64_t save_credit_level = 3;
/// C18: from this level on, a full host has spare room for the receivers of durable messages.
inline constexpr std::uint64_t spare_room_level = 3;
/// R9: from this level on, a stop or an erase does not end a quarantine.
inline constexpr std::uint64_t lasting_quarantine_level = 3;
/// C17: from this level on, the history has operators' orders about messages, and a stop marks the
/// singleton's messages as stuck.
inline constexpr std::uint64_t message_orders_level = 3;
/// D9: from this level on, a spill names its singleton and has all of its maps and messages, so
/// that the state can be followed.
inline constexpr std::uint64_t feed_level = 3;
/// R16: from this level on, one `started` or `forget` may concern several singletons.
inline constexpr std::uint64_t bundled_reports_level = 3;

/// C20: from this level on, an operator can hold a singleton, and redefine it.
inline constexpr std::uint64_t hold_level = 4;

/// R22: from this level on, a host's share follows its capacity, a rebalance takes the names in the
/// order of their hashes, and the leader can rebalance by itself.
inline constexpr std::uint64_t balance_level = 5;
/// R22: from this level on, an automatic move is an offer, no failure halts the leader's rebalance,
/// and the registry counts the crashes of each host.
inline constexpr std::uint64_t offer_level = 6;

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
