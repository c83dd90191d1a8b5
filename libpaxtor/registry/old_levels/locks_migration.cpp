// Strict locks that the build 19d7842 granted under keys whose form has changed since (V2).

#include <algorithm>
#include <utility>

#include "libpaxtor/registry/locks/locks.hpp"
#include "libpaxtor/registry/old_levels/migrated_keys.hpp"

namespace paxtor::registry {

std::vector<grant_note> locks::strict_locks(session_id session) const {
  std::vector<grant_note> result;
  for (auto me = owners_.lower_bound({session, {}});
       me != owners_.end() && me->first.session == session; ++me)
    for (auto key = me->second.held; key != locks_.end(); key = key->second.next)
      if (key->second.strict == 1 && !is_free(key->second))
        result.push_back({me->first, key->second.of, token{key->second.grant}, to_terms({key})});
  std::ranges::reverse(result);
  return result;
}

void locks::migrate_keys(const std::function<bool(session_id)>& has_expired,
                         std::vector<key_collision>& collisions) {
  std::vector<std::pair<lock_it, term>> changed;
  for (auto key = locks_.begin(); key != locks_.end(); ++key) {
    const auto& lock = key->second;
    // No node of a later build can ask for such a key, so only an expired session can hold one.
    if (lock.who == owners_.end() || lock.queue || !has_expired(lock.who->first.session)
        || has_ended(remains_, lock.who->first))
      continue;
    if (auto current = current_form(key->first))
      changed.emplace_back(key, std::move(*current));
  }
  for (auto& [old, current] : changed) {
    if (const auto* taken = find(current); taken != nullptr && taken->who != owners_.end()) {
      auto number = std::uint64_t{old->second.grant};
      while (find(spare_key(current, number)) != nullptr)
        ++number;
      collisions.push_back({{}, old->first, current, spare_key(current, number)});
      current = collisions.back().spare;
      has_spare_keys_ = true;
    }
    rename(old, current);
  }
}

void locks::rename(lock_it old, const term& key) {
  auto next = locks_.lower_bound(key.text());
  if (next == locks_.end() || next->first != key.text())
    next = add(next, key.text());
  auto& owner = old->second.who->second;
  auto queue = std::move(next->second.queue);
  owner.contended += queue ? 1 : 0;
  next->second = std::move(old->second);
  next->second.queue = std::move(queue);
  auto* link = &owner.held;
  while (*link != old)
    link = &(*link)->second.next;
  *link = next;
  drop(old);
}

void locks::look_for_spare_keys() {
  const auto spare = locks_.lower_bound(spare_key_head);
  has_spare_keys_ = spare != locks_.end() && spare->first.starts_with(spare_key_head);
}

bool locks::pass_to_other_holder(lock_it key, owner_it from) {
  const auto prefix = spare_key_prefix(key->first);
  for (auto spare = locks_.lower_bound(prefix);
       spare != locks_.end() && spare->first.starts_with(prefix); ++spare) {
    const auto holder = spare->second.who;
    if (is_free(spare->second) || holder->first.session == from->first.session)
      continue;
    // An owner's list is ordered by token, with the highest first.
    link(key, holder, token{holder->second.held->second.grant}, spare->second.of,
         ownership::strict);
    // R14: a delay cannot run on a key that is held, so it begins when that holder has ended too.
    if (has_delay(key, from->first))
      want_delay(key, holder->first, take_delay(key, from->first));
    holder->second.contended += key->second.queue ? 1 : 0;
    from->second.contended -= key->second.queue ? 1 : 0;
    return true;
  }
  return false;
}

} // namespace paxtor::registry
