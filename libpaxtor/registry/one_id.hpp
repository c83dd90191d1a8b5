#pragma once

/// \file
/// R23: keys that spell one id (key_id.hpp) are one lock, with one state, and one entry of a
/// bucket. Only one of them names a singleton of a type.

#include <cstdint>
#include <string>

#include "libpaxtor/base/term.hpp"

namespace paxtor::registry {

/// Below this level, each spelling is a key of its own.
inline constexpr std::uint64_t one_id_level = 7;

/// Tells people to write `twin` in place of `key`. `type` is that of the singleton that `twin`
/// names; empty: it names none yet, and is the `findable_spelling`.
[[nodiscard]] std::string describe_twin(const term& key, const term& twin, const std::string& type);

} // namespace paxtor::registry
