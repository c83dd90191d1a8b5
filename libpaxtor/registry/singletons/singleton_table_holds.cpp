// The orders with which an operator mends one singleton while its callers wait (C20).

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/singletons/singleton_table.hpp"

namespace paxtor::registry {

std::string singleton_table::type_of(const term& name) const {
  if (const auto entry = names_.find(name))
    return (*entry)->second.spec.type;
  const auto* kept = cells_.find(state_kind::singleton, name);
  return kept != nullptr ? kept->type : std::string{};
}

refusal singleton_table::check_conditions(const control& order) const {
  if (order.spec)
    if (const auto type = type_of(order.name); !type.empty() && type != order.spec->type)
      return {status::type_mismatch, "the singleton " + brief(order.name.text()) + " has the type "
                                       + brief(type) + ", not " + brief(order.spec->type)
                                       + "; stop it and erase its state first"};
  if (!order.if_version || canary("ERASE_TAKES_NEW_ANSWERS"))
    return {};
  if (const auto entry = names_.find(order.name); entry && (*entry)->second.host().valid())
    return {status::busy, "the singleton runs"};
  const auto* kept = cells_.find(state_kind::singleton, order.name);
  if (*order.if_version != (kept != nullptr ? kept->content.version.value : 0))
    return {status::conflict, "the singleton's state has changed"};
  return {};
}

refusal singleton_table::obey_hold(index at, const control& order, effect_list& out) {
  auto entry = names_.find(order.name);
  if (!entry) {
    // This record only keeps callers and alarms waiting. No instance starts from it.
    singleton_spec stand_in;
    stand_in.type = order.spec ? order.spec->type : type_of(order.name);
    stand_in.provisional = true;
    if (stand_in.type.empty())
      return {};
    if (names_.all().size() >= max_names || names_.bytes() >= max_names_bytes)
      return refuse_order(
        order.name,
        "cannot be held, because the cluster has reached its limit of singletons; stop some");
    entry = names_.define(order.name, std::move(stand_in));
  }
  // A hold takes back no stop, and ends no quarantine.
  const auto& record = (*entry)->second;
  if (record.is_stopped() || record.is_unhosted(unhosted_reason::quarantined))
    return {};
  if (record.host().valid())
    names_.stop(at, *entry, stop_order::hold, out);
  else
    names_.hold(at, *entry, out);
  return {};
}

bool singleton_table::end_hold(index at, const term& name, bool restarts, effect_list& out) {
  const auto entry = names_.find(name);
  if (!entry)
    return false;
  const auto& record = (*entry)->second;
  if (record.order() == stop_order::hold) {
    names_.stop(at, *entry, stop_order::restart, out);
    return true;
  }
  if (!record.is_unhosted(unhosted_reason::held))
    return false;
  // Its callers resolve it again, so that their definitions count.
  names_.tell_gone(*entry, false, "an operator has held it", out);
  if (restarts && !record.spec.provisional) {
    cells_.set_stopped(name, false);
    handle(at, *entry, trigger::requested{}, out);
  } else {
    handle(at, *entry, trigger::pause_over{}, out);
  }
  return true;
}

refusal singleton_table::obey_redefine(index at, const term& name, singleton_spec spec,
                                       effect_list& out) {
  const auto entry = names_.find(name);
  const auto* kept = cells_.find(state_kind::singleton, name);
  const host_needs needs{spec, kept != nullptr ? kept->format() : cell_format{}};
  const auto runs_on = entry ? (*entry)->second.host() : session_id{};
  const auto fits = [&](const auto& known) {
    const auto& host = known.second;
    // An instance that runs needs room at once, and has that on its own host.
    if (runs_on.valid() && host.id != runs_on)
      return can_host(host, needs);
    return host.open && host.hosts_type(spec.type) && reads_schema(host, needs)
           && std::ranges::includes(host.labels, spec.labels);
  };
  if (std::ranges::none_of(sessions_.all(), fits))
    return {status::no_host, describe_no_host(sessions_, needs)};
  if (names_.bytes() >= max_names_bytes)
    return refuse_order(
      name, "cannot be redefined, because the limit on the total size of all arguments is reached");
  spec.provisional = spec.for_message = false;
  // Only a call of `name` turns a singleton on, and only a stop turns it off.
  if (spec.activate == activation::always)
    spec.activate = activation::usual;
  const auto old = entry ? (*entry)->second.spec : cells_.spec_of(name).value_or(spec);
  if (old.activate == activation::always)
    spec.activate = activation::always;
  spec.interface = old.interface;
  cells_.on_started(name, spec);
  if (!entry)
    return {};
  const auto& record = (*entry)->second;
  names_.set_spec(*entry, std::move(spec));
  if (!old.starts_unlike(record.spec) || record.is_stopped())
    return {};
  if (record.host().valid())
    names_.stop(at, *entry, stop_order::restart, out);
  else if (record.is_unhosted(unhosted_reason::waiting)
           || record.is_unhosted(unhosted_reason::backing_off))
    handle(at, *entry, trigger::pause_over{}, out);
  return {};
}

} // namespace paxtor::registry
