#pragma once

/// \file
/// R23: keys that spell one id (key_id.hpp) are one lock, and only one of them names a singleton of
/// a type, the state of a lock, or an entry of a bucket.

#include <cstdint>
#include <string>
#include <string_view>

#include "libpaxtor/base/term.hpp"

namespace paxtor::registry {

/// Below this level, each spelling is a key of its own.
inline constexpr std::uint64_t one_id_level = 7;

/// The refusal of `key`, because `twin` names this `thing`, such as "an entry".
[[nodiscard]] std::string describe_twin(std::string_view thing, const term& key, const term& twin);

} // namespace paxtor::registry
