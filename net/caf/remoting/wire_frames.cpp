#include "net/caf/remoting/wire_frames.hpp"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <span>
#include <stdexcept>
#include <utility>
#include <variant>

#include "libpaxtor/base/codec.hpp"
#include "net/caf/bytes/message_bytes.hpp"

namespace paxtor::net {

namespace {

constexpr std::size_t appendix_size_bytes = 4;
/// A `node_key` begins with the process id, and has the highest byte of each number first.
constexpr std::size_t host_offset_in_key = 4;

constexpr std::size_t flags_offset_in_header = 3;
constexpr std::string_view alias_mark = "\xb6\x1d\xe4\x92\x6c\xf3\x58\xa1";

/// A handshake's payload begins with its node id, so the first mark is the one of that id.
bool replace_mark(byte_buffer& handshake, std::string_view found, std::string_view wanted) {
  const auto at = text_view(handshake).find(found);
  if (at == std::string_view::npos)
    return false;
  std::memcpy(&handshake[at], wanted.data(), wanted.size());
  return true;
}

} // namespace

session::node_key route_key(const caf::node_id& node) {
  using hashed = caf::node_id::default_data;
  if (!node || caf::wraps_uri(node))
    return {};
#if CAF_VERSION_MAJOR < 1
  const auto process = static_cast<const hashed&>(*node).process_id();
  const auto& host = static_cast<const hashed&>(*node).host_id();
#else
  const auto& [process, host] = std::get<hashed>(node->content);
#endif
  session::node_key key{process};
  for (std::size_t i = 0; i < host.size(); ++i) {
    auto& number = key[(host_offset_in_key + i) / 8];
    number = number << 8U | host[i];
  }
  return key;
}

session::actor_key route_key(const caf::actor_control_block& actor) {
  return {route_key(actor.node()), actor.id()};
}

caf::node_id caf_node(const session::node_key& key) {
  caf::node_id::default_data::host_id_type host{};
  for (std::size_t i = 0; i < host.size(); ++i) {
    const auto at = host_offset_in_key + i;
    host[i] = static_cast<std::uint8_t>(key[at / 8] >> (56 - 8 * (at % 8)));
  }
  return caf::make_node_id(static_cast<std::uint32_t>(key[0] >> 32U), host);
}

bool has_paxtor(const session::node_key& node) {
  std::uint64_t mark = 0;
  for (const char byte : node_id_mark)
    mark = mark << 8U | static_cast<unsigned char>(byte);
  return node.back() == mark;
}

void finish_handshake(byte_buffer& frame) {
  frame.at(flags_offset_in_header) = static_cast<byte_buffer::value_type>(frame_flag::of_handshake);
  (void)replace_mark(frame, node_id_mark, alias_mark);
}

bool accept_handshake(const frame_header& header, byte_buffer& payload) {
  return (header.flags & frame_flag::of_handshake) == frame_flag::of_handshake
         && replace_mark(payload, alias_mark, node_id_mark);
}

void append_text(byte_buffer& out, std::string_view bytes) {
  const auto* const first = reinterpret_cast<const byte_buffer::value_type*>(bytes.data());
  out.insert(out.end(), first, first + bytes.size());
}

void add_appendix(byte_buffer& out, std::string_view appendix) {
  append_text(out, appendix);
  for (auto left = appendix_size_bytes; left-- > 0;)
    out.push_back(static_cast<byte_buffer::value_type>(appendix.size() >> (8 * left)));
}

std::string_view take_appendix(std::string_view& payload) {
  if (payload.size() < appendix_size_bytes)
    return {};
  const auto end = payload.size() - appendix_size_bytes;
  std::size_t size = 0;
  for (const char byte : payload.substr(end))
    size = size << 8U | static_cast<unsigned char>(byte);
  if (size > end)
    return {};
  const auto appendix = payload.substr(end - size, size);
  payload = payload.substr(0, end - size);
  return appendix;
}

byte_buffer write_offers(const std::vector<session::route_offer>& offers, frame_header& header) {
  byte_buffer appendix;
  if (offers.empty())
    return appendix;
  header.flags |= frame_flag::offers;
  if (offers.size() <= max_offers_per_list) {
    add_appendix(appendix, encode(offers));
    return appendix;
  }
  header.flags |= frame_flag::offer_lists;
  byte_buffer lists;
  for (std::span rest{offers}; !rest.empty();) {
    const auto list = rest.last(std::min(rest.size(), max_offers_per_list));
    add_appendix(lists, encode(std::vector(list.begin(), list.end())));
    rest = rest.first(rest.size() - list.size());
  }
  add_appendix(appendix, text_view(lists));
  return appendix;
}

std::vector<session::route_offer> read_offers(frame_header& header, byte_buffer& payload) {
  std::vector<session::route_offer> offers;
  auto bytes = text_view(payload);
  auto lists = take_appendix(bytes);
  do {
    std::vector<session::route_offer> list;
    // Each offer has its handle in the message. That bounds the memory for a malformed frame.
    if (!decode(header.has(frame_flag::offer_lists) ? take_appendix(lists)
                                                    : std::exchange(lists, {}),
                list)
        || offers.size() > bytes.size() / sizeof(session::actor_key) + max_offers_per_list)
      throw std::runtime_error{"a damaged list of handles"};
    if (offers.empty())
      offers = std::move(list);
    else
      offers.insert(offers.end(), list.begin(), list.end());
  } while (!lists.empty());
  payload.resize(bytes.size());
  header.payload_len = static_cast<std::uint32_t>(bytes.size());
  header.flags &= static_cast<std::uint8_t>(~(frame_flag::offers | frame_flag::offer_lists));
  return offers;
}

} // namespace paxtor::net
