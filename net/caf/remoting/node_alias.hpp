#pragma once

/// \file
/// Gives nodes of 0.5.0 and later a second CAF node id, for their wires to earlier releases.
///
/// An earlier release has one broker, which keeps one connection for each node id. It would close
/// either our wire or the program's own connection as redundant. So it must see two nodes.

#include <span>
#include <string_view>

namespace paxtor::net {

/// The last bytes of the host id in our CAF node ids. The others are random.
inline constexpr std::string_view node_id_mark = "\xb7\x1d\xe4\x92\x6c\xf3\x58\xa1";

/// One for each wire. A handshake always has the alias, because the peer's release is not known
/// yet. Between two nodes that both have an alias, nothing else is translated.
class node_alias {
public:
  /// Call it once for each byte, with whole messages.
  void on_sending(std::span<char> bytes) const {
    if (!peer_has_alias_)
      swap_ids(bytes);
  }

  /// Call it for each header and each payload of CAF's protocol.
  void on_received(std::span<char> bytes) {
    if (peer_has_alias_)
      return;
    const bool has_alias = swap_ids(bytes);
    if (handshake_parts_ > 0 && --handshake_parts_ == 0)
      peer_has_alias_ = has_alias;
  }

private:
  /// An alias has this in place of the mark's first byte.
  static constexpr char alias_byte = '\xb6';

  /// The peer may know a node by both ids, and must get back the one that it has sent. So each
  /// becomes the other. True: there was one.
  static bool swap_ids(std::span<char> bytes) {
    const std::string_view text{bytes.data(), bytes.size()};
    const auto rest = node_id_mark.substr(1);
    bool found = false;
    for (auto at = text.find(rest, 1); at != std::string_view::npos; at = text.find(rest, at + 1)) {
      if (auto& first = bytes[at - 1]; first == alias_byte || first == node_id_mark.front()) {
        first = first == alias_byte ? node_id_mark.front() : alias_byte;
        found = true;
      }
    }
    return found;
  }

  /// A peer begins with the header and the payload of its handshake.
  int handshake_parts_ = 2;
  bool peer_has_alias_ = false;
};

} // namespace paxtor::net
