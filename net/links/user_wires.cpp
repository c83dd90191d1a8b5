#include "net/links/user_wires.hpp"

#include <algorithm>
#include <random>
#include <set>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/session/voter/reader_rights.hpp"
#include "libpaxtor/session/wire/wire_rules.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/wire_flush.hpp"
#include "net/links/hello.hpp"
#include "net/links/hub.hpp"

namespace paxtor::net {

user_wires::user_wires(caf::event_based_actor* self, caf::actor broker,
                       std::shared_ptr<peer_table> peers, std::shared_ptr<wire_table> table,
                       services hub)
    : self_(self),
      broker_(std::move(broker)),
      peers_(std::move(peers)),
      table_(std::move(table)),
      hub_(std::move(hub)),
      random_(std::random_device{}()) {}

bool user_wires::is_up(node_id who) const {
  const auto known = ways_.find(who);
  return known != ways_.end() && known->second.hub != nullptr;
}

void user_wires::settle(way& one, const std::string& problem) {
  for (auto& who : std::exchange(one.asked, {}))
    who.deliver(problem);
}

void user_wires::want(node_id who, const endpoint& where, const caf::response_promise& asked) {
  auto& one = ways_[who];
  one.where = where;
  if (asked.pending()) {
    one.asked.push_back(asked);
    one.wanted = true;
  }
  if (one.hub)
    return settle(one, {});
  // The other node would not take the connection.
  if (peers_->is_reader())
    return settle(one, std::string{session::readers_refusal});
  if (const auto peer = peers_->find(who))
    if (const auto why = caf_mismatch(peers_->self(), peer->hello); !why.empty())
      return settle(one, why);
  if (std::exchange(one.busy, true))
    return;
  one.tries = 0;
  // A secret: not of the generator.
  std::random_device random;
  one.ticket = (std::uint64_t{random()} << 32) | random();
  // Only the first attempt counts: if that fails, the call of the peer may be the only way.
  table_->set_calling(who, true);
  dial(who, one);
}

void user_wires::dial(node_id who, way& one) {
  if (const auto peer = peers_->find(who); peer && peer->link)
    peer->link->send(mailbox::users, words_of({}, one.ticket));
  hub_.dial(who, one.ticket, one.where);
}

void user_wires::on_dial_failed(node_id who, const std::string& why) {
  fail(who, 0, why);
}

void user_wires::on_dialed(node_id who, scribe_ptr scribe, std::uint64_t wire) {
  const auto known = ways_.find(who);
  if (known == ways_.end() || known->second.hub)
    return table_->cut(wire);
  self_
    ->request(broker_, hello_timeout, caf::connect_atom_v, std::move(scribe),
              known->second.where.port)
    .then([this, who, wire](const caf::node_id&, const caf::strong_actor_ptr& hub,
                            const std::set<std::string>&) { joined(who, wire, hub); },
          [this, who, wire](const caf::error& problem) {
            fail(who, wire, "no answer: " + describe(problem));
          });
}

void user_wires::joined(node_id who, std::uint64_t wire, const caf::strong_actor_ptr& hub) {
  if (!hub)
    return fail(who, wire, "it hosts no singletons");
  self_
    ->request(caf::actor_cast<caf::actor>(hub), patience_with(who), host_atom::value,
              ways_[who].ticket, peers_->own().host)
    .then(
      [this, who, wire, hub](const caf::strong_actor_ptr& host) {
        if (!on_told(who, hub, host))
          fail(who, wire, "it is no longer connected");
      },
      [this, who, wire](const caf::error& problem) {
        fail(who, wire, "no answer: " + describe(problem));
      });
}

void user_wires::fail(node_id who, std::uint64_t wire, const std::string& why) {
  const auto known = ways_.find(who);
  // The other node may have been faster.
  if (known == ways_.end() || known->second.hub)
    return;
  table_->cut(wire);
  auto& one = known->second;
  // It may be behind a wall, or say a wrong address. But it has reached this node. If it has asked
  // for this connection itself, it would only ask again.
  if (const auto peer = peers_->find(who); one.wanted && peer && peer->link)
    peer->link->send(mailbox::users, {});
  if (++one.tries < max_tries) {
    const auto most = static_cast<std::uint64_t>(first_wait.count()) << one.tries;
    self_->delayed_send(self_, std::chrono::milliseconds{random_.between(most / 2, most)},
                        users_again_atom::value, who.value);
    return;
  }
  one.busy = false;
  one.wanted = false;
  settle(one, to_string(one.where) + ": " + why);
}

void user_wires::again(node_id who) {
  if (const auto known = ways_.find(who);
      known != ways_.end() && known->second.busy && !known->second.hub)
    dial(who, known->second);
}

bool user_wires::on_told(node_id who, const caf::strong_actor_ptr& hub,
                         const caf::strong_actor_ptr& host) {
  const auto peer = peers_->find(who);
  if (!hub || (host && host->node() != hub->node()) || !peer)
    return false;
  auto& one = ways_[who];
  if (one.hub != hub) {
    if (one.hub)
      self_->demonitor(one.hub->address());
    self_->monitor(caf::actor_cast<caf::actor>(hub));
  }
  one.hub = hub;
  one.host = host;
  one.busy = false;
  peers_->set_host(who, host);
  // Whoever asked looks into the peers.
  settle(one, {});
  hub_.up(who);
  return true;
}

bool user_wires::on_down(const caf::actor_addr& hub) {
  const auto known = std::find_if(ways_.begin(), ways_.end(), [&hub](const auto& entry) {
    return entry.second.hub && entry.second.hub->address() == hub;
  });
  if (known == ways_.end())
    return false;
  const auto who = known->first;
  settle(known->second, "the connection was lost");
  ways_.erase(known);
  peers_->set_host(who, nullptr);
  hub_.lost(who);
  return true;
}

std::chrono::milliseconds user_wires::patience_with(node_id who) const {
  const auto peer = peers_->find(who);
  return hello_timeout
         + session::peer_patience(std::max(peer ? peer->hello.ttl_us : 0, peers_->self().ttl_us));
}

void user_wires::spare(const session::hello_frame& peer, clock::time_point last_heard) {
  if (is_up(peer.node))
    ways_[peer.node].spared = {clock::now(), last_heard, session::peer_patience(peer.ttl_us)};
}

bool user_wires::is_spared(node_id who) const {
  const auto known = ways_.find(who);
  return known != ways_.end() && known->second.spared;
}

void user_wires::on_linked(node_id who) {
  if (!is_spared(who))
    return;
  auto& kept = ways_[who];
  kept.spared->since = clock::now();
  peers_->set_host(who, kept.host);
}

void user_wires::judge_spared(clock::time_point now, clock::time_point awake_since) {
  for (auto& [who, kept] : ways_) {
    if (!kept.spared)
      continue;
    const auto& [link_ended, since, patience] = *kept.spared;
    const auto verdict = session::judge(
      session::spared_wire{.is_linked = peers_->find(who).has_value(),
                           .was_heard = table_->has_heard(who, link_ended),
                           .is_overdue = now - std::max(since, awake_since) > patience});
    switch (verdict) {
      case session::wire_verdict::keep:
        kept.spared.reset();
        break;
      case session::wire_verdict::cut:
        table_->cut(who); // `on_down` follows.
        break;
      case session::wire_verdict::wait:
        // Each time, because the kernel's clock is too coarse for one quick answer.
        if (peers_->find(who))
          caf::anon_send(broker_, probe_wire_atom::value, kept.hub);
        break;
    }
  }
}

void user_wires::cut_spared() {
  for (const auto& [who, kept] : ways_)
    if (kept.spared)
      table_->cut(who);
}

void user_wires::cut(node_id who) {
  table_->cut(who);
  const auto known = ways_.find(who);
  if (known == ways_.end())
    return;
  if (known->second.hub)
    self_->demonitor(known->second.hub->address());
  settle(known->second, "the link was lost");
  ways_.erase(known);
}

void user_wires::clear() {
  for (auto& [who, one] : ways_)
    if (one.hub)
      self_->demonitor(one.hub->address());
  ways_.clear();
  broker_ = nullptr;
}

} // namespace paxtor::net
