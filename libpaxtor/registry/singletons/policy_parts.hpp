#pragma once

/// \file
/// The functions that the failure policies of all feature levels share.

#include <string>
#include <variant>

#include "libpaxtor/registry/singletons/failure_policy.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

/// R5: the host that keeps room for the singleton, or the best other one. Null: none can host it.
[[nodiscard]] const session* find_host(const singleton& record, const policy_context& context,
                                       const host_filter& filter = {});

/// As in "its node n1 has died".
[[nodiscard]] std::string describe_lost_host(const singleton& record, const sessions& hosts);

/// Makes a `failure_policy` of a class that has a function `on` for each trigger.
template <class Rules>
policy_decision decide_by(const singleton& record, const trigger::any& event,
                          const policy_context& context) {
  policy_decision decision{next_step::stay{}, record.failures};
  Rules rules{record, context, decision};
  decision.step = std::visit([&rules](auto happened) { return rules.on(happened); }, event);
  return decision;
}

} // namespace paxtor::registry
