#pragma once

/// \file
/// The actor types that the nodes of the demo, of benchmarks and of tests host.

#include <cstdint>
#include <string>

#include <caf/actor_system_config.hpp>
#include <caf/behavior.hpp>
#include <caf/event_based_actor.hpp>

#include <paxtor/message_type.hpp>

namespace paxtor::tools {

/// (inc_atom) adds one and answers (count, node name). (get_atom) answers the same without adding.
using inc_atom = paxtor::detail::atom<"inc">;
using get_atom = paxtor::detail::atom<"get">;
/// (where_atom) answers the node's name.
using where_atom = paxtor::detail::atom<"where">;
/// (passivate_atom) makes a counter retire.
using passivate_atom = paxtor::detail::atom<"passivate">;
/// (ping_atom, n) answers n; (self_atom) answers the actor's own handle: for comparing with a
/// direct send.
using ping_atom = paxtor::detail::atom<"ping">;
using self_atom = paxtor::detail::atom<"self">;

[[nodiscard]] caf::behavior counter(caf::event_based_actor* self, const std::string& node);
[[nodiscard]] caf::behavior echo(caf::event_based_actor* self);

/// Both, under these names, and "durable-counter". A node whose name begins with "risky" also hosts
/// "poison", which crashes in the way that "risky-WAY" names, and "picky", which cannot start if
/// the name ends in "-bad".
void add_types(caf::actor_system_config& config, const std::string& node);

} // namespace paxtor::tools
