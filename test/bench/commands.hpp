#pragma once

/// \file
/// The commands of `paxtor-bench`.

#include "tools/cli/command_line.hpp"

namespace paxtor::tools {

/// What the program does without a command, and the commands that measure something else.
void add_measurements(CLI::App& app, command_line& line);
void add_bench_host(CLI::App& app, command_line& line);
void add_bench_distance(CLI::App& app, command_line& line);
void add_bench_leader(CLI::App& app, command_line& line);
void add_bench_shell(CLI::App& app, command_line& line);
void add_bench_recovery(CLI::App& app, command_line& line);
void add_bench_scale(CLI::App& app, command_line& line);
void add_bench_balance(CLI::App& app, command_line& line);
void add_bench_overload(CLI::App& app, command_line& line);
void add_bench_stops(CLI::App& app, command_line& line);
void add_bench_handles(CLI::App& app, command_line& line);
void add_bench_follow(CLI::App& app, command_line& line);
void add_bench_http(CLI::App& app, command_line& line);

} // namespace paxtor::tools
