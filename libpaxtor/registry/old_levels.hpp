#pragma once

/// \file
/// The level at which each rule came in, up to `oldest_served_level`. The registry needs these to
/// replay old logs (old_levels/README.md). All other code may assume that each rule is in force.

#include <cstdint>

namespace paxtor::registry {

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
/// R5: from this level on, the placement prefers hosts that have a caller's interface.
inline constexpr std::uint64_t interface_level = 2;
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

} // namespace paxtor::registry
