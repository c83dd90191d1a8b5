#pragma once

/// \file
/// How a singleton is to be made, from what the caller says.

#include <string>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/error.hpp>
#include <caf/message.hpp>

#include <paxtor/options.hpp>

#include "libpaxtor/registry/commands.hpp"

namespace paxtor::actors {

/// ERRORS: invalid: what an owner says of itself is too long, or no UTF-8.
[[nodiscard]] caf::error check_note(const std::string& note);

/// ERRORS: invalid: the arguments (see pack_arguments), the pauses, the note, or no type.
[[nodiscard]] caf::error make_spec(caf::actor_system& sys, const std::string& type,
                                   const caf::message& args, const name_options& options,
                                   registry::singleton_spec& out);

/// Appends an `interface_tag` for each typed one of a host's `types`, as far as the registry's
/// limits allow.
void add_interface_tags(caf::actor_system& sys, std::vector<std::string>& types);

} // namespace paxtor::actors
