#pragma once

/// \file
/// Which ttl a leader lets a new session have (S8). Pure.

#include <string>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

/// Returns why a leader with these options refuses the ttl of `request`, or nothing if it does not.
[[nodiscard]] std::string check_session_ttl(const registry::open_session& request,
                                            const lease_options& leader);

} // namespace paxtor::session
