#include "net/caf/remoting/wire_broker.hpp"

#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/exit_reason.hpp>
#include <caf/io/basp/version.hpp>
#include <caf/make_actor.hpp>

#include "net/caf/remoting/wire.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

using sweep_atom = detail::atom<"pxSweep">;

/// The peer whose payload this thread is reading. The program's broker makes proxies too.
thread_local session::node_key peer_being_read{};

} // namespace

wire_broker::wire_broker(caf::actor_config& cfg,
                         [[maybe_unused]] caf::io::network::multiplexer* loop, sent_actors* sent)
    : bridged_broker(cfg),
#if CAF_VERSION_MAJOR < 1
      loop_(loop),
#endif
      sent_(sent),
      local_actors_(system()),
      self_(route_key(system().node())),
      routes_(self_) {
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
  unverified_.clear();
  kept_.clear();
  to_drop_.clear();
  local_actors_.clear();
  bridged_broker::on_exit();
}

caf::message_handler wire_broker::wire_handlers() {
  set_down_handler([this](caf::down_msg& down) { on_down(down); });
  return {
    [this](caf::monitor_atom, const handle& proxy) {
      // CAF's proxy says so when it is made. Most have their route by then.
      const auto& node = proxy->node();
      if (proxies().get(node, proxy->id()) == proxy
          && !learn_handle(wire_proxy::of(proxy)->first_peer(), node, proxy->id()))
        proxies().erase(node, proxy->id());
    },
      [this](sweep_atom) { sweep(); }, [this](const flush_order& order) { begin_flush(order); },
      [this](probe_wire_atom, const handle& proxy) {
        routes_.on_message_sent(route_key(proxy->node()));
        send_probes();
      },
      [this](lent_atom, const handle& proxy) {
        const auto actor = route_key(*proxy);
        send_notice(hop_to(actor, true).wire, actor.node,
                    {route_notice::kind::lent, {{actor, {}}}});
      },
#if CAF_VERSION_MAJOR >= 1
      // CAF knows only the direct wires.
      [this](caf::monitor_atom, const caf::node_id& node, const caf::actor_addr& observer) {
        if (observer && hop_to_node(node).wire != nullptr)
          node_observers[node].push_back(observer);
        else
          leave_to_caf();
      },
#endif
      [this](caf::publish_atom, caf::io::scribe_ptr& wire, const handle& hub) {
        on_accepted(std::move(wire), hub);
      }
  };
}

bool wire_broker::is_full(const session::node_key& peer, const backlog* queue) {
  if (queue == nullptr)
    return false;
  const auto memory = queue->allowance();
  if (!memory.is_short())
    return false;
  const auto* wire = wire_to(peer);
  if (wire == nullptr)
    return false;
  const auto scribe = by_id(wire->connection);
  return !memory.has_room(wire->held.bytes() + (scribe ? backlog_of(&*scribe) : 0));
}

void wire_broker::drop_elsewhere(handle actor, caf::message content) {
  // The actor system may be ending when an actor of the protocol does.
  if (!is_own_actor(actor))
    to_drop_.emplace_back(std::move(actor), std::move(content));
}

void wire_broker::end_turn() {
  if (!to_drop_.empty())
    destroy_elsewhere(system(), std::make_shared<decltype(to_drop_)>(std::exchange(to_drop_, {})));
  if (is_sweep_due_
      || (wires_.empty() && lost_peers_.empty() && routes_.empty() && unverified_.empty()
          && sent_->empty()))
    return;
  is_sweep_due_ = true;
  sweep_timer_.send_after(*this, session::sweep_interval, caf::make_message(sweep_atom::value));
}

// -- handshakes -----------------------------------------------------------------------------------

byte_buffer wire_broker::server_handshake(const caf::node_id& node, caf::actor_id hub) {
  // CAF accepts those of this program, or else its default. See `begin_payload`.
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

auto wire_broker::begin_payload(caf::io::new_data_msg& data) -> passed_handles {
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
  peer_being_read = route_key(instance.tbl().lookup_direct(data.handle));
  if (is_handshake(header))
    return {};
  const auto wire = wires_.find(peer_being_read);
  if (wire == wires_.end())
    throw std::runtime_error{"a message before the handshake"};
  return take_offers(wire->second, data.buf);
}

// -- proxies --------------------------------------------------------------------------------------

auto wire_broker::make_proxy(caf::node_id node, caf::actor_id id) -> handle {
  if (!node || id == caf::invalid_actor_id)
    return nullptr;
  caf::actor_config cfg;
  return caf::make_actor<wire_proxy, handle>(id, std::move(node), &system(), cfg, this,
                                             peer_being_read);
}

auto wire_broker::learn_handle(const caf::node_id& node, caf::actor_id id) -> handle {
  return learn_handle(peer_being_read, node, id);
}

} // namespace paxtor::net
