#pragma once

/// \file
/// The erases of an operator at one node.

#include <map>
#include <memory>

#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/durable/erasure.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class node_side;

/// Drives session::erasure, as actors/client/durable/erase_errand does. It dies with its process.
class erase_model {
public:
  erase_model(sim_context& all, process& home, node_side& node)
      : all_(&all), home_(&home), node_(&node) {}

  void begin(const term& name);
  /// Does nothing if the request is somebody else's.
  void completed(session::request_id request, const session::completion& outcome);

private:
  using erasure_ptr = std::shared_ptr<session::erasure>;

  void plan(const erasure_ptr& work, const session::erasure::step& next);
  void take(const erasure_ptr& work, const session::erasure::step& next);

  sim_context* all_;
  process* home_;
  node_side* node_;
  std::map<session::request_id, erasure_ptr> open_;
};

} // namespace paxtor::sim
