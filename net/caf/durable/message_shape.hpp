#pragma once

/// \file
/// The types of a message, for a record that may be written when the message is gone.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include <caf/fwd.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// Making one allocates nothing, and it keeps no value but atoms.
class message_shape {
public:
  message_shape() = default;
  /// It leaves out the idempotency key that a message may begin with.
  explicit message_shape(const content& message);

  /// As "(bid, int32_t)". More than four types end with "...".
  [[nodiscard]] std::string text(caf::actor_system& sys) const;

  /// Equal for messages that the same handler takes. It is valid within this process.
  [[nodiscard]] std::uint64_t hash() const;

private:
#if CAF_VERSION_MAJOR < 1
  struct element {
    caf::rtti_pair type{};
    caf::atom_value atom = caf::atom("");
  };
#else
  using element = caf::type_id_t;
#endif

  std::array<element, 4> first_{}; // NOLINT(bugprone-invalid-enum-default-initialization)
  std::size_t size_ = 0;
};

} // namespace paxtor::net
