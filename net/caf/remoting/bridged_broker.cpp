#include "net/caf/remoting/bridged_broker.hpp"

#include <cstdint>

#include <paxtor/error.hpp>

#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/runtime/actor_ids.hpp"

namespace paxtor::net {

namespace {

bridged_broker& as_bridged(const caf::actor& broker) {
  return static_cast<bridged_broker&>(*caf::actor_cast<caf::abstract_actor*>(broker));
}

} // namespace

void bridged_broker::connect(const caf::actor& first, const caf::actor& second) {
  as_bridged(first).other_ = second;
  as_bridged(second).other_ = first;
  as_bridged(first).bridge_ = as_bridged(second).bridge_ = std::make_shared<bridge>();
}

void bridged_broker::leave_to_other() {
  auto& element = *current_mailbox_element();
  other_->enqueue(make_element(element.sender, element.mid, take_content(element)), context());
}

auto bridged_broker::proxy_of_other(const caf::node_id& node, caf::actor_id id) const -> handle {
  const std::lock_guard guard{bridge_->mutex};
  return bridge_->is_closed ? nullptr : as_bridged(other_).proxies().get(node, id);
}

bool bridged_broker::other_knows(const caf::node_id& node) const {
  const std::lock_guard guard{bridge_->mutex};
  return !bridge_->is_closed && as_bridged(other_).proxies().count_proxies(node) > 0;
}

auto bridged_broker::make_proxy_of_other(const caf::node_id& node, caf::actor_id id) const
  -> handle {
  if (!other_is_connected_to(node))
    return nullptr;
  const std::lock_guard guard{bridge_->mutex};
  return bridge_->is_closed ? nullptr : as_bridged(other_).proxies().get_or_put(node, id);
}

bool bridged_broker::other_is_connected_to(const caf::node_id& node) const {
  const std::lock_guard guard{bridge_->mutex};
  return !bridge_->is_closed && as_bridged(other_).instance.tbl().lookup_direct(node);
}

bool bridged_broker::other_serves_instance(caf::actor_id id) const {
  const std::lock_guard guard{bridge_->mutex};
  return !bridge_->is_closed && as_bridged(other_).serves_instance(id);
}

void bridged_broker::on_exit() {
  std::unique_lock guard{bridge_->mutex};
  bridge_->is_closed = true;
  guard.unlock();
  other_ = nullptr;
  basp_broker::on_exit();
}

void bridged_broker::make_caf_behavior() {
  caf_behavior_ = basp_broker::make_behavior();
}

caf::behavior bridged_broker::behavior_with(const caf::message_handler& overrides) {
  return caf::behavior{overrides.or_else(caf_behavior_)};
}

void bridged_broker::leave_to_caf() {
  (void)caf_behavior_(current_mailbox_element()->content());
}

bool bridged_broker::is_payload(const caf::io::new_data_msg& data) const {
  return this_context->cstate == caf::io::basp::await_payload
         && this_context->hdr.payload_len == data.buf.size();
}

auto bridged_broker::read_ends(caf::io::connection_handle connection, const frame_header& header,
                               caf::binary_deserializer& source) -> std::optional<frame_ends> {
  if (is_handshake(header))
    return std::nullopt;
  const auto hop = instance.tbl().lookup_direct(connection);
  if (header.operation == frame_kind::direct_message)
    return frame_ends{hop, hop, this_node()};
  // Into ids of their own: CAF 0.17 writes into what a copy shares.
  frame_ends ends{hop, {}, {}};
  return inspects(source, ends.origin, ends.goal) ? std::optional{ends} : std::nullopt;
}

caf::error bridged_broker::undeliverable([[maybe_unused]] caf::actor_id receiver) {
#if CAF_VERSION_MAJOR < 1
  // A reply on its way to a stage looks like its request. All our stages have such ids.
  if (is_secret_actor_id(receiver))
    return make_error(errc::outcome_unknown, "the request or its reply has lost its way between "
                                             "two nodes: check before you resend the request");
#endif
  return caf::make_error(caf::sec::request_receiver_down);
}

caf::error bridged_broker::writable(caf::error reason) {
#if CAF_VERSION_MAJOR < 1
  if (reason && !is_safe_for_caf(system(), reason.context()))
    reason.context() = caf::make_message("its details (" + names_of(system(), reason.context())
                                         + ") cannot be sent");
#endif
  return reason;
}

frame_header bridged_broker::begin_message(byte_buffer& out, const handle& from,
                                           [[maybe_unused]] const stages& behind,
                                           const caf::node_id& goal, bool is_peer,
                                           caf::actor_id receiver, caf::message_id id) {
  const auto& origin = from ? from->node() : this_node();
  const bool is_direct = is_peer && origin == this_node();
  caf::binary_serializer sink{system(), out};
  if (!is_direct)
    (void)inspects(sink, origin, goal);
#if CAF_VERSION_MAJOR < 1
  (void)inspects(sink, behind);
#endif
  const auto kind = is_direct ? frame_kind::direct_message : frame_kind::routed_message;
  return {kind, 0, 0, id.integer_value(), from ? from->id() : caf::invalid_actor_id, receiver};
}

void bridged_broker::await_header(caf::io::connection_handle connection) {
  this_context->cstate = caf::io::basp::await_header;
  configure_read(connection, caf::io::receive_policy::exactly(caf::io::basp::header_size));
}

caf::binary_deserializer bridged_broker::reader_of(std::string_view bytes) {
#if CAF_VERSION_MAJOR < 1
  return {context(), bytes.data(), bytes.size()};
#else
  return {system(), bytes.data(), bytes.size()};
#endif
}

void bridged_broker::write_frame(caf::io::connection_handle connection,
                                 caf::io::basp::header header, const byte_buffer& payload) {
  if (!valid(connection))
    return;
  header.payload_len = static_cast<std::uint32_t>(payload.size());
  const auto head = bytes_of(header);
  auto& buffer = get_buffer(connection);
  buffer.insert(buffer.end(), head.begin(), head.end());
  buffer.insert(buffer.end(), payload.begin(), payload.end());
  flush(connection);
}

} // namespace paxtor::net
