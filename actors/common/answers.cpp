#include "actors/common/answers.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <caf/expected.hpp>
#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json.hpp"

namespace paxtor::actors {

namespace {

/// "actor 17 on node a", of an owner as the registry writes it: SESSION/ACTOR.
std::string actor_in(const nlohmann::json& hop) {
  const auto owner = text_in(hop, "owner");
  const auto node = text_in(hop, "node");
  return "actor " + owner.substr(owner.rfind('/') + 1) + " on "
         + (node.empty() ? "a node that has ended" : "node " + node);
}

/// The registry's `cycle` (machine::describe), for people.
std::string deadlock_text(const std::string& cycle) {
  const auto hops = nlohmann::json::parse(cycle, nullptr, false);
  if (!hops.is_array()
      || !std::all_of(hops.begin(), hops.end(), [](const auto& hop) { return hop.is_object(); }))
    return cycle;
  std::string result;
  for (std::size_t i = 0; i < hops.size(); ++i) {
    if (hops[i].contains("omitted")) {
      result += hops[i].at("omitted").dump() + " more waits follow; ";
      continue;
    }
    result +=
      actor_in(hops[i]) + " waits for " + json_text(hops[i].value("waits_for", nlohmann::json{}));
    if (const auto& next = hops[(i + 1) % hops.size()]; !next.contains("omitted"))
      result += ", which " + actor_in(next)
                + (next.value("token", nlohmann::json{}).is_null() ? " gets first" : " has");
    result += "; ";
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
  return make_error(what.code,
                    what.code == errc::deadlock ? deadlock_text(what.detail) : what.detail);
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
          std::move(owner)};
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

} // namespace paxtor::actors
