#pragma once

/// \file
/// Tells when an actor has got to a place in its mailbox.

#include <functional>

#include <caf/fwd.hpp>
#include <caf/message_priority.hpp>

namespace paxtor::net {

/// Puts a mark into the mailbox. `actor` calls `on_reached` on its own thread, between two
/// handlers, once it has handled or skipped the earlier messages and is in no `.await`. If it ends
/// before, `on_reached` is only destroyed. The function must not throw.
///
/// The mark is a response to no request, which CAF drops. Unlike any message that is handled, that
/// restarts no timeout of the actor.
void put_mark(caf::scheduled_actor& actor, std::function<void()> on_reached,
              caf::message_priority priority = caf::message_priority::normal);

} // namespace paxtor::net
