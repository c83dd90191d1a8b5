#pragma once

#include "tools/cli/command_line.hpp"

namespace paxtor::tools {

/// `demo-node`, which each program has that starts a test_cluster: its nodes are children of it.
void add_demo_node_command(CLI::App& app, command_line& line);

} // namespace paxtor::tools
