#pragma once

/// \file
/// Below feature level 2 the log does not know a session's ttl. So the leader that raises the level
/// gives all sessions its own, and a leader of 0.9.0 that keeps the level waits for its own. That
/// is safe only if no lease is longer. These rules ensure it (S8). Pure.

#include <cstdint>
#include <string>

#include "libpaxtor/base/lease_memory.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// Returns why two voters may not link because of their ttls, or nothing if they may. Both sides
/// come to the same verdict. `peer`: the other node, as the text is to name it.
[[nodiscard]] std::string ttl_conflict(const hello_frame& mine, const hello_frame& theirs,
                                       const std::string& peer);

/// Returns why a voter with this store may not start with `ttl`, or nothing if it may.
[[nodiscard]] std::string check_start_ttl(const lease_memory& stored, duration ttl);

/// Returns what the store must remember before its voter votes with `ttl`.
[[nodiscard]] lease_memory memory_for_voting(lease_memory stored, duration ttl);

} // namespace paxtor::session
