#pragma once

/// \file
/// R22: the leader's automatic rebalance, and its warnings about the hosts.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/session/voter/balance_pass.hpp"
#include "libpaxtor/session/voter/crash_loops.hpp"
#include "libpaxtor/session/voter/host_trust.hpp"
#include "libpaxtor/session/voter/host_watch.hpp"
#include "libpaxtor/session/voter/offer_book.hpp"

namespace paxtor::session {

/// The registrar has one for as long as its voter leads. It only reads the registry, so a balanced
/// cluster writes nothing to the log, and a later release may plan otherwise at the same level.
class balancer {
public:
  /// The pace is the default of `paxtor rebalance`.
  static constexpr std::chrono::milliseconds step_every{100};
  static constexpr std::uint64_t moves_per_step = 5;
  static constexpr std::uint64_t max_moving = 10;
  static constexpr std::uint64_t max_behind_backlog = 1000;
  /// An imbalance is *lasting* after this time, plus `rebalance_after`.
  static constexpr std::chrono::seconds lasting_after{30};
  static constexpr std::size_t max_host_warnings = 20;

  /// With a `rebalance_after` of zero, it only warns.
  explicit balancer(duration rebalance_after)
      : wait_(rebalance_after),
        trust_(rebalance_after),
        hosts_(rebalance_after),
        offers_(rebalance_after) {}

  /// Returns a step to propose. It does no harm if that is lost or late.
  [[nodiscard]] std::optional<registry::balance_step> tick(time_point now,
                                                           const registry::machine& state);
  /// As in `host_trust`.
  [[nodiscard]] std::vector<address_probe> take_probes() { return trust_.take_probes(); }
  void on_probed(time_point now, const probe_result& result) { trust_.on_probed(now, result); }

  /// For `cluster_counts`: its `imbalance`, `rebalance` and `host_warnings`.
  [[nodiscard]] const std::string& warning() const { return warning_; }
  [[nodiscard]] std::string status(const registry::machine& state) const;
  [[nodiscard]] const std::vector<std::string>& host_warnings() const { return host_warnings_; }

private:
  /// What it has done since the last host or type has become ready. A pass that only searches for
  /// an imbalance precedes each pass that moves.
  struct progress {
    balance_pass pass;
    bool is_moving = false;
    unsigned moving_passes = 0;
    std::set<session_id> stuck;
    time_point rest_until{};
  };

  void look_at_hosts(time_point now, const registry::balance_view& view);
  [[nodiscard]] pass_rules rules(time_point now) const;
  [[nodiscard]] std::vector<registry::balance_step::move> plan(time_point now,
                                                               const registry::balance_view& view);
  void warn_of_hosts(time_point now, const registry::balance_view& view);
  void survey(time_point now, const registry::balance_view& view);
  [[nodiscard]] std::string advice(time_point now, const registry::balance_view& view,
                                   const registry::balance_step::move& wanted) const;

  duration wait_;
  host_trust trust_;
  host_watch hosts_;
  offer_book offers_;
  time_point next_step_{};
  progress progress_;
  /// The last pass has left out a key or a host that had declined.
  bool awaits_decliner_ = false;
  /// The last step is in flight until the registry shows a later change, or until that time.
  index planned_at_;
  time_point in_flight_until_{};

  balance_pass survey_;
  time_point next_survey_{};
  std::optional<time_point> uneven_since_;
  std::string warning_;
  crash_loops crash_loops_;
  time_point next_host_warnings_{};
  std::vector<std::string> host_warnings_;
};

} // namespace paxtor::session
