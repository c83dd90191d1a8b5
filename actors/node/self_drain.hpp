#pragma once

/// \file
/// A node drains itself before it leaves.

#include <chrono>

#include <caf/error.hpp>

#include "actors/node/node.hpp"

namespace paxtor::actors {

/// Lets the node's HTTP calls, locked work and singletons finish within `grace`, and logs what has
/// not. It waits for no successor. Returns the end of the grace period, which `shutdown_delay` has
/// put off. The node has not left yet.
std::chrono::steady_clock::time_point drain_without_waiting(node& leaver,
                                                            std::chrono::milliseconds grace);

/// See cluster::drain_and_leave.
[[nodiscard]] caf::error drain_and_leave(node& leaver, std::chrono::milliseconds grace);

} // namespace paxtor::actors
