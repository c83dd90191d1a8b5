// The commands that the table of singletons applies, their repeats, and their cost.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/singletons/singleton_table.hpp"

namespace paxtor::registry {

namespace {

bool check_type(const resolve& cmd, const singleton& record, answer& reply) {
  if (record.spec.type == cmd.spec.type)
    return true;
  refuse_with(reply, status::type_mismatch,
              "it runs as type " + record.spec.type + ", not " + cmd.spec.type
                + "; use another name, or that type");
  return false;
}

/// For people: what `wanted` has that `in_force` has not, as "arguments, labels". Empty: nothing.
std::string ignored_settings(const singleton_spec& in_force, const singleton_spec& wanted) {
  std::string result;
  const auto add = [&result](bool differs, const char* setting) {
    if (differs)
      result += (result.empty() ? "" : ", ") + std::string{setting};
  };
  add(in_force.args.view() != wanted.args.view(), "arguments, back-off or idle_timeout");
  add(in_force.labels != wanted.labels, "labels");
  add(in_force.where != wanted.where, "fewest");
  add(in_force.restart != wanted.restart, "restart_on_failure");
  // A caller that only uses an always-on singleton need not say that it is one.
  add(in_force.activate != wanted.activate
        && (in_force.activate != activation::always || wanted.activate != activation::usual),
      "always_on or start_on_demand");
  return wanted.provisional ? std::string{} : result;
}

bool is_full_host(const session& host) {
  return host.open && !host.drained && host.capacity != 0 && host.load() >= host.capacity;
}

/// Only a durable type has a schema, and only its instances are known to be passivated.
bool has_full_durable_host(const sessions& hosts, const singleton_spec& spec) {
  return std::ranges::any_of(hosts.all(), [&spec](const auto& entry) {
    return is_full_host(entry.second) && reads_schema(entry.second, {spec, {1}});
  });
}

} // namespace

// -- from the nodes that use a singleton ----------------------------------------------------------

void singleton_table::apply(const resolve& cmd, const command_context& context) {
  // R1: the session has said since that it does not want the name.
  if (context.from.forgotten.ended_after(cmd.name, cmd.from.number))
    return locate(context.from, cmd, context.reply);
  const auto entry = define_or_adopt(cmd, context);
  if (!entry)
    return;
  const auto& record = (*entry)->second;
  if (record.is_unhosted(unhosted_reason::quarantined))
    return refuse_with(context.reply, status::quarantined, record.problem());
  if (!record.host().valid() && !record.is_unhosted(unhosted_reason::held)) {
    auto step =
      decide(*entry, trigger::requested{cmd.spec.for_message && level_ >= spare_room_level});
    const bool starts = std::holds_alternative<next_step::start>(step);
    if (!starts)
      refuse_with(context.reply, status::no_host,
                  describe_no_host(sessions_, names_.needs_of(*entry)));
    carry_out(context.at, *entry, std::move(step), context.effects);
    if (!starts)
      return repeat(cmd, context.from, context.reply);
  }
  names_.watch(context.from, *entry, cmd.from.number);
  locate(context.from, cmd, context.reply);
}

std::optional<name_it> singleton_table::define_or_adopt(const resolve& cmd,
                                                        const command_context& context) {
  auto spec = cmd.spec;
  spec.interface = heeded_interface(cmd.spec.interface, level_);
  spec.for_message = false;
  if (const auto known = names_.find(cmd.name)) {
    if (!check_type(cmd, (*known)->second, context.reply))
      return std::nullopt;
    // C20: the caller resolves it again when the hold ends.
    if ((*known)->second.is_unhosted(unhosted_reason::held))
      return known;
    adopt(context.at, *known, spec, context.effects);
    // A program has turned it on again after a stop in quarantine, so its alarms must ring.
    if (level_ >= lasting_quarantine_level && (*known)->second.is_wanted())
      cells_.set_stopped(cmd.name, false);
    return known;
  }
  if (auto refused = check_cell_type(cmd); refused.code != status::ok) {
    refuse_with(context.reply, refused.code, std::move(refused.detail));
    return std::nullopt;
  }
  // A voter of Paxtor 0.1.0 skips this field, and all voters must reach the same state.
  spec.provisional = spec.provisional && level_ > 0;
  // C10: the next save would store an operator's guess in place of the program's definition.
  if (spec.provisional && level_ >= redefinition_level && !canary("QUERY_REDEFINES"))
    spec = cells_.spec_of(cmd.name).value_or(spec);
  const auto entry = names_.define(cmd.name, std::move(spec));
  cells_.set_stopped(cmd.name, false);
  if (names_.all().size() <= max_names && names_.bytes() <= max_names_bytes)
    return entry;
  names_.erase(entry);
  refuse_with(context.reply, status::invalid,
              "the limit on the number of singletons, or on the total size of their arguments, is "
              "reached");
  return std::nullopt;
}

bool singleton_table::gives_way(name_it entry, const singleton_spec& wanted) const {
  const auto& [name, record] = *entry;
  if (record.spec.provisional)
    return true;
  if (level_ < redefinition_level || !record.spec.starts_unlike(wanted)
      || canary("OLD_DEFINITION_STAYS"))
    return false;
  // A caller that only uses an always-on singleton need not know its definition.
  if (record.spec.activate == activation::always && wanted.activate != activation::always)
    return false;
  // A start that another caller waits for goes on, or two releases could restart it for ever.
  const bool runs_nowhere = !record.actor().valid() && record.watchers.empty();
  return runs_nowhere
         && choose_host(sessions_, name, {wanted, names_.needs_of(entry).format}) != nullptr;
}

void singleton_table::adopt(index at, name_it entry, const singleton_spec& wanted,
                            effect_list& out) {
  const auto& record = entry->second;
  if (!wanted.provisional && gives_way(entry, wanted) && names_.bytes() < max_names_bytes) {
    const bool restart = record.spec.starts_unlike(wanted);
    names_.set_spec(entry, wanted);
    if (restart && record.host().valid() && !record.is_stopped())
      names_.stop(at, entry, stop_order::restart, out);
  } else if (wanted.activate == activation::always && record.spec.activate != activation::always) {
    auto spec = record.spec;
    spec.activate = activation::always;
    names_.set_spec(entry, std::move(spec));
  }
  // Its next host should also serve this caller.
  if (interface_grows(record.spec.interface, wanted.interface)
      && names_.bytes() < max_names_bytes) {
    auto spec = record.spec;
    spec.interface = wanted.interface;
    names_.set_spec(entry, std::move(spec));
  }
}

void singleton_table::locate(const session& from, const resolve& cmd, answer& reply) const {
  const auto entry = names_.find(cmd.name);
  // R1: a repeated resolve watches nothing anew, so what runs now under the name is no answer to
  // it: the session would wait for news that never comes.
  if (!entry || !(*entry)->second.watchers.contains(from.id))
    return refuse_with(reply, status::ended,
                       "it has ended since it was resolved; resolve it again");
  const auto& record = (*entry)->second;
  if (!check_type(cmd, record, reply))
    return;
  reply.grant = record.grant;
  if (!record.is_unhosted(unhosted_reason::held))
    reply.value = ignored_settings(record.spec, cmd.spec);
  // One that moves takes no new senders where it still runs.
  reply.code = names_.can_be_told(record) ? status::located : status::starting;
  // R18: one that is to stop as soon as it runs takes none either.
  const bool will_run = record.as<lifecycle::starting>() != nullptr && !record.order()
                        && names_.host_of(record) != nullptr;
  if (reply.code == status::located || will_run)
    reply.where.push_back(names_.where(cmd.name, record));
  else
    reply.leaves = names_.leaves(cmd.name, record);
}

void singleton_table::repeat(const resolve& cmd, const session& from, answer& reply) const {
  reply.hosts_are_full =
    reply.code == status::no_host && has_full_durable_host(sessions_, cmd.spec);
  if (reply.code != status::located && reply.code != status::starting)
    return;
  reply.grant = {};
  locate(from, cmd, reply);
}

std::uint64_t singleton_table::effort(const resolve&, std::uint64_t) const {
  return effort_of_placing();
}

void singleton_table::apply(const forget& cmd, const command_context& context) {
  const auto unwatch = [&](const term& name) {
    names_.unwatch(context.from, name, cmd.from.number);
    if (context.from.applied.first_gap() < cmd.from.number)
      context.from.forgotten.add(name, cmd.from.number);
  };
  unwatch(cmd.name);
  std::ranges::for_each(cmd.more, unwatch);
}

// -- from its host --------------------------------------------------------------------------------

std::optional<name_it> singleton_table::hosted_by(const session& from, const term& name,
                                                  token grant) const {
  const auto entry = names_.find(name);
  if (entry && (*entry)->second.host() == from.id && (*entry)->second.grant == grant)
    return entry;
  return std::nullopt;
}

void singleton_table::apply(const started& cmd, const command_context& context) {
  std::vector<std::pair<name_it, local_actor_id>> starts;
  for (const auto& one : cmd.all()) {
    const auto entry = hosted_by(context.from, one.name, one.grant);
    if (!entry || ((*entry)->second.actor().valid() && (*entry)->second.actor() != one.actor)) {
      context.reply.code = status::not_owner;
      return;
    }
    starts.emplace_back(*entry, one.actor);
  }
  for (const auto& [entry, actor] : starts)
    // After a sync the host says it again.
    if (!entry->second.actor().valid())
      on_started(entry, actor, context);
}

void singleton_table::on_started(name_it entry, local_actor_id actor,
                                 const command_context& context) {
  const auto& [name, record] = *entry;
  handle(context.at, entry, trigger::started{}, context.effects);
  if (!record.order()) // Otherwise its spec may have been replaced since the start order.
    cells_.on_started(name, record.spec);
  names_.run(context.at, entry, actor, context.effects);
  events_.add(event_kind::singleton_started, name, record);
  mover_.move_if_drained(context.at, entry, context.effects);
  if (names_.can_be_told(record))
    return names_.tell_located(entry, context.effects);
  // It moves or stops at once, so its watchers wait for the next instance. R20: but its work may
  // need one of their requests.
  if (const auto leaves = names_.leaves(name, record); !leaves.empty())
    for (const auto watcher : record.watchers)
      context.effects.add(watcher, name_pending{name, {}, leaves});
}

std::uint64_t singleton_table::effort(const started& cmd, std::uint64_t) const {
  return (1 + cmd.more.size()) * effort_of_placing();
}

void singleton_table::apply(const start_failed& cmd, const command_context& context) {
  const auto entry = hosted_by(context.from, cmd.name, cmd.grant);
  if (entry && (*entry)->second.as<lifecycle::starting>() != nullptr)
    handle_end(context.at, *entry, trigger::start_failed{cmd.error}, context.effects);
  else
    context.reply.code = status::not_owner;
}

std::uint64_t singleton_table::effort(const start_failed&, std::uint64_t) const {
  return effort_of_placing();
}

void singleton_table::apply(const singleton_exited& cmd, const command_context& context) {
  const auto entry = hosted_by(context.from, cmd.name, cmd.grant);
  if (!entry) {
    context.reply.code = status::not_owner;
    return;
  }
  mover_.on_exited(*entry, cmd.reason);
  const auto detail = cmd.reason + describe_move_cause((*entry)->second);
  events_.because(end_reason::exited, detail);
  if ((*entry)->second.actor().valid())
    events_.add(event_kind::singleton_ended, cmd.name, (*entry)->second);
  if (level_ >= freed_room_level && is_full_host(context.from))
    names_.retry_waiting();
  handle_end(context.at, *entry, trigger::exited{cmd.reason}, context.effects);
}

std::uint64_t singleton_table::effort(const singleton_exited&, std::uint64_t) const {
  return effort_of_placing();
}

void singleton_table::apply(const backing_off& cmd, const command_context& context) {
  if (const auto entry = hosted_by(context.from, cmd.name, cmd.grant))
    names_.set_report(*entry, {cmd.from.number, cmd.waits, cmd.failures, cmd.reason});
  else
    context.reply.code = status::not_owner;
}

void singleton_table::apply(const move_declined& cmd, const command_context& context) {
  if (const auto entry = hosted_by(context.from, cmd.name, cmd.grant))
    mover_.on_declined(context.at, *entry, cmd, context.effects);
  else
    context.reply.code = status::not_owner;
}

std::uint64_t singleton_table::effort(const move_declined&, std::uint64_t) const {
  return effort_of_placing();
}

void singleton_table::apply(const singleton_crashed& cmd, const command_context& context) {
  const auto entry = hosted_by(context.from, cmd.name, cmd.grant);
  if (entry && !canary("HOST_NAMES_NOBODY"))
    decide(*entry, trigger::crash_reported{});
  repeat(cmd, context.from, context.reply);
}

void singleton_table::repeat(const singleton_crashed&, const session&, answer& reply) {
  accept_with(reply, control_report{});
}

// -- from operators -------------------------------------------------------------------------------

void singleton_table::apply(const drain& cmd, const command_context& context) {
  if (auto* node = sessions_.find_named(cmd.node)) {
    const bool is_last_resort = cmd.on && cmd.is_last_resort && level_ >= last_resort_level
                                && (!node->drained || node->is_last_resort);
    mover_.drain(context.at, *node, cmd.on, cmd.retry);
    node->is_last_resort = is_last_resort;
    mover_.sweep(context.at, context.batch_limit, context.effects);
  }
  repeat(cmd, context.from, context.reply);
}

void singleton_table::repeat(const drain& cmd, const session&, answer& reply) const {
  if (const auto* node = sessions_.find_named(cmd.node))
    accept_with(reply, mover_.describe_drain(*node));
  else
    refuse_with(reply, status::no_node,
                "no node named " + cmd.node + " is in the cluster; paxtor members lists them");
}

std::uint64_t singleton_table::effort(const drain& cmd, std::uint64_t batch_limit) const {
  const auto* node = sessions_.find_named(cmd.node);
  // A drain that is taken back makes room for what stays on other drained nodes.
  return (node != nullptr ? node->load() : 0)
         + (!cmd.on || mover_.to_sweep() > 0 ? batch_limit : 0);
}

void singleton_table::apply(const control& cmd, const command_context& context) {
  if (auto refused = obey(context.at, cmd, context.effects); refused.code != status::ok)
    refuse_with(context.reply, refused.code, std::move(refused.detail));
  repeat(cmd, context.from, context.reply);
}

// An instance always ends by a hand-over (R5), so no message is lost.
refusal singleton_table::obey(index at, const control& order, effect_list& out) {
  if (auto refused = check_conditions(order); refused.code != status::ok)
    return refused;
  if (order.action == control_action::hold)
    return obey_hold(at, order, out);
  if (order.action == control_action::redefine && order.spec)
    return obey_redefine(at, order.name, *order.spec, out);
  if (order.action == control_action::stop || order.action == control_action::erase) {
    const bool erases = order.action == control_action::erase;
    obey_stop(at, order.name, erases ? stop_order::erase : stop_order::stop, out);
    return {};
  }
  const bool releases = order.action == control_action::release;
  if ((order.action != control_action::move && end_hold(at, order.name, !releases, out))
      || releases)
    return {};
  const auto entry = names_.find(order.name);
  if (!entry)
    return refuse_order(order.name, "does not run; paxtor names lists those that do");
  const auto& record = (*entry)->second;
  const bool quarantined = record.is_unhosted(unhosted_reason::quarantined);
  if (order.action == control_action::lift_quarantine) {
    if (!quarantined)
      return refuse_order(order.name, "is not quarantined");
    handle(at, *entry, trigger::quarantine_lifted{}, out);
    return {};
  }
  if (quarantined)
    return refuse_order(order.name, "is quarantined; run paxtor singleton lift first");
  if (record.is_stopped())
    return refuse_order(order.name, "is being stopped");
  if (order.action != control_action::restart)
    return mover_.move_to(at, *entry, order.node, out);
  if (!record.host().valid())
    handle(at, *entry, trigger::pause_over{}, out);
  else if (!record.asked_at().valid() || record.is_offered()) // Any other move starts it anew.
    names_.stop(at, *entry, stop_order::restart, out);
  return {};
}

void singleton_table::obey_stop(index at, const term& name, stop_order order, effect_list& out) {
  const auto entry = names_.find(name);
  if (!entry)
    return stop_cell(name, order);
  const auto& record = (*entry)->second;
  if (record.is_unhosted(unhosted_reason::quarantined) && level_ >= lasting_quarantine_level
      && !canary("STOP_ENDS_QUARANTINE"))
    return stop_quarantined(*entry, order);
  if (!record.host().valid())
    return carry_out(at, *entry, complete_stop(*entry, order, {}), out);
  // A stop and an erase count as one erase, which must still turn the singleton off.
  if (record.is_stopped() && record.order() != order && record.order() != stop_order::hold
      && record.spec.activate == activation::always && level_ >= erase_keeps_on_level) {
    auto spec = record.spec;
    spec.activate = activation::usual;
    names_.set_spec(*entry, std::move(spec));
  }
  // Its instance may still save, so the cell goes with its end.
  if (order == stop_order::erase && canary("ERASE_BEFORE_END"))
    stop_cell(name, std::exchange(order, stop_order::stop));
  // A later stop does not take an erase back.
  if (record.order() != stop_order::erase)
    names_.stop(at, *entry, order, out);
}

void singleton_table::stop_quarantined(name_it entry, stop_order order) {
  stop_cell(entry->first, order);
  names_.set_woken(entry, false);
  if (order == stop_order::stop && entry->second.spec.activate == activation::always) {
    auto spec = entry->second.spec;
    spec.activate = activation::usual;
    names_.set_spec(entry, std::move(spec));
  }
}

void singleton_table::repeat(const control& cmd, const session&, answer& reply) const {
  if (reply.code != status::ok)
    return;
  control_report result;
  if (const auto entry = names_.find(cmd.name))
    result.singleton = names_.report_of(cmd.name, (*entry)->second);
  accept_with(reply, result);
}

void singleton_table::apply(const rebalance& cmd, const command_context& context) {
  accept_with(context.reply,
              mover_.rebalance(context.at, cmd, context.batch_limit, context.effects));
}

void singleton_table::repeat(const rebalance& cmd, const session&, answer& reply) const {
  accept_with(reply, mover_.balance(cmd));
}

std::uint64_t singleton_table::effort(const rebalance&, std::uint64_t batch_limit) const {
  return batch_limit * (1 + effort_of_placing());
}

} // namespace paxtor::registry
