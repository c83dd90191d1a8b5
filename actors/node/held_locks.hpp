#pragma once

/// \file
/// Locks do not move with their owners, so a drain names those of its node before it begins.

#include <chrono>
#include <string>

#include "actors/node/node.hpp"

namespace paxtor::actors {

/// Names the first few locks that actors of the node `holder` hold, as in `"a", "b", and more`.
/// Empty if there are none, or if the cluster does not tell within `patience`. It blocks.
[[nodiscard]] std::string held_locks(const node& asker, const std::string& holder,
                                     std::chrono::milliseconds patience);

} // namespace paxtor::actors
