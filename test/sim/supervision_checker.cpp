#include "test/sim/supervision_checker.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "test/sim/name_model.hpp"

namespace paxtor::sim {

namespace {

constexpr const char* supervision = "supervision";
constexpr std::uint64_t shortest_quarantine_ms = 30'000;

/// A node that surely can take the singleton now, or null.
const registry::open_session* free_host(const session_model& sessions,
                                        const registry::singleton_spec& spec, std::uint64_t schema,
                                        const std::set<session_id>& except) {
  for (const auto* host : sessions.hosts()) {
    const bool excepted = std::ranges::any_of(except, [&](session_id id) {
      const auto* known = sessions.find(id);
      return known != nullptr && &known->what == host;
    });
    if (!excepted && host->capacity == 0 && can_host(*host, spec, schema))
      return host;
  }
  return nullptr;
}

} // namespace

auto supervision_checker::find(const registry::origin& from, const term& name, token grant)
  -> record* {
  const auto found = records_.find(name);
  const bool current =
    found != records_.end() && found->second.host == from.session && found->second.grant == grant;
  return current ? &found->second : nullptr;
}

verdict supervision_checker::applied(const registry::command& command, const registry::outcome& out,
                                     const session_model& sessions, bool was_reaped) {
  const bool accepted =
    !out.answers.empty() && out.answers.front().what.code == registry::status::ok;
  if (const auto* step = std::get_if<registry::advance_clock>(&command))
    clock_ms_ += step->elapsed_ms;
  // A stop that comes before the registry has counted the crash prevents the quarantine.
  if (accepted)
    on_command(command, was_reaped);
  // Even if it is refused, a resolve with another type clears a dormant record.
  if (const auto* use = std::get_if<registry::resolve>(&command))
    if (const auto known = records_.find(use->name);
        known != records_.end() && known->second.spec.type != use->spec.type)
      known->second.crashes = 0;
  const auto* proof = std::get_if<registry::certify_end>(&command);
  for (const auto& event : out.events)
    if (const auto* end = std::get_if<registry::session_closed>(&event))
      on_session_end(*end, proof != nullptr ? proof->culprit_hash : 0);

  const auto* failure = std::get_if<registry::start_failed>(&command);
  auto* failed =
    accepted && failure != nullptr ? find(failure->from, failure->name, failure->grant) : nullptr;
  if (failed != nullptr)
    failed->failed_on.insert(std::exchange(failed->host, {}));
  // The checker has not seen the start orders of an old log, but their failures count.
  else if (accepted && failure != nullptr && !records_[failure->name].grant.valid())
    records_[failure->name].failed_on.insert(failure->from.session);

  if (auto bad = ordered(out, false))
    return bad;
  return failed != nullptr ? after_failed_start(failure->name, *failed, sessions) : verdict{};
}

verdict supervision_checker::ordered(const registry::outcome& out, bool begins) {
  for (const auto& to : out.effects) {
    for (const auto& effect : to.effects) {
      verdict bad;
      if (const auto* start = std::get_if<registry::start_singleton>(&effect))
        bad = on_start_order(to.session, *start, begins);
      else if (const auto* move = std::get_if<registry::hand_over>(&effect))
        bad = on_hand_over(to.session, *move);
      if (bad)
        return bad;
    }
  }
  return {};
}

void supervision_checker::on_command(const registry::command& command, bool stop_keeps_quarantine) {
  if (const auto* start = std::get_if<registry::started>(&command)) {
    for (const auto& one : start->all()) {
      if (auto* known = find(start->from, one.name, one.grant)) {
        known->failed_on.clear();
        known->leaves = {};
      }
    }
  } else if (const auto* exit = std::get_if<registry::singleton_exited>(&command)) {
    if (auto* known = find(exit->from, exit->name, exit->grant))
      known->host = {};
  } else if (const auto* crash = std::get_if<registry::singleton_crashed>(&command)) {
    if (auto* known = find(crash->from, crash->name, crash->grant))
      known->reported = true;
  } else if (const auto* order = std::get_if<registry::control>(&command)) {
    auto& known = records_[order->name];
    const bool stops = order->action == registry::control_action::stop
                       || order->action == registry::control_action::erase;
    if (!stops || !stop_keeps_quarantine || known.crashes < 2)
      known.crashes = 0;
    known.leaves = {};
    known.stopping = known.stopping || order->action == registry::control_action::hold;
    if (stops) {
      known.stopping = true;
      always_on_.erase(order->name);
    }
  } else if (const auto* save = std::get_if<registry::save>(&command)) {
    if (auto* known = find(save->from, save->key, save->grant))
      known->schema = save->schema;
  } else if (const auto* drain = std::get_if<registry::drain>(&command)) {
    if (drain->retry || !drain->on)
      std::erase_if(halted_, [&](const auto& node) { return node.second == drain->node; });
  }
}

void supervision_checker::on_session_end(const registry::session_closed& end,
                                         std::uint64_t culprit_hash) {
  for (auto& [name, known] : records_) {
    const bool certified = culprit_hash == registry::culprit_hash_of(name.text());
    // B1: it may have had this host, by a start order that was held back.
    known.blamable = known.blamable || certified;
    if (known.host != end.session)
      continue;
    const bool named = known.reported || certified;
    // After an expiry the node may come back, which proves that it has survived.
    const bool counts = end.detail == crashed_by_singleton && !known.stopping && named;
    known.blamable = named;
    known.crashes = counts ? known.crashes + 1 : 0;
    known.crashed_ms = clock_ms_;
    known.host = {};
    known.leaves = {};
  }
}

verdict supervision_checker::on_start_order(session_id host, const registry::start_singleton& order,
                                            bool begins) {
  auto& known = records_[order.name];
  if (known.spec.type != order.spec.type || clock_ms_ >= known.crashed_ms + shortest_quarantine_ms)
    known.crashes = 0;
  if (known.crashes >= 2)
    return wrong(supervision, order.name.text() + " has crashed two hosts, and is started again");
  known.spec = order.spec;
  known.schema = order.state.schema;
  known.host = host;
  known.grant = order.grant;
  known.reported = false;
  known.stopping = known.stopping && begins;
  if (order.spec.activate == registry::activation::always && !known.stopping)
    always_on_[order.name] = order.spec;
  return {};
}

verdict supervision_checker::on_hand_over(session_id host, const registry::hand_over& order) {
  if (order.reason != stop_reason::drain)
    return {};
  if (const auto halted = halted_.find(host); halted != halted_.end())
    return wrong(supervision, "a move off " + halted->second + " has failed, and "
                                + order.name.text() + " is moved all the same");
  records_[order.name].leaves = host;
  return {};
}

verdict supervision_checker::after_failed_start(const term& name, const record& failed,
                                                const session_model& sessions) {
  if (!failed.host.valid()) {
    const auto* host = free_host(sessions, failed.spec, failed.schema, failed.failed_on);
    constexpr std::size_t most_tries = 16;
    if (host != nullptr && !failed.stopping && failed.failed_on.size() < most_tries)
      return wrong(supervision,
                   name.text() + " could not start, and is not tried on " + host->name);
    records_.at(name).leaves = {};
  } else if (const auto* origin = sessions.find(failed.leaves);
             failed.host == failed.leaves && origin != nullptr && origin->drained) {
    halted_[failed.leaves] = origin->what.name;
    records_.at(name).leaves = {};
  }
  return {};
}

verdict supervision_checker::looks(const registry::machine& state,
                                   const session_model& sessions) const {
  for (const auto& [name, known] : records_) {
    // The checker has not seen the start orders of an old log.
    if (known.blamable || known.host.valid() || !known.grant.valid())
      continue;
    const auto found = state.ask(registry::query_name{name});
    if (found && found->state == singleton_state::quarantined)
      return wrong(supervision, name.text() + " is quarantined, though no crash report names it");
  }
  for (const auto& [name, spec] : always_on_) {
    const auto found = state.ask(registry::query_name{name});
    if (!found)
      return wrong(supervision, name.text() + " is always on, and is forgotten");
    const auto* host = free_host(sessions, spec, records_.at(name).schema, {});
    if (found->state == singleton_state::waiting && host != nullptr && !state.has_to_reap())
      return wrong(supervision,
                   name.text() + " is always on, and waits though " + host->name + " can host it");
  }
  return {};
}

} // namespace paxtor::sim
