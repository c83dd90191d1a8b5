#include "net/links/peer_table.hpp"

#include <algorithm>
#include <utility>

#include <caf/actor_control_block.hpp>

#include "net/caf/runtime/types.hpp"
#include "net/links/hello.hpp"
#include "net/links/hub.hpp"

namespace paxtor::net {

namespace {

mailbox box_of(paxos::role role) {
  switch (role) {
    case paxos::role::acceptor:
      return mailbox::acceptor;
    case paxos::role::proposer:
      return mailbox::proposer;
    case paxos::role::learner:
      return mailbox::learner;
  }
  return mailbox::none;
}

} // namespace

caf::message peer_table::wrap(std::string bytes) {
  return caf::make_message(frame_atom::value, std::move(bytes));
}

const peer* peer_table::lookup(node_id node) const {
  if (node.valid() && node == self_.hello.node)
    return &self_;
  auto i = nodes_.find(node);
  return i != nodes_.end() ? &i->second : nullptr;
}

const peer* peer_table::lookup(voter_id voter) const {
  if (voter.valid() && voter == self_.hello.voter)
    return &self_;
  auto i = voters_.find(voter);
  return i != voters_.end() ? lookup(i->second) : nullptr;
}

std::uint8_t peer_table::version_for(const std::vector<voter_id>& all) const {
  auto result = session::own_versions().max;
  std::lock_guard guard{mutex_};
  for (const auto voter : all)
    if (auto who = lookup(voter))
      result = std::min(result, session::version_for(who->hello.versions));
  return result;
}

std::uint8_t peer_table::version_for(voter_id voter) const {
  std::lock_guard guard{mutex_};
  auto who = lookup(voter);
  return who != nullptr ? session::version_for(who->hello.versions) : session::own_versions().min;
}

std::uint8_t peer_table::version_for(node_id node) const {
  std::lock_guard guard{mutex_};
  auto who = lookup(node);
  return who != nullptr ? session::version_for(who->hello.versions) : session::own_versions().min;
}

auto peer_table::way_to(const peer* who, mailbox to) const -> way {
  if (who == nullptr)
    return {};
  return who == &self_ ? way{own_[to], nullptr, to} : way{nullptr, who->link, to};
}

template <class Find>
bool peer_table::send(Find way_there, const caf::message& wrapped, leaves when) const {
  way how;
  {
    std::lock_guard guard{mutex_};
    how = way_there();
  }
  if (how.own) {
    // Without a sender: nobody answers a frame.
    how.own->enqueue(make_element(nullptr, caf::make_message_id(), wrapped), nullptr);
    return true;
  }
  if (how.link) {
    const auto& bytes = wrapped.get_as<std::string>(1);
    if (how.link->send(how.to, bytes, when)) {
      numbers_.net.sent.add(how.to, bytes.size());
      return true;
    }
  }
  std::lock_guard guard{mutex_};
  ++dropped_;
  return false;
}

bool peer_table::deliver(mailbox to, const caf::message& wrapped) const {
  return send([&] { return way{own_[to], nullptr, to}; }, wrapped);
}

bool peer_table::to_voter(voter_id to, paxos::role role, const caf::message& wrapped) const {
  return send([&] { return way_to(lookup(to), box_of(role)); }, wrapped);
}

bool peer_table::to_hub(node_id to, const caf::message& wrapped) const {
  return send([&] { return way_to(lookup(to), mailbox::hub); }, wrapped);
}

peer_table::way peer_table::linked_way(node_id to) const {
  if (const auto* who = lookup(to))
    return way_to(who, mailbox::agent);
  const auto guardian = guardians_.find(to);
  return {nullptr, guardian != guardians_.end() ? guardian->second : nullptr, mailbox::agent};
}

bool peer_table::to_node(node_id to, const caf::message& wrapped, leaves when) const {
  return send(
    [&] {
      auto how = linked_way(to);
      if (!how.own && !how.link)
        if (auto route = routes_.find(to); route != routes_.end())
          how = way_to(lookup(route->second), mailbox::hub);
      return how;
    },
    wrapped, when);
}

bool peer_table::to_linked(node_id to, const caf::message& wrapped) const {
  return send([&] { return linked_way(to); }, wrapped);
}

void peer_table::note_route(node_id node, voter_id relay) {
  std::lock_guard guard{mutex_};
  if (!relay.valid() || guardians_.count(node) != 0 || nodes_.count(node) != 0) {
    routes_.erase(node);
    return;
  }
  // Most are of nodes that have gone. The others come again with the next renewals.
  if (routes_.size() >= max_routes && routes_.count(node) == 0)
    routes_.clear();
  routes_[node] = relay;
}

session::certificate_identity peer_table::identity_of(node_id node) const {
  std::lock_guard guard{mutex_};
  const auto* who = lookup(node);
  if (who == &self_)
    return {operator_in(certificate_.names, self_.hello.cluster_name), certificate_.subject};
  if (who == nullptr || !who->link)
    return {};
  const auto& names = who->link->names();
  return {names ? operator_in(*names, self_.hello.cluster_name) : "", who->link->subject()};
}

bool peer_table::is_reader() const {
  std::lock_guard guard{mutex_};
  return net::is_reader(certificate_.names);
}

std::string peer_table::refused_renewal() const {
  std::lock_guard guard{mutex_};
  return certificate_.refused;
}

revoked_set peer_table::revoked() const {
  std::lock_guard guard{mutex_};
  return certificate_.revoked;
}

void peer_table::set_certificate(certificate_state own) {
  numbers_.net.certificate_ends.set(own.ends.time_since_epoch().count());
  std::lock_guard guard{mutex_};
  certificate_ = std::move(own);
}

void peer_table::guardian_linked(node_id id, connection_ptr who) {
  std::lock_guard guard{mutex_};
  routes_.erase(id);
  guardians_[id] = std::move(who);
}

void peer_table::guardian_unlinked(node_id id, const connection_ptr& who) {
  std::lock_guard guard{mutex_};
  if (auto known = guardians_.find(id); known != guardians_.end() && known->second == who)
    guardians_.erase(known);
}

std::optional<peer> peer_table::find(node_id node) const {
  std::lock_guard guard{mutex_};
  auto who = lookup(node);
  return who != nullptr ? std::optional<peer>{*who} : std::nullopt;
}

caf::strong_actor_ptr peer_table::host_of(node_id node) const {
  std::lock_guard guard{mutex_};
  const auto* found = lookup(node);
  return found != nullptr ? found->host : nullptr;
}

std::optional<peer> peer_table::find(voter_id voter) const {
  std::lock_guard guard{mutex_};
  auto who = lookup(voter);
  return who != nullptr ? std::optional<peer>{*who} : std::nullopt;
}

std::vector<peer> peer_table::all() const {
  std::lock_guard guard{mutex_};
  std::vector<peer> result;
  result.reserve(nodes_.size());
  for (const auto& [node, who] : nodes_)
    result.push_back(who);
  return result;
}

std::vector<std::string> peer_table::member_secrets() const {
  std::lock_guard guard{mutex_};
  std::vector<std::string> result;
  const auto add = [&result](const peer* who) {
    if (who != nullptr && !who->hello.member_secret.empty())
      result.push_back(who->hello.member_secret);
  };
  add(&self_);
  for (const auto& [voter, node] : voters_)
    add(lookup(node));
  return result;
}

session::hello_frame peer_table::self() const {
  std::lock_guard guard{mutex_};
  return self_.hello;
}

mailboxes peer_table::own() const {
  std::lock_guard guard{mutex_};
  return own_;
}

peer_table::load peer_table::current_load() const {
  std::vector<connection_ptr> links;
  {
    std::lock_guard guard{mutex_};
    for (const auto& [node, who] : nodes_)
      links.push_back(who.link);
  }
  load result{links.size(), 0};
  for (const auto& one : links)
    result.unsent_bytes += one ? one->unsent() : 0;
  return result;
}

std::uint64_t peer_table::dropped() const {
  std::lock_guard guard{mutex_};
  return dropped_;
}

void peer_table::set_self(session::hello_frame hello, mailboxes own) {
  std::lock_guard guard{mutex_};
  self_ = {std::move(hello), nullptr, own.host};
  own_ = std::move(own);
}

void peer_table::set_host(node_id node, caf::strong_actor_ptr host) {
  std::lock_guard guard{mutex_};
  if (const auto i = nodes_.find(node); i != nodes_.end())
    i->second.host = std::move(host);
}

void peer_table::linked(peer who) {
  std::lock_guard guard{mutex_};
  auto node = who.hello.node;
  // A node whose voter id changed in its hello (it is no voter after all) leaves no trace of the
  // old one.
  std::erase_if(voters_, [node](const auto& entry) { return entry.second == node; });
  if (who.hello.voter.valid())
    voters_[who.hello.voter] = node;
  routes_.erase(node);
  if (nodes_.count(node) == 0)
    numbers_.net.links_made.add();
  auto& known = nodes_[node];
  if (!who.host)
    who.host = std::move(known.host);
  known = std::move(who);
}

void peer_table::unlinked(node_id node) {
  std::lock_guard guard{mutex_};
  auto i = nodes_.find(node);
  if (i == nodes_.end())
    return;
  auto voter = i->second.hello.voter;
  if (auto j = voters_.find(voter); j != voters_.end() && j->second == node) {
    voters_.erase(j);
    std::erase_if(routes_, [voter](const auto& route) { return route.second == voter; });
  }
  nodes_.erase(i);
  numbers_.net.links_lost.add();
}

void peer_table::clear() {
  std::lock_guard guard{mutex_};
  self_ = {};
  own_ = {};
  nodes_.clear();
  voters_.clear();
  routes_.clear();
  guardians_.clear();
}

} // namespace paxtor::net
