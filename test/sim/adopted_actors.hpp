#pragma once

#include <cstddef>
#include <functional>
#include <map>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/client/owner_groups.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class process;

/// F9: the children of a node's lock owners, or of its singletons. They adopt more children, also
/// while they are being killed, end early, and may hang. It drives session::owner_groups, but
/// counts by itself who still runs, so the checker of exclusion does not rest on that class.
class adopted_actors {
public:
  adopted_actors(sim_context& all, process& home, generator random)
      : all_(all), home_(home), random_(random) {}

  /// The owner may get children from now on.
  void on_started(local_actor_id owner);
  void on_killed(local_actor_id owner);
  /// Calls `end_claims` when its last child has ended, and `report` when owner_groups says so.
  void on_exited(local_actor_id owner, std::function<void()> end_claims,
                 std::function<void()> report);
  void process_ended();

  [[nodiscard]] bool has_adopted(local_actor_id owner) const { return groups_.contains(owner); }
  /// Owners that have exited, and whose end is not reported yet.
  [[nodiscard]] std::size_t stopping() const { return reports_.size(); }

private:
  void adopt_later(local_actor_id parent);
  void exit(local_actor_id actor);
  void flush();

  sim_context& all_;
  process& home_;
  generator random_;
  session::owner_groups groups_;
  /// Far above the ids of owners.
  local_actor_id last_child_{std::uint64_t{1} << 40U};
  /// The owner of each actor that runs.
  std::map<local_actor_id, local_actor_id> running_;
  std::map<local_actor_id, std::function<void()>> claims_;
  std::map<local_actor_id, std::function<void()>> reports_;
};

} // namespace paxtor::sim
