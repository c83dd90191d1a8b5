#pragma once

/// \file
/// Singletons that crash their process.

#include <string>

#include <caf/actor_system_config.hpp>

namespace paxtor::tools {

/// Crashes without a core file. `way` is "segfault", "overflow" (of the stack), "terminate", "exit"
/// (with status 3), or "heap" (inside the allocator, with its lock held). Any other word aborts.
[[noreturn]] void crash_process(const std::string& way);

/// Adds the type "poison", whose first handler calls `crash_process`. It knows four more ways,
/// which all abort: "constructor", "blocking" (as a blocking actor), "child" (in an adopted actor),
/// and "handled" (the program's own signal handler then exits with status 42).
void add_poison(caf::actor_system_config& config, const std::string& way);

} // namespace paxtor::tools
