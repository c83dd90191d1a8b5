#pragma once

#include <cstdint>
#include <string>

#include "libpaxtor/base/random.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// In runs that join: the operator who builds the cluster up and follows docs/operate/recovery.md.
/// It does nothing that the protocol promises to do by itself. It also keeps track of which cluster
/// is the wanted one, and checks that no other is founded beside it.
class site_operator {
public:
  site_operator(sim_context& all, process_list& processes, generator random)
      : all_(all), processes_(processes), random_(random) {}

  void start();

  /// The store of `founder` has durably formed a cluster, or taken one over.
  void store_formed(const process& founder, const paxos::write_formation& formation);

  /// Returns whether a store of the wanted cluster exists.
  [[nodiscard]] bool has_cluster() const;

  /// Says which node is not a working member of the wanted cluster yet. Empty if all are.
  [[nodiscard]] std::string missing() const;

private:
  void look();
  /// Adds the next voter to a cluster that one voter has founded.
  void grow();
  void repair_store(process& node);
  void restart_if_needed(process& node);
  /// Restarts a node whose options keep it, or the cluster, from working.
  void correct_options(process& node);
  /// Gives a floor that is far ahead of the clock, which the next restore has to cope with.
  void give_generous_floor();

  sim_context& all_;
  process_list& processes_;
  generator random_;
  std::uint64_t orders_ = 0;
};

} // namespace paxtor::sim
