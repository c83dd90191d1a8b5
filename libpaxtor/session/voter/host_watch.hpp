#pragma once

/// \file
/// R22: tells when the hosts have been the same for long enough to rebalance.

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"

namespace paxtor::registry {

class sessions;

} // namespace paxtor::registry

namespace paxtor::session {

/// Owned by `balancer`. All its times count from its first look, so a new leader waits anew.
class host_watch {
public:
  /// A deploy, and a host that keeps crashing, wait so many times as long as other changes.
  static constexpr int long_wait_factor = 10;
  /// Each further crash doubles a host's wait, but only so often.
  static constexpr std::uint64_t max_doublings = 3;

  /// `wait`: the option `rebalance_after`.
  explicit host_watch(duration wait) : wait_(wait) {}

  /// Costs O(sessions).
  void look(time_point now, const registry::sessions& nodes);

  /// Completes "the automatic rebalance waits, because ...". Empty: the hosts are calm.
  [[nodiscard]] const std::string& unrest() const { return unrest_; }
  /// Hosts that keep crashing. Their coming and going is no unrest, or one of them could keep the
  /// healthy hosts uneven for ever.
  [[nodiscard]] const std::set<session_id>& crashing() const { return crashing_; }

private:
  /// For each host, whether it is drained.
  using host_set = std::map<session_id, bool>;

  void on_change(time_point now, const registry::sessions& nodes, const host_set& hosts);

  duration wait_;
  std::map<session_id, time_point> trusted_from_;
  std::set<session_id> crashing_;
  /// Without those that keep crashing.
  host_set hosts_;
  std::set<std::string> builds_;
  time_point calm_from_{};
  time_point deploy_ends_{};
  std::string unrest_;
};

} // namespace paxtor::session
