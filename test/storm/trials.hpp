#pragma once

/// \file
/// Singletons that misbehave, and many singletons at once. Each worker tries them in each calm,
/// where the outcome is certain.

#include <chrono>
#include <string>

#include <caf/actor_system_config.hpp>
#include <nlohmann/json.hpp>

#include "tools/cli/client.hpp"

namespace paxtor::storm {

void add_trial_type(caf::actor_system_config& config);

/// Blocks. Adds a line for each trial that fails to `report`, which `probe` has made. `gate`: a
/// path of this worker's own, which all workers see. `patience`: for all trials together.
void run_trials(tools::client& node, const std::string& gate, std::chrono::milliseconds patience,
                nlohmann::json& report);

} // namespace paxtor::storm
