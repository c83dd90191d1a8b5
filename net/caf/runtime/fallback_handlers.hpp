#pragma once

/// \file
/// Replaces CAF's own handlers for exceptions and unexpected messages, and keeps those of the user.

#include <caf/scheduled_actor.hpp>

namespace paxtor::net {

/// Sets each handler only if the actor still has CAF's. REQUIRES: no other thread runs the actor.
void set_fallback_handlers(caf::scheduled_actor& actor,
                           caf::scheduled_actor::exception_handler on_exception,
                           caf::scheduled_actor::default_handler on_unexpected);

} // namespace paxtor::net
