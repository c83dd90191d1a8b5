#pragma once

/// \file
/// Tells whether two of users' messages are the same.

#include <cstddef>
#include <cstdint>

#include "net/caf/types.hpp"

namespace paxtor::net {

/// Hashes the elements from `first` on. Only the type counts of one that has an actor handle, or
/// cannot be serialized. Compare only hashes that were made with the same `build_hash`.
[[nodiscard]] std::uint64_t content_hash(const content& message, std::size_t first);

/// Names the build of this program and its libraries. Another build may serialize the same message
/// in another way, because a struct has gained a field. Never 0. In a test, the node's release
/// counts as a part of the build.
[[nodiscard]] std::uint32_t build_hash(const caf::actor_system& sys);

} // namespace paxtor::net
