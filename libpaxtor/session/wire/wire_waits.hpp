#pragma once

/// \file
/// The answers that a new wire, and a node that leaves, wait for.

#include <cstdint>
#include <map>
#include <utility>

#include "libpaxtor/session/wire/route_table.hpp"

namespace paxtor::session {

/// The barriers of a new wire, one through each former relay. Its frames wait while one is open.
class wire_barriers {
public:
  /// REQUIRES: no other barrier of this node has had `serial`.
  void on_sent(const node_key& relay, std::uint64_t serial) { open_.emplace(relay, serial); }

  void on_arrived(std::uint64_t serial);

  /// The relay has lost its way to the wire's peer, and perhaps the barrier.
  void on_relay_lost(const node_key& relay) { open_.erase(relay); }

  [[nodiscard]] bool hold_frames() const { return !open_.empty(); }

private:
  std::map<node_key, std::uint64_t> open_;
};

/// The probes behind the last messages of a node that leaves.
class last_probes {
public:
  explicit last_probes(route_table::marks awaited) : awaited_(std::move(awaited)) {}

  void on_confirmed(const node_key& peer, std::uint64_t mark);
  void on_wire_lost(const node_key& peer);

  [[nodiscard]] bool is_over() const { return awaited_.empty(); }
  [[nodiscard]] bool has_loss() const { return has_loss_; }

private:
  route_table::marks awaited_;
  bool has_loss_ = false;
};

} // namespace paxtor::session
