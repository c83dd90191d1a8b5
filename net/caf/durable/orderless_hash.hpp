#pragma once

/// \file
/// To a serializer of CAF, a list and an unordered container are both a sequence.

#include <cstddef>
#include <cstdint>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// Hashes one element, without the order of any sequence in it. Only one build agrees on the hash.
/// REQUIRES: the element has no actor handle. Throws what an `inspect` throws.
[[nodiscard]] std::uint64_t orderless_hash(const content& message, std::size_t index);

} // namespace paxtor::net
