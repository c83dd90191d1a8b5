#pragma once

/// \file
/// What stands between CAF's broker and the types of users. A type whose `inspect` throws, while
/// a message is written or read, would end the broker, and with it all links of the node for ever.
/// One whose `inspect` returns an error, or that CAF was not told of, would cost a message without
/// a word: a request, or its answer, for which somebody waits.

#include <cstdint>
#include <string>

#include <caf/actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/actor_system.hpp>
#include <caf/io/fwd.hpp>
#include <caf/mailbox_element.hpp>

#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

class sent_actors;

/// Makes the broker of our wires, which refuses such a message. Whoever waits for an answer gets an
/// error, and a line names the types. Everything else goes on; so does the connection.
/// REQUIRES: the system has its id, and no other thread reads `cfg`, which is the system's.
[[nodiscard]] caf::actor make_broker(caf::actor_system& sys, caf::actor_system_config& cfg,
                                     caf::io::network::multiplexer& loop, sent_actors& sent);

/// The broker of this system; null if it has no links.
[[nodiscard]] caf::actor broker_of(caf::actor_system& sys);

/// A number that grows whenever the broker turns to another message. Any thread.
[[nodiscard]] std::uint64_t progress_of(const caf::actor& io_broker);

/// Sends the broker a message that does nothing but count as progress.
void ping(const caf::actor& io_broker);

/// Sends a message to `to`, an actor of another node, as its proxy would. But a proxy whose actor
/// has just ended drops what it gets without a word; the broker sends it, and the other node
/// answers that nobody is there, or counts it as dropped.
void send_request(const caf::actor& broker, caf::strong_actor_ptr to,
                  caf::mailbox_element_ptr request, executor* context, backlog::share queued = {});

} // namespace paxtor::net
