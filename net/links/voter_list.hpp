#pragma once

/// \file
/// Whether a node's --voters list still matches the cluster's voters. Pure.

#include <string>

#include "libpaxtor/paxos/config.hpp"

namespace paxtor::net {

/// True if the names differ, or a voter's port or IP address does. Host names are not resolved, so
/// they match any host. False while either side is unknown (empty).
[[nodiscard]] bool is_outdated(const paxos::configuration& listed,
                               const paxos::configuration& voters);

/// The warning for the log and the commands. `owner` says whose list it is: "this node", "a, b".
[[nodiscard]] std::string outdated_warning(const std::string& owner,
                                           const paxos::configuration& voters);

} // namespace paxtor::net
