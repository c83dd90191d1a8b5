#pragma once

/// \file
/// The commands of `paxtor`.

#include <string>

#include <caf/fwd.hpp>

#include "tools/cli/command_line.hpp"

namespace paxtor::tools {

/// Registers the actor types that the node with this name hosts.
using type_adder = void (*)(caf::actor_system_config& config, const std::string& node);

void add_node_command(CLI::App& app, command_line& line, type_adder add_types = nullptr);
void add_run_command(CLI::App& app, command_line& line);
void add_lock_command(CLI::App& app, command_line& line);
void add_status_command(CLI::App& app, command_line& line);
void add_health_command(CLI::App& app, command_line& line);
void add_members_command(CLI::App& app, command_line& line);
void add_whereis_command(CLI::App& app, command_line& line);
/// `call` and `calls`.
void add_call_commands(CLI::App& app, command_line& line);
/// `get`, `put` and `erase`.
void add_entry_commands(CLI::App& app, command_line& line);
/// `locks`, `names`, `entries` and `buckets`.
void add_list_commands(CLI::App& app, command_line& line);
void add_history_command(CLI::App& app, command_line& line);
void add_watch_command(CLI::App& app, command_line& line);
void add_observe_command(CLI::App& app, command_line& line);
void add_top_command(CLI::App& app, command_line& line);
void add_why_command(CLI::App& app, command_line& line);
void add_release_command(CLI::App& app, command_line& line);
void add_drain_command(CLI::App& app, command_line& line);
/// `singleton stop`, `restart`, `move` and `lift`.
void add_singleton_command(CLI::App& app, command_line& line);
void add_rebalance_command(CLI::App& app, command_line& line);
/// `state repair`.
void add_repair_command(CLI::App& state_group, command_line& line);
void add_state_command(CLI::App& app, command_line& line);
/// `state follow` and `state mirror`.
void add_follow_commands(CLI::App& state_group, command_line& line);
void add_messages_command(CLI::App& app, command_line& line);
void add_snapshot_command(CLI::App& app, command_line& line);
void add_certs_command(CLI::App& app, command_line& line);
void add_store_command(CLI::App& app, command_line& line);
void add_guard_command(CLI::App& app, command_line& line);

/// `demo` and `bench`, for the list of commands alone: they are programs of their own.
void add_bench_commands(CLI::App& app, command_line& line);

/// Whether one of them was typed.
[[nodiscard]] bool is_bench_command(int argc, char** argv);

/// Becomes that program with the same arguments. Returns the exit status if it cannot, and says
/// why.
[[nodiscard]] int become_bench(char** argv);

} // namespace paxtor::tools
