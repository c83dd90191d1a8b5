// The part of `wire_broker` that follows a peer from the start of its wire until it is gone.

#include <utility>

#include "libpaxtor/session/wire/wire_rules.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/remoting/wire.hpp"
#include "net/caf/remoting/wire_broker.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

namespace {

/// Sweeps do not pass while this process stands still, so its own pause counts against no peer.
bool outlasts_lease(int sweeps, const linked_member& member) {
  return sweeps * session::sweep_interval > session::peer_patience(member.ttl_us);
}

} // namespace

// -- wires ----------------------------------------------------------------------------------------

void wire_broker::learned_new_node_directly(const caf::node_id& node, bool /*was_indirect*/) {
  const auto peer = route_key(node);
  auto& wire = wires_[peer] = {peer, this_context->hdl};
  if (auto scribe = by_id(wire.connection))
    wire.node = peer_of(&*scribe).value;
  if (const auto hub = links_module::hub_of(system()); hub.find_linked)
    wire.member = hub.find_linked(wire.node).value_or(linked_member{});
  // Messages on the new wire must not overtake those that are still with a relay.
  for (const auto& relay : routes_.on_link_up(peer)) {
    if (auto* by = wire_to(relay)) {
      const auto serial = ++last_serial_;
      send_notice(by, peer, {route_notice::kind::barrier, {{{}, {}, serial}}});
      wire.barriers.on_sent(relay, serial);
    }
  }
  carry_out(no_way_left());
}

void wire_broker::purge_state(const caf::node_id& node) {
  const auto peer = route_key(node);
  if (const auto ended = wires_.extract(peer))
    lost_peers_[peer] = {ended.mapped().node, ended.mapped().member};
  for (auto& [other, wire] : wires_)
    give_up_barrier(wire, peer);
  for (auto& open : flushes_)
    open.probes.on_wire_lost(peer);
  end_flushes();
  invited_.erase(peer);
  routes_.on_link_down(peer);
  carry_out(no_way_left());
  proxies().erase(node);
}

auto wire_broker::wire_to(const std::optional<session::node_key>& peer) -> peer_wire* {
  const auto found = peer ? wires_.find(*peer) : wires_.end();
  // CAF reports the end of a connection a while after it.
  return found != wires_.end() && valid(found->second.connection) ? &found->second : nullptr;
}

std::string wire_broker::name_of_node(const caf::node_id& node) {
  std::string known;
  if (node == this_node())
    known = links_module::hub_of(system()).name;
  else if (const auto wire = wires_.find(route_key(node)); wire != wires_.end())
    known = wire->second.member.name;
  return known.empty() ? to_string(node) : known;
}

void wire_broker::send_held_frames(peer_wire& wire) {
  if (wire.barriers.hold_frames() || wire.held.empty())
    return;
  auto frames = std::exchange(wire.held, {});
  if (!valid(wire.connection))
    return;
  while (!frames.empty())
    append_text(get_buffer(wire.connection), text_view(frames.take_first()));
  flush(wire.connection);
}

void wire_broker::give_up_barrier(peer_wire& wire, const session::node_key& relay) {
  wire.barriers.on_relay_lost(relay);
  send_held_frames(wire);
}

void wire_broker::sweep_peers() {
  for (auto& [peer, wire] : wires_)
    if (wire.barriers.hold_frames() && outlasts_lease(++wire.sweeps_waited, wire.member)) {
      wire.barriers = {};
      send_held_frames(wire);
    }
  if (lost_peers_.empty())
    return;
  const auto hub = links_module::hub_of(system());
  const bool has_stopped = hub.node == 0;
  for (auto next = lost_peers_.begin(); next != lost_peers_.end();) {
    const auto at = next++;
    auto& lost = at->second;
    // A peer that is back has only dead handles, and never releases them. Any of these actors may
    // keep a lock's owner alive. Without an owner, they would only keep the process from ending.
    const bool is_back =
      wires_.contains(at->first) || (hub.find_linked && hub.find_linked(lost.node));
    if (is_back && sent_->has_owners()) {
      lost.sweeps_unlinked = 0;
      if (outlasts_lease(++lost.sweeps_back, lost.member))
        report_stranded(at->first, lost);
    } else if (has_stopped || outlasts_lease(++lost.sweeps_unlinked, lost.member)) {
      for (const auto id : routes_.on_peer_gone(at->first))
        if (id < instance_id_base)
          sent_->note_lost_holder(id, lost.member.name);
      lost_peers_.erase(at);
    }
  }
  carry_out(no_way_left());
}

void wire_broker::report_stranded(const session::node_key& peer, lost_peer& lost) {
  lost.sweeps_back = 0;
  auto stranded = routes_.stranded_by(peer);
  // This broker and CAF's registry each have a reference. Any further one is the program's.
  std::erase_if(stranded, [this](caf::actor_id id) {
    const auto kept = kept_.find({self_, id});
    return id >= instance_id_base || kept == kept_.end() || kept->second.actor->strong_refs > 2;
  });
  for (const auto id : stranded)
    sent_->note_stranded(id, lost.member.name);
  // Nobody can tell whether one of them keeps the handle of a lock owner.
  if (!stranded.empty() && !std::exchange(lost.has_warned, true))
    log(level::warn,
        "a connection was reset, and actors that only the peer could reach stay alive, with any "
        "locks that they or their children hold: to end them, restart the peer or this node",
        {{"peer", lost.member.name}, {"actors", stranded.size()}, {"first", stranded.front()}});
}

// -- probes ---------------------------------------------------------------------------------------

session::route_table::marks wire_broker::send_probes() {
  flush_batches();
  auto awaited = routes_.probe();
  carry_out(no_way_left());
  return awaited;
}

void wire_broker::begin_flush(const flush_order& order) {
  for (const auto& [peer, lost] : std::exchange(lost_peers_, {}))
    routes_.on_peer_gone(peer);
  carry_out(no_way_left());
  flushes_.push_back({order, session::last_probes{send_probes()}});
  end_flushes();
}

void wire_broker::end_flushes() {
  for (const auto& [order, probes] : flushes_)
    if (probes.is_over())
      order.is_confirmed->set_value(!probes.has_loss());
  std::erase_if(flushes_, [](const open_flush& open) { return open.probes.is_over(); });
}

} // namespace paxtor::net
