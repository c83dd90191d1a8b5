// R25 for actors: with_lock calls inside each other, and requests inside a with_lock function.

#include <algorithm>
#include <cstdint>
#include <variant>
#include <vector>

#include <paxtor/error.hpp>

#include "actors/client/agent_actor.hpp"
#include "actors/common/answers.hpp"

namespace paxtor::actors {

namespace {

caf::error enclosing_lock_is_lost() {
  return make_error(errc::ownership_lost,
                    "the node is losing its lease, and with it the enclosing with_lock: return");
}

} // namespace

caf::error agent_actor::nest(const detail::call_body& call, registry::acquire& request) {
  const auto id_here = [this](const caf::actor_addr& address) -> caf::actor_id {
    // Ids are unique in one actor system only.
    const auto known = address ? owners_.find(address.id()) : owners_.end();
    return known != owners_.end() && known->second.who == address ? known->first : 0;
  };
  std::vector<std::uint64_t> workers;
  std::vector<std::uint64_t> callers{id_here(call.waiter)};
  for (auto next = owners_.find(id_here(call.site.enclosing)); next != owners_.end();
       next = owners_.find(next->second.enclosing)) {
    workers.push_back(next->first);
    callers.push_back(next->second.caller);
  }
  if (call.waiter) {
    auto& worker = owners_.at(request.actor.value);
    worker.caller = callers.front();
    worker.enclosing = workers.empty() ? 0 : workers.front();
    if (const auto refusal = nested_.enter({request.actor.value, workers}, request))
      return error_for(*refusal);
    if (nested_.is_inside_bounded(request.actor) && !agent().valid(input_at_))
      return enclosing_lock_is_lost();
  }
  // A caller's end withdraws its with_lock call, so its own locks outlast that wait.
  workers.insert(workers.end(), callers.begin(), callers.end());
  auto& enclosing = request.enclosing;
  for (const auto id : workers)
    if (const auto known = owners_.find(id);
        known != owners_.end() && known->second.granted && id != request.actor.value
        && enclosing.size() < registry::max_enclosing_owners
        && std::ranges::count(enclosing, local_actor_id{id}, &owner_id::actor) == 0)
      enclosing.push_back({{}, local_actor_id{id}});
  return {};
}

local_actor_id agent_actor::holder_for(const detail::call_body& call, local_actor_id asker) const {
  if (const auto* save = std::get_if<registry::save>(std::get_if<registry::command>(&call.request)))
    return nested_.owner_of(asker, save->key);
  const auto* load =
    std::get_if<registry::query_state>(std::get_if<registry::query>(&call.request));
  return load != nullptr ? nested_.owner_of(asker, load->key) : asker;
}

void agent_actor::fail_nested_calls() {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto request = next++;
    if (request->second.caller != 0
        && nested_.is_inside_bounded(local_actor_id{request->second.owner}))
      waiting_.extract(request).mapped().promise.deliver(enclosing_lock_is_lost());
  }
}

} // namespace paxtor::actors
