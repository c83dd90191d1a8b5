#pragma once

#include <utility>

#include "actors/roles/role_actor.hpp"
#include "net/caf/runtime/own_actor.hpp"

namespace paxtor::actors {

/// Reads the cell store beside the learner: ahead of commands that need a cell (D3), and for voters
/// that catch up and for backups (D4). One per voter, detached; ends with stop_atom.
class cell_reader_actor final : public net::own_actor {
public:
  cell_reader_actor(caf::actor_config& cfg, role_setup setup)
      : net::own_actor(cfg), setup_(std::move(setup)) {}

  [[nodiscard]] const char* name() const override { return "paxtor.cell_reader"; }
  caf::behavior make_behavior() override;
  void on_exit() override;

private:
  void read(cluster_id cluster, const session::cell_read& order);

  role_setup setup_;
};

} // namespace paxtor::actors
