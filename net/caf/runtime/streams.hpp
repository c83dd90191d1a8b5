#pragma once

/// \file
/// The streams of an actor that Paxtor ends. CAF completes them at any end, so half of a stream
/// would look like all of it.

#include <caf/fwd.hpp>

namespace paxtor::net {

/// Whether `self` reads a stream, or writes one that has a reader. Only `self` may call it.
[[nodiscard]] bool has_open_streams(caf::scheduled_actor& self);

/// Fails those streams, which runs their error handlers. Only `self` may call it.
void fail_streams(caf::scheduled_actor& self);

/// Lets `actor` do that behind the messages that are in its mailbox. Any thread may call it.
void fail_streams_later(caf::scheduled_actor& actor);

} // namespace paxtor::net
