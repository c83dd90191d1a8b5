// Each public function checks its arguments here, and builds the registry's command or query.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>

#include <nlohmann/json.hpp>

#include <paxtor/detail/requests.hpp>

#include "actors/client/call.hpp"
#include "actors/singleton/specs.hpp"
#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::detail {

namespace {

using call_deadline = std::optional<std::chrono::milliseconds>;

term term_of(const key& k) {
  return term::from_canonical(k.text());
}

/// A call about one key, or the error of that key.
call call_about(const key& k, call_body::content request, call_deadline deadline) {
  return k.ok() ? make_call(std::move(request), deadline) : invalid_call(k.problem());
}

/// A query, or an error if one of the texts that it selects by is not UTF-8.
call query_call(std::initializer_list<std::string> filters, registry::query query,
                call_deadline deadline) {
  if (!std::ranges::all_of(filters, [](const auto& filter) { return is_utf8(filter); }))
    return invalid_call("a prefix, node or bucket is not UTF-8");
  return make_call(std::move(query), deadline);
}

call control_call(const key& name, registry::control_action action, std::string node,
                  const ask_options& options) {
  return call_about(
    name, registry::command{registry::control{{}, term_of(name), action, std::move(node)}},
    options.deadline);
}

} // namespace

// -- locks and singletons -------------------------------------------------------------------------

call lock_call(const keys& wanted, const lock_options& options, caf::actor_addr waiter) {
  if (wanted.items().empty())
    return invalid_call("no key: name at least one");
  registry::acquire command;
  for (const auto& k : wanted.items()) {
    if (!k.ok())
      return invalid_call(k.problem());
    command.keys.push_back(term_of(k));
  }
  if (auto problem = actors::check_note(options.note))
    return make_call(std::move(problem), {});
  if (options.holders == 0 || options.holders > registry::max_holders)
    return invalid_call("holders is " + std::to_string(options.holders)
                        + ": use 1 to 4096, or paxtor::shared for a reader");
  command.co_holders = options.holders - 1;
  command.delay_ms = static_cast<std::uint64_t>(options.lock_delay.count());
  if (command.delay_ms > registry::max_lock_delay_ms)
    return invalid_call("lock_delay is out of range: use 0 to 10 minutes");
  const bool may_wait = !options.try_once && (!options.deadline || options.deadline->count() > 0);
  command.mode = may_wait ? registry::acquire_mode::wait : registry::acquire_mode::try_once;
  command.kind = options.kind;
  command.note = options.note;
  call_body body{registry::command{std::move(command)}, options.deadline,
                 "the requesting actor owns the lock: send the request with request(), from an "
                 "actor of the actor system that joined"};
  body.site = actors::current_lock_call_site();
  body.waiter = std::move(waiter);
  return {std::make_shared<const call_body>(std::move(body))};
}

call whereis_call(caf::actor_system& sys, const key& name, const std::string& type,
                  const caf::message& args, const name_options& options, const ask_options& wait) {
  registry::resolve command{{}, term_of(name), {}};
  if (auto problem = actors::make_spec(sys, type, args, options, command.spec))
    return make_call(std::move(problem), {});
  return call_about(name, registry::command{std::move(command)}, wait.deadline);
}

// -- entries --------------------------------------------------------------------------------------

call put_call(std::string bucket, const key& k, const nlohmann::json& value,
              const put_options& options) {
  registry::put command{{}, std::move(bucket), term_of(k), {}, {}};
  if (nests_deeper(value, max_term_depth))
    return invalid_call("the value is nested too deep: use at most "
                        + std::to_string(max_term_depth) + " levels");
  try {
    // Canonical, as keys are: sorted by nlohmann's map, and compact. The bound is the registry's.
    command.value = value.dump();
    if (nlohmann::json::parse(command.value) != value)
      return invalid_call("the value is not valid: JSON has no NaN, infinity or bytes");
  } catch (const nlohmann::json::exception& ex) {
    return invalid_call(std::string{"the value is not valid: "} + ex.what());
  }
  if (!k.ok())
    return invalid_call(k.problem());
  if (!is_utf8(command.bucket))
    return invalid_call("the bucket's name is not UTF-8");
  constexpr const char* needs_owner =
    "an owned entry belongs to the actor that puts it: put it from an actor of this process";
  return make_call(registry::command{std::move(command)}, options.deadline,
                   options.owned ? needs_owner : nullptr);
}

call get_call(const std::string& bucket, const key& k, const ask_options& options) {
  if (!k.ok())
    return invalid_call(k.problem());
  return query_call({bucket}, registry::query_get{bucket, term_of(k)}, options.deadline);
}

call erase_entry_call(std::string bucket, const key& k, const erase_options& options) {
  if (!is_utf8(bucket))
    return invalid_call("the bucket's name is not UTF-8");
  registry::erase_entry command{{}, std::move(bucket), term_of(k), {}, options.if_since};
  if (options.if_value) {
    const auto value = parse_exact_json(*options.if_value, max_term_depth);
    if (!value)
      return invalid_call("if_value: " + value.why());
    command.if_value = value->dump();
  }
  return call_about(k, registry::command{std::move(command)}, options.deadline);
}

// -- queries --------------------------------------------------------------------------------------

call list_locks_call(const list_options& page) {
  return query_call(
    {page.prefix, page.node},
    registry::query_locks{page.prefix, page.node, page.waited, page.after, page.limit},
    page.deadline);
}

call list_names_call(const list_options& page) {
  return query_call({page.prefix, page.node},
                    registry::query_names{page.prefix, page.node, page.after, page.limit},
                    page.deadline);
}

call list_entries_call(const std::string& bucket, const list_options& page) {
  return query_call({bucket, page.prefix, page.node},
                    registry::query_entries{bucket, page.prefix, page.after, page.limit},
                    page.deadline);
}

call list_buckets_call(const list_options& page) {
  return query_call({page.prefix}, registry::query_buckets{page.prefix, page.after, page.limit},
                    page.deadline);
}

call why_call(const key& k, const ask_options& options) {
  return call_about(k, registry::query{registry::query_why{term_of(k)}}, options.deadline);
}

call events_call(const event_options& page) {
  return query_call({page.prefix},
                    registry::query_events{page.prefix, page.after_index, page.after_part,
                                           page.limit, page.after_number, page.operators},
                    page.deadline);
}

call history_call(const key& k, const history_options& options) {
  const std::int64_t since = options.since ? options.since->time_since_epoch().count() : 0;
  const auto since_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(since, 0));
  return call_about(
    k, registry::query{registry::query_history{term_of(k), since_ms, registry::max_listed}},
    options.deadline);
}

call members_call(const ask_options& options) {
  return query_call({}, registry::query_members{registry::max_listed}, options.deadline);
}

call counts_call(const ask_options& options) {
  return query_call({}, registry::query_counts{}, options.deadline);
}

// -- operators ------------------------------------------------------------------------------------

// L6: the leader decides (session::membership). This checks only what the leader cannot know.
call voters_call(voter_wish wish, const ask_options& options) {
  if (wish.kind != voter_change::look && wish.kind != voter_change::raise_level
      && wish.node.empty())
    return invalid_call("the node name is empty");
  if (!is_utf8(wish.node))
    return invalid_call("the node name is not UTF-8");
  if (!wish.address.empty()) {
    auto address = net::parse_endpoint(wish.address);
    if (!address)
      return invalid_call("the address of " + wish.node + ": " + address.why());
    if (address->port == 0)
      return invalid_call("the address " + wish.address + " has port 0: peers need a fixed port");
    wish.address = to_string(*address);
  }
  return make_call(session::change_voters{0, wish.kind, std::move(wish.node),
                                          std::move(wish.address), std::move(wish.with)},
                   options.deadline);
}

call force_release_call(const key& k, std::string by, const ask_options& options,
                        std::string node) {
  return call_about(k, forced_release{term_of(k), std::move(by), std::move(node)},
                    options.deadline);
}

call drain_call(std::string node, const drain_options& options) {
  return make_call(
    registry::command{registry::drain{{}, std::move(node), !options.undo, options.retry}},
    options.deadline);
}

call stop_singleton_call(const key& name, const ask_options& options) {
  return control_call(name, registry::control_action::stop, {}, options);
}

call erase_singleton_call(const key& name, const ask_options& options) {
  if (!name.ok())
    return invalid_call(name.problem());
  return erasing_call(term_of(name),
                      registry::control{{}, term_of(name), registry::control_action::erase, {}},
                      options.deadline);
}

call redefine_singleton_call(caf::actor_system& sys, const key& name, const std::string& type,
                             const caf::message& args, const name_options& options,
                             const ask_options& wait) {
  registry::control order{{}, term_of(name), registry::control_action::redefine, {}};
  if (auto problem = actors::make_spec(sys, type, args, options, order.spec.emplace()))
    return make_call(std::move(problem), {});
  return call_about(name, registry::command{std::move(order)}, wait.deadline);
}

call restart_singleton_call(const key& name, const ask_options& options) {
  return control_call(name, registry::control_action::restart, {}, options);
}

call move_singleton_call(const key& name, std::string node, const ask_options& options) {
  return control_call(name, registry::control_action::move, std::move(node), options);
}

call lift_quarantine_call(const key& name, const ask_options& options) {
  return control_call(name, registry::control_action::lift_quarantine, {}, options);
}

call rebalance_call(const rebalance_options& options) {
  return make_call(
    registry::command{registry::rebalance{{}, options.max_moving, options.after, true}},
    options.deadline);
}

} // namespace paxtor::detail
