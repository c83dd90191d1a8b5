// R12: the steps of `locks` that differ for keys with several holders.

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/locks/locks.hpp"

namespace paxtor::registry {

std::optional<seat> locks::holding(lock_it key, owner_map::const_iterator me) const {
  if (me == owners_.end())
    return std::nullopt;
  if (key->second.who == me)
    return seat{key};
  const auto* shared = seats_.find(key->second, me->first);
  return shared != nullptr ? std::optional{*shared} : std::nullopt;
}

bool locks::may_join(lock_it key, std::uint32_t holders) const {
  const auto& record = key->second;
  // A reader that passed the queue could keep a writer waiting for ever.
  return !paused_ && record.who == owners_.end() && (!record.queue || canary("READERS_BARGE"))
         && seats_.has_room(record, holders);
}

bool locks::has_room_after_reaping(lock_it key, std::uint32_t holders) const {
  if (const auto last = key->second.who; last != owners_.end() && has_delay(key, last->first))
    return false;
  std::uint32_t staying = 0;
  for (const auto& delayed : delays_.list(key->first)) {
    ++staying;
    holders = std::min(holders, delayed.holders);
  }
  for (const auto& [owner, held] : seats_.of(key->second)) {
    if (is_free(held.record->second) && !has_delay(key, owner))
      continue;
    ++staying;
    holders = std::min(holders, held.holders);
  }
  return staying < holders;
}

bool locks::is_upgrade(lock_it key, owner_it me, std::uint32_t holders) const {
  if (me == owners_.end() || canary("UPGRADE_IS_REENTRANT"))
    return false;
  if (const auto held = holding(key, me))
    return holders < held->holders;
  const auto waiting = shared_places_ > 0 ? own_place(key, me) : std::nullopt;
  return waiting && holders < (*waiting)->holders;
}

lock_it locks::record_for(lock_it key, owner_it me, std::uint32_t holders) {
  if (holders == 1) {
    me->second.contended += key->second.queue ? 1 : 0;
    return key;
  }
  const auto slot = seats_.free_slot(key->second);
  seats_.take_slot(key->second, slot, holders);
  ++me->second.contended;
  if (key->second.queue && !canary("ONE_READER_AT_A_TIME"))
    advanced_.push_back(key);
  return seats_.add(key, me->first, slot);
}

void locks::serve_advanced(index at, std::vector<grant_note>& notes) {
  // Each grant may append keys.
  for (std::size_t next = 0; next < advanced_.size(); ++next) {
    const auto key = advanced_[next];
    if (!key->second.queue)
      continue;
    const auto first = key->second.queue->front().who;
    if (has_ended(remains_, first->first) || !may_take(key, first))
      continue;
    if (notes.size() < reaped_at_once())
      settle(at, first, notes);
    else
      unserved_.insert(key->first);
  }
  advanced_.clear();
}

void locks::serve_rest(index at, std::vector<grant_note>& notes) {
  while (!unserved_.empty() && advanced_.size() < reaped_at_once()) {
    advanced_.push_back(locks_.find(*unserved_.begin()));
    unserved_.erase(unserved_.begin());
  }
  serve_advanced(at, notes);
}

bool locks::has_seat(session_id session) const {
  if (seats_.empty())
    return false;
  for (auto me = owners_.lower_bound({session, {}});
       me != owners_.end() && me->first.session == session; ++me)
    for (auto record = me->second.held; record != locks_.end(); record = record->second.next)
      if (is_seat_name(record->first) && !is_free(record->second))
        return true;
  return false;
}

std::vector<key_holder> locks::holders_of(const lock& key) const {
  if (!is_free(key))
    return {{&key}};
  std::vector<key_holder> result;
  for (const auto& [owner, held] : seats_.of(key))
    if (!is_free(held.record->second))
      result.push_back({&held.record->second, held.slot, held.holders});
  std::ranges::sort(result, {}, [](const key_holder& holder) {
    return std::pair{std::uint64_t{holder.record->grant}, holder.slot};
  });
  return result;
}

std::vector<std::uint32_t> locks::slots_of(owner_id owner, const std::vector<term>& keys) const {
  std::vector<std::uint32_t> slots;
  for (std::size_t i = 0; i < keys.size() && !seats_.empty(); ++i) {
    const auto* key = find(keys[i]);
    if (const auto* held = key != nullptr ? seats_.find(*key, owner) : nullptr) {
      slots.resize(keys.size());
      slots[i] = held->slot;
    }
  }
  return slots;
}

std::vector<std::uint32_t> locks::slots_of(owner_id owner, seq acquire) const {
  const auto me = find_alive(owner);
  if (me == owners_.end() || seats_.empty())
    return {};
  if (me->second.extra)
    for (const auto& grant : me->second.extra->mixed)
      if (grant.of == acquire)
        return slots_of(owner, to_terms(grant.keys));
  std::vector<term> keys;
  for (auto record = me->second.held; record != locks_.end(); record = record->second.next)
    if (record->second.of == acquire)
      keys.push_back(term::from_canonical(seats_.key_of(record)->first));
  std::sort(keys.begin(), keys.end());
  return slots_of(owner, keys);
}

} // namespace paxtor::registry
