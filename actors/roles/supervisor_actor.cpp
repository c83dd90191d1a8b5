#include "actors/roles/supervisor_actor.hpp"

#include <algorithm>
#include <exception>
#include <utility>

#include <nlohmann/json.hpp>

#include <caf/send.hpp>

#include "actors/common/boot_clock.hpp"
#include "actors/roles/voter_actor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/json.hpp"
#include "net/caf/version.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// Reports are repeated this often until all initial voters are known to be formed: messages may be
/// lost.
constexpr std::chrono::milliseconds report_every{200};

/// How long voters that are not linked yet may take to object to this opening of the store. They
/// dial each other at least once a second.
constexpr std::chrono::milliseconds objections{1000};

/// What must not vote before others have looked at it: nothing if the store has never voted.
paxos::opening to_judge(const paxos::recovered& state, const paxos::openings_note& openings) {
  const bool voted = state.promised.valid() || !state.accepted.empty() || state.snapshot;
  return voted ? openings.own.last() : paxos::opening{};
}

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
    : net::own_actor(cfg),
      setup_(std::move(given)),
      log_(setup_.name),
      formation_(setup_.name, setup_.initial_names, *setup_.state, setup_.addresses,
                 setup_.may_found),
      openings_(setup_.store->openings()),
      book_of_openings_(openings_.known),
      gate_(setup_.state->self, to_judge(*setup_.state, openings_), objections) {
  if (!formation_.voters().members.empty())
    gate_.voters_are(paxos::position_of(*setup_.state, formation_.voters()).voters);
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
  follow_up();
  arm();
  return {
    [this](net::link_up_atom, const std::string& bytes) { on_link(bytes, true); },
    [this](net::link_down_atom, const std::string& bytes) { on_link(bytes, false); },
    [this](net::formation_atom, const std::string& bytes) { on_report(bytes); },
    [this](net::refused_atom, const std::string& why) { on_condemned(why); },
    [this](net::superseded_atom, const std::string& why) {
      on_condemned(std::string{storage::second_cluster_mark} + why);
    },
    [this](net::may_found_atom, bool allowed) {
      formation_.allow_founding(allowed);
      follow_up();
    },
    [this](net::voters_atom, const std::string& bytes) { on_voters(bytes); },
    [this](net::cluster_is_atom, std::uint64_t id) {
      chosen_ = cluster_id{id};
      formation_.join(chosen_);
      tell_all(false);
    },
    [this](const session::log_news& news) { on_log(news); },
    [this](const written& done) {
      formation_.persisted(done.upto);
      follow_up();
    },
    [this](tick_atom) {
      tell_all(false);
      // The vote gate opens by and by.
      if (!started_) {
        look_for_voters();
        follow_up();
      }
      arm();
    },
    [this](net::status_atom) { answer_status(); },
    [this](net::stop_atom) {
      stop_roles();
      end();
    },
  };
}

void supervisor_actor::arm() {
  // L5: until everybody is known to be formed, somebody may have missed a report.
  if (outside_ || formed_names_.size() + 1 >= setup_.initial_names.size())
    if (started_ || outside_)
      return;
  delayed_send(this, report_every, tick_atom::value);
}

void supervisor_actor::on_link(const std::string& bytes, bool up) {
  session::frame decoded;
  if (session::decode_frame(bytes, decoded) != session::frame_error::none)
    return;
  auto hello = std::get_if<session::hello_frame>(&decoded);
  if (hello == nullptr)
    return;
  if (hello->node == setup_.peers->self().node) {
    // The hub runs now: it may not know yet what the store knew.
    tell_hub();
    return;
  }
  // Standbys too: they wait for somebody to tell them of the cluster.
  if (!hello->voter.valid())
    return;
  if (!up) {
    linked_.erase(hello->node);
    return;
  }
  on_openings(*hello);
  linked_[hello->node] = hello->node_name;
  tell(hello->node);
}

void supervisor_actor::on_openings(const session::hello_frame& hello) {
  if (book_of_openings_.hear(hello.voter, hello.openings.own, voters_.voters)) {
    const auto outcome = setup_.store->remember(book_of_openings_.known());
    if (!outcome.ok())
      net::die("the store of node " + setup_.name, outcome.why);
    openings_.known = book_of_openings_.known();
    tell_hub();
  }
  gate_.heard(hello.voter, hello.openings);
  if (!started_)
    follow_up();
}

void supervisor_actor::on_condemned(const std::string& why) {
  if (std::exchange(condemned_, true))
    return;
  setup_.store->condemn(why);
  stop_roles();
  if (setup_.listener)
    send(setup_.listener, condemned_atom::value, why);
  else
    net::die("the store of node " + setup_.name, why);
}

void supervisor_actor::on_report(const std::string& bytes) {
  session::frame decoded;
  auto ok = session::decode_frame(bytes, decoded) == session::frame_error::none;
  auto told = std::get_if<session::formation_frame>(&decoded);
  if (!ok || told == nullptr) {
    dropped_.log(net::level::warn, "dropped a formation report that cannot be read");
    return;
  }
  const auto& report = told->report;
  if (auto why = formation_.seed_conflict(report); !why.empty()) {
    seed_conflicts_.log(net::level::warn, "no cluster can form from the backup", {{"why", why}});
    if (setup_.listener)
      send(setup_.listener, net::hindered_atom::value, std::move(why));
  }
  // L5: a store that is new takes no cluster from one voter alone, but for one that it has helped
  // to form. It is told again until then.
  if (report.formed && report.pledged != chosen_ && report.pledged != formation_.cluster()
      && !report.voters.contains(setup_.state->self))
    return;
  // L5: each name stands for one store. With two of them some voters could form one cluster, and
  // some another.
  const auto namesakes = std::count_if(linked_.begin(), linked_.end(),
                                       [&](const auto& x) { return x.second == report.name; });
  if (namesakes > 1 && !(report.formed && report.pledged == chosen_)) {
    dropped_.log(net::level::warn,
                 "two nodes have the same name: stop one of them, or no cluster can be founded",
                 {{"name", report.name}});
    return;
  }
  if (report.formed)
    formed_names_.insert(report.name);
  formation_.step(report);
  follow_up();
  // Whoever is not formed and hears nobody else would wait for the next round.
  if (started_ && !report.formed)
    for (const auto& [node, name] : linked_)
      if (name == report.name)
        tell(node);
}

void supervisor_actor::on_log(const session::log_news& news) {
  if (!news.voters.newer_than(voters_) || outside_)
    return;
  const auto self = setup_.state->self;
  const bool first = !voters_.known();
  const bool voted = voters_.voters.contains(self);
  const bool votes = news.voters.voters.contains(self);
  voters_ = news.voters;
  log_.info(votes == voted && !first ? "the voters have changed"
            : votes                  ? "this node is a voter"
            : first                  ? "this node follows the log as a standby"
                                     : "this node no longer votes: it is now a standby",
            {{"voters", names_of(voters_.voters)}, {"slot", to_string(voters_.since)}});
  tell_hub();
}

void supervisor_actor::on_voters(const std::string& bytes) {
  session::voters_now news;
  if (!decode(bytes, news))
    return;
  known_voters_.ids.clear();
  for (const auto& who : news.voters.members)
    known_voters_.ids.push_back(who.id);
  for (const auto& role : {setup_.roles.learner, setup_.roles.proposer})
    if (role)
      send(role, known_voters_);
  formation_.heard_voters(news.voters);
  gate_.voters_are(news.voters);
  follow_up();
}

void supervisor_actor::follow_up() {
  persist();
  auto now = formation_.state();
  if (now != last_phase_) {
    last_phase_ = now;
    log_.info("the voter's phase", {{"phase", to_text(now)}});
  }
  switch (now) {
    case phase::gathering:
    case phase::pledged:
      break;
    case phase::formed:
      form();
      break;
    case phase::outsider:
      stand_outside();
      break;
  }
  tell_all(true);
}

void supervisor_actor::persist() {
  // In place: `persisted` may want more written.
  for (auto writes = formation_.take_writes(); !writes.empty(); writes = formation_.take_writes()) {
    auto last = writes.back().id;
    if (!setup_.store->in_place()) {
      send(setup_.roles.storage, write_order{std::move(writes), nullptr});
      continue;
    }
    auto outcome = setup_.store->append(writes);
    if (!outcome.ok())
      net::die("the store of node " + setup_.name, outcome.why);
    formation_.persisted(last);
  }
}

void supervisor_actor::tell(node_id node) {
  if (outside_)
    return;
  setup_.peers->to_hub(
    node, net::peer_table::wrap(session::encode_frame(session::formation_frame{formation_.report()},
                                                      setup_.peers->version_for(node))));
}

void supervisor_actor::tell_all(bool if_changed) {
  auto report = encode(formation_.report());
  if (if_changed && report == last_report_)
    return;
  last_report_ = std::move(report);
  for (const auto& [node, name] : linked_)
    tell(node);
}

void supervisor_actor::form() {
  // L5: what it promised in an earlier opening of its store others may know better.
  if (started_ || condemned_ || !gate_.open(boot_now()))
    return;
  started_ = true;
  role_start begin;
  begin.cluster = formation_.cluster();
  begin.state = setup_.state;
  if (begin.state->seed)
    begin.state = std::make_shared<const paxos::recovered>(formation_.start_state(*begin.state));
  begin.voters = formation_.voters();
  begin.known_voters = known_voters_.ids;
  begin.legacy = formation_.legacy();
  // The proposer first, for the learner tells it what it applies. It says nothing by itself before
  // its first tick.
  send(setup_.roles.proposer, begin);
  send(setup_.roles.learner, begin);
  send(setup_.roles.acceptor, begin);
  // The roles have what they need of it, and an image is large.
  paxos::recovered only_who;
  only_who.self = setup_.state->self;
  setup_.state = std::make_shared<const paxos::recovered>(std::move(only_who));
  tell_hub();
  if (setup_.listener)
    send(setup_.listener, formed_atom::value, begin.cluster.value, encode(begin.voters));
}

void supervisor_actor::stand_outside() {
  if (outside_)
    return;
  outside_ = true;
  auto why =
    "the cluster (voters " + names_of(formation_.voters())
    + ") counts on this store, but the store is blank. It has lost its earlier votes, so it "
      "never votes again, and the node continues as a client node. Restart it with an empty data "
      "directory: it then rejoins as a new voter";
  stop_roles();
  tell_hub();
  if (setup_.listener)
    send(setup_.listener, net::outsider_atom::value, why);
}

void supervisor_actor::tell_hub() {
  auto hub = setup_.peers->own()[net::mailbox::hub];
  if (!hub)
    return;
  auto to = caf::actor_cast<caf::actor>(hub);
  send(to, net::openings_atom::value, encode(openings_));
  if (outside_)
    send(to, net::outsider_atom::value);
  if (formation_.state() == phase::formed) {
    net::founders by;
    by.by_this_store = formation_.founder();
    for (const auto& who : formation_.voters().members)
      by.names.push_back(who.name);
    send(to, net::cluster_is_atom::value, formation_.cluster().value, std::move(by));
  }
  if (voters_.known() && !outside_)
    send(to, net::voters_atom::value, encode(voters_));
}

void supervisor_actor::look_for_voters() {
  const auto hub = caf::actor_cast<caf::actor>(setup_.peers->own()[net::mailbox::hub]);
  if (!hub || formation_.state() != phase::formed)
    return;
  for (const auto& who : paxos::position_of(*setup_.state, formation_.voters()).voters.members)
    if (who.id != setup_.state->self && !who.address.empty())
      caf::anon_send(hub, net::link_to_atom::value, std::uint64_t{0}, who.address);
}

void supervisor_actor::stop_roles() {
  auto& roles = setup_.roles;
  for (auto role : {&roles.proposer, &roles.acceptor, &roles.learner, &roles.storage,
                    &roles.snapshots, &roles.history}) {
    if (*role)
      send(*role, net::stop_atom::value);
    *role = nullptr;
  }
}

void supervisor_actor::answer_status() {
  // Gathers one text from each role, and answers when all are there.
  struct gathering {
    nlohmann::json text;
    std::size_t missing = 3;
  };
  auto all = std::make_shared<gathering>();
  auto& out = all->text;
  out["name"] = setup_.name;
  out["voter"] = to_string(setup_.state->self);
  out["phase"] = to_text(formation_.state());
  out["cluster"] = to_string(formation_.cluster());
  out["opening"] = openings_.own.number;
  out["votes"] = started_;
  out["store"] = setup_.store->describe();
  out["waiting_for"] = formation_.waiting_for();
  out["dropped_reports"] = formation_.dropped() + dropped_.count() + strangers();
  auto promise = make_response_promise<std::string>();
  const auto& roles = setup_.roles;
  for (const auto& [role, name] : {std::pair{roles.acceptor, "acceptor"},
                                   {roles.proposer, "proposer"},
                                   {roles.learner, "learner"}}) {
    auto arrived = [all, promise]() mutable {
      if (--all->missing == 0)
        promise.deliver(json_text(all->text));
    };
    if (!role) {
      arrived();
      continue;
    }
    request(role, std::chrono::seconds{1}, net::status_atom::value)
      .then(
        [all, arrived, key = std::string{name}](const std::string& text) mutable {
          all->text[key] = nlohmann::json::parse(text, nullptr, false);
          arrived();
        },
        [arrived](const caf::error&) mutable { arrived(); });
  }
}

} // namespace paxtor::actors
