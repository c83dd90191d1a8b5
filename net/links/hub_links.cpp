// The hub's links: hellos, and what follows from them.

#include <algorithm>
#include <utility>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/wire/wire_rules.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hello.hpp"
#include "net/links/hub_actor.hpp"
#include "net/links/reader_gate.hpp"

namespace paxtor::net {

namespace {

/// The same line is told again after this time only.
constexpr std::chrono::seconds tell_again{10};
/// Lines about different nodes that are remembered for that.
constexpr std::size_t max_told = 256;

/// What a peer says of why it refuses is kept and logged.
constexpr std::size_t max_reason = 2000;

} // namespace

session::hello_frame hub_actor::with_secret(session::hello_frame hello) const {
  if (hello.voter.valid())
    hello.member_secret = options_.member_secret;
  return hello;
}

void hub_actor::publish_self() {
  auto boxes = options_.boxes;
  boxes[mailbox::hub] = caf::strong_actor_ptr{ctrl()};
  peers_->set_self(with_secret(join_.self()), std::move(boxes));
}

void hub_actor::on_listening(const std::string& where, const std::string& bound_to) {
  if (const auto bound = parse_endpoint(bound_to))
    bound_to_ = *bound;
  auto reached_at = join_.self().endpoint;
  if (const auto advertised = parse_endpoint(reached_at); !advertised)
    reached_at = where;
  else if (advertised->port == 0)
    reached_at = to_string(endpoint{advertised->host, port_});
  join_.listening(join_now(), reached_at);
  // The first calls may have left without this node's own hint.
  if (hints_.needs_hints(join_.self()))
    greet_all();
  follow_joining();
}

void hub_actor::tell(const caf::message& event) {
  if (options_.listener)
    send(options_.listener, event);
}

void hub_actor::greet(const connection_ptr& whom, voter_id meant_for) {
  auto hello = join_.greeting();
  hello.hints = hints_for(*whom);
  hello.meant_for = meant_for;
  whom->send(mailbox::hub,
             session::encode_frame(is_readers_link(*whom) ? hello : with_secret(hello)));
}

void hub_actor::greet_all() {
  for (const auto& [node, one] : links_)
    greet(one.by);
  // These have had the old hello, and would keep it after their answer has made the link.
  for (const auto& [id, one] : targets_)
    if (one.state == phase::greeting)
      greet(one.link);
}

session::connection_use hub_actor::use_of(const connection_ptr& which) const {
  if (std::any_of(links_.begin(), links_.end(),
                  [&](const auto& entry) { return entry.second.by == which; }))
    return session::connection_use::link;
  if (std::any_of(targets_.begin(), targets_.end(), [&](const auto& entry) {
        return entry.second.link == which && entry.second.state == phase::greeting;
      }))
    return session::connection_use::open_call;
  return which->peer() == 0 ? session::connection_use::overtaken_call
                            : session::connection_use::peers_call;
}

void hub_actor::on_hello(const connection_ptr& from, session::hello_frame hello) {
  const bool is_hinted = hinted_calls_.contains(from);
  if (stopped_ || is_misled(from, hello) || !is_certified(from, hello))
    return;
  session::drop_voter_claims(hello);
  // Only the hub needs these, so they make no changed hello for the node's actors.
  const auto hints = std::exchange(hello.hints, {});
  hello.meant_for = {};
  if (const auto before = links_.find(hello.node);
      hello.node_name.size() > registry::max_text_bytes
      || hello.cluster_name.size() > registry::max_text_bytes
      || (before != links_.end() && before->second.by == from
          && before->second.hello.node_name != hello.node_name)) {
    from->cut("it says a name that no node has, or another one than before");
    return;
  }
  if (!is_genuine(from, hello)) {
    bad_frames_.log(level::warn, "a hello that speaks for another node was dropped",
                    {{"node", join_.self().node_name}, {"for", hello.node_name}});
    from->cut("it speaks for another node");
    return;
  }
  const auto known = links_.find(hello.node);
  const auto second = known != links_.end() && known->second.by != from;
  // Of two crossed calls, the peer may still use ours as its link. If it saw that end before the
  // answer to its own call, it would cut the wire too. So it closes ours itself, or a timer does.
  const auto leave_to_peer = [&](const connection_ptr& spare, const connection_ptr& kept) {
    if (spare->peer() != 0
        || !join_.replaces_link({.peer = hello.node,
                                 .is_own_call = kept->peer() == 0,
                                 .link_is_own_call = true,
                                 .link_age = as_second(from, known->second).link_age}))
      return false;
    if (ungreeted_.emplace(spare, clock::now() + hello_timeout).second)
      ++strangers_at_door_;
    return true;
  };
  if (second && !join_.replaces_link(as_second(from, known->second))) {
    const auto& name = known->second.hello.node_name;
    // Both may have called at once: nothing is wrong with that.
    if (hello.node_name == name)
      log_.info("a second connection with a linked node was closed", {{"with", name}});
    else
      bad_frames_.log(level::warn, "a hello with the id of another node was dropped",
                      {{"node", join_.self().node_name}, {"for", name}});
    if (is_another(from, hello))
      return;
    if (hello.node_name == name && hello.voter == known->second.hello.voter
        && leave_to_peer(from, known->second.by))
      from->admit(hello.node, hello.voter);
    else
      from->cut("it is linked already");
    for (auto& [id, one] : targets_)
      if (one.link == from)
        linked(one, hello.node, known->second.by);
    return;
  }
  switch (const auto ruling = join_.judge(join_now(), hello, origin_of(from, hello));
          ruling.verdict) {
    case session::hello_verdict::ourselves:
      from->cut("it is this node");
      return;
    case session::hello_verdict::refuse:
      refuse(from, hello.node, ruling.refusal);
      return;
    case session::hello_verdict::link:
      break;
  }
  if (is_another(from, hello))
    return;
  if (second && !leave_to_peer(known->second.by, from))
    // Both have called at once, or the first is dead. `adopt` tells everybody of the new one.
    known->second.by->cut("another connection takes its place");
  if (links_.size() >= options_.max_links && known == links_.end()
      && !(hello.voter.valid() && join_.is_voter(hello.node_name))) {
    const auto why =
      "node '" + join_.self().node_name + "' is linked with " + std::to_string(options_.max_links)
      + " nodes, and takes no more: it takes up to " + std::to_string(hub_options{}.max_links)
      + " if it may open more files (ulimit -n)";
    from->send(mailbox::hub, session::encode_frame(session::refuse_frame{why}));
    tell_refused(why);
    from->cut("too many nodes are linked");
    return;
  }
  (void)forget_stranger(from);
  // Before anybody can send it a frame.
  if (session::joining::needs_greeting(use_of(from)))
    greet(from);
  from->prioritize(session::is_urgent);
  adopt(from, hello);
  from->admit(hello.node, hello.voter);
  if (is_hinted) {
    links_.at(hello.node).is_hinted = true;
    log_.info("found a voter by a hint", {{"with", hello.node_name}, {"at", from->remote_end()}});
  }
  take_hints(*from, hello, hints);
}

session::hello_origin hub_actor::origin_of(const connection_ptr& from,
                                           const session::hello_frame& hello) const {
  if (from->peer() != 0)
    return session::hello_origin::caller;
  const auto expected = std::any_of(targets_.begin(), targets_.end(), [&](const auto& entry) {
    const auto& goal = entry.second;
    // The unnamed ones include the voters that a restarted node has found in its store.
    return goal.link == from && (goal.name.empty() || goal.name == hello.node_name);
  });
  return expected ? session::hello_origin::callee : session::hello_origin::unexpected;
}

bool hub_actor::is_another(const connection_ptr& from, const session::hello_frame& hello) {
  for (auto& [id, one] : targets_)
    if (one.link == from && !one.name.empty() && one.name != hello.node_name) {
      const auto why = "the node at " + to_string(one.address) + " is named '" + hello.node_name
                       + "', but this node's list of voters calls it '" + one.name
                       + "': correct --voters";
      tell_refused(why);
      retry(one, why);
      return true;
    }
  return false;
}

bool hub_actor::is_certified(const connection_ptr& from, const session::hello_frame& hello) {
  // S9: a reader is one also where names are not checked.
  if (!from->names() || (!options_.check_names && !is_readers_link(*from)))
    return true;
  // Nor does a client take a voter's name, with which it could take its id.
  auto needed = needed_by(hello.voter.valid(), join_.is_voter(hello.node_name));
  // A voter that was removed goes on as a standby.
  if (join_.is_listed(hello.node_name))
    needed = std::min(needed, allowed::as_listed);
  const auto names = names_that_count(
    *from->names(), listed_or_current(join_.listed().members, join_.self().voters.voters));
  if (may_speak_as(names, hello.cluster_name, hello.node_name) >= needed)
    return true;
  // L5: a voter that this node's list lacks is not linked, but it still forbids founding.
  if (hello.voter.valid() && could_be_voter(*from->names(), hello.cluster_name, hello.node_name))
    join_.heard(hello);
  const auto votes = needed != allowed::as_client;
  const auto why =
    "the certificate of " + std::string{votes ? "voter '" : "node '"} + hello.node_name
    + "' does not have that name: " + remedy(hello.cluster_name, hello.node_name, votes);
  from->send(mailbox::hub, session::encode_frame(session::refuse_frame{why}));
  tell_refused(why);
  for (auto& [id, one] : targets_)
    if (one.link == from)
      retry(one, why);
  from->cut(why);
  return false;
}

bool hub_actor::is_genuine(const connection_ptr& from, const session::hello_frame& hello) const {
  if (from->names() && (options_.check_names || is_readers_link(*from))
      && !is_id_of(hello.node, hello.node_name))
    return false;
  if (from->peer() != 0 && from->peer() != hello.node.value)
    return false;
  return !join_.is_impostor(hello)
         && std::none_of(links_.begin(), links_.end(), [&](const auto& entry) {
              return entry.first != hello.node && entry.second.by == from;
            });
}

session::second_connection hub_actor::as_second(const connection_ptr& fresh, const link& known) {
  const auto now = clock::now();
  return {.peer = known.hello.node,
          .is_own_call = fresh->peer() == 0,
          .link_is_own_call = known.by->peer() == 0,
          .link_age = std::chrono::duration_cast<duration>(now - known.since),
          .link_silence = std::chrono::duration_cast<duration>(now - known.by->last_heard())};
}

void hub_actor::adopt(const connection_ptr& by, const session::hello_frame& hello) {
  const auto node = hello.node;
  finish(node);
  auto [i, fresh] = links_.try_emplace(node);
  auto& one = i->second;
  const auto changed = fresh || one.by != by || encode(one.hello) != encode(hello);
  const auto is_new_connection = one.by != by;
  // The peer has given up the old one first. The wire may be just as dead.
  if (!fresh && is_new_connection)
    users_->spare(hello, clock::now());
  if (fresh)
    one.since = clock::now();
  one.is_hinted = one.is_hinted && !is_new_connection;
  one.by = by;
  one.hello = hello;
  const auto& name = hello.node_name;
  const auto by_name = join_.stands_for_its_name(hello);
  if (changed) {
    if (fresh)
      log_.info("linked", {{"with", name}, {"version", session::version_for(hello.versions)}});
    peers_->linked({hello, by, nullptr});
    if (is_new_connection)
      users_->on_linked(node);
    tell(caf::make_message(link_up_atom::value, hello));
  }
  for (auto& [id, goal] : targets_)
    // By its endpoint alone none is told: another may advertise the same by mistake.
    if (goal.link == by || (by_name && !goal.name.empty() && goal.name == name))
      linked(goal, node, by);
  join_.linked(join_now(), hello);
}

void hub_actor::drop_link(paxtor::node_id node, const std::string& why, link_end how) {
  const auto i = links_.find(node);
  if (i == links_.end())
    return;
  const auto gone = std::move(i->second);
  links_.erase(i);
  join_.unlinked(node);
  hints_.unlinked(join_now(), node);
  peers_->unlinked(node);
  gone.by->cut(why);
  log_.info("a link is down", {{"with", gone.hello.node_name}, {"why", why}});
  // A peer without a link counts as gone then, so the calls to it must go on for so long.
  const auto gone_at = clock::now() + session::peer_patience(gone.hello.ttl_us);
  for (auto& [id, one] : targets_) {
    if (one.state != phase::linked || one.node != node)
      continue;
    retry_soon(one);
    if (one.forget_at && one.name.empty())
      one.forget_at = std::max(*one.forget_at, gone_at);
  }
  if (how == link_end::rejected)
    users_->cut(node);
  else
    users_->spare(gone.hello, gone.by->last_heard());
  ending_[node] = {gone.hello, clock::now() + options_.silent_after};
  if (how != link_end::closed || !users_->is_up(node))
    finish(node);
  arm();
}

void hub_actor::finish(paxtor::node_id node) {
  const auto gone = ending_.extract(node);
  if (gone.empty())
    return;
  if (!users_->is_spared(node))
    users_->cut(node);
  tell(caf::make_message(link_down_atom::value, gone.mapped().hello));
}

void hub_actor::refuse(const connection_ptr& whom, paxtor::node_id node,
                       const session::link_refusal& refusal) {
  const auto& why = refusal.why;
  if (refusal.reply)
    whom->send(mailbox::hub, session::encode_frame(*refusal.reply));
  if (tell_refused(why) && refusal.is_logged)
    log_.warn("a node is refused", {{"why", why}});
  for (auto& [id, one] : targets_)
    if (one.link == whom) {
      one.backoff = options_.reconnect_max;
      retry(one, why);
    }
  // A link that was right when it was made may be wrong now that both know their cluster.
  // But a hello that names another's node does not end that one's.
  if (const auto known = links_.find(node); known != links_.end() && known->second.by == whom)
    drop_link(node, why, link_end::rejected);
  whom->cut(why);
}

bool hub_actor::tell_refused(const std::string& what) {
  const auto why = what.substr(0, max_reason);
  const auto now = clock::now();
  if (told_.size() > max_told)
    told_.clear();
  // Both ends judge, each for both, and say the same.
  const auto [last, news] = told_.emplace(why, now);
  if (!news && now - last->second < tell_again)
    return false;
  last->second = now;
  tell(caf::make_message(refused_atom::value, why));
  return true;
}

void hub_actor::on_frame(const connection_ptr& from, const std::string& bytes) {
  session::frame decoded;
  const auto problem = session::decode_frame(bytes, decoded);
  if (problem != session::frame_error::none) {
    bad_frames_.log(level::warn, "a frame was dropped by the hub",
                    {{"node", join_.self().node_name}, {"why", session::to_string(problem)}});
    from->cut("it sent what is no frame");
  } else if (auto* hello = std::get_if<session::hello_frame>(&decoded)) {
    on_hello(from, std::move(*hello));
    follow_joining();
  } else if (auto* no = std::get_if<session::refuse_frame>(&decoded)) {
    no->why.resize(std::min(no->why.size(), max_reason));
    for (auto& [id, one] : targets_)
      if (one.link == from) {
        tell_refused(no->why);
        one.backoff = options_.reconnect_max;
        retry(one, no->why);
      }
    end_hinted_call(from, session::hint_outcome::wrong_node);
    // Also one that no target waits for any more.
    from->cut(no->why);
  } else if (!from->admitted().valid()) {
    from->cut("it did not say hello first");
  } else if (!from->voter().valid()) {
    bad_frames_.log(level::warn, "a node that does not vote spoke as a voter",
                    {{"node", join_.self().node_name}});
  } else if (const auto* formation = std::get_if<session::formation_frame>(&decoded)) {
    join_.step(join_now(), formation->report);
    follow_joining();
  } else if (const auto* passed_on = std::get_if<session::voter_frame>(&decoded)) {
    // Only to nodes and guardians linked here: a relay never relays to a relay.
    if (peers_->to_linked(passed_on->to, peer_table::wrap(bytes)))
      ++relayed_;
  } else {
    // paxos_frame and node_frame go to roles.
    bad_frames_.log(level::warn, "a frame that is not for the hub was dropped",
                    {{"node", join_.self().node_name}});
  }
}

void hub_actor::on_closed(const connection_ptr& which, const std::string& why) {
  (void)forget_stranger(which);
  end_hinted_call(which, session::hint_outcome::no_answer);
  for (auto& [id, one] : targets_)
    if (one.link == which && one.state == phase::greeting)
      retry(one,
            to_string(one.address) + " closed the connection: " + (why.empty() ? "no hello" : why));
  for (const auto& [node, one] : links_)
    if (one.by == which)
      return drop_link(node, why.empty() ? "the connection was lost" : why,
                       why.empty() ? link_end::closed : link_end::rejected);
}

hub_counters hub_actor::status() const {
  auto warnings = join_.warnings();
  hub_counters result{.port = port_.load(),
                      .hindered = join_.obstacle(),
                      .warnings = std::move(warnings.lines),
                      .outdated_lists = std::move(warnings.outdated_lists),
                      .wires = wires_->size(),
                      .bad_frames = bad_frames_.count() + strangers(),
                      .ungreeted = ungreeted_.size(),
                      .turned_away = turned_away_.count(),
                      .guardians = guardians_->linked(),
                      .guardians_cut = guardians_->cut(),
                      .relayed = relayed_,
                      .reached_self = reached_self_,
                      .dropped = peers_->dropped()};
  std::vector<const session::hello_frame*> hellos;
  hellos.reserve(links_.size());
  for (const auto& [node, one] : links_) {
    hellos.push_back(&one.hello);
    result.links.push_back({one.hello.node_name, node, one.hello.voter.valid(),
                            session::version_for(one.hello.versions), one.hello.endpoint});
  }
  for (const auto& [id, one] : targets_)
    result.targets.push_back(
      {one.name, to_string(one.address), one.state == phase::linked, one.last_problem});
  if (auto line = revocations_mismatch(join_.self(), hellos); !line.empty())
    result.warnings.push_back(std::move(line));
  return result;
}

} // namespace paxtor::net
