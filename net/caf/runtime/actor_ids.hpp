#pragma once

/// \file
/// Ids for instances, and for our passive actors. CAF's own ids count up from 1.

#include <caf/fwd.hpp>

namespace paxtor::net {

/// With CAF 1.x, the id of an instance is CAF's next one plus this. CAF never counts so far, and a
/// reader of JSON that has only doubles still gets the exact id.
inline constexpr caf::actor_id instance_id_base = 4'000'000'000'000'000;

/// The id that CAF has drawn for a spawned actor. A later actor has a larger one.
[[nodiscard]] constexpr caf::actor_id spawn_number(caf::actor_id id) {
  return id % instance_id_base;
}

/// The id of a front is that of its instance with this bit. So a caller's node, which gets only the
/// front, recognizes the messages of the instance.
inline constexpr caf::actor_id front_id_mark = caf::actor_id{1} << 61U;

/// An id with 60 random bits. CAF registers each actor whose handle it writes, and then serves it
/// by its id on the program's own ports. A peer there must not be able to guess one of ours.
[[nodiscard]] caf::actor_id secret_actor_id();

[[nodiscard]] constexpr bool is_secret_actor_id(caf::actor_id id) {
  return id >= front_id_mark / 2 && id < front_id_mark;
}

} // namespace paxtor::net
