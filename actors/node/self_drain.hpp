#pragma once

/// \file
/// A node drains itself before it leaves.

#include <chrono>

#include <caf/error.hpp>

#include "actors/node/node.hpp"

namespace paxtor::actors {

/// See cluster::drain_and_leave.
[[nodiscard]] caf::error drain_and_leave(node& leaver, std::chrono::milliseconds grace);

} // namespace paxtor::actors
