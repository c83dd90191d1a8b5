#pragma once

/// \file
/// When `paxtor run` ends. The kernel kills all processes of a container when its init ends, so the
/// init must outlive the guardians. Nothing here reads a clock or touches a process.

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

namespace paxtor::tools {

/// The longest wait for guardians. It covers an election. A longer one would delay the restart of
/// a voter that the others need for a majority.
inline constexpr std::chrono::seconds max_report_wait{2};

/// The processes below the init.
struct init_view {
  bool program_runs = false;
  /// A node that got SIGTERM in the step `stop_nodes` has not ended.
  bool nodes_run = false;
  bool has_children = false;
  /// The last step `kill_rest` found no guardian, and only processes that it may not kill.
  bool only_unkillable = false;
};

enum class init_step : std::uint8_t {
  /// Sleep until a signal arrives or a process ends.
  wait,
  /// Send SIGTERM to the nodes that the program has left behind.
  stop_nodes,
  /// Kill all but guardians, as the container's end would. A guardian reports only a dead node.
  kill_rest,
  end,
  /// End, although a guardian may not have reported.
  give_up,
};

class init_rule {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// A shell script dies of SIGTERM and does not pass it on, so its nodes get it from the init.
  /// They may then drain for as long as they like: the sender of the signal has the deadline.
  void on_sigterm() { owes_sigterm_ = true; }

  [[nodiscard]] init_step next(const init_view& view, time_point now) {
    if (view.program_runs || view.nodes_run)
      return init_step::wait;
    if (!view.has_children || view.only_unkillable)
      return init_step::end;
    if (deadline_)
      return now < *deadline_ ? init_step::kill_rest : init_step::give_up;
    if (owes_sigterm_ && !std::exchange(nodes_stopped_, true))
      return init_step::stop_nodes;
    deadline_ = now + max_report_wait;
    return init_step::kill_rest;
  }

private:
  bool owes_sigterm_ = false;
  bool nodes_stopped_ = false;
  std::optional<time_point> deadline_;
};

} // namespace paxtor::tools
