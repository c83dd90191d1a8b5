#pragma once

/// \file
/// The actor types that a program can start by name.

#include <functional>
#include <set>
#include <string>
#include <vector>

#include <caf/abstract_actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/actor_system.hpp>
#include <caf/message.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1
inline constexpr auto name_of_spawn_server = caf::atom("SpawnServ");
#else
inline constexpr auto name_of_spawn_server = "SpawnServ";
#endif

[[nodiscard]] std::vector<std::string> actor_types(const caf::actor_system& sys);
[[nodiscard]] bool has_actor_type(const caf::actor_system& sys, const std::string& type);

/// Registers an actor type. `make` returns null if the type does not take the arguments.
void add_factory(
  caf::actor_system_config& cfg, const std::string& type,
  std::function<caf::strong_actor_ptr(caf::actor_system&, caf::actor_config&, caf::message&)> make);

/// Null: it does not take these arguments. `interface` is empty if any message may be sent to it.
/// Throws what its constructor throws.
[[nodiscard]] caf::strong_actor_ptr make_by_name(caf::actor_system& sys, const std::string& type,
                                                 caf::message& args, executor* unit,
                                                 std::set<std::string>& interface);

/// Whether `make_by_name` has made this actor. Its constructor may ask. With CAF 1.x, it is also
/// true if the program has spawned such a type by its name.
[[nodiscard]] bool is_instance(const caf::actor_control_block& actor);

/// A blocking or detached actor runs as soon as it is made.
[[nodiscard]] bool has_own_thread(const caf::abstract_actor& actor);

} // namespace paxtor::net
