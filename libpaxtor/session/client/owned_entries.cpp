#include "libpaxtor/session/client/owned_entries.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/replies.hpp"

namespace paxtor::session {

namespace {

/// The registry names a log entry only if the put or erase has changed something.
bool has_changed_entry(const registry::answer& reply) {
  return reply.code == registry::status::ok && reply.grant.valid();
}

} // namespace

auto owned_entries::claim_of(const bucket_and_key& name, local_actor_id actor) -> claim_on_id {
  return {name.first, id_of_key(name.second.text()), actor, name.second.text()};
}

void owned_entries::claim(const registry::put& put) {
  const bucket_and_key name{put.bucket, put.key};
  claims_by_id_.insert(claim_of(name, put.owning_actor()));
  claims_by_actor_[put.owning_actor()].insert(name);
}

void owned_entries::drop_claim(const bucket_and_key& name, local_actor_id actor) {
  if (claims_by_id_.erase(claim_of(name, actor)) != 0)
    claims_by_actor_.at(actor).erase(name);
}

std::vector<local_actor_id> owned_entries::claimants_of(const registry::put& put) const {
  const claim_on_id first{put.bucket, id_of_key(put.key.text())};
  std::vector<local_actor_id> result;
  for (auto next = claims_by_id_.lower_bound(first);
       next != claims_by_id_.end() && next->bucket == first.bucket && next->id == first.id; ++next)
    result.push_back(next->actor);
  return result;
}

local_actor_id owned_entries::predecessor_of(const registry::put& put) const {
  if ((terminated_.empty() && ended_.empty()) || canary("PUT_OVERTAKES_OWNERS_END"))
    return {};
  for (const auto actor : claimants_of(put))
    if (actor != put.owning_actor() && (terminated_.contains(actor) || ended_.contains(actor)))
      return actor;
  return {};
}

void owned_entries::on_put(request_id id, const registry::put& put, const registry::answer& reply) {
  finish_restore(id, put, reply);
  const bucket_and_key name{put.bucket, put.key};
  if (has_changed_entry(reply)) {
    forget_before(name, reply.grant);
    entries_.try_emplace(name, entry{put.owning_actor(), put.value, reply.grant});
  }
  if (is_owner(put))
    claim(put);
  else if (!registry::must_send_again(put, reply))
    drop_claim(name, put.owning_actor());
}

bool owned_entries::is_owner(const registry::put& put) const {
  const auto known = entries_.find({put.bucket, put.key});
  return known != entries_.end() && known->second.owner == put.owning_actor();
}

bool owned_entries::seems_to_win(const registry::put& put, const registry::answer& reply) const {
  return put.owner && reply.code == registry::status::ok && !reply.grant.valid()
         && reply.value == put.value && !is_owner(put);
}

void owned_entries::finish_restore(request_id id, const registry::put& put,
                                   const registry::answer& reply) {
  const auto owner = restores_.find(put.owning_actor());
  if (owner == restores_.end() || !owner->second.contains(id))
    return;
  if (registry::must_send_again(put, reply)) {
    io_.commands.push(put, id);
    return;
  }
  owner->second.erase(id);
  if (owner->second.empty())
    restores_.erase(owner);
  if (has_changed_entry(reply))
    return;
  const auto cause =
    reply.code == registry::status::ok ? "somebody else has put it meanwhile" : reply.detail;
  io_.tell(fence{.owners = {put.owning_actor()},
                 .singletons = {},
                 .reason = "the entry " + put.key.text() + " in " + put.bucket + ": " + cause,
                 .is_for_entry = true});
}

void owned_entries::on_erase(const registry::erase_entry& erase, const registry::answer& reply) {
  if (has_changed_entry(reply))
    forget_before({erase.bucket, erase.key}, reply.grant);
}

void owned_entries::forget_before(const bucket_and_key& name, token at) {
  const auto known = entries_.find(name);
  if (known == entries_.end() || known->second.since > at)
    return;
  drop_claim(name, known->second.owner);
  entries_.erase(known);
}

void owned_entries::on_terminated(local_actor_id actor) {
  terminated_.insert(actor);
}

void owned_entries::on_owner_ended(local_actor_id owner) {
  terminated_.erase(owner);
  if (const auto names = claims_by_actor_.find(owner); names != claims_by_actor_.end()) {
    ended_.insert(owner);
    for (const auto& name : names->second)
      if (const auto known = entries_.find(name);
          known != entries_.end() && known->second.owner == owner)
        entries_.erase(known);
  }
  if (const auto open = restores_.extract(owner))
    for (const auto& [id, put] : open.mapped())
      io_.commands.drop(id);
}

void owned_entries::on_end_logged(local_actor_id actor) {
  if (ended_.erase(actor) == 0)
    return;
  const auto names = claims_by_actor_.extract(actor);
  for (const auto& name : names.mapped())
    claims_by_id_.erase(claim_of(name, actor));
}

void owned_entries::restore_all() {
  claims_by_id_.clear();
  claims_by_actor_.clear();
  ended_.clear();
  for (auto& [name, lost] : std::exchange(entries_, {}))
    if (!canary("OWNED_ENTRIES_STAY_LOST"))
      restores_[lost.owner].emplace(
        table_.next_id(),
        registry::put{{}, name.first, name.second, std::move(lost.value), lost.owner.value});
  for (const auto& [owner, puts] : restores_)
    for (const auto& [id, put] : puts) {
      claim(put);
      io_.commands.push(put, id);
    }
}

} // namespace paxtor::session
