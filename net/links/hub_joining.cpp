// How the hub drives session::joining (L5): it reports its calls, and carries out the effects.

#include <map>
#include <utility>
#include <variant>

#include "libpaxtor/paxos/visit.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub_actor.hpp"

namespace paxtor::net {

session::join_setup hub_actor::take_join_setup(hub_options& options) {
  session::join_setup setup;
  setup.self = std::exchange(options.self, {});
  for (const auto& entry : options.targets)
    if (!entry.name.empty())
      setup.listed.push_back({{}, entry.name, to_string(entry.address)});
  setup.voter = std::exchange(options.store, std::nullopt);
  setup.founding_wait = options.founding_wait;
  setup.same_address = may_be_same;
  setup.ping_every = options.ping_every;
  setup.dial_timeout = options.dial_timeout;
  return setup;
}

time_point hub_actor::join_now() {
  return time_point{std::chrono::duration_cast<duration>(clock::now().time_since_epoch())};
}

void hub_actor::report_calls() {
  std::map<std::string, session::call_state> calls;
  for (const auto& [number, goal] : targets_)
    if (!goal.name.empty())
      calls[goal.name] = {!goal.last_problem.empty(),
                          goal.state == phase::linked ? goal.node : paxtor::node_id{}};
  hints_.calls_are(calls);
  join_.calls_are(std::move(calls));
}

void hub_actor::report_revocations() {
  const auto revoked = peers_->revoked();
  join_.revocations_are(revoked.count, revoked.digest);
}

hub_actor::clock::time_point hub_actor::join_due() {
  report_calls();
  auto due = join_.next_wake(join_now());
  if (const auto hinted = hints_.next_wake(join_.self()); hinted && (!due || *hinted < *due))
    due = hinted;
  return due ? clock::time_point{due->time_since_epoch()} : clock::time_point::max();
}

void hub_actor::follow_joining() {
  if (stopped_)
    return;
  for (;;) {
    report_calls();
    auto effects = join_.take_output(join_now());
    if (effects.empty())
      break;
    for (auto& effect : effects)
      carry_out(std::move(effect));
  }
  if (join_due() < wake_at_)
    arm();
}

void hub_actor::carry_out(session::join_effect effect) {
  std::visit(
    paxos::overloaded{
      [this](session::voter_order& order) {
        if (options_.voter)
          send(options_.voter, std::move(order));
      },
      [this](session::hello_changed& change) {
        publish_self();
        if (change.greet)
          greet_all();
      },
      [this](session::refuse_link& order) {
        if (const auto known = links_.find(order.node); known != links_.end())
          refuse(connection_ptr{known->second.by}, order.node, order.refusal);
      },
      [this](session::send_report& order) {
        const session::formation_frame frame{std::move(order.report)};
        peers_->to_hub(order.node, peer_table::wrap(session::encode_frame(
                                     frame, peers_->version_for(order.node))));
      },
      [this](session::call_address& order) {
        caf::anon_send(caf::actor{this}, link_to_atom::value, std::uint64_t{0}, order.address);
      },
      [this](session::voters_changed& change) {
        follow_voters();
        const auto event = caf::make_message(voters_atom::value, std::move(change.voters));
        tell(event);
        if (options_.voter)
          send(options_.voter, event);
      },
      [this](session::cluster_known& known) { on_cluster_known(known); },
      [this](session::level_served& news) {
        tell(caf::make_message(session::level_applied{news.level}));
      },
      [this](session::became_client&) { on_became_client(); },
      [this](session::join_blocked& news) {
        tell(caf::make_message(hindered_atom::value, news.why));
      },
      [this](session::lists_two_clusters& news) {
        tell(caf::make_message(two_clusters_atom::value, news.why));
      },
      [this](session::cluster_replaced& news) {
        tell(caf::make_message(replaced_atom::value, news.why));
      },
      [this](session::backups_differ& news) {
        backups_differ_.log(level::warn, "no cluster can form from the backup",
                            {{"why", news.why}});
        tell(caf::make_message(hindered_atom::value, news.why));
      },
      [this](session::duplicate_name& news) {
        duplicate_names_.log(
          level::warn,
          "two nodes have the same name: stop one of them, or no cluster can be founded",
          {{"name", news.name}});
      },
      [this](session::awaits_callers& news) {
        log_.info("listening for an older cluster before founding one (--first-start skips this)",
                  {{"wait_ms", news.wait / std::chrono::milliseconds{1}}});
      },
      [this](session::join_warning& news) {
        if (news.is_error)
          log_.error(news.text);
        else
          log_.warn(news.text);
      },
    },
    effect);
}

void hub_actor::on_cluster_known(const session::cluster_known& known) {
  // The callers that are still linked belong to this cluster, so nobody needs to call them.
  for (auto& [number, goal] : targets_)
    for (const auto& [node, peer] : links_)
      if (goal.state == phase::waiting && !goal.name.empty() && goal.name == peer.hello.node_name)
        linked(goal, node, peer.by);
  if (known.as_client)
    tell(caf::make_message(cluster_is_atom::value, known.cluster.value));
}

void hub_actor::on_became_client() {
  connector_->admit_guardians(false);
  guardians_->dismiss();
  for (const auto role : {mailbox::acceptor, mailbox::proposer, mailbox::learner})
    options_.boxes[role] = nullptr;
}

} // namespace paxtor::net
