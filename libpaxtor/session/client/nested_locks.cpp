#include "libpaxtor/session/client/nested_locks.hpp"

#include <algorithm>
#include <iterator>
#include <set>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/key_id.hpp"

namespace paxtor::session {

namespace {

failed waits_for_itself(const registry::acquire& request, const term& key, const char* advice) {
  const bool is_try = request.mode == registry::acquire_mode::try_once;
  return {{},
          is_try ? errc::busy : errc::deadlock,
          "a lock that cannot end before this request holds " + key.text() + ": " + advice};
}

template <class Counts>
void change_count(Counts& counts, typename Counts::key_type counted, int change) {
  const auto entry = counts.try_emplace(std::move(counted), 0).first;
  entry->second += change;
  if (entry->second == 0)
    counts.erase(entry);
}

} // namespace

std::optional<failed> nested_locks::enter(const site& from, registry::acquire& request) {
  record added{from.caller, {}, request.co_holders, request.kind, request.delay_ms};
  for (const auto& key : request.keys) {
    auto id = id_of_key(key.text());
    if (std::ranges::find(added.keys, id, &used_key::id) != added.keys.end())
      continue;
    const auto lender = holder_among(from.lenders, id);
    if (!lender.valid()) {
      // A try waits for nobody. Only the cluster knows whether another caller leaves a slot free.
      const auto holder = holder_among(from.blocked, id);
      if (request.mode == registry::acquire_mode::wait && holder.valid()
          && (request.co_holders == 0 || locks_.at(holder).co_holders == 0
              || locks_.at(holder).caller == from.caller))
        return waits_for_itself(request, key, "release it first");
      added.keys.push_back({key, std::move(id), request.actor});
      continue;
    }
    const auto& outer = locks_.at(lender);
    if (outer.co_holders > request.co_holders)
      return waits_for_itself(request, key,
                              "a shared lock cannot be upgraded, so release it first");
    if (!is_used_only_by(from.lenders, lender, id) && !canary("SIBLINGS_SHARE_A_KEY"))
      return waits_for_itself(request, key, "another nested lock uses it, so let that end first");
    if ((request.kind == registry::ownership::strict && outer.kind != request.kind)
        || request.delay_ms > outer.delay_ms)
      return failed{{},
                    errc::invalid,
                    "the enclosing lock of " + key.text()
                      + " is not as strict, or has a shorter lock delay: give it the same options"};
    const auto slot = key_of(lender, id).slot;
    added.keys.push_back({key, std::move(id), lender, slot});
  }
  add_enclosing(from.lenders, request);
  add_enclosing(from.blocked, request);
  // A caller may await several requests at once. But that of a blocked one could not take a grant.
  std::erase_if(request.enclosing, [&](owner_id owner) {
    const auto& other = locks_.at(owner.actor);
    return !other.is_held
           && (other.caller == from.caller || std::ranges::count(from.blocked, other.caller) == 0);
  });
  const auto is_bounded = [this](local_actor_id owner) {
    const auto& outer = locks_.at(owner);
    return outer.is_held && outer.kind == registry::ownership::bounded;
  };
  added.is_inside_bounded = std::ranges::any_of(request.enclosing, is_bounded, &owner_id::actor);
  request.keys.clear();
  for (const auto& used : added.keys) {
    if (used.owner == request.actor) {
      request.keys.push_back(used.key);
      ++added.users;
    } else {
      ++key_of(used.owner, used.id).users;
      ++locks_.at(used.owner).users;
      added.is_inside_bounded = added.is_inside_bounded || is_bounded(used.owner);
    }
  }
  locks_.emplace(request.actor, std::move(added));
  change_count(uses_, {from.caller, request.actor}, 1);
  return std::nullopt;
}

granted nested_locks::on_granted(granted own) {
  auto& held = locks_.at(own.actor);
  held.is_held = true;
  held.grant = own.grant;
  change_count(uses_, {held.caller, own.actor}, -1);
  count_claims(held, 1);
  granted whole{
    own.id, own.actor, own.grant, {}, own.keys.empty() ? registry::ownership::strict : held.kind};
  std::ranges::sort(held.keys, {}, &used_key::key);
  for (auto& used : held.keys) {
    if (used.owner != own.actor) {
      const auto& lender = locks_.at(used.owner);
      whole.grant = std::max(whole.grant, lender.grant);
      if (lender.kind == registry::ownership::bounded)
        whole.kind = lender.kind;
    } else if (!own.slots.empty()) {
      const auto position = std::ranges::find(own.keys, used.key) - own.keys.begin();
      used.slot = own.slots.at(static_cast<std::size_t>(position));
    }
    whole.keys.push_back(used.key);
    if (held.co_holders != 0)
      whole.slots.push_back(used.slot);
  }
  return whole;
}

auto nested_locks::leave(local_actor_id lock) -> leftovers {
  const auto found = locks_.find(lock);
  if (found == locks_.end())
    return {{lock}};
  auto& left = found->second;
  if (left.is_held)
    count_claims(left, -1);
  else
    change_count(uses_, {left.caller, lock}, -1);
  std::vector<local_actor_id> ended;
  for (const auto& used : left.keys) {
    --key_of(used.owner, used.id).users;
    if (--locks_.at(used.owner).users == 0 && used.owner != lock)
      ended.push_back(used.owner);
  }
  if (left.users == 0)
    ended.push_back(lock);
  std::vector<unused_keys> unused;
  for (const auto& used : left.keys) {
    if (locks_.at(used.owner).users == 0 || key_of(used.owner, used.id).users > 0)
      continue;
    auto same = std::ranges::find(unused, used.owner, &unused_keys::lender);
    if (same == unused.end()) {
      latest_release_ = latest_release_.next();
      same = unused.insert(same, {latest_release_, used.owner, {}});
    }
    same->keys.push_back(used.key);
  }
  for (const auto owner : ended)
    locks_.erase(owner);
  if (ended.empty() && canary("LENDER_ENDS_FIRST"))
    ended.push_back(lock);
  return {std::move(ended), std::move(unused)};
}

bool nested_locks::is_inside_bounded(local_actor_id lock) const {
  const auto found = locks_.find(lock);
  return found != locks_.end() && found->second.is_inside_bounded;
}

local_actor_id nested_locks::owner_of(local_actor_id lock, const term& key) const {
  const auto found = locks_.find(lock);
  if (found == locks_.end())
    return lock;
  const auto& keys = found->second.keys;
  const auto used = std::ranges::find(keys, id_of_key(key.text()), &used_key::id);
  return used != keys.end() ? used->owner : lock;
}

local_actor_id nested_locks::holder_among(std::span<const std::uint64_t> callers,
                                          const std::string& id) const {
  for (const auto caller : callers) {
    const auto found = claims_.lower_bound({caller, id, {}});
    if (found != claims_.end() && std::get<0>(found->first) == caller
        && std::get<1>(found->first) == id)
      return std::get<2>(found->first);
  }
  return {};
}

auto nested_locks::key_of(local_actor_id owner, const std::string& id) -> used_key& {
  return *std::ranges::find(locks_.at(owner).keys, id, &used_key::id);
}

bool nested_locks::is_used_only_by(std::span<const std::uint64_t> callers, local_actor_id owner,
                                   const std::string& id) {
  std::size_t users = 0;
  for (const auto caller : std::set<std::uint64_t>{callers.begin(), callers.end()})
    if (const auto found = claims_.find({caller, id, owner}); found != claims_.end())
      users += static_cast<std::size_t>(found->second);
  return users == key_of(owner, id).users;
}

void nested_locks::add_enclosing(std::span<const std::uint64_t> callers,
                                 registry::acquire& request) const {
  constexpr local_actor_id last{~std::uint64_t{0}};
  auto& owners = request.enclosing;
  // The newest first: ids grow.
  for (const auto caller : callers)
    for (auto use = std::make_reverse_iterator(uses_.upper_bound({caller, last}));
         use != uses_.rend() && use->first.first == caller
         && owners.size() < registry::max_enclosing_owners;
         ++use)
      if (std::ranges::find(owners, use->first.second, &owner_id::actor) == owners.end())
        owners.push_back({{}, use->first.second});
}

void nested_locks::count_claims(const record& held, int change) {
  for (const auto& used : held.keys) {
    change_count(claims_, {held.caller, used.id, used.owner}, change);
    change_count(uses_, {held.caller, used.owner}, change);
  }
}

} // namespace paxtor::session
