#pragma once

/// \file
/// The reports of `paxtor status` and `paxtor members`, which are also the answers of
/// /api/v1/cluster and /api/v1/members. Their JSON is described in docs/reference/cli.md.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/expected.hpp>
#include <nlohmann/json_fwd.hpp>

#include <paxtor/cluster.hpp>

namespace paxtor::actors {

/// Keys with a warning that the report of a command reads, of singletons and again of locks.
inline constexpr std::size_t max_warned_keys_of_command = 10'000;
/// The same for a route, which each open dashboard requests every two seconds.
inline constexpr std::size_t max_warned_keys_of_route = 1'000;

struct report_options {
  /// The deadline of each query to the leader.
  std::chrono::milliseconds patience{};
  /// The node has joined only to ask, so the report leaves it out of the cluster's nodes.
  bool is_command = false;
};

struct members_report {
  member_list nodes;
  voter_set voters;
  /// From the hellos of other nodes: outdated --voters lists, and other clusters of the same name.
  std::vector<std::string> warnings;
  /// The nodes whose --voters list is outdated.
  std::vector<std::string> outdated_voter_lists;
};

struct status_report {
  std::string cluster;
  /// The status of the node that asked.
  node_status asker;
  /// Empty: it is not known.
  std::string leader;
  voter_set voters;
  cluster_counts counts;
  std::uint64_t nodes = 0;
  /// The version of Paxtor, by the node's name.
  std::map<std::string, std::string> versions;
  /// All running voters have this option.
  bool require_operator = false;
  /// One line for each voter or standby that copies saved state.
  std::vector<std::string> catching_up;
  std::vector<std::string> warnings;
  std::vector<std::string> outdated_voter_lists;
};

/// Blocks until the leader has answered. ERRORS: as cluster::members.
[[nodiscard]] caf::expected<members_report>
ask_members(caf::actor_system& sys, const cluster& asker, const report_options& options);

/// Blocks until the leader has answered. ERRORS: as cluster::members.
[[nodiscard]] caf::expected<status_report> ask_status(caf::actor_system& sys, const cluster& asker,
                                                      const std::string& cluster_name,
                                                      const report_options& options);

void to_json(nlohmann::json& out, const members_report& report);
void to_json(nlohmann::json& out, const status_report& report);

} // namespace paxtor::actors
