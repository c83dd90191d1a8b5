#pragma once

/// \file
/// The test kit runs many nodes in one process, so it stands in for each node's guardian and disk,
/// and for the exit of its process.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "actors/common/time_of_day.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/storage/store.hpp"

namespace paxtor::actors {

/// For one run of one node. The functions are called on the node's own threads.
struct simulated_process {
  /// F4: seals the node's sessions. The kit shows it once all of the node's owners have ended.
  std::string secret;
  /// Ends of other runs that the cluster has not accepted yet. The node reports them at its start.
  std::vector<registry::certify_end> proofs;
  /// The cluster has answered the proof of this node's end.
  std::function<void(node_id)> proof_settled;
  /// Called in place of the watchdog's exit, at most once.
  std::function<void()> on_watchdog;
  /// The store of a voter or standby without a data directory. It outlives the run.
  std::shared_ptr<storage::store> store;
  /// All nodes of a test cluster share it.
  std::shared_ptr<const time_of_day> clock = std::make_shared<time_of_day>();
};

} // namespace paxtor::actors
