#pragma once

/// \file
/// Canaries: rules of the protocol that can be taken out, so that a test shows that it finds the
/// harm (test/sim/canaries). Only .cpp files may ask: a header means the same in every object.

#include <string_view>

namespace paxtor {

#ifdef PAXTOR_CANARIES

// Another entity than the product's, since one program may link objects of both kinds.
inline namespace with_canaries {

/// Is this the rule that is taken out? PAXTOR_CANARY in the environment names it.
[[nodiscard]] bool canary(std::string_view rule) noexcept;

} // namespace with_canaries

#else

/// In the product no rule can be taken out: the compiler drops what hangs on it, and the name.
[[nodiscard]] consteval bool canary(std::string_view) noexcept {
  return false;
}

#endif

} // namespace paxtor
