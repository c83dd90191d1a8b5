#pragma once

/// \file
/// The trailer of a message between two members, on a connection of their program. It has the
/// definitions of named handles, so the receiver gets its own handles, which use our wires.
///
/// A definition has a singleton's key and arguments, and lets its reader start that singleton. So
/// it is encrypted and authenticated with a key that is derived from the cluster's id. Any other
/// node ignores it, and reaches the singleton through the sender. The id is no secret from the
/// cluster's operators and readers.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "net/caf/bytes/message_bytes.hpp"

namespace paxtor::net {

/// Empty: `cluster` is 0, or OpenSSL has failed.
[[nodiscard]] std::string seal_trailer(std::uint64_t cluster, const plain_message& message);

/// Returns what `read_message` takes. nullopt: it was sealed for another cluster or other bytes.
[[nodiscard]] std::optional<std::string>
unseal_message(std::uint64_t cluster, std::string_view bytes, std::string_view sealed);

} // namespace paxtor::net
