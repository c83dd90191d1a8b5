#pragma once

/// \file
/// Tells whether two of users' messages are the same.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// Hashes the elements from `first` on. Only the type counts of one that has an actor handle, or
/// cannot be serialized. Compare only hashes that were made with the same `build_hash`.
[[nodiscard]] std::uint64_t content_hash(const content& message, std::size_t first);

/// The first 64 bits of SHA-256. Receipts store it, so it must never change.
[[nodiscard]] std::uint64_t lasting_digest(std::string_view bytes);

struct lasting_hash {
  /// Covers the version of CAF, and the names of structs and their fields. A struct that has gained
  /// a field thus has another form. It is even. 0: the message has no such hash.
  std::uint32_t form = 0;
  std::uint64_t content = 0;
};

/// As `content_hash`, but all builds agree on the content of a message that they find to have the
/// same form. A user's struct has a hash only if it is empty or a PAXTOR_MESSAGE.
[[nodiscard]] lasting_hash lasting_hash_of(caf::actor_system& sys, const content& message,
                                           std::size_t first);

/// Names the build of this program and its libraries. Another build may serialize the same message
/// in another way, because a struct has gained a field. Never 0. In a test, the node's release
/// counts as a part of the build.
[[nodiscard]] std::uint32_t build_hash(const caf::actor_system& sys);

} // namespace paxtor::net
