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
  /// It may get the same bytes again.
  void on_sending(std::span<char> bytes) const {
    if (!peer_has_alias_)
      replace(bytes, node_id_mark, alias_mark);
  }

  /// Call it for each header and each payload of CAF's protocol.
  void on_received(std::span<char> bytes) {
    if (peer_has_alias_)
      return;
    const bool has_alias = replace(bytes, alias_mark, node_id_mark);
    if (handshake_parts_ > 0 && --handshake_parts_ == 0)
      peer_has_alias_ = has_alias;
  }

private:
  /// It differs from `node_id_mark` in its first byte.
  static constexpr std::string_view alias_mark = "\xb6\x1d\xe4\x92\x6c\xf3\x58\xa1";

  static bool replace(std::span<char> bytes, std::string_view before, std::string_view after) {
    const std::string_view text{bytes.data(), bytes.size()};
    const auto first = text.find(before);
    for (auto at = first; at != std::string_view::npos; at = text.find(before, at + 1))
      bytes[at] = after.front();
    return first != std::string_view::npos;
  }

  /// A peer begins with the header and the payload of its handshake.
  int handshake_parts_ = 2;
  bool peer_has_alias_ = false;
};

} // namespace paxtor::net
