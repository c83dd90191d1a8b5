#pragma once

/// \file
/// R22: tells when the hosts of a type have been the same for long enough to rebalance it.

#include <map>
#include <set>
#include <string>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"

namespace paxtor::registry {

class sessions;

} // namespace paxtor::registry

namespace paxtor::session {

class host_trust;

/// Owned by `balancer`. All its times count from its first look, so a new leader waits anew. Each
/// type waits only for its own hosts, so another program in the cluster holds up nothing.
class host_watch {
public:
  /// These are multiples of `wait`. Hosts that keep changing hold a type up for so long at most.
  static constexpr int longest_unrest = 3;
  /// The wait after each step of a deploy, and after its first step at most.
  static constexpr int deploy_step = 10;
  static constexpr int longest_deploy = 30;

  /// `wait`: the option `rebalance_after`.
  explicit host_watch(duration wait) : wait_(wait) {}

  /// Costs O(hosts * types).
  void look(time_point now, const registry::sessions& nodes, const host_trust& trust);

  /// The types that wait. Each text completes "the automatic rebalance waits, because ...".
  [[nodiscard]] const std::map<std::string, std::string>& unrest() const { return unrest_; }
  [[nodiscard]] bool has_hosts(const std::string& type) const { return types_.contains(type); }

private:
  /// For each host, whether it is drained. Those that keep crashing are missing, because their
  /// coming and going would only hold up the healthy ones.
  using host_set = std::map<session_id, bool>;

  struct type_state {
    host_set hosts;
    std::set<std::string> builds;
    time_point calm_from{};
    time_point deploy_ends{};
    /// The two limits of the present unrest.
    time_point unrest_limit{};
    time_point deploy_limit{};
  };

  void on_change(time_point now, const registry::sessions& nodes, type_state& type,
                 const host_set& hosts) const;
  /// Empty: it does not wait.
  [[nodiscard]] std::string look_at_type(time_point now, const registry::sessions& nodes,
                                         type_state& type, const host_set& hosts) const;

  duration wait_;
  std::map<std::string, type_state> types_;
  std::map<std::string, std::string> unrest_;
};

} // namespace paxtor::session
