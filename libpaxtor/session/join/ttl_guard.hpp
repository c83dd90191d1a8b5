#pragma once

/// \file
/// Below feature level 2 the log does not know a session's ttl, so a leader waits for its own. That
/// is safe only if no lease is longer. These rules ensure it (S8). Pure.

#include <cstdint>
#include <string>

#include "libpaxtor/base/lease_memory.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// Returns why two nodes may not link because of their ttls, or nothing if they may. Both sides
/// come to the same verdict. `peer`: the other node, as the text is to name it.
[[nodiscard]] std::string ttl_conflict(const hello_frame& mine, const hello_frame& theirs,
                                       const std::string& peer);

/// Returns whether `why`, a reason that `judge_hello` gave on either side, is that the ttls differ,
/// and only an operator can change that.
[[nodiscard]] bool is_ttl_refusal(const std::string& why);

/// Returns why a voter with this store may not start with `ttl`, or nothing if it may.
[[nodiscard]] std::string check_start_ttl(const lease_memory& stored, duration ttl);

/// Returns what the store must remember before its voter votes with `ttl`.
[[nodiscard]] lease_memory memory_for_voting(lease_memory stored, duration ttl);

} // namespace paxtor::session
