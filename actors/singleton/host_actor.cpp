#include "actors/singleton/host_actor.hpp"

#include <exception>
#include <optional>
#include <utility>

#include <caf/actor_config.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/send.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/base/check.hpp"
#include "net/caf/arguments.hpp"
#include "net/caf/version.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// An end that the singleton chose itself, or was asked for, is no failure.
bool is_failure(const caf::error& reason) {
  return reason && reason != caf::exit_reason::normal && reason != caf::exit_reason::user_shutdown
         && reason != caf::exit_reason::unreachable;
}

} // namespace

host_actor::host_actor(caf::actor_config& cfg, std::string node, net::parking_unit* unit,
                       hand_over_patience patience)
    : net::own_actor(cfg), log_(std::move(node)), unit_(unit), patience_(patience) {}

caf::behavior host_actor::make_behavior() {
  set_down_handler([this](const caf::down_msg& what) { ended(what); });
  refuse_others([] {});
  set_error_handler([](caf::error&) {});
  return {
    [this](const begin& what) { agent_ = what.agent; },
    [this](const registry::start_singleton& order) { start(order); },
    [this](const registry::hand_over& order) { hand_over(order); },
    [this](const stop_singletons& order) { stop(order); },
    [this](no_starts_atom) {
      give_up_starts("its node lost its session or left before it was started");
    },
    [this](ask_atom, std::uint64_t number, const std::string& name, std::uint64_t grant) {
      asked({current_sender(), number}, term::from_canonical(name), token{grant});
    },
    [](caf::get_atom) {},
    [this](failures_atom, const std::string& name, std::uint64_t grant) {
      return failures_of(term::from_canonical(name), token{grant});
    },
    [this](overdue_atom, caf::actor_id which) { overdue(which); },
    [this](again_atom, caf::actor_id which, std::uint64_t failures) {
      pause_over(which, failures);
    },
    [this](gone_atom) { users_gone(); },
    [this](look_atom) {
      looking_ = false;
      look_at_starters();
    },
    [this](net::status_atom) { return status(); },
    [this](quit_atom) { end(); },
  };
}

bool host_actor::takes_from_afar(const caf::mailbox_element& what) const {
  // Who asks for a handle, why there is none, or whether all has come, and answers to `let go`.
  const auto& content = what.content();
  return what.mid.is_response()
           ? content.match_elements<let_go_atom>() || content.match_elements<caf::error>()
           : content.match_elements<ask_atom, std::uint64_t, std::string, std::uint64_t>()
               || content.match_elements<caf::get_atom>()
               || content.match_elements<failures_atom, std::string, std::uint64_t>();
}

bool host_actor::is_urgent(const caf::mailbox_element& what) const {
  const auto& content = what.content();
  return content.match_elements<stop_singletons>() || content.match_elements<caf::down_msg>()
         || content.match_elements<registry::start_singleton>()
         || content.match_elements<no_starts_atom>();
}

void host_actor::on_exit() {
  // Nothing that a node started outlives its stay.
  for (const auto& [id, one] : instances_)
    kill(one);
  if (!instances_.empty())
    log_.info("stopping singletons because the node is stopping", {{"count", instances_.size()}});
  instances_.clear();
  by_name_.clear();
  later_ids_.clear();
  for (const auto& one : starters_)
    caf::anon_send(one.who, quit_atom::value);
  starters_.clear();
  agent_ = nullptr;
}

auto host_actor::find(const term& name, token grant) -> instance* {
  const auto known = by_name_.find({name, grant});
  return known != by_name_.end() ? &instances_.at(known->second) : nullptr;
}

void host_actor::ended(const caf::down_msg& what) {
  const auto later = later_ids_.find(what.source.id());
  const auto i = instances_.find(later != later_ids_.end() ? later->second : what.source.id());
  // Ids are unique in one process only, and nodes that got a handle are watched too.
  if (i == instances_.end() || caf::actor_cast<caf::actor_addr>(i->second.actor) != what.source) {
    if (gone_.empty())
      send(this, gone_atom::value);
    gone_.insert(what.source);
    return;
  }
  if (later != later_ids_.end())
    later_ids_.erase(later);
  const auto reason = describe(what.reason);
  if (!is_failure(what.reason) || !start_again(i->second, reason))
    forget(i->first, is_failure(what.reason), reason);
}

void host_actor::forget(caf::actor_id which, bool failed, const std::string& reason) {
  auto gone = std::move(instances_.extract(which).mapped());
  const net::guest last{std::move(gone.actor)};
  gone.front = nullptr; // It has the actor, too.
  by_name_.erase({gone.name, gone.grant});
  for (const auto& who : gone.asked)
    give_nothing(who);
  log_.info("singleton ended",
            {{"name", gone.name.text()}, {"token", gone.grant.value}, {"why", reason}});
  if (agent_)
    send(agent_, singleton_ended{gone.name, gone.grant, failed, reason});
}

void host_actor::stop(const stop_singletons& order) {
  log_.info("stopping singletons", {{"count", order.actors.size()}, {"why", order.reason}});
  for (auto id : order.actors) {
    const auto i = instances_.find(id.value);
    if (i == instances_.end())
      continue;
    i->second.stopped = true;
    kill(i->second);
    if (i->second.paused)
      forget(i->first, true, order.reason);
  }
}

void host_actor::kill(const instance& one) {
  if (one.actor)
    net::kill(one.actor);
}

} // namespace paxtor::actors
