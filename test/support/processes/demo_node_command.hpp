#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include <caf/fwd.hpp>
#include <nlohmann/json_fwd.hpp>

#include "test/support/processes/process.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/command_line.hpp"

namespace paxtor::tools {

/// Returns false for an order that it does not know.
using order_taker = std::function<bool(const nlohmann::json& order)>;

/// What a node hosts and does beyond the demo's needs.
struct demo_node_extension {
  std::function<void(caf::actor_system_config&, const std::string& node)> add_types;
  /// Called when the node has joined. Its result is destroyed before the node leaves.
  std::function<order_taker(client&)> start;
};

/// `demo-node`, which each program has that starts a test_cluster: its nodes are children of it.
CLI::App& add_demo_node_command(CLI::App& app, command_line& line,
                                const demo_node_extension& extension = {});

/// Writes one line to stdout. Lines of several threads stay whole.
void say(const nlohmann::json& what);

/// The order "running" counts this actor until it ends.
void count_as_running(caf::event_based_actor* self);

[[nodiscard]] std::int64_t micros_since(clock::time_point start);

} // namespace paxtor::tools
