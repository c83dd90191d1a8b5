#include "actors/roles/supervisor_actor.hpp"

#include <exception>
#include <utility>
#include <variant>

#include <caf/send.hpp>

#include "actors/roles/voter_actor.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

using phase = paxos::formation::phase;

const char* to_text(phase what) {
  switch (what) {
    case phase::gathering:
      return "gathering";
    case phase::pledged:
      return "pledged";
    case phase::formed:
      return "formed";
    case phase::outsider:
      return "outsider";
  }
  return "?";
}

} // namespace

supervisor_actor::supervisor_actor(caf::actor_config& cfg, setup given)
    : net::own_actor(cfg), setup_(std::move(given)), log_(setup_.name) {
  // For whoever asks before the hub runs.
  if (setup_.cluster.valid())
    status_ = {phase::formed, setup_.cluster, {}, 0};
}

void supervisor_actor::on_exit() {
  setup_.roles = {};
  setup_.peers = nullptr;
  // A timer that still runs keeps this object, and whoever joins next opens the store.
  setup_.store = nullptr;
  setup_.listener = nullptr;
}

caf::behavior supervisor_actor::make_behavior() {
  set_exception_handler(
    [](std::exception_ptr& problem) -> caf::error { net::die("paxtor.voter", problem); });
  refuse_others([] {});
  set_error_handler([](caf::error&) {});
  setup_.roles.supervisor = caf::actor{this};
  for (const auto& role : {setup_.roles.acceptor, setup_.roles.proposer, setup_.roles.learner})
    send(role, meet_atom::value, setup_.roles);
  return {
    [this](const session::voter_order& order) {
      std::visit([this](const auto& action) { carry_out(action); }, order.action);
    },
    [this](net::voters_atom, const session::voters_now& news) { on_voters(news); },
    [this](const session::log_news& news) { on_log(news); },
    [this](const written& done) {
      tell_hub(caf::make_message(session::formation_stored{done.upto}));
    },
    [this](net::status_atom) { answer_status(); },
    [this](net::stop_atom) {
      stop_roles();
      end();
    },
  };
}

void supervisor_actor::carry_out(const session::store_formation& order) {
  if (!setup_.store->in_place()) {
    send(setup_.roles.storage, write_order{order.writes, nullptr});
    return;
  }
  if (const auto outcome = setup_.store->append(order.writes); !outcome.ok())
    net::die("the store of node " + setup_.name, outcome.why);
  tell_hub(caf::make_message(session::formation_stored{order.writes.back().id}));
}

void supervisor_actor::carry_out(const session::store_openings& order) {
  if (const auto outcome = setup_.store->remember(order.known); !outcome.ok())
    net::die("the store of node " + setup_.name, outcome.why);
  tell_hub(caf::make_message(session::openings_stored{order.known}));
}

void supervisor_actor::carry_out(const session::store_leases& order) {
  if (const auto outcome = setup_.store->remember_leases(order.memory); !outcome.ok())
    net::die("the store of node " + setup_.name, outcome.why);
}

void supervisor_actor::carry_out(const session::start_roles& order) {
  started_ = true;
  const role_start begin{order.cluster, order.state, order.founders, known_voters_.ids,
                         order.legacy};
  // The proposer first, for the learner tells it what it applies. It says nothing by itself before
  // its first tick.
  send(setup_.roles.proposer, begin);
  send(setup_.roles.learner, begin);
  send(setup_.roles.acceptor, begin);
  if (setup_.listener)
    send(setup_.listener, formed_atom::value, order.cluster.value,
         session::voters_now{{}, order.founders});
}

void supervisor_actor::carry_out(const session::retire_roles& order) {
  stop_roles();
  if (setup_.listener)
    send(setup_.listener, outsider_atom::value, order.why);
}

void supervisor_actor::carry_out(const session::reject_store& order) {
  const auto why =
    order.second_cluster ? std::string{storage::second_cluster_mark} + order.why : order.why;
  setup_.store->condemn(why);
  stop_roles();
  if (setup_.listener)
    send(setup_.listener, condemned_atom::value, why);
  else
    net::die("the store of node " + setup_.name, why);
}

void supervisor_actor::carry_out(const session::admission_status& status) {
  if (std::exchange(logged_phase_, status.phase) != status.phase)
    log_.info("the voter's phase", {{"phase", to_text(status.phase)}});
  status_ = status;
}

void supervisor_actor::on_log(const session::log_news& news) {
  if (news.level)
    tell_hub(caf::make_message(session::level_applied{*news.level}));
  if (!news.voters.newer_than(voters_))
    return;
  const auto self = setup_.self;
  const bool first = !voters_.known();
  const bool voted = voters_.voters.contains(self);
  const bool votes = news.voters.voters.contains(self);
  voters_ = news.voters;
  log_.info(votes == voted && !first ? "the voters have changed"
            : votes                  ? "this node is a voter"
            : first                  ? "this node follows the log as a standby"
                                     : "this node no longer votes: it is now a standby",
            {{"voters", names_of(voters_.voters)}, {"slot", to_string(voters_.since)}});
  tell_hub(caf::make_message(net::voters_atom::value, voters_));
}

void supervisor_actor::on_voters(const session::voters_now& news) {
  known_voters_.ids.clear();
  for (const auto& who : news.voters.members)
    known_voters_.ids.push_back(who.id);
  for (const auto& role : {setup_.roles.learner, setup_.roles.proposer})
    if (role)
      send(role, known_voters_);
}

void supervisor_actor::tell_hub(const caf::message& event) {
  if (const auto hub = caf::actor_cast<caf::actor>(setup_.peers->own()[net::mailbox::hub]))
    send(hub, event);
}

void supervisor_actor::stop_roles() {
  auto& roles = setup_.roles;
  for (auto role : {&roles.proposer, &roles.acceptor, &roles.learner, &roles.storage,
                    &roles.snapshots, &roles.history, &roles.cell_reader}) {
    if (*role)
      send(*role, net::stop_atom::value);
    *role = nullptr;
  }
}

void supervisor_actor::answer_status() {
  // Asks each role, and answers when all have.
  struct gathering {
    voter_counters counters;
    std::size_t missing = 3;
  };
  auto all = std::make_shared<gathering>();
  all->counters = {.name = setup_.name,
                   .voter = setup_.self,
                   .phase = to_text(status_.phase),
                   .cluster = status_.cluster,
                   .opening = setup_.opening,
                   .votes = started_,
                   .store = setup_.store->describe(),
                   .waiting_for = status_.waiting_for,
                   .dropped_reports = status_.dropped_reports + strangers()};
  auto promise = make_response_promise<voter_counters>();
  const auto& roles = setup_.roles;
  for (const auto& [role, name] : {std::pair{roles.acceptor, "acceptor"},
                                   {roles.proposer, "proposer"},
                                   {roles.learner, "learner"}}) {
    auto arrived = [all, promise]() mutable {
      if (--all->missing == 0)
        promise.deliver(std::move(all->counters));
    };
    if (!role) {
      arrived();
      continue;
    }
    request(role, std::chrono::seconds{1}, net::status_atom::value)
      .then(
        [all, arrived, key = std::string{name}](const role_counters& answer) mutable {
          all->counters.roles[key] = answer;
          arrived();
        },
        [arrived](const caf::error&) mutable { arrived(); });
  }
}

} // namespace paxtor::actors
