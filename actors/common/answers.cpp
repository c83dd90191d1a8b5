#include "actors/common/answers.hpp"

#include <string>
#include <utility>
#include <vector>

#include <caf/expected.hpp>
#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/session/durable/feed_changes.hpp"

namespace paxtor::actors {

namespace {

/// "actor 17 on node a".
std::string actor_in(const registry::deadlock_wait& wait) {
  return "actor " + to_string(wait.owner.actor) + " on "
         + (wait.node ? "node " + *wait.node : "a node that has ended");
}

std::string deadlock_text(const registry::deadlock_cycle& cycle) {
  const auto& waits = cycle.waits;
  std::string result;
  for (std::size_t i = 0; i < waits.size(); ++i) {
    result += actor_in(waits[i]) + " waits for " + waits[i].key;
    const auto& next = waits[(i + 1) % waits.size()];
    if (cycle.omitted > 0 && i + 2 == waits.size())
      result += "; " + std::to_string(cycle.omitted) + " more waits follow; ";
    else if (next.shares)
      result += ", which " + actor_in(next) + " shares (a waiter waits for each holder); ";
    else
      result += ", which " + actor_in(next) + (next.holds ? " has; " : " gets first; ");
  }
  return result + "take locks in one order, or lock all keys in one call";
}

} // namespace

caf::error error_for(const session::failed& what) {
#ifdef CAF_VERSION_MAJOR
  // CAF 1.x does not list its actor types, so no node can notice this mistake itself.
  if (what.code == errc::no_host)
    return make_error(errc::no_host,
                      what.detail
                        + ". With CAF 1.x, a host must call paxtor::add_actor_type(cfg, ...): "
                          "Paxtor does not see a type from cfg.add_actor_type(...)");
#endif
  return make_error(what.code, what.cycle ? deadlock_text(*what.cycle) : what.detail);
}

grant grant_for(const session::granted& what, caf::actor_addr owner, session_id session,
                std::shared_ptr<const detail::lease_view> lease) {
  std::vector<std::string> keys;
  keys.reserve(what.keys.size());
  for (const auto& one : what.keys)
    keys.push_back(one.text());
  return {what.grant.value,
          std::move(keys),
          std::move(lease),
          session.value,
          what.kind == ownership::strict,
          std::move(owner),
          what.slots};
}

whereabouts whereabouts_for(const registry::location& what) {
  return {what.node_name, what.node.value, what.endpoint, what.type, what.grant.value};
}

caf::expected<document> document_for(const std::string& value) {
  auto result = nlohmann::json::parse(value, nullptr, false);
  if (result.is_discarded())
    return make_error(errc::invalid,
                      "the entry's value is not JSON: do all nodes run the same version?");
  return document{std::move(result), true};
}

caf::expected<document> document_for(const std::optional<stored_state>& state) {
  const std::string name{registry::value_part};
  if (!state || !state->parts.contains(name))
    return document{nullptr, false};
  const auto value = decode_cbor(state->parts.at(name));
  if (!value)
    return make_error(errc::invalid, value.why() + "; see paxtor state export and erase");
  return document{*value, true};
}

state_list with_plain_values(state_list page) {
  for (auto& state : page.states)
    state.value =
      session::plain_value_text(std::exchange(state.parts, {})[std::string{registry::value_part}]);
  return page;
}

} // namespace paxtor::actors
