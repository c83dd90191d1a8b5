#pragma once

/// \file
/// Keeps the durable messages that a singleton has run from running again after it is erased.

#include <chrono>
#include <vector>

#include <paxtor/reports.hpp>

#include "tools/cli/client.hpp"

namespace paxtor::tools {

/// A receiver recognises a repeat by the answer that it has saved, and an erase takes that along.
/// So this moves each answer to its sender, unless that has saved it already. Call it before the
/// erase. It looks at every key, but only if one of `receivers` has answers. They need no parts.
/// THROWS: a `failure`.
void hand_answers_to_senders(client& node, const std::vector<stored_state>& receivers,
                             std::chrono::milliseconds patience);

} // namespace paxtor::tools
