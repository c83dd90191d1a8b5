#pragma once

/// \file
/// To a serializer of CAF, a list and an unordered container are both a sequence.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// Receipts store what is made of both. Whoever changes `content` must also change `layout`.
struct orderless_hashes {
  std::uint64_t content = 0;
  /// Of the types and places of the values, so a struct that has gained a field has another one.
  /// None: the element has a message within it, whose types another build may number differently.
  std::optional<std::uint64_t> layout{};
};

/// Hashes one element, without the order of any sequence in it.
/// REQUIRES: the element has no actor handle. Throws what an `inspect` throws.
[[nodiscard]] orderless_hashes orderless_hash(const content& message, std::size_t index);

} // namespace paxtor::net
