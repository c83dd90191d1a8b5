#pragma once

/// \file
/// What the singletons of each type have done in the last seconds, over all hosts. It is the answer
/// of /api/v1/types, and a part of `paxtor top`.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/reports.hpp>

#include "actors/singleton/activity_window.hpp"

namespace paxtor {

class cluster;

} // namespace paxtor

namespace paxtor::actors {

/// For the link to a host, and again for its answer.
inline constexpr std::chrono::milliseconds activity_patience{1000};

/// The rates are per second.
struct type_summary {
  struct busy_key {
    std::string key;
    std::string node;
    double requests = 0;
  };
  struct host_share {
    std::string node;
    std::uint64_t running = 0;
    double requests = 0;
    double errors = 0;
  };

  bool durable = false;
  std::uint64_t running = 0;
  double requests = 0;
  double errors = 0;
  double saves = 0;
  double saved_bytes = 0;
  double starts = 0;
  double passivations = 0;
  time_counts handler;
  time_counts reply;
  time_counts alarm_late;
  /// The busiest comes first.
  std::vector<busy_key> busiest;
  std::vector<host_share> hosts;
  /// By the name of the host.
  std::multimap<std::string, stalled_key> stalled;
};

struct hosted_slow_request : slow_request {
  std::string type;
  std::string node;

  [[nodiscard]] wall_time at() const { return wall_time{std::chrono::milliseconds{at_ms}}; }
};

void to_json(nlohmann::json& out, const hosted_slow_request& slow);

struct cluster_activity {
  /// The longest window of any host.
  std::uint64_t window_ms = 0;
  /// The hosts that have answered.
  std::vector<std::string> hosts;
  /// The other hosts, each with the reason.
  std::map<std::string, std::string> missing;
  std::map<std::string, type_summary> types;
  /// All that the hosts keep. The latest comes first.
  std::vector<hosted_slow_request> slow;
  /// By the name of the host.
  std::map<std::string, host_memory> memory;

  void add(const std::string& node, const host_activity& answer);
};

/// An estimate of the time that this share of all times does not exceed. It assumes that they are
/// spread evenly within a bucket. None if nothing was counted. REQUIRES: 0 < `share` <= 1.
[[nodiscard]] std::optional<std::chrono::nanoseconds> percentile(const time_counts& times,
                                                                 double share);

void to_json(nlohmann::json& out, const cluster_activity& activity);

/// Asks the hosts among `members`, all at once. Blocks for at most twice `activity_patience`.
[[nodiscard]] cluster_activity gather_activity(const cluster& asker, const member_list& members);

} // namespace paxtor::actors
