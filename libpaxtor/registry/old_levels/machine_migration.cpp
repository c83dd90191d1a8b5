// How the registry takes over the data of the build 19d7842 (V2), and that of levels 0 and 1.

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

void machine::expect_legacy_log() {
  impl_->enter(cluster_phase::legacy);
}

// Voters hold snapshots of different moments, and today's rules for singletons are not those of
// 19d7842. So only what all voters agree on and what outlives a session is carried over.
std::unique_ptr<machine::impl> machine::impl::carry_over(index at, outcome& out) {
  auto next = std::make_unique<impl>(states.cache().storage());
  next->last = last;
  next->epoch = epoch;
  next->events.tell(events.tells());
  next->held.lift_limits(true);
  const std::string why = "the cluster was stopped for an upgrade";
  std::vector<grant_note> no_waiters;
  for (const auto& [id, old] : who.all()) {
    if (old.open)
      out.events.emplace_back(session_closed{id, old.node, end_reason::expired, old.name, why});
    entries.end({id, {}});
    entries.reap(id, std::numeric_limits<std::uint64_t>::max());
    const auto strict = held.strict_locks(id);
    if (strict.empty())
      continue;
    answer refusal;
    bool fresh = false;
    auto* kept = next->who.open(index{id.value},
                                {old.node, old.nth, old.name, old.endpoint, {}, {}, 0, old.seal},
                                refusal, fresh);
    PAXTOR_CHECK("I13", kept != nullptr);
    next->who.shut(*kept);
    for (const auto& lock : strict)
      next->held.acquire(index{lock.grant.value}, lock.who, lock.of, lock.keys, acquire_mode::wait,
                         {ownership::strict}, no_waiters);
  }
  for (const auto& [id, kept] : next->who.all())
    next->who.note_end(kept, at, end_reason::expired, why);
  next->entries = std::move(entries);
  next->events.time_is(events.now());
  next->enter(cluster_phase::restored);
  return next;
}

void machine::impl::convert_old_state(std::uint64_t next, std::uint64_t shared_ttl_ms,
                                      outcome& out) {
  if (level == 0) {
    std::vector<key_collision> collisions;
    entries.migrate_keys(collisions);
    held.migrate_keys([this](session_id id) { return who.find_open(id) == nullptr; }, collisions);
    out.events.insert(out.events.end(), collisions.begin(), collisions.end());
  }
  if (level < own_ttl_level && next >= own_ttl_level) {
    ttls.shared_ms = ttls.longest_ms = std::min(shared_ttl_ms, max_logged_ttl_ms);
    for (auto& [id, known] : who.all())
      if (known.open)
        known.ttl_ms = ttls.shared_ms;
  }
}

} // namespace paxtor::registry
