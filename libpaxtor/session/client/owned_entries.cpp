#include "libpaxtor/session/client/owned_entries.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/replies.hpp"

namespace paxtor::session {

namespace {

/// The registry names a log entry only if the put or erase has changed something.
bool has_changed_entry(const registry::answer& reply) {
  return reply.code == registry::status::ok && reply.grant.valid();
}

} // namespace

void owned_entries::on_put(request_id id, const registry::put& put, const registry::answer& reply) {
  finish_restore(id, put, reply);
  if (!has_changed_entry(reply))
    return;
  const bucket_and_key name{put.bucket, put.key};
  forget_before(name, reply.grant);
  if (entries_.try_emplace(name, entry{put.owning_actor(), put.value, reply.grant}).second)
    by_owner_[put.owning_actor()].insert(name);
}

bool owned_entries::seems_to_win(const registry::put& put, const registry::answer& reply) const {
  if (!put.owner || reply.code != registry::status::ok || reply.grant.valid()
      || reply.value != put.value)
    return false;
  const auto known = entries_.find({put.bucket, put.key});
  return known == entries_.end() || known->second.owner != put.owning_actor();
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
  by_owner_[known->second.owner].erase(name);
  entries_.erase(known);
}

void owned_entries::on_owner_ended(local_actor_id owner) {
  if (const auto names = by_owner_.extract(owner))
    for (const auto& name : names.mapped())
      entries_.erase(name);
  if (const auto open = restores_.extract(owner))
    for (const auto& [id, put] : open.mapped())
      io_.commands.drop(id);
}

void owned_entries::restore_all() {
  by_owner_.clear();
  for (auto& [name, lost] : std::exchange(entries_, {}))
    if (!canary("OWNED_ENTRIES_STAY_LOST"))
      restores_[lost.owner].emplace(
        table_.next_id(),
        registry::put{{}, name.first, name.second, std::move(lost.value), lost.owner.value});
  for (const auto& [owner, puts] : restores_)
    for (const auto& [id, put] : puts)
      io_.commands.push(put, id);
}

} // namespace paxtor::session
