#include "libpaxtor/registry/singleton.hpp"

namespace paxtor::registry {

bool singleton::is_unhosted(unhosted_reason why) const {
  const auto* unhosted = as<lifecycle::unhosted>();
  return unhosted != nullptr && unhosted->why == why;
}

session_id singleton::host() const {
  return std::visit(
    [](const auto& now) -> session_id {
      if constexpr (requires { now.host; })
        return now.host;
      return {};
    },
    state);
}

local_actor_id singleton::actor() const {
  return std::visit(
    [](const auto& now) -> local_actor_id {
      if constexpr (requires { now.actor; })
        return now.actor;
      return {};
    },
    state);
}

index singleton::asked_at() const {
  const auto* ending = as<lifecycle::ending>();
  return ending != nullptr ? ending->asked_at : index{};
}

const move_order* singleton::move() const {
  const auto* ending = as<lifecycle::ending>();
  return ending != nullptr ? std::get_if<move_order>(&ending->reason) : nullptr;
}

session_id singleton::next_host() const {
  const auto* order = move();
  return order != nullptr ? order->next : session_id{};
}

session_id singleton::origin() const {
  const auto* starting = as<lifecycle::starting>();
  return starting != nullptr ? starting->origin : session_id{};
}

std::optional<stop_order> singleton::order() const {
  if (const auto* starting = as<lifecycle::starting>())
    return starting->deferred;
  if (const auto* running = as<lifecycle::running>())
    return running->deferred;
  if (const auto* ending = as<lifecycle::ending>())
    if (const auto* order = std::get_if<stop_order>(&ending->reason))
      return *order;
  return std::nullopt;
}

const std::string& singleton::problem() const {
  const auto* unhosted = as<lifecycle::unhosted>();
  return unhosted != nullptr ? unhosted->problem : reported.reason;
}

} // namespace paxtor::registry
