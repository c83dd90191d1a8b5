#pragma once

/// \file
/// R22: the leader's offers of moves, and the pauses of the keys and hosts that have declined.

#include <chrono>
#include <cstddef>
#include <map>
#include <utility>
#include <vector>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/singletons/balance_round.hpp"
#include "libpaxtor/session/voter/growing_pause.hpp"

namespace paxtor::session {

/// Owned by `balancer`. It reads the outcome of each offer from the registry.
class offer_book {
public:
  /// A host that has declined so many offers in a row gets a pause too. It may have a million keys.
  static constexpr unsigned declines_for_host_pause = 20;

  /// An offer that is open for so long waits for the backlog of its instance.
  static constexpr std::chrono::seconds is_slow_after{1};

  /// `wait`: the option `rebalance_after`.
  explicit offer_book(duration wait) : wait_(wait) {}

  void on_planned(time_point now, const registry::balance_view& view,
                  const std::vector<registry::balance_step::move>& moves);
  /// True if an offer has come to nothing since the last call. REQUIRES: no step is in flight.
  [[nodiscard]] bool review(time_point now, const registry::balance_view& view);

  [[nodiscard]] bool is_paused(time_point now, const term& name,
                               const registry::singleton& record) const;
  [[nodiscard]] std::size_t open() const { return open_.size(); }
  /// The slow offers. They cost nothing while they wait.
  [[nodiscard]] std::size_t behind_backlog(time_point now,
                                           const registry::balance_view& view) const;
  /// True if a singleton has moved since the last call.
  [[nodiscard]] bool take_success() { return std::exchange(has_success_, false); }

private:
  struct key_pause {
    token grant;
    growing_pause pause{};
  };
  struct host_pause {
    unsigned declines = 0;
    growing_pause pause{};
  };
  struct open_offer {
    registry::balance_step::move move;
    session_id from;
    time_point slow_from;
  };

  void on_declined(time_point now, const open_offer& offer);
  void forget_old(const registry::balance_view& view);

  duration wait_;
  std::vector<open_offer> open_;
  std::map<term, key_pause> keys_;
  std::map<session_id, host_pause> hosts_;
  std::size_t size_after_forgetting_ = 0;
  bool has_success_ = false;
};

} // namespace paxtor::session
