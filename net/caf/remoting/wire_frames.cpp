#include "net/caf/remoting/wire_frames.hpp"

#include <algorithm>
#include <cstddef>
#include <span>
#include <stdexcept>
#include <utility>
#include <variant>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/singleton/call_batch.hpp"
#include "net/caf/bytes/message_bytes.hpp"

namespace paxtor::net {

namespace {

constexpr std::size_t appendix_size_bytes = 4;
/// A `node_key` begins with the process id, and has the highest byte of each number first.
constexpr std::size_t host_offset_in_key = 4;

written_handles handles_in_batch(caf::actor_system& sys, std::string_view batch) {
  using kind = session::call_item::kind;
  written_handles handles;
  auto rest = batch;
  while (const auto item = session::take_call_item(rest)) {
    if (item->what != kind::call && item->what != kind::first_call && item->what != kind::reply)
      continue;
    for (auto& written :
         read_handles(sys, item->content, {payload_part::stage_list, payload_part::message})) {
      written.end += static_cast<std::size_t>(item->content.data() - batch.data());
      handles.push_back(std::move(written));
    }
  }
  return handles;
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

written_handles handles_in_frame(caf::actor_system& sys, const frame_header& header,
                                 std::string_view payload) {
  using part = payload_part;
  switch (header.operation) {
    case frame_kind::server_handshake:
    case frame_kind::client_handshake:
      return read_handles(sys, payload, {part::node});
    case frame_kind::direct_message:
      if (header.dest_actor == batch_receiver)
        return handles_in_batch(sys, payload);
      return read_handles(sys, payload, {part::stage_list, part::message});
    case frame_kind::routed_message:
      if (header.dest_actor != notice_receiver)
        return read_handles(sys, payload,
                            {part::node, part::node, part::stage_list, part::message});
      [[fallthrough]];
    case frame_kind::monitor_message:
      return read_handles(sys, payload, {part::node, part::node});
    case frame_kind::down_message:
      return read_handles(sys, payload, {part::node, part::node, part::error});
    case frame_kind::heartbeat:
      break;
  }
  return {};
}

} // namespace paxtor::net
