#pragma once

/// \file
/// Gives nodes of 0.5.0 and later a second CAF node id, for their wires to earlier releases.
///
/// An earlier release has one broker, which keeps one connection for each node id. It would close
/// either our wire or the program's own connection as redundant. So it must see two nodes.
///
/// Only node ids and handles are translated. Each message on such a wire is read once more to find
/// them, so a string with the same bytes stays as it is.

#include <optional>
#include <span>

#include "net/caf/remoting/wire_frames.hpp"

namespace paxtor::net {

/// One for each wire. A handshake always has the alias, because the peer's release is not known
/// yet. Between two nodes that both have an alias, nothing else is translated.
class node_alias {
public:
  explicit node_alias(caf::actor_system& sys) : sys_(&sys) {}

  /// Call it once for each byte, with whole frames. It also sets `frame_flag::offers` in a
  /// handshake, because CAF writes that of the calling side.
  void on_sending(std::span<char> bytes) const;

  /// Call it for each header and each payload of CAF's protocol.
  void on_received(std::span<char> bytes);

private:
  [[nodiscard]] std::optional<frame_header> header_in(std::span<char> bytes) const;
  /// The peer may know a node by both ids, and must get back the one that it has sent. So each
  /// becomes the other. True: there was one.
  bool swap_ids(const frame_header& header, std::span<char> payload) const;

  caf::actor_system* sys_;
  /// Set while its payload is awaited.
  std::optional<frame_header> header_;
  bool has_handshake_ = false;
  bool peer_has_alias_ = false;
};

} // namespace paxtor::net
