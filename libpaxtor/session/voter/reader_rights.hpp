#pragma once

/// \file
/// S9: what a node with a reader's certificate may ask of a voter.

#include <optional>
#include <string_view>
#include <vector>

#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// The error text for all that a reader may not do.
inline constexpr std::string_view readers_refusal =
  "a reader's certificate cannot change anything, call singletons or read values: use one from "
  "'paxtor certs issue client'";

struct screened_message {
  /// The part that the voter may handle or relay.
  std::optional<node_message> allowed{};
  /// The answers to the rest.
  std::vector<voter_message> refusals{};
};

/// A reader may keep a session under its own name, and ask the questions whose answers have no
/// values. All else is refused, so a new command or question is forbidden until it is listed.
/// `node_name` is the name in the reader's hello.
[[nodiscard]] screened_message screen_for_reader(node_message message, std::string_view node_name);

} // namespace paxtor::session
