#pragma once

/// \file
/// V3: a node serves beside 0.9.0 or later, at feature level 6 or later. These rules keep older
/// nodes out, and say what to do. Pure.

#include <cstdint>
#include <string>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// Returns whether the sender of this hello is older than 0.9.0.
[[nodiscard]] bool is_old_release(const hello_frame& hello);

/// The line for the operators of both nodes, which it names as they are given.
[[nodiscard]] std::string describe_old_release(const std::string& old_node,
                                               const std::string& new_node);

/// Returns why a leader opens no session for the node of `request`, or nothing if it may. A voter
/// of 0.9.0 links with old nodes, and relays their requests.
[[nodiscard]] std::string check_session_release(const registry::open_session& request,
                                                bool is_relayed);

/// Why a node has no session while its cluster is at this level.
[[nodiscard]] std::string describe_old_level(std::uint64_t level);

/// Returns whether `why` is a result of `describe_old_level`.
[[nodiscard]] bool tells_of_old_level(const std::string& why);

} // namespace paxtor::session
