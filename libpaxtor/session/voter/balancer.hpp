#pragma once

/// \file
/// R22: the leader's automatic rebalance, and its warning of a lasting imbalance.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/session/voter/host_watch.hpp"

namespace paxtor::registry {

struct share_options;

} // namespace paxtor::registry

namespace paxtor::session {

/// One walk through all singletons, in short steps, that finds those that should move.
class balance_pass {
public:
  /// A step looks at about so many singletons and hosts, because locks wait meanwhile.
  static constexpr std::size_t looks_per_step = 500;

  /// Goes on until it has found `most` moves, or has used up a step.
  [[nodiscard]] std::vector<registry::balance_step::move>
  step(const registry::balance_view& view, const registry::share_options& options,
       std::size_t most);

  [[nodiscard]] bool is_complete() const { return is_complete_; }
  /// The hosts on which a complete pass has found nothing that may move.
  [[nodiscard]] const std::set<session_id>& stuck() const { return stuck_; }

private:
  /// The canonical text of the last name that it has looked at.
  std::string after_;
  /// A hash for each host and kind of singleton that had no target. Those stay for the rest of the
  /// pass, or it would chase the counts of keys that come and go.
  std::set<std::uint64_t> staying_;
  std::set<session_id> givers_;
  std::set<session_id> stuck_;
  bool is_complete_ = false;
};

/// The registrar has one for as long as its voter leads. It only reads the registry, so a balanced
/// cluster writes nothing to the log, and a later release may plan otherwise at the same level.
class balancer {
public:
  /// The pace is the default of `paxtor rebalance`.
  static constexpr std::chrono::milliseconds step_every{100};
  static constexpr std::uint64_t moves_per_step = 5;
  static constexpr std::uint64_t max_moving = 10;
  /// An imbalance is *lasting* after this time, plus `rebalance_after`.
  static constexpr std::chrono::seconds lasting_after{30};

  /// With a `rebalance_after` of zero, it only warns.
  explicit balancer(duration rebalance_after) : wait_(rebalance_after), hosts_(rebalance_after) {}

  /// Returns a step to propose. It does no harm if that is lost or late.
  [[nodiscard]] std::optional<registry::balance_step> tick(time_point now,
                                                           const registry::machine& state);

  /// For `cluster_counts::imbalance`.
  [[nodiscard]] const std::string& warning() const { return warning_; }

private:
  /// What it has done since the hosts became calm. A pass that only searches for an imbalance
  /// precedes each pass that moves.
  struct progress {
    balance_pass pass;
    bool is_moving = false;
    unsigned moving_passes = 0;
    std::set<session_id> stuck;
    time_point rest_until{};
  };

  [[nodiscard]] std::vector<registry::balance_step::move> plan(time_point now,
                                                               const registry::balance_view& view);
  void survey(time_point now, const registry::balance_view& view);
  [[nodiscard]] std::string advice(const registry::balance_view& view, session_id emptier) const;

  duration wait_;
  host_watch hosts_;
  time_point next_step_{};
  progress progress_;
  /// The last step is in flight until the registry shows a later change, or until that time.
  index planned_at_;
  time_point in_flight_until_{};

  balance_pass survey_;
  time_point next_survey_{};
  std::optional<time_point> uneven_since_;
  std::string warning_;
};

} // namespace paxtor::session
