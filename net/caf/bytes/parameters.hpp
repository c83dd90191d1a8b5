#pragma once

/// \file
/// Explains why an actor type does not take a caller's arguments.

#include <string>

#include <caf/fwd.hpp>

namespace paxtor::net {

/// Begins with "does not take these arguments", and names the types of both sides.
[[nodiscard]] std::string argument_mismatch(caf::actor_system& sys, const std::string& type,
                                            const caf::message& args);

} // namespace paxtor::net
