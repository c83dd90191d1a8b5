#pragma once

/// \file
/// Finds the workers that an actor has spawned and linked.

#include <functional>

#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>
#include <caf/message_priority.hpp>

namespace paxtor::net {

/// Unless its result is null, the worker calls that if it handles the link's exit message and does
/// not quit.
using linked_worker_handler = std::function<std::function<void()>(
  caf::actor_control_block& parent, const caf::error& reason, const caf::strong_actor_ptr& worker)>;

/// Calls `on_worker` for each linked worker when `parent` ends, before the link sends its exit
/// message. A worker is an event-based actor of the same system, and no singleton. CAF does not
/// record who has spawned an actor, so each one counts that is younger than `parent`.
///
/// CAF shows an ending actor's links only to what was attached after them. So call this right
/// before you send `parent` its exit message, with that priority. A worker may be named repeatedly.
void find_workers_at_exit(const caf::strong_actor_ptr& parent, caf::message_priority priority,
                          const linked_worker_handler& on_worker);

} // namespace paxtor::net
