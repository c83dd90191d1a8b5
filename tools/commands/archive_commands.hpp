#pragma once

/// \file
/// The subcommands of `paxtor state` that need an archive.

#include "tools/cli/command_line.hpp"

namespace paxtor::tools {

inline constexpr const char* archive_time_help =
  "such as 10min, 14:30, 2026-01-31T03:12:11Z or moment:17";

/// `archive`.
void add_archive_command(CLI::App& state_group, command_line& line);
/// `moments`, `changes` and `versions`.
void add_past_commands(CLI::App& state_group, command_line& line);

} // namespace paxtor::tools
