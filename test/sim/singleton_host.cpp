#include "test/sim/singleton_host.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <variant>

#include "test/sim/cases.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

process_number process_of(session::peer_id peer) {
  return static_cast<process_number>(static_cast<std::uint64_t>(peer) & 0xffff'ffffU);
}

session::peer_id peer_of(process_number node, std::uint64_t link) {
  return session::peer_id{link << 32 | node};
}

session::host_limits limits_of(const knobs& how, std::uint64_t capacity,
                               const session::lease_options& leases) {
  // Few at once, so that other inputs come between those of one kind.
  const auto idle_when_full = how.hold / 4 + how.delay_max * 8;
  // Passages need a move timeout of many round trips.
  const duration move_timeout = how.calls ? 6s : how.ttl;
  return {how.ttl,  move_timeout,   how.reaped_at_once, how.reaped_at_once,
          capacity, idle_when_full, idle_when_full,     leases.ttl - leases.margin()};
}

} // namespace

duration draw_dying(generator& random, const sim_context& all, const process& home) {
  if (!all.calm && home.mortal() && random.chance(all.how.stuck_percent))
    return all.how.ttl * 2;
  return draw(random, 0us, random.chance(10) ? duration{20ms} : duration{500us});
}

singleton_host::singleton_host(sim_context& all, process& home, node_side& node, generator random)
    : all_(all),
      home_(home),
      node_(node),
      random_(random),
      limits_(limits_of(all.how, node.capacity(), home.leases())),
      host_(limits_, durable_types(home.schema())),
      checker_(limits_),
      // From a copy, so that runs without saved state draw as if there were none.
      states_(all, home, node, *this, generator{random_}.fork()),
      children_(all, home, generator{random_}.fork().fork()) {}

claimant singleton_host::me(local_actor_id id) const {
  return {home_.number(), home_.life(), id};
}

// -- the driver -----------------------------------------------------------------------------------

void singleton_host::start(const registry::start_singleton& what) {
  // R4: start orders are sent again and again; the agent lets each through once.
  const singleton_key key{what.name, what.grant};
  if (spawning_.contains(key) || times_.contains(key))
    all_.judge.hear(wrong("one start", home_.name() + " was told twice to start " + what.name.text()
                                         + " with token " + to_string(what.grant)));
  use([&](time_point) { host_.on_start(what); });
}

void singleton_host::loaded(const session::load_result& outcome) {
  use([&](time_point now) {
    if (outcome.problem.empty())
      return host_.on_state_loaded(now, outcome.name, outcome.grant, outcome.state);
    checker_.spawn_failed(now, outcome.name, outcome.grant);
    // A short reason. One that exceeds `effect_bytes` would never reach those who wait.
    host_.on_spawn_failed(now, outcome.name, outcome.grant, "no state");
  });
}

void singleton_host::hand_over(const registry::hand_over& what) {
  const bool declines = what.offer.valid() && random_.chance(20);
  use([&](time_point now) { host_.on_hand_over(now, what, declines ? "a job runs" : ""); });
}

void singleton_host::fenced(const std::vector<local_actor_id>& singletons) {
  // Some spawns can still be given up; the others go on, and their instances are killed.
  for (auto& [key, fails] : spawning_)
    fails = fails || random_.chance(50);
  use([&](time_point now) {
    for (const auto id : singletons) {
      checker_.stopped(id);
      host_.on_stop(now, id, stop_reason::lease_lost, "fenced");
    }
  });
}

void singleton_host::session_over() {
  use([this](time_point) { host_.on_session_over(); });
}

void singleton_host::leave_after(duration grace) {
  has_grace_ = true;
  checker_.hurries_from(node_.now() + grace * 3 / 4);
  use([&](time_point now) {
    host_.on_leaving(now, grace);
    tick(now);
  });
}

void singleton_host::tick(time_point now) {
  const auto left = node_.get_agent().lease().lease_end - home_.leases().margin() - now;
  if (has_grace_ && left > duration::zero() && left <= limits_.lease / 3)
    checker_.hurries_from(now + left / 2);
  host_.on_lease(now, left);
  host_.tick(now);
}

void singleton_host::receive(process_number from, const letter& what) {
  const auto peer = peer_of(from, what.link);
  if (what.first_call != 0)
    first_calls_.emplace(std::pair{peer, what.message}, what);
  if (over_)
    return_first_calls();
  if (what.what == letter::kind::message)
    take_message(from, what);
  else if (what.what == letter::kind::fetch)
    use([&](auto now) { host_.on_handle_request(now, peer, what.message, what.name, what.grant); });
  else if (what.what == letter::kind::let_gone)
    use([&](time_point now) { host_.on_let_go(now, peer, what.name, what.grant); });
  else if (what.what == letter::kind::wants_passage)
    use([&](time_point now) { host_.on_passage_request(now, peer, what.name, what.grant); });
  else if (what.what == letter::kind::end_wait)
    states_.end_wait(what.instance, what.message);
  else if (what.what == letter::kind::link_ended)
    on_link_ended(peer);
}

void singleton_host::on_link_ended(session::peer_id peer) {
  use([&](time_point now) { host_.on_peer_gone(now, peer); });
  // The instances may hear of it only after the next try has come by a new link.
  if (all_.how.waits)
    home_.later(random_.chance(50) ? 0us : draw(random_, 0us, all_.how.ttl),
                [this, peer] { ended_links_.insert(peer); });
}

void singleton_host::use(const std::function<void(time_point)>& input) {
  if (over_)
    return;
  input(node_.now());
  for (auto outputs = host_.take_output(); !outputs.empty(); outputs = host_.take_output())
    for (const auto& output : outputs) {
      all_.judge.hear(checker_.judge(node_.now(), output));
      carry_out(output);
    }
  // Only now, because a message may end an instance that later outputs name.
  while (!taken_calls_.empty()) {
    const auto [from, call] = std::move(taken_calls_.front());
    taken_calls_.pop_front();
    take_message(from, call);
  }
  arm();
}

void singleton_host::arm() {
  const auto due = host_.next_wake();
  if (!due)
    return;
  const auto when = std::max(home_.clock().when(*due), all_.events.now() + 100us);
  if (when >= wake_at_)
    return;
  wake_at_ = when;
  home_.at(when, [this, when] {
    if (wake_at_ != when)
      return;
    wake_at_ = moment::max();
    use([this](time_point now) { tick(now); });
  });
}

void singleton_host::carry_out(const session::host_output::any& output) {
  namespace out = session::host_output;
  const auto note = [this](const auto& news, const std::string& text) {
    all_.note(news.grant.value, home_.name() + " singleton " + news.name.text() + " token "
                                  + to_string(news.grant) + " " + text);
  };
  std::visit(
    cases{
      [&](const out::spawn& x) {
        const singleton_key key{x.order.name, x.order.grant};
        if (x.order.spec.activate == registry::activation::always)
          always_on_.insert(key);
        spawning_[key] = !all_.calm && random_.chance(10);
        home_.later(draw_around(random_, 2ms), [this, order = x.order] { spawn(order); });
      },
      [&](const out::load_state& x) { states_.load(x.name, x.grant, x.bytes); },
      [&](const out::check_idle& x) { check_idle(x); },
      [&](const out::check_requests& x) { check_work(x); },
      [&](const out::ask_to_exit& x) {
        if (host_.is_offered(x.instance)) {
          if (const auto cost = session::cost_of_move(reading_of(x.instance)); !cost.empty())
            return host_.on_cost(node_.now(), x.instance, cost);
        }
        if (x.requests_open && varies_work())
          all_.note(x.instance.value, home_.name() + " singleton " + x.name.text() + " ends with "
                                        + host_.describe_work(x.instance, reading_of(x.instance)));
        if (all_.deploys && x.requests_open)
          all_.judge.hear(
            wrong("deploy", "the hand-over of " + x.name.text() + " has used up its time"));
        // Only a silent node can have sent a try since the last check has returned them.
        if (checker_.promised_no_loss(x.instance) && states_.has_waiters(x.instance))
          all_.judge.hear(wrong("waiting calls", "the hand-over of " + x.name.text()
                                                   + " has waited for calls that wait"));
        exit(x.instance);
      },
      [&](const out::open_passage& x) {
        ++all_.counts.passages;
        instances_.at(x.instance).known_to.insert(x.peer);
        send(x.peer, {letter::kind::passage, x.name, x.grant, static_cast<std::uint64_t>(x.senders),
                      x.instance});
      },
      [&](const out::kill& x) { kill(x.instance); },
      [&](const out::give_handle& x) { give_handle(x); },
      [&](const out::deny_handle& x) {
        first_calls_.erase({x.peer, x.question});
        send(x.peer, {letter::kind::not_given, {}, {}, x.question});
      },
      [&](const out::ask_to_let_go& x) {
        send(x.peer, {letter::kind::let_go, x.name, x.grant});
      },
      [&](const out::started& x) {
        tell_agent([x](auto& to, auto now) {
          to.started(now, x.name, x.grant, x.first_instance, x.can_wait);
        });
      },
      [&](const out::start_failed& x) {
        tell_agent([x](auto& to, auto now) { to.start_failed(now, x.name, x.grant, x.reason); });
      },
      [&](const out::ended& x) {
        times_.erase({x.name, x.grant});
        all_.counts.passivations +=
          x.reason == session::ended_idle || x.reason == session::ended_retired ? 1 : 0;
        tell_agent([x](auto& to, auto now) {
          to.singleton_exited(now, x.name, x.grant, x.failed, x.reason);
        });
      },
      [&](const out::declined& x) {
        note(x, "stays: " + x.reason);
        if (const auto running = instances_.find(x.instance); running != instances_.end())
          running->second.asked_to_exit = false;
        tell_agent([x](auto& to, auto now) {
          to.declined(now, {{}, x.name, x.grant, x.offer, x.reason});
        });
      },
      [&](const out::backing_off& x) {
        note(x, "backs off");
        tell_agent([x](auto& to, auto now) {
          to.backing_off(now, {{}, x.name, x.grant, true, x.failures, x.reason}, x.pause * 10);
        });
      },
      [&](const out::restarted& x) {
        ++all_.counts.restarts;
        tell_agent([x](auto& to, auto now) {
          to.backing_off(now, {{}, x.name, x.grant, false, x.failures, x.reason}, x.pause * 10);
        });
      },
      [&](const out::handing_over& x) {
        note(x, "is handed over");
        if (x.reason == stop_reason::idle)
          states_.on_passivated(x.instance);
      },
      [&](const out::peer_timed_out& x) { note(x, "is not let go of in time"); },
    },
    output);
}

void singleton_host::give_handle(const session::host_output::give_handle& output) {
  auto& running = instances_.at(output.instance);
  running.known_to.insert(output.peer);
  send(output.peer,
       {letter::kind::given, running.name, running.grant, output.question, output.instance});
  if (const auto offered = first_calls_.extract({output.peer, output.question})) {
    const auto& question = offered.mapped();
    taken_calls_.emplace_back(process_of(output.peer),
                              letter{letter::kind::message, question.name, question.grant,
                                     question.first_call, output.instance, question.link,
                                     question.call, errc::none, 0, question.chain});
  }
}

void singleton_host::return_first_calls() {
  for (const auto& [asked, question] : std::exchange(first_calls_, {}))
    send(asked.first, {letter::kind::not_given, {}, {}, asked.second});
}

void singleton_host::tell_agent(std::function<void(session::agent&, time_point)> report) {
  reports_.push_back(std::move(report));
  home_.later(draw(random_, 0us, 500us), [this] {
    const auto oldest = std::move(reports_.front());
    reports_.pop_front();
    node_.use(oldest);
  });
}

void singleton_host::send(session::peer_id peer, letter what) {
  all_.post.send(home_.number(), process_of(peer), std::move(what),
                 static_cast<std::uint64_t>(peer) >> 32);
}

// -- instances ------------------------------------------------------------------------------------

session::singleton_times singleton_host::draw_times() {
  session::singleton_times times;
  times.min_backoff = draw(random_, 1ms, all_.how.hold);
  times.max_backoff = times.min_backoff * static_cast<int>(random_.between(1, 6));
  if (random_.chance(40))
    times.idle_timeout = draw(random_, 1ms, all_.how.hold);
  if (all_.how.state && random_.chance(20))
    times.idle_timeout = draw(random_, 1ms, 5ms);
  return times;
}

void singleton_host::spawn(const registry::start_singleton& order) {
  if (over_)
    return;
  const singleton_key key{order.name, order.grant};
  const auto& name = key.first;
  const auto grant = key.second;
  if (spawning_.extract(key).mapped()) {
    checker_.spawn_failed(node_.now(), name, grant);
    use([&](time_point now) { host_.on_spawn_failed(now, name, grant, "no luck"); });
    return;
  }
  const auto id = node_.actors().next_actor();
  const auto [times, is_first] = times_.try_emplace(key, draw_times());
  if (always_on_.contains(key))
    times->second.idle_timeout = {}; // The public API refuses the two together.
  if (all_.how.balance && all_.calm && order.spec.type == calling_type)
    times->second.idle_timeout = {}; // The balance_trial counts them when all is at rest.
  if (all_.how.poison_percent != 0 && name == singleton_name(0)
      && random_.chance(all_.how.poison_percent))
    home_.later(draw(random_, 0us, all_.how.hold), [this, id] { crash_process(id); });
  instances_.emplace(id, instance{name, grant});
  children_.on_started(id);
  all_.note(grant.value, home_.name() + " starts singleton " + name.text() + " as a" + to_string(id)
                           + " token " + to_string(grant));
  all_.judge.hear(
    all_.exclusion.granted(all_.events.now(), "name " + name.text(), me(id), grant, !is_first));
  if (durable_types(home_.schema()).contains(order.spec.type))
    states_.begin(id, order);
  else if (order.spec.type != calling_type) // The model does not wait for replies after an exit.
    instances_.at(id).quits_when_ready = draw_work(25);
  if (!all_.calm && random_.chance(60))
    home_.later(draw_around(random_, all_.how.hold * 3), [this, id, failed = random_.chance(60)] {
      failed ? end(id, true, "its own end") : quit(id, "its own end");
    });
  if (!all_.calm && random_.chance(25))
    home_.later(random_.chance(50) ? 0us : draw_around(random_, all_.how.hold),
                [this, id] { use([&](time_point now) { host_.on_retire(now, id); }); });
  checker_.spawned(node_.now(), name, grant, id, times->second);
  use([&, chosen = times->second](auto now) {
    host_.on_spawned(now, name, grant, id, chosen, is_first && order.can_return);
  });
  if (is_first && order.can_return)
    home_.later(draw_around(random_, 2ms),
                [this, id] { use([&](time_point now) { host_.on_initialized(now, id); }); });
}

void singleton_host::crash_process(local_actor_id id) {
  const auto found = instances_.find(id);
  if (all_.calm || !home_.mortal() || found == instances_.end())
    return;
  const registry::singleton_crashed report{{}, found->second.name, found->second.grant};
  // With a locked heap, only the guardian hears of it.
  if (random_.chance(30)) {
    home_.abort(report.name);
    return;
  }
  home_.later(draw(random_, 0us, all_.how.delay_max * 4), [this, name = report.name] {
    if (!all_.calm && home_.mortal())
      home_.abort(name);
  });
  node_.order(report, all_.how.ttl);
}

void singleton_host::take_message(process_number from, const letter& what) {
  const auto about =
    home_.name() + " singleton " + what.name.text() + " token " + to_string(what.grant);
  const auto found = instances_.find(what.instance);
  const bool runs = found != instances_.end() && !found->second.asked_to_exit;
  if (runs) {
    found->second.received = true;
    ++found->second.open_requests;
    checker_.received(node_.now(), what.instance);
    all_.judge.hear(all_.letters.handled(what.message, what.grant, about));
  } else if (checker_.promised_no_loss(what.instance)) {
    all_.judge.hear(all_.letters.missed(what.message, about));
  } else {
    all_.letters.lost(what.message);
  }
  if (runs && !what.chain.stops.empty())
    return take_chain(from, what);
  if (runs && states_.has(what.instance)) {
    states_.handle(
      what.instance, what.call, [this, from, what](errc code) { finish_request(from, what, code); },
      [this, peer = peer_of(from, what.link)] { return ended_links_.contains(peer); });
    // A handler throws while the save of the turn before is under way.
    if (!all_.calm && random_.chance(4))
      home_.later(draw(random_, 0us, all_.how.delay_max * 4),
                  [this, id = what.instance] { end(id, true, "an exception"); });
    return;
  }
  // Some take so long that the singleton ends first, or that the answer goes by the next link.
  const auto takes = runs && random_.chance(25) ? draw_around(random_, all_.how.hold) : 0us;
  home_.later(takes, [this, from, what, runs, keeps_promise = random_.chance(95)] {
    if (runs && instances_.contains(what.instance))
      return finish_request(from, what, keeps_promise ? errc::none : errc::outcome_unknown);
    letter reply{letter::kind::no_answer, what.name, what.grant, what.message};
    reply.code = runs ? errc::outcome_unknown : errc::not_delivered;
    all_.post.send(home_.number(), from, std::move(reply));
  });
}

void singleton_host::finish_request(process_number from, const letter& what, errc code) {
  --instances_.at(what.instance).open_requests;
  checker_.answered(what.instance);
  letter reply{code == errc::outcome_unknown ? letter::kind::no_answer : letter::kind::answer,
               what.name, what.grant, what.message};
  reply.code = code;
  all_.post.send(home_.number(), from, std::move(reply));
}

void singleton_host::exit(local_actor_id id) {
  if (!instances_.contains(id))
    return;
  instances_.at(id).asked_to_exit = true;
  // An offer waits for a durable instance without a limit, because a real one always quits.
  if (!all_.calm && random_.chance(5) && !(states_.has(id) && host_.is_offered(id)))
    return; // It traps the exit message, and goes on.
  // A long save would use up the time of the hand-overs that wait for the next instance.
  const auto saves = random_.chance(20) && !all_.deploys ? all_.how.hold : duration{2ms};
  home_.later(draw_around(random_, saves), [this, id] { quit(id, "handed over"); });
}

void singleton_host::quit(local_actor_id id, const char* why) {
  if (!states_.has(id))
    return end(id, false, why);
  instances_.at(id).asked_to_exit = true;
  states_.quit(id, why);
}

void singleton_host::kill(local_actor_id id) {
  children_.on_killed(id);
  if (instances_.contains(id) && !std::exchange(instances_.at(id).killed, true))
    home_.later(draw_dying(random_, all_, home_), [this, id] { end(id, true, "killed"); });
}

void singleton_host::end(local_actor_id id, bool failed, const char* why) {
  states_.ended(id);
  const auto found = instances_.extract(id);
  if (found.empty())
    return;
  const auto& ended = found.mapped();
  all_.note(ended.grant.value, home_.name() + " singleton " + ended.name.text() + " a"
                                 + to_string(id) + " token " + to_string(ended.grant)
                                 + " ends: " + why);
  for (const auto peer : ended.known_to)
    send(peer, {letter::kind::instance_ended, ended.name, ended.grant, 0, id});
  host_.on_terminating(id);
  const auto end_claim = [this, owner = me(id), name = ended.name] {
    all_.judge.hear(all_.exclusion.ended(all_.events.now(), "name " + name.text(), owner));
  };
  children_.on_exited(id, end_claim, [this, id, failed, reason = std::string{why}] {
    checker_.exited(node_.now(), id);
    use([&](time_point now) { host_.on_exited(now, id, failed, reason); });
  });
}

void singleton_host::process_ended() {
  children_.process_ended();
  for (const auto& [id, running] : std::exchange(instances_, {}))
    all_.judge.hear(all_.exclusion.ended(all_.events.now(), "name " + running.name.text(), me(id)));
  states_.process_ended();
  over_ = true;
  // A process that stays for the last checks keeps its links.
  if (all_.calm)
    return_first_calls();
}

std::string singleton_host::unsettled() const {
  if (over_)
    return {};
  if (has_grace_ && !node_.leaving())
    return "its grace period does not end";
  for (const auto& [id, running] : instances_) {
    if (running.asked_to_exit)
      return "singleton " + running.name.text() + " does not end";
    if (times_.at({running.name, running.grant}).idle_timeout > 0us)
      return "singleton " + running.name.text() + " is not passivated";
  }
  if (!states_.at_rest())
    return "a save or a load has no result";
  if (host_.size() != instances_.size())
    return "a singleton is neither restarted nor reported as ended";
  return instances_.empty() && !host_.empty() ? "the host keeps something of no singleton" : "";
}

} // namespace paxtor::sim
