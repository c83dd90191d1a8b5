// How the registry moves to a higher feature level (V1), and starts to grant in a new cluster (B1).

#include <algorithm>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

cluster_phase machine::impl::current_phase() const {
  const bool unused = level == 0 && who.all().empty() && who.ended().empty();
  return phase == cluster_phase::serving && unused ? cluster_phase::blank : phase;
}

void machine::impl::enter(cluster_phase next) {
  phase = next;
  held.pause_grants(awaits_begin(next) && !canary("NEW_CLUSTER_GRANTS_AT_ONCE"));
  held.lift_limits(next == cluster_phase::legacy && !canary("OLD_LOG_NEW_RULES"));
  entries.lift_limits(next == cluster_phase::legacy);
}

bool machine::impl::takes_effect(const set_level& command) const {
  std::string why;
  // As in S3: an entry of an old epoch was judged by voters that may have changed since.
  return command.at == epoch && command.level > level && validate(command, why);
}

void machine::impl::run(index, const set_level& command, outcome& out) {
  if (!takes_effect(command))
    return;
  const auto before = current_phase();
  if (before == cluster_phase::blank)
    enter(cluster_phase::founded);
  else if (before == cluster_phase::legacy)
    enter(cluster_phase::serving);
  // An older cluster keeps its quota, because its disks were not planned for more.
  if (level == 0 && before == cluster_phase::blank && command.level >= stored_cells_level)
    states.set_quota(first_stored_quota);
  raise_level(command.level, command.ttl_ms, out);
}

void machine::impl::raise_level(std::uint64_t next, std::uint64_t shared_ttl_ms, outcome& out) {
  convert_old_state(next, shared_ttl_ms, out);
  level = next;
  held.use_level(level);
  singletons.use_level(level);
  states.use_level(level);
  entries.use_level(level);
}

void machine::impl::record_ttl(session& opened, const open_session& command) {
  // Voters of earlier releases skip these fields, and all voters must reach the same state.
  if (level < own_ttl_level)
    return;
  opened.ttl_ms =
    command.ttl_ms != 0 ? std::min(command.ttl_ms, max_logged_ttl_ms) : ttls.shared_ms;
  const auto allowed = std::max(opened.ttl_ms, std::min(command.max_ttl_ms, max_logged_ttl_ms));
  ttls.longest_ms = awaits_begin(phase) ? std::max(ttls.longest_ms, allowed) : allowed;
}

void machine::begin_granting(index at, outcome& out) {
  auto& self = *impl_;
  PAXTOR_CHECK("I12", at > self.last);
  self.last = at;
  if (!awaits_begin(self.phase))
    return;
  self.enter(cluster_phase::serving);
  self.events.begin(at);
  effect_list effects;
  std::vector<grant_note> notes;
  self.held.serve_all(at, notes);
  self.note_grants(notes, effects);
  self.singletons.start_all(at, effects);
  self.send(at, effects, out);
  self.events.take(out.told);
}

void machine::refound(std::uint64_t shared_ttl_ms) {
  // A legacy registry stays as it is: the first leader migrates it, with the same result.
  if (impl_->phase == cluster_phase::legacy)
    return;
  auto& self = *impl_;
  outcome nobody_listens;
  self.raise_level(newest_level, shared_ttl_ms, nobody_listens);
  for (const auto& [id, known] : self.who.all())
    self.ttls.longest_ms = std::max(self.ttls.longest_ms, known.ttl_ms);
  // A restored cluster that never began has granted nothing, so its predecessor's time counts.
  if (self.phase != cluster_phase::restored)
    self.restored_time_ms = self.events.now();
  self.enter(cluster_phase::restored);
}

registry::standing machine::standing() const {
  return {impl_->level, impl_->current_phase(), impl_->last, impl_->ttls, impl_->restored_time_ms};
}

} // namespace paxtor::registry
