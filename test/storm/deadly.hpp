#pragma once

/// \file
/// Singletons that crash the worker that hosts them.

#include <chrono>
#include <string>

#include <caf/fwd.hpp>

#include "tools/cli/client.hpp"

namespace paxtor::storm {

inline constexpr const char* deadly_type = "deadly";

/// A deadly singleton creates this file first, so that the harness expects the end of its worker.
[[nodiscard]] inline std::string crash_mark(const std::string& records) {
  return records + ".crash";
}

/// `records`: the file of this worker's records.
void add_deadly_type(caf::actor_system_config& config, const std::string& records);

/// Calls a new deadly singleton again and again, until the cluster refuses it. The calls are
/// harmless from the boot time `until` on, so none disturbs a calm. Does not block.
void send_poison(tools::client& node, std::chrono::nanoseconds until);

} // namespace paxtor::storm
