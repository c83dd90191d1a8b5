#include "libpaxtor/session/wire/route_table.hpp"

#include <algorithm>
#include <iterator>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

/// The mark of a claim whose wire has ended. No probe confirms it.
constexpr auto lost_claim = ~std::uint64_t{0};

void erase_claims(auto& claims, const node_key& node, const auto& is_over) {
  for (auto at = claims.lower_bound({node, 0}); at != claims.end() && at->first.node == node;)
    at = is_over(at->second) ? claims.erase(at) : std::next(at);
}

route_cost one_hop_more(route_cost cost) {
  if (cost.hops < route_cost::unknown_hops)
    ++cost.hops;
  return cost;
}

auto find_way(auto& ways, const node_key& way) {
  return std::ranges::find_if(ways, [&](const auto& offer) { return offer.way == way; });
}

void move_way_to_front(auto& ways, const node_key& way) {
  const auto found = find_way(ways, way);
  std::rotate(ways.begin(), found, std::next(found));
}

} // namespace

// -- ways -----------------------------------------------------------------------------------------

std::optional<node_key> route_table::way_to(const actor_key& actor, bool stays_inside) const {
  if (peers_.contains(actor.node))
    return actor.node;
  const auto known = routes_.find(actor);
  if (known == routes_.end() || known->second.ways.empty()
      || (stays_inside && known->second.cost.is_outside))
    return std::nullopt;
  return known->second.ways.front().way;
}

std::optional<node_key> route_table::way_to_node(const node_key& node) const {
  if (peers_.contains(node))
    return node;
  // The next node then has a cheaper route than any here, so the message does not come back.
  const route* best = nullptr;
  for (auto at = routes_.lower_bound({node, 0}); at != routes_.end() && at->first.node == node;
       ++at)
    if (best == nullptr || at->second.cost < best->cost)
      best = &at->second;
  if (best == nullptr || best->ways.empty() || best->ways.front().way == self_)
    return std::nullopt;
  return best->ways.front().way;
}

std::optional<route_cost> route_table::cost_of(const actor_key& actor) const {
  const auto known = routes_.find(actor);
  return known != routes_.end() ? std::optional{known->second.cost} : std::nullopt;
}

bool route_table::is_relayed(const actor_key& actor) const {
  const auto cost =
    actor.node == self_ || peers_.contains(actor.node) ? std::nullopt : cost_of(actor);
  return cost && !cost->is_outside;
}

std::set<node_key> route_table::on_link_up(const node_key& peer) {
  std::set<node_key> relays;
  if (peer == self_ || !peers_.try_emplace(peer).second)
    return relays;
  for (auto at = routes_.lower_bound({peer, 0}); at != routes_.end() && at->first.node == peer;
       ++at) {
    if (!at->second.cost.is_outside)
      relays.insert(at->second.ways.front().way);
    prefer_direct_way(*at);
  }
  return relays;
}

void route_table::on_link_down(const node_key& peer) {
  if (peers_.erase(peer) == 0)
    return;
  for (auto next = routes_.begin(); next != routes_.end();) {
    const auto known = next++;
    std::erase_if(known->second.ways, [&](const auto& offer) { return offer.way == peer; });
    if (auto& lost = known->second.lost_holders;
        known->second.holders.erase(peer) > 0 && !known->second.cost.is_outside
        && std::ranges::count(lost, peer) == 0 && !canary("LOST_WIRE_FREES_ACTORS"))
      lost.push_back(peer);
    // Open requests learn of a lost wire by the end of its handles (R8), so no relay replaces it.
    if (known->first.node == peer || is_spent(*known))
      forget(known);
  }
  releases_.erase(peer);
  for (auto at = claims_.lower_bound({peer, 0}); at != claims_.end() && at->first.node == peer;
       ++at)
    at->second = lost_claim;
}

std::vector<std::uint64_t> route_table::on_peer_gone(const node_key& peer) {
  erase_claims(claims_, peer, [](std::uint64_t mark) { return mark == lost_claim; });
  std::vector<std::uint64_t> local;
  for (auto next = routes_.begin(); next != routes_.end();) {
    const auto known = next++;
    if (std::erase(known->second.lost_holders, peer) > 0 && known->first.node == self_)
      local.push_back(known->first.id);
    if (is_spent(*known))
      forget(known);
  }
  return local;
}

std::vector<std::uint64_t> route_table::stranded_by(const node_key& peer) const {
  std::vector<std::uint64_t> local;
  for (auto at = routes_.lower_bound({self_, 0}); at != routes_.end() && at->first.node == self_;
       ++at)
    if (at->second.holders.empty() && std::ranges::count(at->second.lost_holders, peer) > 0)
      local.push_back(at->first.id);
  return local;
}

void route_table::on_offer(const node_key& way, const route_offer& offer) {
  if (offer.actor.node == self_ || (way != self_ && !peers_.contains(way)))
    return;
  const auto [known, is_new] = routes_.try_emplace(offer.actor);
  auto& [cost, ways, holders, lost_holders] = known->second;
  const bool is_measured = offer.cost.hops < route_cost::unknown_hops;
  // A way outside yields to any better one. So a handle that has come by wires alone never takes a
  // connection of the program. A way inside stays, because it may be all that keeps the actor.
  if (is_new
      || (is_measured && cost.is_outside && one_hop_more(offer.cost) < cost
          && !canary("OUTSIDE_WAY_STAYS"))) {
    release_ways(*known);
    cost = one_hop_more(offer.cost);
  }
  const bool is_accepted = ways.empty() || (is_measured && offer.cost < cost);
  if (is_accepted || find_way(ways, way) != ways.end())
    add_way(*known, {way, offer.serial});
  else if (offer.serial != 0)
    releases_[way][offer.actor] = offer.serial;
  // A client may have turned to this gateway because its other one has stalled.
  if (is_accepted && cost.is_outside && offer.cost.is_outside && offer.is_sender)
    move_way_to_front(ways, way);
  if (peers_.contains(offer.actor.node))
    prefer_direct_way(*known);
}

void route_table::add_way(entry& known, accepted_offer offer) {
  auto& ways = known.second.ways;
  if (const auto same = find_way(ways, offer.way); same != ways.end()) {
    same->serial = std::max(same->serial, offer.serial);
    return;
  }
  if (offer.serial == 0)
    output_.monitors.emplace_back(offer.way, known.first);
  if (offer.serial == 0 && offer.way == known.first.node && !canary("RELEASE_OVERTAKES_CLAIM")) {
    on_message_sent(offer.way);
    auto& mark = claims_[known.first];
    mark = std::max(mark, last_mark_);
  }
  if (const auto due = releases_.find(offer.way); due != releases_.end())
    if (const auto unsent = due->second.extract(known.first))
      offer.serial = std::max(offer.serial, unsent.mapped());
  ways.push_back(offer);
}

void route_table::prefer_direct_way(entry& known) {
  if (known.second.cost.is_outside) {
    release_ways(known);
    known.second.cost = one_hop_more({});
  }
  add_way(known, {known.first.node, 0});
  move_way_to_front(known.second.ways, known.first.node);
}

void route_table::on_down(const node_key& way, const actor_key& actor, bool is_unreachable) {
  const auto known = routes_.find(actor);
  if (known == routes_.end() || (actor.node == self_ && way != self_))
    return;
  std::erase_if(known->second.ways, [&](const auto& offer) { return offer.way == way; });
  // With a wire, the actor's own node reports its end, behind its last messages.
  if (way == actor.node || known->second.ways.empty()
      || (!is_unreachable && !peers_.contains(actor.node)))
    forget(known);
}

// -- references -----------------------------------------------------------------------------------

auto route_table::find_or_add_local(const actor_key& actor) -> route_map::iterator {
  return actor.node == self_ ? routes_.try_emplace(actor).first : routes_.find(actor);
}

std::optional<route_cost> route_table::on_sent(const node_key& peer, const actor_key& actor,
                                               std::uint64_t serial) {
  if (actor.node == peer)
    return route_cost{};
  const auto known = find_or_add_local(actor);
  if (known == routes_.end())
    return std::nullopt;
  known->second.holders[peer] = serial;
  return known->second.cost;
}

bool route_table::on_monitor(const node_key& peer, const actor_key& actor) {
  const auto known = find_or_add_local(actor);
  // Two nodes must not wait for each other's report.
  if (known == routes_.end() || way_to(actor, false) == peer)
    return false;
  known->second.holders.try_emplace(peer, 0);
  return true;
}

void route_table::on_release(const node_key& peer, const actor_key& actor, std::uint64_t serial) {
  const auto known = routes_.find(actor);
  if (known == routes_.end())
    return;
  auto& holders = known->second.holders;
  // The release may have crossed a later copy of the handle, which gets its own.
  if (const auto held = holders.find(peer);
      held != holders.end() && (held->second <= serial || canary("RELEASE_IGNORES_SERIAL")))
    holders.erase(held);
  if (is_spent(*known))
    forget(known);
}

bool route_table::is_held(const actor_key& actor) const {
  const auto known = routes_.find(actor);
  return known != routes_.end() && known->second.is_held();
}

void route_table::on_unused(const actor_key& actor) {
  if (const auto known = routes_.find(actor); known != routes_.end())
    forget(known);
}

void route_table::release_ways(entry& known) {
  for (const auto& offer : std::exchange(known.second.ways, {}))
    releases_[offer.way][known.first] = offer.serial;
}

bool route_table::is_spent(const entry& known) const {
  return known.first.node == self_ ? !known.second.is_held() : known.second.ways.empty();
}

void route_table::forget(route_map::iterator known) {
  release_ways(*known);
  for (const auto& [peer, serial] : known->second.holders)
    output_.downs.emplace_back(peer, known->first);
  output_.forgotten.push_back(known->first);
  routes_.erase(known);
}

auto route_table::take_releases() -> releases {
  releases due;
  for (auto& [way, serials] : releases_)
    for (auto next = serials.begin(); next != serials.end();)
      if (const auto at = next++; at->first.node == way || !claims_.contains(at->first))
        due[way].insert(serials.extract(at));
  std::erase_if(releases_, [](const auto& waiting) { return waiting.second.empty(); });
  return due;
}

// -- probes ---------------------------------------------------------------------------------------

void route_table::on_message_sent(const node_key& peer) {
  if (const auto wire = peers_.find(peer); wire != peers_.end())
    wire->second.sent = ++last_mark_;
}

auto route_table::probe() -> marks {
  marks open;
  for (auto& [peer, wire] : peers_) {
    if (wire.probed < wire.sent)
      output_.probes[peer] = wire.probed = wire.sent;
    if (wire.confirmed < wire.sent)
      open[peer] = wire.sent;
  }
  return open;
}

void route_table::on_confirmed(const node_key& peer, std::uint64_t mark) {
  const auto wire = peers_.find(peer);
  if (wire == peers_.end() || mark > wire->second.probed)
    return;
  wire->second.confirmed = mark;
  erase_claims(claims_, peer, [mark](std::uint64_t claim) { return claim <= mark; });
}

} // namespace paxtor::session
