#pragma once

#include "tools/cli/command_line.hpp"

namespace paxtor::tools {

/// The command `demo` of `paxtor-bench`.
void add_demo_command(CLI::App& app, command_line& line);

} // namespace paxtor::tools
