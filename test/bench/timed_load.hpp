#pragma once

/// \file
/// A closed loop that runs for a time: how long its requests take, and what each costs.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>
#include <sys/types.h>

#include "test/bench/closed_loop.hpp"
#include "test/bench/instruction_count.hpp"
#include "test/support/processes/process.hpp"

namespace paxtor::tools {

/// What these processes have used together. Throws std::runtime_error if one has ended.
[[nodiscard]] double processor_seconds(const std::vector<pid_t>& pids);

/// The log entries, processor time, allocations and wake-ups from its construction on.
class cost_meter {
public:
  /// `processes`: all of the cluster's, or none if they are not known.
  cost_meter(client& node, const std::vector<pid_t>& processes);

  /// Adds "entries_per_request", "cpu_us_per_request", "allocations_per_request",
  /// "wakeups_per_request", "instructions_per_request" and "by_process" to a row of
  /// `run_timed_load`, as far as they are known.
  void add_to(nlohmann::json& row) const;

private:
  struct process_start {
    pid_t pid;
    /// By the thread's id.
    std::map<std::string, std::uint64_t> wakeups;
    instruction_count instructions;
    double seconds = 0;
  };

  [[nodiscard]] std::optional<std::uint64_t> last_index() const;

  client& node_;
  std::vector<process_start> processes_;
  std::optional<std::uint64_t> first_index_;
  std::optional<std::uint64_t> first_allocations_;
};

/// Returns `samples::summary` of the requests, their rate "per_s", and "error" if one has failed. A
/// fifth of `time` warms up before that, and counts only for "answered". `ask` is called as by
/// `closed_loop`, but needs no timeout.
[[nodiscard]] nlohmann::json run_timed_load(client& node, int callers, milliseconds time,
                                            const closed_loop::step& ask);

} // namespace paxtor::tools
