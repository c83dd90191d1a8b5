#include "test/sim/node_side.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/digest.hpp"
#include "test/sim/cases.hpp"
#include "test/sim/describe.hpp"
#include "test/sim/guardian.hpp"
#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

session::node_info describe_node(generator& random, node_id id, const std::string& secret,
                                 const process& home) {
  session::node_info info;
  info.id = id;
  info.seal = sha256(secret);
  info.name = "n" + std::to_string(home.number());
  info.endpoint = home.name() + ":1";
  for (const char* type : {"t0", "t1", "t2"}) {
    if (!random.chance(70))
      continue;
    info.types.emplace_back(type);
    if (durable_types(home.schema()).contains(type))
      info.types.push_back(registry::schema_tag(type, home.schema()));
  }
  info.capacity = random.chance(70) ? 0 : random.between(1, 3);
  // Not by all: singletons live beside voters, too.
  if (home.has_store() && random.chance(50))
    info.labels.emplace(registry::votes_label, "yes");
  return info;
}

} // namespace

node_side::node_side(sim_context& all, process& home, generator random)
    : all_(all),
      home_(home),
      random_(random),
      id_(random_.make_id<node_id>()),
      secret_(make_secret(random_)) {
  all_.where.nodes[id_] = home_.number();
  agent_ =
    std::make_unique<session::agent>(describe_node(random_, id_, secret_, home_), home_.leases(),
                                     home_.known_voter_ids(), random_.fork(), now());
  actors_ = std::make_unique<actor_model>(all_, home_, *this, random_.fork());
}

time_point node_side::now() const {
  return home_.read_clock();
}

void node_side::start() {
  actors_->start();
  drain();
}

void node_side::process_ended() {
  actors_->process_ended();
}

void node_side::receive(const session::voter_frame& what) {
  use([&](session::agent& a, time_point t) { a.step(t, what.from, what.what); });
}

void node_side::link(voter_id voter, bool up) {
  all_.note(voter.value,
            home_.name() + " link to voter " + to_string(voter) + (up ? " up" : " down"));
  use([&](session::agent& a, time_point t) { up ? a.link_up(t, voter) : a.link_down(t, voter); });
}

void node_side::voters_are(std::vector<voter_id> voters) {
  use([&](session::agent& a, time_point t) { a.voters_are(t, std::move(voters)); });
}

void node_side::leave() {
  if (std::exchange(leaving_, true))
    return;
  use([](session::agent& a, time_point t) { a.leave(t); });
}

void node_side::drain(const std::string& name, bool on, duration patience) {
  (void)request("drain of " + name, [&](session::agent& a, time_point t) {
    return a.submit(t, registry::drain{{}, name, on}, t + patience);
  });
}

void node_side::order(const registry::command& command, duration patience) {
  (void)request("an operator's order", [&](session::agent& a, time_point t) {
    return a.submit(t, command, t + patience);
  });
}

void node_side::asked(session::request_id id, const std::string& what) {
  all_.judge.hear(all_.outcomes.asked(all_.events.now(), {home_.number(), home_.life(), id}, what));
}

void node_side::drain() {
  // Actors react to notices a moment later, from their own mailbox; the name resolver at once.
  if (std::exchange(draining_, true))
    return;
  for (auto out = agent_->take_output(); !out.send.empty() || !out.notices.empty();
       out = agent_->take_output()) {
    for (auto& sent : out.send)
      send(std::move(sent));
    for (const auto& notice : out.notices)
      handle(notice);
  }
  draining_ = false;
  watch();
  wake();
}

void node_side::send(session::to_voter what) {
  auto place = all_.where.voters.find(what.voter);
  if (place != all_.where.voters.end())
    all_.net.send(home_.number(), place->second,
                  session::node_frame{home_.cluster(), id_, voter_id{}, std::move(what.what)});
}

void node_side::handle(const session::notice& what) {
  std::visit(cases{
               [this](const session::completion& x) {
                 if (actors_->resolved(x))
                   return;
                 auto id = std::visit([](const auto& y) { return y.id; }, x);
                 all_.judge.hear(all_.outcomes.completed({home_.number(), home_.life(), id}));
                 if (const auto* y = std::get_if<session::granted>(&x))
                   all_.judge.hear(home_.record().log.judged().delivered(agent_->session(), *y));
                 actors_->completed(id, x);
               },
               [this](const registry::start_singleton& x) { actors_->start_singleton(x); },
               [this](const registry::hand_over& x) { actors_->hand_over(x); },
               [this](const session::name_moved& x) { actors_->moved(x); },
               [this](const session::fence& x) {
                 ++all_.counts.fences;
                 all_.note(x.owners.size(), home_.name() + " is fenced: " + x.reason + ", owners "
                                              + std::to_string(x.owners.size()) + ", singletons "
                                              + std::to_string(x.singletons.size()));
                 actors_->fenced(x);
               },
               [this](const session::session_up& x) {
                 all_.note(x.session.value, home_.name() + " has session " + to_string(x.session));
               },
               [this](const session::session_down& x) {
                 all_.note(x.session.value, home_.name() + " lost session " + to_string(x.session)
                                              + ": " + x.reason);
                 actors_->session_down();
               },
               [](const session::settings_ignored&) {},
               [this](const session::session_left&) {
                 all_.note(0, home_.name() + " has left");
                 left_ = true;
                 home_.later(draw(random_, 0us, 1ms), [this] { after_leaving(); });
               },
             },
             what);
}

void node_side::after_leaving() {
  if (all_.calm)
    return end_program();
  // F4: the program goes on, and would join anew. What the next stay proves with the lock of the
  // data directory must be true while this process lives.
  if (!agent_->all_ended())
    return home_.later(10ms, [this] { after_leaving(); });
  // L7: or it ends now, as after SIGTERM.
  if (home_.votes() && home_.level() > 0 && random_.chance(70))
    return home_.voter().retire([this] { home_.crash("left"); });
  if (home_.votes())
    home_.voter().unseal();
  all_.note(id_.value, home_.name() + " lets go of its directory: its stay is certified");
  const session::certify proof{{id_, {}, registry::end_reason::store_reopened, secret_, "rejoins"}};
  for (const auto& [voter, place] : all_.where.voters)
    all_.net.send(home_.number(), place, session::node_frame{any_cluster, id_, voter, proof});
  home_.later(draw(random_, 0us, all_.how.ttl), [this] { end_program(); });
}

void node_side::end_program() {
  if (!all_.calm)
    return home_.crash("left");
  // Voters stay for the last checks.
  if (home_.votes())
    home_.voter().unseal();
  actors_->process_ended();
  ended_ = true;
}

void node_side::watch() {
  if (canary("WATCHDOG_SLEEPS"))
    return;
  // F2: a thread of its own, which looks at the lease's end on this node's clock.
  auto lease = agent_->lease();
  if (!lease.armed || lease.lease_end == watched_)
    return;
  watched_ = lease.lease_end;
  home_.at(home_.clock().when(lease.lease_end), [this] {
    auto current = agent_->lease();
    if (!current.armed || now() < current.lease_end)
      return;
    ++all_.counts.watchdog_deaths;
    home_.crash("watchdog: an owner lives at the end of the lease");
  });
}

void node_side::wake() {
  // The production driver sleeps until next_wake and is late by a little.
  auto when = std::max(home_.clock().when(agent_->next_wake()), all_.events.now() + 100us);
  if (when >= wake_at_)
    return;
  wake_at_ = when;
  home_.at(when + draw(random_, 0us, 500us), [this, when] {
    if (wake_at_ != when)
      return;
    wake_at_ = moment::max();
    use([](session::agent& a, time_point t) { a.tick(t); });
  });
}

} // namespace paxtor::sim
