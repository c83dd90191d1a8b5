// The full check of I11, I13, I14 and I15 as far as locks go, for tests, the simulator and images.

#include <algorithm>
#include <set>

#include "libpaxtor/registry/locks/locks.hpp"

#include "libpaxtor/base/canary.hpp"

namespace paxtor::registry {

bool locks::all_strict(const owner& x) const {
  auto none = const_cast<lock_map&>(locks_).end();
  for (auto key = x.held; key != none; key = key->second.next) {
    if (key->second.strict == 0)
      return false;
  }
  return true;
}

const char* locks::audit() const {
  std::uint64_t held = 0;
  std::uint64_t waiting = 0;
  std::map<session_id, lock_tally> tallies;
  for (auto me = owners_.begin(); me != owners_.end(); ++me) {
    auto& sum = tallies[me->first.session];
    if (const char* broken = audit_owner(me, sum))
      return broken;
    if (me->second.extra)
      sum.waits += me->second.extra->waits.size();
  }
  for (const auto& [id, sum] : tallies) {
    auto known = tally(id);
    if (known.held != sum.held || known.waits != sum.waits)
      return "I13";
    held += sum.held;
    waiting += sum.waits;
  }
  if (tallies.size() != tallies_.size() || held != held_ || waiting != waiting_)
    return "I13";
  if (std::any_of(notes_.begin(), notes_.end(),
                  [this](const auto& x) { return x.second.empty() || !owners_.contains(x.first); }))
    return "I13";
  if (!seats_.is_within_limits(owners_.end()))
    return "I11";
  for (const char* broken : {audit_queues(), audit_cycles(), audit_remains()}) {
    if (broken != nullptr)
      return broken;
  }
  return nullptr;
}

/// I65.
const char* locks::audit_remains() const {
  auto none = const_cast<lock_map&>(locks_).end();
  for (const auto& [id, what] : remains_) {
    const auto one = id.actor.valid();
    const auto me = owners_.lower_bound({id.session, one ? id.actor : what.next});
    if (me == owners_.end() || (one ? me->first != id : me->first.session != id.session))
      return "I65";
    const bool within = what.after != none;
    if (within
        && (one || !what.keep_strict || what.after->second.strict == 0
            || what.after->second.who == const_cast<owner_map&>(owners_).end()
            || what.after->second.who->first != me->first))
      return "I65";
  }
  return nullptr;
}

/// What hangs on one owner: its list, its requests, their places. Adds its locks to `sum`.
const char* locks::audit_owner(owner_map::const_iterator me, lock_tally& sum) const {
  auto none = const_cast<lock_map&>(locks_).end();
  auto mine = const_cast<owner_map&>(owners_).find(me->first);
  const auto& x = me->second;
  if (x.held == none && (!x.extra || x.extra->waits.empty()))
    return "I13";
  std::uint32_t contended = 0;
  std::uint64_t steps = 0;
  std::uint64_t later = ~std::uint64_t{0};
  for (auto key = x.held; key != none; key = key->second.next) {
    if (key->second.who != mine || key->second.grant == 0 || key->second.grant > later
        || ++steps > held_)
      return "I11";
    later = key->second.grant;
    contended += key->second.queue || is_seat_name(key->first) ? 1 : 0;
  }
  sum.held += steps;
  if (contended != x.contended)
    return "I13";
  if (!x.extra)
    return nullptr;
  if (x.extra->waits.empty() && x.extra->mixed.empty())
    return "I13";
  for (const auto& grant : x.extra->mixed) {
    for (auto key : grant.keys) {
      if (!holding(key, mine))
        return "I11";
    }
  }
  index before;
  for (const auto& req : x.extra->waits) {
    const bool left_to_reap = std::ranges::any_of(
      req->missing, [this](const wait& w) { return unserved_.contains(w.key->first); });
    if (req->missing.empty() || req->id <= before
        || (ready(*req, mine) && !left_to_reap && !has_ended(remains_, me->first)))
      return "I14";
    before = req->id;
    std::size_t missing = 0;
    for (std::size_t i = 0; i < req->keys.size(); ++i) {
      auto key = req->keys[i];
      if (i > 0 && !(req->keys[i - 1]->first < key->first))
        return "I14";
      if (holding(key, mine))
        continue;
      if (missing >= req->missing.size() || req->missing[missing].key != key
          || req->missing[missing].where->who != mine)
        return "I14";
      ++missing;
    }
    if (missing != req->missing.size())
      return "I14";
  }
  return nullptr;
}

const char* locks::audit_queues() const {
  std::map<const place*, std::uint32_t> users;
  for (const auto& [id, x] : owners_) {
    if (!x.extra)
      continue;
    for (const auto& req : x.extra->waits) {
      for (const auto& w : req->missing)
        ++users[&*w.where];
    }
  }
  std::uint64_t held = 0;
  std::size_t bytes = 0;
  std::map<owner_id, std::uint32_t> followed;
  const auto nobody = const_cast<owner_map&>(owners_).end();
  for (const auto& [key, x] : locks_) {
    held += x.who != nobody ? 1 : 0;
    bytes += is_seat_name(key) ? 0 : key.size();
    if (key.empty() || (x.who == nobody && !x.queue && !seats_.in_use(x)))
      return "I13";
    if (!x.queue)
      continue;
    if (x.queue->empty())
      return "I13";
    index before;
    std::set<owner_id> seen;
    for (const auto& p : *x.queue) {
      auto used = users.find(&p);
      if (canary("NEWEST_FIRST"))
        before = {};
      if (p.since <= before || p.who == x.who || !seen.insert(p.who->first).second
          || used == users.end() || used->second != p.requests)
        return "I14";
      before = p.since;
      users.erase(used);
      if (&p != &x.queue->back())
        ++followed[p.who->first];
    }
  }
  for (const auto& [id, x] : owners_) {
    const auto sum = followed.find(id);
    if (x.followed != (sum == followed.end() ? 0 : sum->second))
      return "I13";
  }
  if (bytes != key_bytes_)
    return "I13";
  if (held != held_)
    return "I11";
  return users.empty() ? nullptr : "I14";
}

/// I15. An edge to the place before and to the holder is enough: the rest follows along the queue.
const char* locks::audit_cycles() const {
  if (waiting_ == 0) // This saves a walk through all locks.
    return nullptr;
  std::map<owner_id, std::set<owner_id>> waits_for;
  for (const auto& [key, x] : locks_) {
    if (!x.queue)
      continue;
    const place* before = nullptr;
    for (const auto& p : *x.queue) {
      if (has_ended(remains_, p.who->first))
        continue; // It waits for nobody.
      if (before != nullptr)
        waits_for[p.who->first].insert(before->who->first);
      else
        for (const auto& holder : holders_of(x))
          waits_for[p.who->first].insert(holder.record->who->first);
      before = &p;
    }
  }
  // Take away who waits for nobody, until nobody is left or only cycles are.
  std::map<owner_id, std::vector<owner_id>> waited_by;
  std::vector<owner_id> idle;
  for (const auto& [id, targets] : waits_for) {
    for (auto target : targets) {
      auto [pos, fresh] = waited_by.try_emplace(target);
      pos->second.push_back(id);
      if (fresh && !waits_for.contains(target))
        idle.push_back(target);
    }
  }
  // The first of a free key's queue waits for another key, or for nobody at all.
  std::map<owner_id, std::size_t> left;
  for (const auto& [id, targets] : waits_for)
    left[id] = targets.size();
  while (!idle.empty()) {
    auto done = idle.back();
    idle.pop_back();
    for (auto id : waited_by[done]) {
      if (--left[id] == 0) {
        left.erase(id);
        idle.push_back(id);
      }
    }
  }
  return left.empty() ? nullptr : "I15";
}

} // namespace paxtor::registry
