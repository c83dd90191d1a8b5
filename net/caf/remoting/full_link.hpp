#pragma once

/// \file
/// What becomes of a message for another node that finds no room. It waits twice: for the broker,
/// which writes it, and then for the socket.

#include <cstddef>

#include <caf/actor_control_block.hpp>
#include <caf/mailbox_element.hpp>

#include "net/caf/runtime/backlog.hpp"

namespace paxtor::net {

/// A reply up to this size always passes, because an error in its place would take as much.
inline constexpr std::size_t max_unrefused_reply = 1024;

/// True: it is refused, and whoever waits for an answer, or else the log, has been told. False: it
/// must pass, because it is a short reply, or belongs to CAF or to the protocol. Any thread.
[[nodiscard]] bool refuse_for_link(const backlog& queue, caf::mailbox_element& message,
                                   const caf::strong_actor_ptr& to, executor* context);

/// For the sender's thread. The result counts in `queue` until the broker has written the message.
/// It is empty if the message is refused. While memory is short, this runs the user's `inspect`.
[[nodiscard]] backlog::share admit_for_link(backlog& queue, caf::mailbox_element& message,
                                            caf::actor_control_block* to, executor* context);

} // namespace paxtor::net
