// R7: what people are told about a singleton.

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "libpaxtor/registry/singletons/names.hpp"

namespace paxtor::registry {

namespace {

singleton_settings settings_of(const singleton_spec& spec) {
  return {spec.labels,
          spec.where == placement::fewest,
          spec.restart != restart_policy::never,
          spec.activate == activation::always,
          spec.activate == activation::on_demand,
          spec.provisional,
          spec.args.empty() ? 0 : hash_text(spec.args.view())};
}

struct state_for_users {
  const singleton& record;

  singleton_state operator()(const lifecycle::placing&) const { return singleton_state::starting; }

  singleton_state operator()(const lifecycle::starting& state) const {
    return state.deferred ? singleton_state::stopping : unless_it_waits(singleton_state::starting);
  }

  singleton_state operator()(const lifecycle::running& state) const {
    return state.deferred ? singleton_state::stopping : unless_it_waits(singleton_state::running);
  }

  singleton_state operator()(const lifecycle::ending&) const {
    return record.move() != nullptr ? singleton_state::moving : singleton_state::stopping;
  }

  singleton_state operator()(const lifecycle::unhosted& state) const {
    switch (state.why) {
      case unhosted_reason::backing_off:
      case unhosted_reason::held:
        return singleton_state::backing_off;
      case unhosted_reason::quarantined:
        return singleton_state::quarantined;
      case unhosted_reason::waiting:
      case unhosted_reason::dormant: // No report shows it.
        break;
    }
    return singleton_state::waiting;
  }

  [[nodiscard]] singleton_state unless_it_waits(singleton_state state) const {
    return record.reported.waits ? singleton_state::backing_off : state;
  }
};

} // namespace

singleton_state reported_state(const singleton& record) {
  return std::visit(state_for_users{record}, record.state);
}

singleton_report names::report_of(const term& name, const singleton& record) const {
  singleton_report result;
  result.name = name.text();
  result.type = record.spec.type;
  const auto* unhosted = record.as<lifecycle::unhosted>();
  // S5: its host may have ended, and its turn to be started elsewhere not have come.
  if (const auto* host = host_of(record)) {
    result.state = reported_state(record);
    result.node = host->name;
    result.node_id = host->node.value;
    result.endpoint = host->endpoint;
    result.session = host->id.value;
    result.actor = record.actor().value;
    if (record.reported.failures > 0)
      result.failures =
        singleton_failures{record.reported.failures, std::nullopt, record.reported.reason};
  } else if (unhosted != nullptr) {
    result.state = reported_state(record);
    if (unhosted->why != unhosted_reason::waiting)
      result.retry_in =
        std::chrono::milliseconds{unhosted->due - std::min(unhosted->due, timers_.now_ms())};
  }
  result.settings = settings_of(record.spec);
  if (unhosted != nullptr || record.reported.waits)
    result.problem = record.problem();
  result.token = record.grant.value;
  result.note = record.spec.note;
  result.at = wall_time_of(record.at);
  result.taken_from = taken_from(record.grant, sessions_);
  for (auto id : record.watchers) {
    if (result.watchers.size() >= max_waiting_shown)
      break;
    result.watchers.push_back(sessions_.find(id)->name);
  }
  result.watcher_count = record.watchers.size();
  return result;
}

} // namespace paxtor::registry
