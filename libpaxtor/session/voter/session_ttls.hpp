#pragma once

/// \file
/// Which ttl a leader lets a new session have (S8). Pure.

#include <cstdint>
#include <string>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

/// Returns why a leader with these options refuses the ttl of `request`, or nothing if it does not.
[[nodiscard]] std::string check_session_ttl(const registry::open_session& request,
                                            const lease_options& leader);

/// Adds what the log must know: the leader's limit, and the ttl of a node before 0.3.0.
/// `link_ttl_ms`: the ttl of the voter that has the node's link; 0: the leader's own.
void complete_session_ttl(registry::open_session& request, const lease_options& leader,
                          std::uint64_t link_ttl_ms);

} // namespace paxtor::session
