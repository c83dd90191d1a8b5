#pragma once

/// \file
/// A node drains itself before it leaves.

#include <chrono>

#include <caf/error.hpp>

#include "actors/node/node.hpp"

namespace paxtor::actors {

/// Waits a short time until singletons have the plain messages that this node has sent. It does not
/// wait for requests, because their senders hear of a failure.
void deliver_last_messages(node& leaver);

/// See cluster::drain_and_leave.
[[nodiscard]] caf::error drain_and_leave(node& leaver, std::chrono::milliseconds grace);

} // namespace paxtor::actors
