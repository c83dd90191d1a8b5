#pragma once

/// \file
/// The trailer of a message between two members, on a connection of their program. It has the
/// definitions of named handles, so the receiver gets its own handles, which use our wires.
///
/// A definition has a singleton's key and arguments, and lets its reader start that singleton. So
/// it is encrypted and authenticated, once with the `member_secret` of each linked voter. A node
/// that has none of these ignores it, and reaches the singleton through the sender.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/caf/bytes/message_bytes.hpp"

namespace paxtor::net {

/// Returns the frame's appendix.
[[nodiscard]] std::string seal_trailer(const std::vector<std::string>& secrets,
                                       const plain_message& message);

/// Returns what `read_message` takes. nullopt: it was sealed with other secrets or bytes.
[[nodiscard]] std::optional<std::string> unseal_message(const std::vector<std::string>& secrets,
                                                        std::string_view bytes,
                                                        std::string_view sealed);

} // namespace paxtor::net
