#include "libpaxtor/registry/locks/seats.hpp"

#include <algorithm>
#include <string>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::registry {

bool seat_table::has_room(const lock& key, std::uint32_t holders) const {
  const auto found = by_key_.find(&key);
  if (found == by_key_.end())
    return true;
  const auto& state = found->second;
  return (state.taken < holders || canary("OWN_LIMIT_IGNORED"))
         && (state.taken < state.limits.begin()->first || canary("HOLDERS_LIMIT_IGNORED"));
}

std::uint32_t seat_table::free_slot(const lock& key) const {
  const auto found = by_key_.find(&key);
  if (found == by_key_.end())
    return 0;
  const auto& slots = found->second.slots;
  return static_cast<std::uint32_t>(std::ranges::find(slots, 0U) - slots.begin());
}

bool seat_table::take_slot(const lock& key, std::uint32_t slot, std::uint32_t holders) {
  auto& state = by_key_[&key];
  if (state.slots.size() <= slot)
    state.slots.resize(slot + 1);
  if (state.slots[slot] != 0)
    return false;
  state.slots[slot] = holders;
  ++state.limits[holders];
  ++state.taken;
  return true;
}

void seat_table::release_slot(const lock& key, std::uint32_t slot) {
  auto& state = by_key_.at(&key);
  if (const auto limit = state.limits.find(state.slots[slot]); --limit->second == 0)
    state.limits.erase(limit);
  state.slots[slot] = 0;
  if (--state.taken == 0)
    by_key_.erase(&key);
}

lock_it seat_table::add(lock_it key, owner_id owner, std::uint32_t slot) {
  const auto record = records_.try_emplace('\x01' + std::to_string(++last_name_)).first;
  auto& state = by_key_.at(&key->second);
  state.seats.emplace(owner, seat{record, slot, state.slots[slot]});
  keys_.emplace(&record->second, key);
  return record;
}

std::uint32_t seat_table::remove(const lock& key, owner_id owner) {
  auto& seats = by_key_.at(&key).seats;
  const auto gone = seats.at(owner);
  seats.erase(owner);
  keys_.erase(&gone.record->second);
  records_.erase(gone.record);
  return gone.slot;
}

const seat_map& seat_table::of(const lock& key) const {
  const auto found = by_key_.find(&key);
  return found != by_key_.end() ? found->second.seats : no_seats_;
}

const seat* seat_table::find(const lock& key, owner_id owner) const {
  const auto& seats = of(key);
  const auto found = seats.find(owner);
  return found != seats.end() ? &found->second : nullptr;
}

bool seat_table::is_within_limits(owner_map::const_iterator no_owner) const {
  return std::ranges::all_of(by_key_, [no_owner](const auto& entry) {
    return entry.first->who == no_owner && entry.second.taken <= entry.second.limits.begin()->first;
  });
}

} // namespace paxtor::registry
