#pragma once

#include <string>
#include <utility>

#include "actors/roles/role_messages.hpp"
#include "net/caf/runtime/own_actor.hpp"

namespace paxtor::actors {

/// Makes the images of snapshots beside the learner, so that the voter need not stop for them (L4):
/// a registry of its own restores the snapshot before and applies the log since. It holds nothing
/// between two tasks. It also writes the cell store (D2, D4), which that registry reads. One per
/// voter, detached. Ends with stop_atom.
class snapshot_actor final : public net::own_actor {
public:
  snapshot_actor(caf::actor_config& cfg, std::string node_name, registry::cell_storage cells)
      : net::own_actor(cfg), node_name_(std::move(node_name)), cells_(std::move(cells)) {}

  const char* name() const override { return "paxtor.snapshots"; }
  caf::behavior make_behavior() override;
  /// Whoever has the directory next opens the files.
  void on_exit() override { cells_ = {}; }

private:
  std::string node_name_;
  registry::cell_storage cells_;
};

} // namespace paxtor::actors
