#pragma once

/// \file
/// A handle may overflow while the next instance starts, when the old one has reported its end
/// already. The old host remembers that, and a drain asks it.

#include <chrono>
#include <string>

#include "actors/node/node.hpp"

namespace paxtor::actors {

/// Describes such a loss that `host` has heard of since `began`. Empty if there is none, or if
/// `host` does not tell within a few seconds. `endpoint` is not needed for `asker` itself. It
/// blocks.
[[nodiscard]] std::string late_overflow(const node& asker, node_id host,
                                        const std::string& endpoint,
                                        std::chrono::steady_clock::time_point began);

} // namespace paxtor::actors
