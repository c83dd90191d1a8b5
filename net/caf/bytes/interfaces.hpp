#pragma once

/// \file
/// Typed interfaces, as CAF spells them: a set of signatures, one for each message.

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

#include <caf/fwd.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// Empty if the actor type is not typed, or was registered with CAF alone.
[[nodiscard]] std::set<std::string> interface_of_type(caf::actor_system& sys,
                                                      const std::string& type);

/// Whether `message` has the types of the signature's request, from its element `first` on.
[[nodiscard]] bool matches_signature(caf::actor_system& sys, const content& message,
                                     std::string_view signature, std::size_t first = 0);

[[nodiscard]] bool have_same_reply(std::string_view signature, std::string_view other);

} // namespace paxtor::net
