#pragma once

/// \file
/// Makes a child actor part of a lock's owner, or of a singleton.

#include <caf/actor_cast.hpp>
#include <caf/actor_control_block.hpp>

namespace paxtor {

namespace detail {

void adopt_actor(caf::actor_control_block& parent, const caf::strong_actor_ptr& child);

} // namespace detail

/// Makes `child` part of `self`, a pointer to an actor of any kind. When `self` ends for any
/// reason, `child` is killed ahead of the messages in its mailbox. The locks of `self` are
/// released, and the next instance of its singleton starts, only when `child` has ended too.
///
/// Call it right after the spawn, at any time from the constructor to `on_exit`. A child may adopt
/// children of its own. It needs no cluster, and it neither links nor keeps an actor alive. A
/// blocking child cannot be killed, and must end when it gets an exit message.
///
/// ERRORS: throws std::invalid_argument unless `child` was spawned in the actor system of `self`,
/// has no other parent, and is neither `self` nor one of its ancestors.
template <class Self, class Handle>
void adopt(const Self& self, const Handle& child) {
  detail::adopt_actor(*self->ctrl(), caf::actor_cast<caf::strong_actor_ptr>(child));
}

} // namespace paxtor
