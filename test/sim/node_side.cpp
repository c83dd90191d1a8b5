#include "test/sim/node_side.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/digest.hpp"
#include "test/sim/cases.hpp"
#include "test/sim/describe.hpp"
#include "test/sim/guardian.hpp"
#include "test/sim/model_promise.hpp"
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
  if (home.schema() != 0)
    info.types.emplace_back(registry::extended_cells_tag);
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
  if (const auto promise = std::static_pointer_cast<model_promise>(home_.leases().alone))
    promise->self = id_;
  session::node_setup setup{describe_node(random_, id_, secret_, home_), home_.leases()};
  if (all_.how.calls || all_.how.balance)
    setup.info.types.emplace_back(calling_type);
  if (all_.how.balance)
    for (const char* type : {calling_type, "t0"})
      setup.info.types.push_back(std::string{type}.append(registry::rebalance_tag_suffix));
  // V3: a node that joins has the level from a voter's hello.
  if (all_.how.joins)
    setup.level = 0;
  capacity_ = setup.info.capacity;
  // Few at once, so that saves and loads wait for each other.
  setup.saves = {.bytes = 30'000, .requests = all_.how.reaped_at_once, .page_bytes = 3000};
  const auto for_core = random_.fork();
  actors_ = std::make_unique<actor_model>(all_, home_, *this, random_.fork());
  setup.names_linger = draw(random_, 0us, all_.how.hold * 4);
  core_ = std::make_unique<session::node_core>(setup, actors_->links(), for_core, now());
  core_->on_voters(now(), home_.known_voters());
}

time_point node_side::now() const {
  return home_.read_clock();
}

void node_side::start() {
  core_->on_cluster(home_.cluster());
  actors_->start();
  drain();
}

void node_side::process_ended() {
  actors_->process_ended();
}

void node_side::receive(const session::voter_frame& what) {
  core_->on_frame(now(), what);
  drain();
}

void node_side::link(voter_id voter, bool up) {
  all_.note(voter.value,
            home_.name() + " link to voter " + to_string(voter) + (up ? " up" : " down"));
  use([&](session::agent& a, time_point t) { up ? a.link_up(t, voter) : a.link_down(t, voter); });
}

void node_side::voters_are(const session::voters_now& voters) {
  core_->on_voters(now(), voters);
  drain();
}

void node_side::replaced(const std::string& why) {
  told_replaced_ = !why.empty();
  core_->on_replaced(why);
  drain();
}

void node_side::leave() {
  if (leaving())
    return;
  if (all_.how.calls && !all_.calm && !actors_->host().has_grace()) {
    const auto grace = draw(random_, 0us, all_.how.ttl);
    actors_->host().leave_after(grace);
    drain(node_name(home_.number()), true, grace);
    return home_.later(grace, [this] { leave(); });
  }
  core_->leave(now());
  drain();
}

void node_side::drain(const std::string& name, bool on, duration patience) {
  (void)request("drain of " + name, [&](session::node_core& node, time_point t) {
    return node.submit(t, registry::drain{{}, name, on}, t + patience);
  });
}

void node_side::order(const registry::command& command, duration patience) {
  (void)request("an operator's order", [&](session::node_core& node, time_point t) {
    return node.submit(t, command, t + patience);
  });
}

void node_side::asked(session::request_id id, const std::string& what) {
  all_.judge.hear(all_.outcomes.asked(all_.events.now(), {home_.number(), home_.life(), id}, what));
}

void node_side::drain() {
  // Actors react to notices a moment later, from their own mailbox; the name resolver at once.
  if (std::exchange(draining_, true))
    return;
  core_->flush(now(), *this);
  draining_ = false;
  check_nothing_waits();
  wake();
}

void node_side::check_nothing_waits() {
  if (told_replaced_ && lost_session_)
    all_.judge.hear(all_.outcomes.none_waits(home_.number(), home_.life()));
}

void node_side::on_frame(voter_id to, session::node_frame frame) {
  if (const auto place = all_.where.voters.find(to); place != all_.where.voters.end())
    all_.net.send(home_.number(), place->second, std::move(frame));
}

void node_side::completed(const session::completion& outcome) {
  const auto id = std::visit([](const auto& x) { return x.id; }, outcome);
  all_.judge.hear(all_.outcomes.completed({home_.number(), home_.life(), id}));
  if (const auto* grant = std::get_if<session::granted>(&outcome))
    all_.judge.hear(home_.record().log.judged().delivered(session(), *grant));
  const auto* error = std::get_if<session::failed>(&outcome);
  if (error != nullptr && error->code == errc::wrong_cluster && !(told_replaced_ && lost_session_))
    all_.judge.hear(wrong("replaced cluster", home_.name() + " gives up request " + to_string(id)
                                                + " although its cluster may answer"));
  erases_.completed(id, outcome);
  actors_->completed(id, outcome);
}

void node_side::on_notice(session::node_notice news) {
  std::visit(
    cases{
      [this](const session::completion& x) { completed(x); },
      [this](const session::save_result& x) {
        all_.feed.acknowledged(home_.cluster(), x.version);
        actors_->states().on_result(x);
      },
      [this](const session::load_result& x) { actors_->states().on_result(x); },
      // Proofs go straight to the voters here: see `guardian`.
      [](const session::nothing_to_release&) {},
      [](const session::proof_settled&) {},
      [this](const registry::start_singleton& x) { actors_->start_singleton(x); },
      [this](const registry::hand_over& x) { actors_->hand_over(x); },
      [this](const session::fence& x) {
        ++all_.counts.fences;
        if (const auto& alone = home_.leases().alone;
            alone && alone->has_promised() && !leaving()
            && now() - alone->renewed_at(now()) < home_.leases().ttl / 2
            && x.reason.starts_with("no majority"))
          all_.judge.hear(wrong("alone", home_.name() + " is the only voter, and loses its lease"));
        all_.note(x.owners.size(), home_.name() + " is fenced: " + x.reason + ", owners "
                                     + std::to_string(x.owners.size()) + ", singletons "
                                     + std::to_string(x.singletons.size()));
        actors_->fenced(x);
      },
      [this](const session::session_up& x) {
        all_.note(x.session.value, home_.name() + " has session " + to_string(x.session));
        lost_session_ = false;
      },
      [this](const session::session_down& x) {
        all_.note(x.session.value,
                  home_.name() + " lost session " + to_string(x.session) + ": " + x.reason);
        lost_session_ = lost_session_ || (x.session.valid() && !leaving());
        if (x.session.valid())
          actors_->session_over();
      },
      [this](const session::observed& x) { actors_->observed(x.report); },
      [this](const session::followed& x) { all_.followed(x); },
      [](const session::settings_ignored&) {},
      [this](const session::session_left&) {
        all_.note(0, home_.name() + " has left");
        left_ = true;
        home_.later(draw(random_, 0us, 1ms), [this] { after_leaving(); });
      },
    },
    news);
}

void node_side::after_leaving() {
  if (all_.calm)
    return end_program();
  // F4: the program goes on, and would join anew. What the next stay proves with the lock of the
  // data directory must be true while this process lives.
  if (!core_->has_ended())
    return home_.later(10ms, [this] { after_leaving(); });
  // L7: or it ends now, as after SIGTERM.
  if (home_.votes() && random_.chance(70))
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

void node_side::on_lease(time_point) {
  if (canary("WATCHDOG_SLEEPS"))
    return;
  // F2: a thread of its own, which looks at the lease's end on this node's clock.
  auto lease = get_agent().lease();
  if (!lease.armed || lease.lease_end == watched_)
    return;
  watched_ = lease.lease_end;
  watch_until(lease.lease_end);
}

void node_side::watch_until(time_point end) {
  home_.at(home_.clock().when(end), [this] {
    auto current = get_agent().lease();
    if (!current.armed || now() < current.lease_end)
      return;
    if (const auto& leases = home_.leases(); leases.alone)
      if (const auto promised = leases.alone->renewed_at(now()) + leases.ttl; now() < promised)
        return watch_until(promised);
    ++all_.counts.watchdog_deaths;
    home_.crash("watchdog: an owner lives at the end of the lease");
  });
}

void node_side::wake() {
  // The production driver sleeps until next_wake and is late by a little.
  auto when = std::max(home_.clock().when(core_->next_wake()), all_.events.now() + 100us);
  if (when >= wake_at_)
    return;
  wake_at_ = when;
  home_.at(when + draw(random_, 0us, 500us), [this, when] {
    if (wake_at_ != when)
      return;
    wake_at_ = moment::max();
    get_agent().time_of_day_is(now(), home_.wall_ms());
    core_->tick(now());
    drain();
  });
}

} // namespace paxtor::sim
