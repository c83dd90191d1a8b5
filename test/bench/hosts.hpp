#pragma once

/// \file
/// The processes in which the benchmark's singletons live. They are no voters, and set nothing that
/// `paxtor::load` does not, so they are as fast as a user's program.

#include <memory>
#include <string>
#include <vector>

#include <caf/actor_system_config.hpp>

#include "test/support/processes/process.hpp"

namespace paxtor::tools {

/// The hosts of `start_bench_hosts` also have this type. It answers (ping_atom, n), and prints the
/// mark at its exit message.
inline constexpr const char* exit_witness_type = "exit-witness";
inline constexpr char exit_witness_mark = '!';

/// The types of `add_types`, and the account.
void add_bench_types(caf::actor_system_config& config, const std::string& node);

/// Starts the hosts, and waits until they have joined. Throws std::runtime_error.
[[nodiscard]] std::vector<std::unique_ptr<process>>
start_bench_hosts(const std::string& voters, const std::vector<std::string>& names = {"x", "y"});

} // namespace paxtor::tools
