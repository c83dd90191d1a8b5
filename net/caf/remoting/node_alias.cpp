#include "net/caf/remoting/node_alias.hpp"

#include <cstddef>
#include <string_view>
#include <utility>

#include <caf/binary_deserializer.hpp>

namespace paxtor::net {

void node_alias::on_sending(std::span<char> bytes) const {
  constexpr std::size_t flags_offset = 3;
  constexpr auto header_size = caf::io::basp::header_size;
  while (!peer_has_alias_ && !bytes.empty()) {
    const auto header = header_in(bytes);
    if (!header || header->payload_len > bytes.size() - header_size)
      return;
    if (is_handshake(*header))
      bytes[flags_offset] =
        static_cast<char>(header->flags | frame_flag::offers | frame_flag::offer_lists);
    swap_ids(*header, bytes.subspan(header_size, header->payload_len));
    bytes = bytes.subspan(header_size + header->payload_len);
  }
}

void node_alias::on_received(std::span<char> bytes) {
  if (peer_has_alias_)
    return;
  if (const auto header = std::exchange(header_, std::nullopt)) {
    const bool has_alias = swap_ids(*header, bytes);
    if (!std::exchange(has_handshake_, true))
      peer_has_alias_ = has_alias;
  } else if (const auto next = header_in(bytes); next && next->payload_len > 0) {
    header_ = next;
  }
}

std::optional<frame_header> node_alias::header_in(std::span<char> bytes) const {
  frame_header header{};
  caf::binary_deserializer source{*sys_, bytes.data(), bytes.size()};
  return inspects(source, header) ? std::optional{header} : std::nullopt;
}

bool node_alias::swap_ids(const frame_header& header, std::span<char> payload) const {
  // An alias has this in place of the mark's first byte.
  constexpr char alias_byte = '\xb6';
  const std::string_view text{payload.data(), payload.size()};
  bool found = false;
  for (const auto& written : handles_in_frame(*sys_, header, text)) {
    auto& first = payload[written.end - node_id_mark.size()];
    if (text.substr(0, written.end).ends_with(node_id_mark.substr(1))
        && (first == alias_byte || first == node_id_mark.front())) {
      first = first == alias_byte ? node_id_mark.front() : alias_byte;
      found = true;
    }
  }
  return found;
}

} // namespace paxtor::net
