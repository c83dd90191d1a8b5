#include "libpaxtor/session/node/node_core.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::session {

namespace {

/// Outputs that cause inputs (a moved name is resolved anew) end after a few rounds. The bound
/// keeps a mistake from becoming a busy loop. The rest goes with the next turn.
constexpr int max_flush_rounds = 16;

std::optional<time_point> deadline_after(time_point now, std::optional<duration> patience) {
  return patience ? std::optional{now + *patience} : std::nullopt;
}

} // namespace

node_core::node_core(const node_setup& setup, name_links& links, generator random, time_point now)
    : self_(setup.info.id),
      can_host_(!setup.info.types.empty()),
      margin_(setup.leases.margin()),
      agent_(setup.info, setup.leases, {}, random, now),
      // A host that died has been expired after that time, and its singletons live elsewhere.
      names_(agent_, links, self_, 2 * setup.leases.expire_after(), setup.names_linger,
             setup.leases.names_at_once),
      saves_(agent_, setup.saves),
      observers_(agent_, setup.leases.ttl),
      followers_(agent_, cluster_, setup.leases.ttl) {
  agent_.level_is(now, setup.level);
}

// -- requests -------------------------------------------------------------------------------------

request_id node_core::submit(time_point now, registry::command command,
                             std::optional<time_point> deadline, local_actor_id asker) {
  if (const auto* lookup = std::get_if<registry::resolve>(&command))
    names_.glanced_at(now, lookup->name);
  return agent_.submit(now, std::move(command), deadline, asker);
}

request_id node_core::force_release(time_point now, const term& key, std::string operator_name,
                                    std::optional<duration> patience, local_actor_id asker,
                                    std::string node) {
  const auto id = agent_.ask(now, registry::query_why{key}, deadline_after(now, patience), asker);
  releases_.emplace(
    id, open_release{id, key, std::move(operator_name), patience, asker, std::move(node)});
  return id;
}

void node_core::continue_release(time_point now, open_release release,
                                 const registry::report& report, node_driver& driver) {
  if (release.holder) {
    auto result = std::get<release_report>(report);
    result.holder = std::move(*release.holder);
    driver.on_notice(replied{release.id, std::make_shared<registry::report>(std::move(result))});
    return;
  }
  const auto& lock = std::get<lock_report>(report);
  if (!lock.holder) {
    driver.on_notice(nothing_to_release{release.id, std::move(release.key)});
    return;
  }
  // The operator vouches for one node. A call that chose among shared holders would free another
  // one each time that it is repeated. The oldest comes first, so a later process is not chosen.
  for (auto& holder : lock.holders())
    if (!release.holder
        && (release.node.empty() ? lock.shared_by.empty() : holder.node == release.node))
      release.holder = std::move(holder);
  if (!release.holder) {
    driver.on_notice(failed{
      release.id, errc::invalid,
      release.node.empty()
        ? lock.key + " has shared holders: name the node that has ended (--node, force_release_of)"
        : "node " + release.node + " does not hold " + lock.key + ": there is nothing to release"});
    return;
  }
  // The registry accepts it only if silence has ended that session.
  registry::certify_end proof;
  proof.session = session_id{release.holder->session};
  proof.node = node_id{release.holder->node_id};
  proof.proof = end_reason::forced;
  proof.knows_shared_keys = true;
  proof.detail = "by " + release.operator_name;
  const auto id =
    agent_.prove_end(now, std::move(proof), deadline_after(now, release.patience), release.asker);
  releases_.emplace(id, std::move(release));
}

void node_core::prove_earlier_end(time_point now, registry::certify_end proof) {
  const auto earlier = proof.node;
  proofs_.emplace(agent_.prove_end(now, std::move(proof), std::nullopt), earlier);
}

void node_core::leave(time_point now) {
  leaving_ = true;
  observers_.stop_all();
  followers_.stop_all(now);
  agent_.leave(now);
}

// -- the cluster ----------------------------------------------------------------------------------

void node_core::on_replaced(std::string why) {
  replaced_ = std::move(why);
}

bool node_core::on_voters(time_point now, const voters_now& news) {
  if (!news.newer_than(voters_))
    return false;
  voters_ = news;
  std::vector<voter_id> ids;
  ids.reserve(voters_.voters.members.size());
  for (const auto& member : voters_.voters.members)
    ids.push_back(member.id);
  agent_.voters_are(now, std::move(ids));
  return true;
}

void node_core::on_link_up(time_point now, node_id peer, voter_id voter) {
  if (const auto before = linked_voters_.extract(peer); before && before.mapped() != voter)
    agent_.link_down(now, before.mapped());
  if (voter.valid()) {
    linked_voters_.emplace(peer, voter);
    agent_.link_up(now, voter);
  }
  if (peer != self_)
    names_.link_up(now, peer);
}

void node_core::on_link_down(time_point now, node_id peer) {
  if (const auto before = linked_voters_.extract(peer))
    agent_.link_down(now, before.mapped());
  if (peer != self_)
    names_.link_down(now, peer);
}

bool node_core::on_frame(time_point now, const voter_frame& frame) {
  if (frame.to != self_ || frame.cluster != cluster_)
    return false;
  agent_.step(now, frame.from, frame.what);
  if (const auto* changed = std::get_if<holders_changed>(&frame.what)) {
    observers_.on_changed(changed->observer);
    followers_.on_changed(changed->observer);
  }
  observers_.on_leader(agent_.leader());
  followers_.on_leader(agent_.leader());
  return true;
}

// -- turns ----------------------------------------------------------------------------------------

void node_core::tick(time_point now) {
  agent_.tick(now);
  names_.tick(now);
  saves_.tick(now);
  observers_.tick(now);
  followers_.tick(now);
}

time_point node_core::next_wake() const {
  constexpr auto never = time_point::max();
  return std::min({agent_.next_wake(), names_.next_wake().value_or(never),
                   saves_.next_wake().value_or(never), observers_.next_wake().value_or(never),
                   followers_.next_wake().value_or(never)});
}

std::optional<time_point> node_core::valid_until(time_point now) const {
  return agent_.valid(now) ? std::optional{agent_.lease().lease_end - margin_} : std::nullopt;
}

void node_core::flush(time_point now, node_driver& driver) {
  agent_.follow_promise(now, is_silent());
  for (int round = 0; round < max_flush_rounds; ++round) {
    if (is_orphaned() && !canary("REPLACED_CLUSTER_IS_AWAITED"))
      agent_.cancel_all(now, replaced_);
    auto out = agent_.take_output();
    driver.on_lease(now);
    for (auto& result : saves_.take_output())
      std::visit([&driver](auto& outcome) { driver.on_notice(std::move(outcome)); }, result);
    for (auto& news : observers_.take_output())
      driver.on_notice(std::move(news));
    for (auto& news : followers_.take_output())
      driver.on_notice(std::move(news));
    if (out.send.empty() && out.notices.empty())
      return;
    send(out.send, driver);
    for (auto& news : out.notices)
      route(now, news, driver);
  }
}

void node_core::send(std::vector<to_voter>& messages, node_driver& driver) const {
  // The agent sends again by itself what is dropped here.
  if (!cluster_.valid() || (is_silent() && !leaving_ && !canary("STALLED_HOST_RENEWS")))
    return;
  for (auto& message : messages)
    driver.on_frame(message.voter, {cluster_, self_, voter_id{}, std::move(message.what)});
}

// -- routing --------------------------------------------------------------------------------------

void node_core::route(time_point now, notice& news, node_driver& driver) {
  const paxos::overloaded route_completion{
    [&](failed& outcome) { route_failed(now, outcome, driver); },
    [&](granted& outcome) { driver.on_notice(std::move(outcome)); },
    [&](located& outcome) {
      if (!names_.located(now, outcome))
        driver.on_notice(std::move(outcome));
    },
    [&](replied& outcome) { route_replied(now, outcome, driver); },
  };
  std::visit(paxos::overloaded{
               [&](completion& outcome) { std::visit(route_completion, outcome); },
               [&](name_moved& moved) { names_.moved(now, moved); },
               [&](name_starts& start) { names_.starts(now, start); },
               [&](name_leaves& life) { names_.leaves(now, life); },
               [&](session_up& opened) {
                 session_lost_ = false;
                 driver.on_notice(opened);
               },
               [&](session_down& ended) {
                 session_lost_ = session_lost_ || (ended.session.valid() && !leaving_);
                 saves_.on_session_down(now);
                 driver.on_notice(std::move(ended));
               },
               [&](registry::start_singleton& order) { driver.on_notice(std::move(order)); },
               [&](registry::hand_over& order) { driver.on_notice(std::move(order)); },
               [&](fence& order) { driver.on_notice(std::move(order)); },
               [&](session_left& left) { driver.on_notice(left); },
               [&](settings_ignored& warning) { driver.on_notice(std::move(warning)); },
             },
             news);
}

void node_core::route_failed(time_point now, failed& outcome, node_driver& driver) {
  if (saves_.on_failed(now, outcome))
    return;
  const bool cancelled = outcome.code == errc::timed_out && is_orphaned();
  if (cancelled)
    outcome = {outcome.id, errc::wrong_cluster, replaced_};
  if (const auto proof = proofs_.extract(outcome.id)) {
    if (!cancelled && outcome.code != errc::not_joined)
      driver.on_notice(proof_settled{proof.mapped(), std::move(outcome.detail)});
    return;
  }
  if (names_.failed(now, outcome) || observers_.on_failed(outcome)
      || followers_.on_failed(now, outcome))
    return;
  if (const auto release = releases_.extract(outcome.id))
    outcome.id = release.mapped().id;
  driver.on_notice(std::move(outcome));
}

void node_core::route_replied(time_point now, replied& outcome, node_driver& driver) {
  if (saves_.on_replied(now, outcome) || names_.replied(now, outcome)
      || observers_.on_replied(outcome) || followers_.on_replied(now, outcome))
    return;
  if (const auto proof = proofs_.extract(outcome.id))
    driver.on_notice(proof_settled{proof.mapped(), {}});
  else if (auto release = releases_.extract(outcome.id))
    continue_release(now, std::move(release.mapped()), *outcome.what, driver);
  else
    driver.on_notice(std::move(outcome));
}

} // namespace paxtor::session
