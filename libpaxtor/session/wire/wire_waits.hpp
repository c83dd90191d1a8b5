#pragma once

/// \file
/// The answers that a new wire, and a node that leaves, wait for.

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "libpaxtor/session/wire/route_table.hpp"

namespace paxtor::session {

/// The barriers of a new wire, one through each former relay. Its frames wait while one is open.
class wire_barriers {
public:
  /// REQUIRES: `serial` is not 0, and no other barrier of this node has had it.
  void on_sent(const node_key& relay, std::uint64_t serial) {
    open_.emplace(relay, serial);
    ++sent_;
  }

  /// 0: release 0.6.0 does not say which barrier has arrived. It may be that of a lost relay, so
  /// only the last such answer proves anything.
  void on_arrived(std::uint64_t serial);

  /// The relay has lost its way to the wire's peer, and perhaps the barrier.
  void on_relay_lost(const node_key& relay) { open_.erase(relay); }

  [[nodiscard]] bool hold_frames() const { return !open_.empty(); }

private:
  std::map<node_key, std::uint64_t> open_;
  std::size_t sent_ = 0;
  std::size_t unnamed_answers_ = 0;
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
