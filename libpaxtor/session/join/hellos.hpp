#pragma once

/// \file
/// Which nodes may link with each other, by their hellos alone. Pure.

#include <cstdint>
#include <string>

#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

enum class hello_verdict : std::uint8_t { link, refuse, ourselves };

/// Decides whether a node that says `mine` links with one that says `theirs`. Both sides come to
/// the same verdict. On `refuse`, `why` is one line that tells this node's operator what to do.
[[nodiscard]] hello_verdict judge_hello(const hello_frame& mine, const hello_frame& theirs,
                                        std::string& why);

/// Removes from a client node's hello what only voters and standbys may say: who votes, the
/// openings of stores, and warnings.
void drop_voter_claims(hello_frame& hello);

} // namespace paxtor::session
