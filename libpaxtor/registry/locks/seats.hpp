#pragma once

/// \file
/// R12: the holders of keys that several owners may hold at once.
///
/// Each such holder has a *seat*: a `lock` record of its own in the lock map, under a name that is
/// no key. That record stands in its owner's list, so ends, strictness and tallies treat it like an
/// exclusive lock. The key's own record has no owner, and keeps the queue. An exclusive lock has no
/// entry here, and pays nothing for this.

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/locks/lock_state.hpp"

namespace paxtor::registry {

/// The names of seats sort before this text, and all keys behind it.
inline constexpr std::string_view seat_names_end = "\x02";

[[nodiscard]] inline bool is_seat_name(std::string_view name) {
  return name.starts_with('\x01');
}

struct seat {
  lock_it record;
  std::uint32_t slot = 0;
  /// The most holders that its owner accepts, itself included.
  std::uint32_t holders = 1;
};
using seat_map = std::map<owner_id, seat>;

/// Owned by `locks`. Each `key` is the key's own record.
class seat_table {
public:
  /// REQUIRES: `records` outlives this.
  explicit seat_table(lock_map& records) : records_(records) {}

  [[nodiscard]] bool empty() const { return by_key_.empty(); }
  /// True if a slot of the key is taken, so that its record must stay.
  [[nodiscard]] bool in_use(const lock& key) const { return by_key_.contains(&key); }
  /// True if one more holder exceeds neither `holders` nor the number of any present holder.
  [[nodiscard]] bool has_room(const lock& key, std::uint32_t holders) const;
  /// The lowest one. It is below `holders` if `has_room`.
  [[nodiscard]] std::uint32_t free_slot(const lock& key) const;
  /// Returns false, and does nothing, if the slot is taken.
  bool take_slot(const lock& key, std::uint32_t slot, std::uint32_t holders);
  /// REQUIRES: the slot is taken, and has no seat.
  void release_slot(const lock& key, std::uint32_t slot);

  /// Returns the new seat's record. REQUIRES: the slot is taken, and the owner has no seat here.
  lock_it add(lock_it key, owner_id owner, std::uint32_t slot);
  /// Erases the seat and its record. Returns its slot, which stays taken.
  std::uint32_t remove(const lock& key, owner_id owner);

  [[nodiscard]] const seat_map& of(const lock& key) const;
  /// Null if the owner has no seat at this key.
  [[nodiscard]] const seat* find(const lock& key, owner_id owner) const;
  /// The key that a record in an owner's list holds. For an exclusive lock that is the record.
  [[nodiscard]] lock_it key_of(lock_it record) const {
    return is_seat_name(record->first) ? keys_.at(&record->second) : record;
  }

  /// I11: no key has an exclusive owner beside its seats, or more holders than one of them accepts.
  [[nodiscard]] bool is_within_limits(owner_map::const_iterator no_owner) const;

private:
  struct seating {
    seat_map seats;
    /// The `holders` of each slot; 0: the slot is free.
    std::vector<std::uint32_t> slots;
    /// How many slots have each value of `holders`.
    std::map<std::uint32_t, std::uint32_t> limits;
    std::uint32_t taken = 0;
  };

  lock_map& records_;
  // Addresses and the names of seats differ between voters, so no result may depend on their order.
  std::map<const lock*, seating> by_key_;
  std::map<const lock*, lock_it> keys_;
  std::uint64_t last_name_ = 0;
  seat_map no_seats_;
};

} // namespace paxtor::registry
