// R7: what the table of singletons tells people.

#include <chrono>
#include <optional>
#include <string>

#include "libpaxtor/registry/singletons/names.hpp"

namespace paxtor::registry {

namespace {

singleton_state state_of(const singleton& x) {
  switch (x.care.idle) {
    case idle_reason::no_host:
      return singleton_state::waiting;
    case idle_reason::back_off:
      return singleton_state::backing_off;
    case idle_reason::quarantine:
      return singleton_state::quarantined;
    case idle_reason::none:
    case idle_reason::dormant:
      break;
  }
  if (x.care.intent == stop_reason::stop || x.care.intent == stop_reason::restart)
    return singleton_state::stopping;
  if (x.moving.valid())
    return singleton_state::moving;
  if (x.care.backs_off)
    return singleton_state::backing_off;
  return x.actor.valid() ? singleton_state::running : singleton_state::starting;
}

singleton_settings settings_of(const singleton_spec& spec) {
  return {spec.labels,
          spec.where == placement::fewest,
          spec.restart != restart_policy::never,
          spec.activate == activation::always,
          spec.activate == activation::on_demand,
          spec.provisional,
          spec.args.empty() ? 0 : hash_text(spec.args.view())};
}

} // namespace

singleton_report names::report_of(const term& name, const singleton& x) const {
  singleton_report result;
  result.name = name.text();
  result.type = x.spec.type;
  // S5: its host may have ended, and its turn to be started elsewhere not have come.
  if (const auto* host = host_of(x)) {
    result.state = state_of(x);
    result.node = host->name;
    result.node_id = host->node.value;
    result.endpoint = host->endpoint;
    result.session = host->id.value;
    result.actor = x.actor.value;
  } else if (x.care.idle != idle_reason::none) {
    result.state = state_of(x);
    if (x.care.idle != idle_reason::no_host)
      result.retry_in = std::chrono::milliseconds{ms_until_due(x)};
  }
  result.settings = settings_of(x.spec);
  if (x.care.idle != idle_reason::none || x.care.backs_off)
    result.problem = x.care.problem;
  if (x.care.failures > 0 && result.session != 0)
    result.failures = singleton_failures{x.care.failures, std::nullopt, x.care.problem};
  result.token = x.grant.value;
  result.note = x.spec.note;
  result.at = wall_time_of(x.at);
  result.taken_from = taken_from(x.grant, sessions_);
  for (auto id : x.watchers) {
    if (result.watchers.size() >= max_waiting_shown)
      break;
    result.watchers.push_back(sessions_.find(id)->name);
  }
  result.watcher_count = x.watchers.size();
  return result;
}

drain_report names::describe_drain(const session& whose) const {
  drain_report result;
  result.node = whose.name;
  result.node_id = whose.node.value;
  result.session = whose.id.value;
  result.drained = whose.drained;
  result.singletons = whose.hosted.size();
  const bool searched = whose.drained && (whose.sweep.left == 0 || whose.sweep.repeated);
  result.moving = whose.of_hosted.moving;
  result.staying = searched ? whose.of_hosted.started - result.moving : 0;
  for (auto what : whose.hosted) {
    if (result.left.size() >= max_waiting_shown)
      break;
    const auto& x = what->second;
    const bool stays = searched && x.actor.valid() && !x.moving.valid();
    const auto* next = sessions_.find_open(x.next);
    result.left.push_back({brief(what->first.text()), x.spec.type, state_of(x),
                           next != nullptr ? next->name : std::string{}, stays});
  }
  if (const auto* moves = departures_of(whose.id)) {
    result.singletons += moves->under_way.size();
    result.moving += moves->under_way.size();
    for (auto what : moves->under_way) {
      if (result.left.size() >= max_waiting_shown)
        break;
      const auto* next = host_of(what->second);
      result.left.push_back({brief(what->first.text()), what->second.spec.type,
                             singleton_state::moving, next != nullptr ? next->name : std::string{},
                             false});
    }
    result.failed = moves->failed;
    result.failures = moves->failures;
  }
  result.more = result.singletons > result.left.size();
  return result;
}

} // namespace paxtor::registry
