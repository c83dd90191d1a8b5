#pragma once

/// \file
/// Tells whether two of users' messages are the same.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// The first 64 bits of SHA-256. Receipts store it, so it must never change.
[[nodiscard]] std::uint64_t lasting_digest(std::string_view bytes);

/// The order in which an unordered container was filled counts in neither hash. Of an element that
/// has an actor handle, or cannot be serialized, only the type counts.
struct message_hashes {
  /// Compare it only with one that was made with the same `build_hash`.
  std::uint64_t content = 0;
  /// Covers the version of CAF, and the names of structs and their fields, or else the types of
  /// their values. A struct that has gained a field thus has another form. It is even. 0: the
  /// message has no `lasting` hash, because it has another message in it, or a user's type that has
  /// an actor handle or cannot be serialized.
  std::uint32_t form = 0;
  /// All builds agree on it, if they find the same form. Receipts store both. So a release that
  /// computes another `lasting` for a message must also give that message another `form`.
  std::uint64_t lasting = 0;
};

/// Of the elements from `first` on.
[[nodiscard]] message_hashes hashes_of(caf::actor_system& sys, const content& message,
                                       std::size_t first);

/// Names the build of this program and its C++ libraries. Another build may serialize the same
/// message in another way, because a struct has gained a field. Never 0. In a test, the node's
/// release counts as a part of the build.
[[nodiscard]] std::uint32_t build_hash(const caf::actor_system& sys);

} // namespace paxtor::net
