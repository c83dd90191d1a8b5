#pragma once

/// \file
/// What benchmarks and tests need of a `demo-node`, and the demo does not.

#include "tools/cli/command_line.hpp"

namespace paxtor::tools {

/// `demo-node`, with the orders and the actor types of benchmarks and tests.
void add_demo_node_for_tests(CLI::App& app, command_line& line);

} // namespace paxtor::tools
