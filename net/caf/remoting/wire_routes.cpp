// The part of `wire_broker` that drives its `route_table`.

#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/exit_reason.hpp>

#include "libpaxtor/base/codec.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/wire_broker.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

using session::actor_key;
using session::node_key;

constexpr std::size_t max_releases_per_notice = 4096;
/// Further unverified messages are refused at once.
constexpr std::size_t max_unverified_bytes = std::size_t{1} << 20U;

frame_header notice_header() {
  return {frame_kind::routed_message, 0, 0, 0, caf::invalid_actor_id, notice_receiver};
}

} // namespace

const caf::error& wire_broker::no_way_left() {
  // Never destroyed, because a program's actor system may be a global.
  static const auto& reason = *new caf::error{caf::exit_reason::remote_link_unreachable};
  return reason;
}

// -- sending --------------------------------------------------------------------------------------

auto wire_broker::hop_to(const actor_key& actor, bool stays_inside) -> next_hop {
  const auto way = routes_.way_to(actor, stays_inside);
  if (way != self_)
    return {wire_to(way)};
  const auto kept = kept_.find(actor);
  return {nullptr, kept != kept_.end() ? kept->second.actor : nullptr};
}

auto wire_broker::hop_to_node(const caf::node_id& node) -> next_hop {
  return {wire_to(routes_.way_to_node(route_key(node)))};
}

auto wire_broker::hop_for_transit(const frame_header& header, const frame_ends& ends) -> next_hop {
  const actor_key receiver{route_key(ends.goal), header.dest_actor};
  const auto peer = route_key(ends.hop);
  const auto* from = wire_to(peer);
  auto hop = hop_to(receiver, header.has(frame_flag::stays_inside));
  if (hop.wire == nullptr && !hop.borrowed
      && (header.dest_actor == notice_receiver || header.has(frame_header::named_receiver_flag)))
    hop = hop_to_node(ends.goal);
  if (hop.wire == nullptr || hop.wire != from)
    return hop;
  if (receiver.node != peer) {
    routes_.on_down(peer, receiver, true);
    carry_out(no_way_left());
  }
  return {};
}

bool wire_broker::is_outside(const handle& actor) const {
  if (!actor || actor->node() == this_node())
    return false;
  const auto* proxy = wire_proxy::of(actor);
  if (proxy == nullptr || proxy->is_inside())
    return false;
  const auto cost = routes_.cost_of(route_key(*actor));
  return cost && cost->is_outside;
}

void wire_broker::pass_handle(const handle& actor, bool is_sender, passed_handles& handles) {
  if (!actor)
    return;
  auto passed = actor;
  if (actor->node() != this_node()) {
    if (wire_proxy::of(actor) == nullptr)
      passed = borrow(actor, is_sender);
  } else if (!kept_.contains({self_, actor->id()})) {
    local_actors_.add(actor);
  }
  if (passed)
    handles.push_back({std::move(passed), is_sender});
}

void wire_broker::pass_handles(const caf::message& content, const written_handles& written,
                               passed_handles& handles) {
  bool has_ended_actor = false;
  for (const auto& [end, node, id] : written) {
    note_progress();
    auto actor = node == this_node() ? local_actors_.find(id) : proxies().get(node, id);
    // A handle that has lost its wire must not come to life on a connection of the program.
    if (node != this_node() && !cut_off_.contains({route_key(node), id}))
      if (auto lent = borrow(proxy_of_other(node, id), false))
        actor = std::move(lent);
    if (actor)
      handles.push_back({std::move(actor)});
    else if (id != caf::invalid_actor_id && node == this_node())
      has_ended_actor = true;
  }
  if (has_ended_actor)
    drop_elsewhere(nullptr, content);
}

auto wire_broker::borrow(const handle& proxy, bool is_sender) -> handle {
  if (!proxy || has_ended(proxy.get()))
    return nullptr;
  const auto actor = route_key(*proxy);
  // The client has connected again, and the end of its former proxy is still in the mailbox.
  if (const auto former = kept_.find(actor); former != kept_.end() && former->second.actor != proxy)
    on_down({former->second.actor->address(), no_way_left()});
  keep(proxy);
  const auto hops =
    other_is_connected_to(proxy->node()) ? std::uint8_t{0} : session::route_cost::unknown_hops;
  return accept_offer(self_, {actor, {true, hops}, ++last_serial_, is_sender});
}

std::vector<session::route_offer> wire_broker::make_offers(const peer_wire& wire,
                                                           const passed_handles& handles) {
  const auto serial = ++last_serial_;
  std::vector<session::route_offer> offers;
  for (const auto& [actor, is_sender] : handles) {
    note_progress();
    const auto key = route_key(*actor);
    if (key.node == self_)
      keep(actor);
    else if (has_ended(actor.get()))
      continue;
    if (const auto cost = routes_.on_sent(wire.peer, key, serial))
      offers.push_back({key, *cost, serial, is_sender});
  }
  return offers;
}

void wire_broker::append_frame(const node_key& peer, frame_header header, std::string_view payload,
                               const passed_handles& handles) {
  auto* wire = wire_to(peer);
  if (wire == nullptr)
    return;
  if (header.operation == frame_kind::direct_message
      || (header.operation == frame_kind::routed_message && header.dest_actor != notice_receiver))
    routes_.on_message_sent(peer);
  const auto appendix = write_offers(make_offers(*wire, handles), header);
  header.payload_len = static_cast<std::uint32_t>(payload.size() + appendix.size());
  auto& buffer =
    wire->barriers.hold_frames() ? wire->held.open_chunk() : get_buffer(wire->connection);
  caf::binary_serializer sink{system(), buffer};
  (void)inspects(sink, header);
  append_text(buffer, payload);
  append_text(buffer, text_view(appendix));
}

void wire_broker::send_frame(peer_wire* wire, const frame_header& header, std::string_view payload,
                             const passed_handles& handles) {
  if (wire == nullptr)
    return;
  flush_batches();
  append_frame(wire->peer, header, payload, handles);
  flush(wire->connection);
}

// -- offers ---------------------------------------------------------------------------------------

auto wire_broker::take_offers(const peer_wire& wire, byte_buffer& payload) -> passed_handles {
  auto& header = this_context->hdr;
  passed_handles handles;
  if (header.has(frame_flag::offers)) {
    for (const auto& offer : read_offers(header, payload))
      if (auto actor = offer.actor.node == self_ ? local_actors_.find(offer.actor.id)
                                                 : accept_offer(wire.peer, offer))
        handles.push_back({std::move(actor), offer.is_sender});
  }
  return handles;
}

auto wire_broker::accept_offer(const node_key& way, const session::route_offer& offer) -> handle {
  note_progress();
  if (offer.actor.id == caf::invalid_actor_id || offer.actor.node == node_key{})
    return nullptr;
  routes_.on_offer(way, offer);
  const auto cost = routes_.cost_of(offer.actor);
  if (!cost)
    return nullptr;
  auto proxy = proxies().get_or_put(caf_node(offer.actor.node), offer.actor.id);
  if (!cost->is_outside)
    static_cast<wire_proxy*>(proxy->get())->set_inside();
  // A host keeps its fronts anyway, and there may be a million.
  if ((offer.actor.id & front_id_mark) == 0)
    idle_proxies_.add(offer.actor);
  carry_out(no_way_left());
  return proxy;
}

auto wire_broker::learn_handle(const node_key& peer, const caf::node_id& node, caf::actor_id id)
  -> handle {
  if (id == caf::invalid_actor_id)
    return nullptr;
  const actor_key actor{route_key(node), id};
  if (actor.node == self_)
    return local_actors_.find(id);
  if (routes_.cost_of(actor))
    return proxies().get(node, id);
  if (wires_.contains(actor.node))
    return accept_offer(actor.node, {actor, {}});
  // The peer does not say how it reaches that node. If it can be a member, it counts as one.
  return accept_offer(peer, {actor, {!has_paxtor(actor.node), session::route_cost::unknown_hops}});
}

void wire_broker::keep(const handle& actor) {
  if (kept_.try_emplace(route_key(*actor), kept_actor{actor}).second)
    monitor(caf::actor_cast<caf::actor>(actor));
}

void wire_broker::stop_keeping(const actor_key& actor) {
  const auto kept = kept_.extract(actor);
  if (kept && actor.node == self_)
    drop_elsewhere(kept.mapped().actor);
  if (!kept || has_ended(kept.mapped().actor.get()))
    return;
  demonitor(kept.mapped().actor->address());
  // The next sweep then looks whether anything else keeps it.
  if (actor.node == self_)
    sent_actors::claim(system(), actor.id);
}

void wire_broker::on_lent(caf::actor_id id) {
  const auto kept = kept_.find({self_, id});
  if (kept == kept_.end() || is_own_actor(kept->second.actor))
    return;
  // The client uses any route that it has to this node: another gateway, or the program's port.
  kept->second.is_lent = true;
  local_actors_.reveal(kept->second.actor);
  deliver_unverified(true, [id](const unverified_frame& frame) { return frame.receiver == id; });
}

void wire_broker::verify(caf::actor_id id, std::size_t bytes, std::function<void(bool)> deliver) {
  const auto kept = kept_.find({self_, id});
  if (kept == kept_.end() || kept->second.is_lent || unverified_bytes_ > max_unverified_bytes)
    return deliver(kept != kept_.end() && kept->second.is_lent);
  unverified_bytes_ += bytes;
  unverified_.push_back({id, bytes, std::move(deliver)});
}

void wire_broker::deliver_unverified(bool is_lent,
                                     const std::function<bool(unverified_frame&)>& is_due) {
  for (auto& frame : std::exchange(unverified_, {})) {
    if (!is_due(frame)) {
      unverified_.push_back(std::move(frame));
      continue;
    }
    unverified_bytes_ -= frame.bytes;
    frame.deliver(is_lent);
  }
}

// -- monitors -------------------------------------------------------------------------------------

void wire_broker::on_monitor(const frame_ends& ends, caf::actor_id id) {
  const auto asker = route_key(ends.hop);
  const actor_key key{route_key(ends.goal), id};
  // By no peer: an actor of a third node counts only if its way is known.
  const auto actor = learn_handle(node_key{}, ends.goal, id);
  if (!actor || !routes_.on_monitor(asker, key))
    send_down(asker, key,
              key.node == self_ ? caf::error{caf::exit_reason::unknown} : no_way_left());
  else if (key.node == self_)
    keep(actor);
}

void wire_broker::on_down(const caf::down_msg& down) {
  flush_batches();
  const actor_key actor{route_key(down.source.node()), down.source.id()};
  if (actor.node == self_)
    drop_elsewhere(caf::actor_cast<handle>(down.source));
  const auto kept = kept_.find(actor);
  if (kept == kept_.end() || kept->second.actor->address() != down.source)
    return;
  kept_.erase(kept);
  routes_.on_down(self_, actor, down.reason == no_way_left());
  carry_out(down.reason);
}

void wire_broker::on_remote_down(const frame_ends& ends, caf::actor_id id,
                                 const caf::error& reason) {
  const auto way = route_key(ends.hop);
  if ((id & probe_id_mark) != 0 && ends.hop == ends.origin) {
    routes_.on_confirmed(way, id ^ probe_id_mark);
    for (auto& open : flushes_)
      open.probes.on_confirmed(way, id ^ probe_id_mark);
    end_flushes();
  }
  const bool is_unreachable = reason == no_way_left();
  if (auto* direct = is_unreachable ? wire_to(route_key(ends.origin)) : nullptr)
    give_up_barrier(*direct, way);
  routes_.on_down(way, {route_key(ends.origin), id}, is_unreachable);
  carry_out(reason);
}

void wire_broker::send_down(const node_key& peer, const actor_key& actor,
                            const caf::error& reason) {
  if (actor.id == caf::invalid_actor_id)
    return;
  const auto bytes_with = [&](const caf::error& sent) {
    return bytes_of(caf_node(actor.node), caf_node(peer), sent);
  };
  auto payload = bytes_with(writable(reason));
  if (payload.empty())
    payload = bytes_with(caf::exit_reason::unknown);
  send_frame(wire_to(peer), {frame_kind::down_message, 0, 0, 0, actor.id, 0}, text_view(payload));
}

void wire_broker::carry_out(const caf::error& reason) {
  auto output = routes_.take_output();
  for (const auto& [peer, mark] : output.probes)
    output.monitors.emplace_back(peer, actor_key{peer, mark | probe_id_mark});
  for (const auto& [peer, actor] : output.monitors)
    send_frame(wire_to(peer), {frame_kind::monitor_message, 0, 0, 0, 0, actor.id},
               text_view(bytes_of(this_node(), caf_node(actor.node))));
  for (const auto& [peer, actor] : output.downs)
    send_down(peer, actor, reason);
  for (const auto& actor : output.forgotten) {
    note_progress();
    stop_keeping(actor);
    if (actor.node == self_)
      continue;
    const auto node = caf_node(actor.node);
    const auto ending = proxies().get(node, actor.id);
    if (auto* proxy = wire_proxy::of(ending)) {
      proxy->end_stand_in();
      if (proxy->is_inside() && (actor.id & front_id_mark) == 0 && reason == no_way_left())
        cut_off_.add(ending);
    }
    idle_proxies_.erase(actor);
    proxies().erase(node, actor.id, reason);
  }
}

// -- notices --------------------------------------------------------------------------------------

byte_buffer wire_broker::notice_bytes(const node_key& goal, const route_notice& notice) {
  auto payload = bytes_of(this_node(), caf_node(goal));
  append_text(payload, encode(notice));
  return payload;
}

void wire_broker::send_notice(peer_wire* wire, const node_key& goal, const route_notice& notice) {
  if (wire != nullptr)
    send_frame(wire, notice_header(), text_view(notice_bytes(goal, notice)));
}

void wire_broker::on_notice(const frame_ends& ends, std::string_view bytes) {
  route_notice notice;
  if (!decode(bytes, notice))
    return;
  const auto origin = route_key(ends.origin);
  auto* const direct = wire_to(origin);
  switch (notice.type) {
    case route_notice::kind::release:
      for (const auto& offer : notice.offers)
        routes_.on_release(route_key(ends.hop), offer.actor, offer.serial);
      return carry_out(no_way_left());
    case route_notice::kind::invitation:
      if (const auto hub = links_module::hub_of(system()); direct == nullptr && hub.link_to) {
        if (!notice.endpoint.empty())
          hub.link_to(notice.node, notice.endpoint);
        else if (!hub.endpoint.empty())
          send_notice(wire_to(route_key(ends.hop)), origin,
                      {notice.type, {}, hub.node, hub.endpoint});
      }
      return;
    case route_notice::kind::barrier:
      // It passes the held frames, because both ends of a new wire may wait.
      if (const auto* back = direct != nullptr ? direct : wire_to(route_key(ends.hop)))
        write_frame(back->connection, notice_header(),
                    notice_bytes(origin, {route_notice::kind::barrier_ack, notice.offers}));
      return;
    case route_notice::kind::barrier_ack:
      if (direct != nullptr && !notice.offers.empty()) {
        direct->barriers.on_arrived(notice.offers.front().serial);
        send_held_frames(*direct);
      }
      return;
    case route_notice::kind::lent:
      for (const auto& offer : notice.offers)
        on_lent(offer.actor.id);
      return;
  }
}

void wire_broker::invite(const node_key& node) {
  if (!invited_.insert(node).second)
    return;
  const auto hub = links_module::hub_of(system());
  send_notice(wire_to(routes_.way_to_node(node)), node,
              {route_notice::kind::invitation, {}, hub.node, hub.endpoint});
}

// -- sweeps ---------------------------------------------------------------------------------------

void wire_broker::sweep() {
  is_sweep_due_ = false;
  send_probes();
  sweep_peers();
  deliver_unverified(false, [](unverified_frame& frame) {
    return ++frame.sweeps_waited > lent_notice_timeout / session::sweep_interval;
  });
  sweep_proxies();
  send_releases();
  std::erase_if(invited_, [this](const node_key& node) {
    return proxies().count_proxies(caf_node(node)) == 0;
  });
  sent_->sweep(system());
}

void wire_broker::sweep_proxies() {
  using session::handle_use;
  std::set<node_key> relayed;
  std::unique_lock guard{bridge_mutex()};
  const auto unused = idle_proxies_.sweep([&](const actor_key& actor) {
    note_progress();
    const auto proxy = proxies().get(caf_node(actor.node), actor.id);
    if (!proxy)
      return handle_use::gone;
    if (static_cast<wire_proxy*>(proxy->get())->is_unused())
      return routes_.is_held(actor) ? handle_use::busy : handle_use::idle;
    if (routes_.is_relayed(actor))
      relayed.insert(actor.node);
    return handle_use::busy;
  });
  for (const auto& actor : unused) {
    proxies().erase(caf_node(actor.node), actor.id);
    routes_.on_unused(actor);
  }
  carry_out(no_way_left());
  guard.unlock();
  // A handle that is kept should outlive the node that has passed it on.
  for (const auto& node : relayed)
    invite(node);
}

void wire_broker::send_releases() {
  for (const auto& [way, serials] : routes_.take_releases()) {
    route_notice notice{route_notice::kind::release};
    for (const auto& [actor, serial] : serials) {
      if (way == self_)
        stop_keeping(actor);
      else
        notice.offers.push_back({actor, {}, serial});
      if (notice.offers.size() == max_releases_per_notice)
        send_notice(wire_to(way), way, std::exchange(notice, {notice.type}));
    }
    if (!notice.offers.empty())
      send_notice(wire_to(way), way, notice);
  }
}

} // namespace paxtor::net
