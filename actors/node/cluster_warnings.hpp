#pragma once

/// \file
/// The warnings of `paxtor status`: one line each, which says what to do. Nothing here blocks.

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include <paxtor/reports.hpp>

namespace paxtor::actors {

/// About silent voters, clocks and disks.
[[nodiscard]] std::vector<std::string> node_warnings(const member_list& nodes,
                                                     const voter_set& voters);

/// About singletons that do not run or are spread unevenly, the quota, and an overdue alarm.
[[nodiscard]] std::vector<std::string> count_warnings(const cluster_counts& counts);

/// One line if a restart of all voters would come near the shortest ttl of a node that has locks or
/// singletons.
[[nodiscard]] std::vector<std::string> restart_warnings(const cluster_counts& counts,
                                                        const member_list& nodes);

/// Names the first few keys that are near their limit, and the causes of stuck messages.
class key_warnings {
public:
  /// The singletons whose messages are stuck for one cause.
  struct stuck_senders {
    std::size_t count = 0;
    std::string first;
  };

  void add(const stored_state& state);

  /// `is_complete`: all states with a warning were added.
  [[nodiscard]] std::vector<std::string> lines(const cluster_counts& counts,
                                               bool is_complete) const;

private:
  std::vector<std::string> near_limit_;
  std::map<std::string, stuck_senders> by_cause_;
};

} // namespace paxtor::actors
