// R22: the automatic rebalance on bad days. host_test.cpp has a host's side of an offer.

#include <algorithm>
#include <string>

#include <nlohmann/json.hpp>

#include "test/unit/balance_fleet.hpp"

namespace balance_trouble_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;
using namespace paxtor::registry::test::balance;

namespace {

std::string numbered(int number, const std::string& prefix = "k") {
  return prefix + std::to_string(number);
}

host_setup with_workers() {
  return {.types = {"job", "task", std::string{"task"}.append(rebalance_tag_suffix)}};
}

/// The leader has offered to move one of h1's two keys to h2.
struct one_offer : fleet {
  hand_over sent;
  std::string name;

  one_offer() {
    scale_out(2);
    apply(next_plan());
    sent = last_order();
    name = sent.name.to_json().get<std::string>();
    REQUIRE(sent.offer.valid());
    REQUIRE(state(name) == "moving");
    REQUIRE(reg.restore(reg.image()));
  }

  hand_over last_order() { return std::get<hand_over>(told[hosts["h1"]].back()); }

  /// Returns how many effects tell the caller that it runs on h1.
  std::size_t decline(paxtor::index offer) {
    const auto before = told[caller].size();
    ask(move_declined{from(hosts["h1"]), sent.name, sent.grant, offer, "a job runs"});
    check_image();
    for (auto next = before; next < told[caller].size(); ++next)
      CHECK(std::get<name_located>(told[caller][next]).where.grant == sent.grant);
    return told[caller].size() - before;
  }
};

} // namespace

// -- offers in the log ----------------------------------------------------------------------------

TEST_CASE_FIXTURE(one_offer, "offer: a declined instance runs on, and its callers hear that") {
  CHECK(decline(sent.offer) == 1);
  CHECK(state(name) == "running");
  CHECK(report(name).token == sent.grant.value);
  CHECK(reg.balance().hosts.find(hosts["h2"])->load() == 0);
  CHECK(decline({}) == 1);
}

TEST_CASE_FIXTURE(one_offer, "offer: a decline counts only for its own offer, and from its host") {
  CHECK(ask(move_declined{from(hosts["h2"]), sent.name, sent.grant, sent.offer, {}}).code
        == status::not_owner);
  decline(sent.offer);
  apply(balance_step{reg.balance().last, {{sent.name, sent.grant, hosts["h2"]}}});
  CHECK(decline(sent.offer) == 0);
  CHECK(state(name) == "moving");
  CHECK(decline(last_order().offer) == 1);
}

TEST_CASE_FIXTURE(one_offer, "offer: every order replaces it, and cannot be declined") {
  auto reason = stop_reason::move;
  SUBCASE("a drain") {
    drain("h1");
    reason = stop_reason::drain;
  }
  SUBCASE("a move to the same host") {
    REQUIRE(order(control_action::move, name, "h2").code == status::ok);
  }
  SUBCASE("a restart") {
    order(control_action::restart, name);
    reason = stop_reason::restart;
  }
  SUBCASE("a stop") {
    order(control_action::stop, name);
    reason = stop_reason::stop;
  }
  CHECK(std::ranges::any_of(told[hosts["h1"]], [&](const effect& one) {
    const auto* end = std::get_if<hand_over>(&one);
    return end != nullptr && end->name == sent.name && !end->offer.valid() && end->reason == reason;
  }));
  CHECK(decline(sent.offer) == 0);
  CHECK(state(name) != "running");
}

TEST_CASE_FIXTURE(one_offer, "offer: a drained host that declines it moves the key when it can") {
  drain("h2");
  drain("h1");
  CHECK(decline(sent.offer) == 1);
  ask(registry::drain{from(caller), "h2", false, false});
  settle();
  CHECK(spread() == loads{{"h2", 2}});
}

// -- nothing halts for good -----------------------------------------------------------------------

TEST_CASE_FIXTURE(fleet, "R22: other keys move at once in place of those that decline") {
  scale_out(24);
  for (int i = 0; i < 10; ++i)
    busy_keys.insert(key(numbered(i)));
  lead(calm + 2s);
  CHECK(spread() == loads{{"h1", 12}, {"h2", 12}});
  CHECK_FALSE(has_moved_twice());
}

TEST_CASE_FIXTURE(fleet, "R22: offers that wait for a backlog hold up no others") {
  add("h1");
  start("k", 120);
  add("h2");
  apply(next_plan());
  lead(500ms, false);
  CHECK(moves_under_way(reg.balance().hosts) == balancer::max_moving);
  lead(calm, false);
  CHECK(moves_under_way(reg.balance().hosts) == 60);
}

TEST_CASE_FIXTURE(fleet, "R22: a key that declines gets a pause that grows up to a limit") {
  scale_out(2);
  busy_keys = {key("k0"), key("k1")};
  lead(20 * calm);
  CHECK(moved[key("k0")] == 5); // After 1, 2, 4, 8 and 16 waits, or one later.
  CHECK(says("node h1 has declined to move"));
  lead(200 * calm);
  busy_keys.clear();
  lead(18 * calm);
  CHECK(spread() == loads{{"h1", 1}, {"h2", 1}});
  CHECK(says("waits for nothing"));
}

TEST_CASE_FIXTURE(fleet, "R22: a host that declines every key gets a pause too") {
  scale_out(200);
  for (int i = 0; i < 200; ++i)
    busy_keys.insert(key(numbered(i)));
  lead(2 * calm);
  CHECK(steps == 4);
  lead(8 * calm);
  CHECK(steps <= 16);
  CHECK(warns("tries again later, because node h1 has declined"));
  busy_keys.clear();
  lead(10 * calm);
  CHECK(spread() == loads{{"h1", 100}, {"h2", 100}});
}

TEST_CASE_FIXTURE(fleet, "R22: a host that cannot start a key pauses, and the others go on") {
  scale_out(6);
  add("h3");
  broken = {"h2"};
  lead(calm + 3s);
  CHECK(warns_of_host("node h2 gets no moves for a while, because the move of"));
  lead(30 * calm);
  CHECK(spread() == loads{{"h1", 3}, {"h3", 3}});
  CHECK(steps <= 12);
  broken = {};
  lead(18 * calm);
  CHECK(spread() == loads{{"h1", 2}, {"h2", 2}, {"h3", 2}});
  CHECK(leader.host_warnings().empty());
}

TEST_CASE_FIXTURE(fleet, "R22: a host that loses work in a move pauses") {
  scale_out(60);
  const auto step = next_plan();
  apply(step);
  ask(singleton_exited{from(hosts["h1"]), step.moves[0].name, step.moves[0].grant, false,
                       std::string{singleton_exited::loss_prefix} + "work left"});
  settle();
  lead(calm - 1s);
  CHECK(steps == 0);
  CHECK(warns_of_host("work left"));
  lead(calm);
  CHECK(spread()["h2"] == 30);
}

TEST_CASE_FIXTURE(fleet,
                  "R22: a program that comes and goes holds the leader up briefly, if at all") {
  host_setup program{.types = {"mail"}};
  duration within = calm + 4s;
  SUBCASE("with a plain type") {}
  SUBCASE("with a durable type of its own") {
    program.types.push_back(schema_tag("mail", 1));
  }
  SUBCASE("with the same type") {
    program = {};
    within += 2 * calm;
  }
  SUBCASE("with the same type, and another build") {
    program = built_as("other");
    within += 29 * calm;
  }
  scale_out(30);
  for (const auto end = now + within; now < end;) {
    if (program.types.front() == "job")
      CHECK((steps > 0) == (now > end - 4s));
    add("cron", program);
    lead(1s);
    die("cron", "exited with status 0");
    lead(1s);
  }
  CHECK(spread() == loads{{"h1", 15}, {"h2", 15}});
}

TEST_CASE_FIXTURE(fleet, "R22: a drain that never ends holds the leader up for a limited time") {
  add("stuck", {.types = {"job", "only-here"}});
  auto spec = job();
  spec.type = "only-here";
  start("x", 1, spec);
  drain("stuck");
  scale_out(20);
  lead(3 * calm - 1s);
  CHECK(says("type job waits, because the drain of node stuck has not finished"));
  CHECK(steps == 0);
  lead(3s);
  CHECK(spread()["h2"] == 10);
  lead(30 * calm);
  add("h3", built_as("new"));
  lead(9 * calm);
  CHECK(says("as in a deploy"));
  CHECK(spread()["h3"] == 0);
}

// -- a host must earn its moves -------------------------------------------------------------------

TEST_CASE_FIXTURE(fleet, "R22: a host that the leader cannot reach gets no moves until it can") {
  scale_out(30);
  add("h3");
  unreachable = {"h2"};
  lead(3s);
  CHECK(leader.host_warnings().empty());
  lead(5 * calm);
  CHECK(spread() == loads{{"h1", 15}, {"h3", 15}});
  CHECK(warns_of_host("node h2 gets no moves, because the leader cannot reach it"));
  CHECK(warns("no route"));
  unreachable = {};
  lead(4s);
  CHECK(spread() == loads{{"h1", 10}, {"h2", 10}, {"h3", 10}});
  CHECK(leader.host_warnings().empty());
  unreachable = {"h1"};
  lead(paxtor::session::host_trust::probe_every + 6s);
  CHECK(warns_of_host("node h1"));
}

TEST_CASE_FIXTURE(fleet, "R22: a host gets no moves before a probe has reached it") {
  scale_out(8);
  for (const auto end = now + 5 * calm; now < end;)
    CHECK_FALSE(leader.tick(now += balancer::step_every, reg));
}

TEST_CASE_FIXTURE(fleet, "R22: an exit with 0 is no crash, and ends a series of them") {
  scale_out(8);
  for (const char* how : {"exited with status 0", "exited with status 130",
                          "exited with status 143", "killed by signal 2 (SIGINT)"}) {
    for (const char* end : {aborted, how, "exited with status 1"}) {
      die("h2", end);
      add("h2");
    }
    CHECK(reg.balance().crashes.all().at("h2").in_a_row == 1);
  }
  lead(2 * calm);
  CHECK(spread()["h2"] == 4);
}

TEST_CASE_FIXTURE(fleet, "R22: other nodes erase no crash, unless they are very many hosts") {
  const auto crash = [&](const std::string& name, std::vector<std::string> types) {
    const node_id node{next_node++};
    const auto id = ask(open_session{node, 1, name, {}, std::move(types), {}, 0, {}}).opened;
    apply(expire_session{id, reg.epoch()});
  };
  const auto& crashes = reg.balance().crashes.all();
  crash("h1", {"job"});
  crash("h1", {"job"});
  for (std::size_t i = 0; i <= max_ended_remembered; ++i)
    crash("script", {});
  add("h1");
  CHECK(reg.balance().crashes_of(*reg.balance().hosts.find(hosts["h1"])) == 2);
  for (int i = 0; std::cmp_less(i, host_crashes::max_names); ++i)
    crash(numbered(i, "a"), {"job"});
  CHECK(crashes.size() == host_crashes::max_names);
  CHECK_FALSE(crashes.contains("h1"));
  check_image();
}

TEST_CASE_FIXTURE(fleet, "R22: a crash loop has a warning, also without the option") {
  leader = balancer{0s};
  CHECK(leader.status(reg) == "off");
  for (int crashes = 0; crashes < 3; ++crashes) {
    add("h1");
    lead(2s);
    CHECK(leader.host_warnings().empty());
    die("h1", aborted);
  }
  lead(9min);
  CHECK(warns_of_host("node h1 has crashed 3 times in a row (last time: killed by signal 6"));
  SUBCASE("it ends with time") {
    lead(1min + 2s);
  }
  SUBCASE("or with an ordinary stop") {
    add("h1");
    die("h1", "exited with status 0");
    lead(2s);
  }
  CHECK(leader.host_warnings().empty());
}

// -- each type ------------------------------------------------------------------------------------

TEST_CASE("R22: a few workers beside many orders are spread too, and the totals stay even") {
  for (const bool orders_come_first : {true, false}) {
    CAPTURE(orders_come_first);
    fleet w;
    w.add("h1", with_workers());
    w.start("worker", 12, task());
    if (orders_come_first)
      w.start("order", 200);
    for (const char* name : {"h2", "h3", "h4"})
      w.add(name, with_workers());
    w.start("order", 200);
    w.lead(6 * calm);
    for (const auto& [name, id] : w.hosts) {
      CHECK(w.spread("worker")[name] == 3);
      CHECK(w.spread()[name] == 53);
    }
    w.steps = 0;
    w.lead(5 * calm);
    CHECK(w.steps == 0);
  }
}

TEST_CASE_FIXTURE(fleet, "R22: two types that each fill one host are exchanged") {
  auto spec = job();
  spec.where = placement::fewest;
  add("h1", with_workers());
  start("worker", 20, task());
  add("h2", with_workers());
  start("order", 20, spec);
  REQUIRE(spread("order") == loads{{"h2", 20}});
  lead(3 * calm);
  CHECK(spread("worker") == loads{{"h1", 10}, {"h2", 10}});
  CHECK(spread("order") == loads{{"h1", 10}, {"h2", 10}});
  CHECK_FALSE(has_moved_twice());
}

TEST_CASE_FIXTURE(fleet, "R22: no type is spread at the cost of the totals") {
  add("jobs-only", {.types = {"job"}});
  start("order", 20);
  add("both", with_workers());
  start("worker", 20, task());
  lead(5 * calm);
  CHECK(steps == 0);
}

// -- limits of the rules above --------------------------------------------------------------------

TEST_CASE_FIXTURE(fleet, "R22: a key that waits is no partner of an exchange") {
  auto spec = job();
  spec.where = placement::fewest;
  add("h1", with_workers());
  start("worker", 20, task());
  add("h2", with_workers());
  start("order", 20, spec);
  paxtor::session::pass_rules rules;
  rules.shares.only_rebalanced_types = true;
  rules.spread_types = {"job", "task"};
  REQUIRE(!paxtor::session::balance_pass{}.step(reg.balance(), rules, 1).empty());
  rules.is_paused = [](const term&, const auto& record) { return record.spec.type == "job"; };
  CHECK(paxtor::session::balance_pass{}.step(reg.balance(), rules, 1).empty());

  add("stuck", {.types = {"job", "only-here"}});
  spec.type = "only-here";
  start("x", 1, spec);
  drain("stuck");
  lead(2 * calm);
  CHECK(spread("order") == loads{{"h2", 20}});
}

TEST_CASE("R22: a host that was left out in the middle of a round begins a new one") {
  balance_round round;
  round.began_at = paxtor::index{7};
  round.on_step(1, newest_level);
  CHECK(round.began_at.valid());
  round.on_step(0, newest_level);
  CHECK_FALSE(round.began_at.valid());
}

TEST_CASE_FIXTURE(fleet, "R22: declines that are not in a row give their host no pause") {
  scale_out(400);
  for (int i = 0; i < 100; ++i)
    busy_keys.insert(key(numbered(i)));
  lead(2 * calm - 1s);
  CHECK(spread()["h2"] >= 195);
}

TEST_CASE_FIXTURE(fleet, "R22: a drained host that is killed has not crashed") {
  add("h1");
  drain("h1");
  die("h1", aborted);
  CHECK(reg.balance().crashes.all().empty());
}

TEST_CASE_FIXTURE(fleet, "R22: failed probes warn only if they are in a row") {
  scale_out(2);
  unreachable = {"h2"};
  lead(2 * calm);
  REQUIRE(warns_of_host("cannot reach it"));
  unreachable = {};
  lead(4s);
  unreachable = {"h2"};
  for (int seconds = 0; seconds < 600 && !says("hosts that get no moves yet: 1"); ++seconds)
    lead(1s);
  lead(1s);
  CHECK(says("hosts that get no moves yet: 1"));
  CHECK(leader.host_warnings().empty());
}

TEST_CASE_FIXTURE(fleet, "R22: a slow deploy that never ends holds a type up for a limited time") {
  scale_out(30);
  for (int step = 0; step < 11; ++step) {
    CHECK(steps == 0);
    add("next", built_as("new"));
    lead(3 * calm - 1s);
    die("next", "exited with status 0");
  }
  CHECK(steps > 0);
}

} // namespace balance_trouble_test
