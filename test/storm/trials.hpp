#pragma once

/// \file
/// Singletons that misbehave, and many singletons at once. Each worker tries them in each calm,
/// where the outcome is certain.

#include <chrono>
#include <string>
#include <vector>

#include <caf/actor_system_config.hpp>

#include "tools/client.hpp"

namespace paxtor::storm {

void add_trial_type(caf::actor_system_config& config);

/// Blocks. Returns a line for each trial that failed. `gate`: a path of this worker's own, which
/// all workers see. `patience`: for all trials together.
[[nodiscard]] std::vector<std::string> run_trials(tools::client& node, const std::string& gate,
                                                  std::chrono::milliseconds patience);

} // namespace paxtor::storm
