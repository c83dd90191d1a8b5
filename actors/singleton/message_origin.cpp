#include "actors/singleton/message_origin.hpp"

#include <caf/actor_system.hpp>
#include <caf/mailbox_element.hpp>

#include "actors/durable/once_relay.hpp"
#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/running_actor.hpp"

namespace paxtor::actors {

message_origin origin_of(caf::actor_system& system, const caf::mailbox_element& message) {
  caf::actor_id actor = 0;
  if (message.sender && message.sender->node() == system.node()) {
    auto* relay = dynamic_cast<once_relay*>(message.sender->get());
    actor = relay != nullptr ? relay->caller_of(message.mid) : message.sender->id();
    // The next instance sends a durable message again, so no hand-over waits for it.
    if (actor == 0)
      return {};
  }
  const auto running = net::actor_of_this_thread();
  auto instance = running.belongs_to(system) ? instance_around(system, running.id) : nullptr;
  if (instance)
    actor = running.id;
  if (!net::wants_answer(message))
    return {actor};
  if (!instance)
    instance = instance_around(system, actor);
  if (!instance)
    return {actor};
  instance->count_held_requests(1);
  return {actor, {instance.get(), [instance](void*) { instance->count_held_requests(-1); }}};
}

} // namespace paxtor::actors
