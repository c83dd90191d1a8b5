#pragma once

/// \file
/// Which connection for users' messages two nodes keep, and how long it outlives their link (R19).

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::session {

/// A connection whose handshake has ended. The broker has not seen it yet.
struct new_wire {
  node_id self;
  node_id peer;
  /// This node's broker has just got another one to that peer.
  bool has_other = false;
  /// The peer has called while this node's first attempt is under way.
  bool crosses_own_call = false;
};

/// As with links, the node with the smaller id chooses, and prefers its own call. The other takes
/// both, and sees one end unused. If both nodes chose, each could close the other's choice.
[[nodiscard]] inline bool keeps_wire(const new_wire& wire) {
  return wire.peer < wire.self || (!wire.has_other && !wire.crosses_own_call);
}

/// How long a peer may be without a link before it counts as gone. Its hello has its ttl.
[[nodiscard]] constexpr std::chrono::milliseconds peer_patience(std::uint64_t ttl_us) {
  // A new link needs the least, and the most bounds what a peer can make this node keep.
  constexpr std::uint64_t least_ms = 2'000;
  constexpr std::uint64_t most_ms = 600'000;
  return std::chrono::milliseconds{std::clamp(ttl_us / 1000, least_ms, most_ms)};
}

/// A wire whose link has ended by silence or by the peer.
struct spared_wire {
  /// The nodes have a new link.
  bool is_linked = false;
  /// Bytes have come on the wire since the old link ended.
  bool was_heard = false;
  /// The `peer_patience` has passed since the old link's last byte, or since the new link began.
  bool is_overdue = false;
};

enum class wire_verdict : std::uint8_t { wait, keep, cut };

/// A new link alone proves nothing, because a firewall may have forgotten the old connections.
[[nodiscard]] constexpr wire_verdict judge(const spared_wire& wire) {
  if (wire.is_linked && wire.was_heard)
    return wire_verdict::keep;
  return wire.is_overdue ? wire_verdict::cut : wire_verdict::wait;
}

} // namespace paxtor::session
