#include "net/caf/remoting/wire_broker.hpp"

#include <string>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/exit_reason.hpp>
#include <caf/forwarding_actor_proxy.hpp>
#include <caf/io/basp/version.hpp>
#include <caf/make_actor.hpp>

#include "net/caf/bytes/handle_bytes.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/bytes/user_content.hpp"

namespace paxtor::net {

namespace {

/// Knows the peer that has sent its handle. CAF would choose any peer that has named that node,
/// but only this one may have borrowed the actor's proxy.
class routed_proxy final : public caf::forwarding_actor_proxy {
public:
  routed_proxy(caf::actor_config& cfg, caf::actor broker, caf::node_id peer)
      : forwarding_actor_proxy(cfg, std::move(broker)), hop(std::move(peer)) {}

  const caf::node_id hop;
};

} // namespace

wire_broker::wire_broker(caf::actor_config& cfg, caf::io::network::multiplexer* loop)
    : bridged_broker(cfg), loop_(loop), local_actors_(system()) {
  make_caf_behavior();
}

#if CAF_VERSION_MAJOR < 1
// CAF 0.17 runs every broker on the middleman's loop.
void wire_broker::launch(executor* /*unit*/, bool /*lazy*/, bool /*hide*/) {
  intrusive_ptr_add_ref(ctrl());
  loop_->exec_later(this);
}

void wire_broker::enqueue(caf::mailbox_element_ptr element, executor* /*context*/) {
  // NOLINTNEXTLINE(bugprone-parent-virtual-call)
  scheduled_actor::enqueue(std::move(element), loop_);
}
#endif

void wire_broker::on_exit() {
  local_actors_.clear();
  bridged_broker::on_exit();
}

caf::message_handler wire_broker::wire_handlers() {
  set_down_handler([this](caf::down_msg& down) { on_down(down); });
  return {[this](caf::monitor_atom, const handle& proxy) { on_new_proxy(proxy); },
          [this](caf::publish_atom, caf::io::scribe_ptr& wire, const handle& hub) {
            on_accepted(std::move(wire), hub);
          }};
}

// -- handshakes -----------------------------------------------------------------------------------

byte_buffer wire_broker::server_handshake(const caf::node_id& node, caf::actor_id hub) {
  // Before 0.5.0 a node checks these. It is either this program, or has CAF's default.
  auto identifiers =
    caf::get_or(config(), option_prefix + "middleman.app-identifiers", std::vector<std::string>{});
  identifiers.emplace_back("generic-caf-app");
  return bytes_of(node, identifiers, hub, std::set<std::string>{});
}

void wire_broker::on_accepted(caf::io::scribe_ptr wire, const handle& hub) {
  namespace basp = caf::io::basp;
  const auto connection = wire->hdl();
  add_scribe(std::move(wire));
  if (hub)
    local_actors_.add(hub);
  set_context(connection);
  write_frame(connection, {basp::message_type::server_handshake, 0, 0, basp::version, 0, 0},
              server_handshake(this_node(), hub ? hub->id() : caf::invalid_actor_id));
  await_header(connection);
}

caf::node_id wire_broker::begin_payload(caf::io::new_data_msg& data) {
  auto& header = this_context->hdr;
  if (header.operation == caf::io::basp::message_type::server_handshake) {
    // The hubs have admitted each other. So CAF gets to see app identifiers that it accepts.
    caf::node_id node;
    std::vector<std::string> identifiers;
    caf::actor_id hub = 0;
    if (auto source = reader_of(data.buf); inspects(source, node, identifiers, hub)) {
      data.buf = server_handshake(node, hub);
      header.payload_len = static_cast<std::uint32_t>(data.buf.size());
    }
  }
  return current_peer_ = instance.tbl().lookup_direct(data.handle);
}

// Only a release before 0.5.0 sends heartbeats on a wire, and it may cut one that is silent.
void wire_broker::handle_heartbeat() {
  write_frame(this_context->hdl, {caf::io::basp::message_type::heartbeat, 0, 0, 0, 0, 0}, {});
}

// -- routes and proxies ---------------------------------------------------------------------------

void wire_broker::learned_new_node_directly(const caf::node_id& node, bool /*was_indirect*/) {
  known_nodes_.insert(node);
}

void wire_broker::learned_new_node_indirectly(const caf::node_id& node) {
  known_nodes_.insert(node);
}

void wire_broker::forget_unreachable_nodes() {
  std::erase_if(known_nodes_, [this](const caf::node_id& node) {
    if (instance.tbl().lookup(node))
      return false;
    proxies().erase(node);
    return true;
  });
}

auto wire_broker::make_proxy(caf::node_id node, caf::actor_id id) -> handle {
  if (!node || id == caf::invalid_actor_id)
    return nullptr;
  if (node != current_peer_ && instance.tbl().add_indirect(current_peer_, node))
    learned_new_node_indirectly(node);
  caf::actor_config cfg;
  return caf::make_actor<routed_proxy, handle>(id, std::move(node), &system(), cfg, this,
                                               current_peer_);
}

caf::node_id wire_broker::next_hop(const handle& proxy) {
  auto& routes = instance.tbl();
  const auto& node = proxy->node();
  if (routes.lookup_direct(node))
    return node;
  if (const auto* routed = dynamic_cast<const routed_proxy*>(proxy->get());
      routed != nullptr && routes.lookup_direct(routed->hop))
    return routed->hop;
  const auto route = routes.lookup(node);
  return route ? route->next_hop : caf::node_id{};
}

void wire_broker::borrow_handles_in(std::string_view bytes) {
  for (const auto& [offset, node, id] : handles_in(bytes))
    if (!instance.tbl().lookup_direct(node) && !proxies().get(node, id))
      borrow(proxy_of_other(node, id));
}

auto wire_broker::transit_receiver(const caf::node_id& node, caf::actor_id id) -> handle {
  return detour(node, id);
}

// -- monitors -------------------------------------------------------------------------------------

void wire_broker::on_new_proxy(const handle& proxy) {
  if (!proxy || detour(proxy->node(), proxy->id()))
    return;
  const auto connection = instance.tbl().lookup_direct(next_hop(proxy));
  if (!connection)
    return proxies().erase(proxy->node(), proxy->id());
  instance.write_monitor_message(context(), get_buffer(*connection), proxy->node(), proxy->id());
  flush(*connection);
}

void wire_broker::proxy_announced(const caf::node_id& node, caf::actor_id id) {
  const auto actor = local_actors_.find(id);
  if (!actor)
    return send_basp_down_message(node, id, caf::exit_reason::unknown);
  const auto [observers, is_new] = monitored_actors.try_emplace(actor->address());
  observers->second.insert(node);
  if (is_new)
    monitor(caf::actor_cast<caf::actor>(actor));
}

void wire_broker::on_down(caf::down_msg& down) {
#if CAF_VERSION_MAJOR < 1
  // CAF writes the reason for monitors on other nodes, and must not hang or throw at that.
  if (down.reason && !is_safe_for_caf(system(), down.reason.context()))
    down.reason.context() = caf::make_message(
      "its details (" + names_of(system(), down.reason.context()) + ") cannot be sent");
#endif
  if (const auto observers = monitored_actors.extract(down.source))
    for (const auto& node : observers.mapped())
      send_basp_down_message(node, down.source.id(), down.reason);
}

} // namespace paxtor::net
