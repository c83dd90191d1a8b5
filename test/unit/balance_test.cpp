// R22: shares by capacity, an operator's rebalance, and the leader's.

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "test/unit/balance_fleet.hpp"

namespace balance_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;
using namespace paxtor::registry::test::balance;
using namespace std::chrono_literals;

// -- shares ---------------------------------------------------------------------------------------

TEST_CASE("R22: the hash gives each host a share by its capacity, from level 5 on") {
  const auto placed = [](std::uint64_t level, const std::vector<std::uint64_t>& capacities) {
    sessions hosts;
    hosts.use_level(level);
    for (std::uint64_t id = 1; id <= capacities.size(); ++id) {
      answer reply;
      bool fresh = false;
      hosts.open(paxtor::index{id},
                 {node_id{id}, 1, std::to_string(id), {}, {"job"}, {}, capacities[id - 1], {}},
                 reply, fresh);
    }
    std::vector<int> counts(capacities.size());
    for (int i = 0; i < 7000; ++i)
      ++counts.at(choose_host(hosts, term::from_canonical(std::to_string(i)), {job()})->id.value
                  - 1);
    return counts;
  };
  // About 1:2:4. Voters of all releases must agree, so these numbers never change.
  CHECK(placed(5, {100, 200, 400}) == std::vector{970, 2010, 4020});
  CHECK(placed(5, {100, 400, 0}) == placed(5, {100, 400, 400}));
  CHECK(placed(5, {9, 9, 9}) == placed(4, {100, 200, 400}));
  CHECK(placed(5, {UINT64_MAX, UINT64_MAX / 2, 0}) == placed(4, {0, 0, 0}));
}

TEST_CASE_FIXTURE(fleet, "R22: a host is filled only if no other has room") {
  add("small", {.capacity = 8});
  add("large");
  auto spec = job();
  SUBCASE("by the hash") {}
  SUBCASE("fewest") {
    spec.where = placement::fewest;
  }
  start("k", 40, spec);
  CHECK(spread() == loads{{"small", 7}, {"large", 33}});
  CHECK(rebalance_all() == 0);
  drain("large");
  settle();
  CHECK(spread()["small"] == 8);
}

TEST_CASE_FIXTURE(fleet, "R22: a rebalance spreads the keys at both ends of the alphabet") {
  add("h1");
  start("a/", 24);
  start("m/", 102);
  start("z/", 24, task());
  add("h2");
  add("h3");
  CHECK(rebalance_all() == 100);
  CHECK(spread() == loads{{"h1", 50}, {"h2", 50}, {"h3", 50}});
  for (const char* prefix : {"a/", "z/"})
    for (const char* node : {"h1", "h2", "h3"})
      CHECK(spread(prefix)[node] >= 3);
  CHECK(rebalance_all() == 0);
}

TEST_CASE("R22: equal hosts end within one of each other, after the fewest moves") {
  for (int keys = 1; keys < 48; keys += 2) {
    CAPTURE(keys);
    fleet w;
    const int hosts = 4 + keys % 5;
    for (int host = 0; host < hosts; ++host) {
      w.add("h" + std::to_string(host));
      if (host == keys % 3 + 1)
        w.start("k", keys);
    }
    int surplus = 0;
    int above = 0;
    for (const auto& [node, load] : w.spread()) {
      surplus += std::max(0, load - keys / hosts);
      above += load > keys / hosts ? 1 : 0;
    }
    CHECK(static_cast<int>(w.rebalance_all()) == surplus - std::min(above, keys % hosts));
    auto after = w.spread();
    for (const auto& [node, id] : w.hosts)
      CHECK((after[node] == keys / hosts || after[node] == keys / hosts + 1));
    CHECK(w.rebalance_all() == 0);
  }
}

TEST_CASE("R22: both kinds of rebalance heed capacities, labels and voters") {
  const auto check = [](const host_setup& first, const host_setup& second, const host_setup& third,
                        const loads& expected, const singleton_spec& spec = job()) {
    for (const bool is_automatic : {false, true}) {
      CAPTURE(is_automatic);
      fleet w;
      w.add("h1", first);
      w.start("k", 42, spec);
      w.add("h2", second);
      w.add("h3", third);
      if (!is_automatic)
        w.rebalance_all();
      w.lead(9 * calm);
      CHECK(w.spread() == expected);
      CHECK((w.steps > 0) == is_automatic);
      CHECK(w.leader.warning().empty());
    }
  };
  check({100}, {200}, {400}, {{"h1", 6}, {"h2", 12}, {"h3", 24}});
  check({}, {3}, {}, {{"h1", 20}, {"h2", 2}, {"h3", 20}});
  const host_setup voter{.labels = {{votes_label, "yes"}}};
  check(voter, {}, {}, {{"h2", 21}, {"h3", 21}});
  check({}, voter, {}, {{"h1", 21}, {"h3", 21}});
  check(voter, voter, voter, {{"h1", 14}, {"h2", 14}, {"h3", 14}});
  check({}, {.types = {"other"}}, {}, {{"h1", 21}, {"h3", 21}});
  auto spec = job();
  spec.labels = {{"disk", "ssd"}};
  check({0, spec.labels}, {}, {0, spec.labels}, {{"h1", 21}, {"h3", 21}}, spec);
}

// -- the leader -----------------------------------------------------------------------------------

TEST_CASE_FIXTURE(fleet, "R22: the leader waits for calm hosts, evens them out, and rests") {
  scale_out(60);
  lead(calm - 1s);
  add("h3");
  lead(calm - 1s);
  CHECK(steps == 0);
  join("a client is no host");
  lead(3s);
  CHECK(spread() == loads{{"h1", 20}, {"h2", 20}, {"h3", 20}});
  lead(10 * calm);
  CHECK(moved.size() == 40);
  CHECK(steps == 8);
}

TEST_CASE_FIXTURE(fleet, "R22: slow moves hold up the next ones, also under a new leader") {
  scale_out(100);
  // h1 hands each key over at once, and h2 starts none.
  const auto lead_slow_starts = [this](paxtor::duration time) {
    const auto source = hosts.at("h1");
    for (const auto end = now + time; now < end;) {
      lead(balancer::step_every, false);
      for (auto& done = obeyed[source]; done < told[source].size();)
        obey("h1", source, effect{told[source][done++]});
    }
  };
  lead_slow_starts(2 * calm);
  REQUIRE(reg.restore(reg.image()));
  leader = balancer{calm};
  lead_slow_starts(5 * calm);
  CHECK(moved.size() == balancer::max_moving);
  CHECK(warns("slow moves"));
  settle();
  lead(calm);
  CHECK(spread()["h2"] == 50);
  CHECK(moved.size() == 50);
}

TEST_CASE_FIXTURE(fleet, "R22: the leader rests until a long fail-over is complete") {
  add("h1");
  add("h2");
  start("k", 20);
  apply(reap{.most = 1});
  hosts.erase("h2");
  apply(certify_end{nodes.at("h2"), {}, end_reason::process_died, secret(), killed});
  add("h3");
  lead(2 * calm);
  REQUIRE(reg.has_to_reap());
  CHECK(steps == 0);
  reap_all();
  settle();
  lead(2 * calm);
  CHECK(spread() == loads{{"h1", 10}, {"h3", 10}});
}

TEST_CASE_FIXTURE(fleet, "R22: a step does nothing if its plan is out of date") {
  scale_out(2);
  const auto step = next_plan();
  const auto name = step.moves.at(0).name.to_json().get<std::string>();
  SUBCASE("a host has joined") {
    add("h3");
  }
  SUBCASE("the target has died") {
    die("h2", killed);
  }
  SUBCASE("another leader's step came first") {
    apply(balance_step{step.planned_at, {}});
  }
  SUBCASE("it is another instance") {
    order(control_action::restart, name);
    settle();
  }
  SUBCASE("it has taken a lock") {
    lock(hosts["h1"], report(name).actor, {"door"});
  }
  CHECK(apply(step).effects.empty());
}

TEST_CASE_FIXTURE(fleet, "R22: a lost step is made up for") {
  scale_out(20);
  next_plan();
  lead(3 * calm);
  CHECK(spread()["h2"] == 10);
}

TEST_CASE_FIXTURE(fleet, "R22: plain singletons stay, and do not push all others to a new host") {
  add("h1");
  start("plain", 40, task());
  start("k", 12);
  add("h2");
  lead(7 * calm);
  CHECK(spread("plain") == loads{{"h1", 40}});
  CHECK(spread("k") == loads{{"h1", 6}, {"h2", 6}});
  CHECK(warns("plain types"));
}

TEST_CASE_FIXTURE(fleet, "R22: an operator's rebalance leaves plain singletons alone") {
  add("h1");
  start("plain", 40, task());
  start("k", 12);
  host_setup allowing;
  allowing.types.push_back(std::string{"task"}.append(rebalance_tag_suffix));
  add("h2", allowing);
  CHECK(rebalance_all(true) == 6);
  CHECK(spread("plain") == loads{{"h1", 40}});
  CHECK(spread("k") == loads{{"h1", 6}, {"h2", 6}});
}

TEST_CASE_FIXTURE(fleet, "R22: hosts may decline an operator's rebalance, which still ends") {
  scale_out(8);
  for (int i = 0; i < 7; ++i)
    busy_keys.insert(key("k" + std::to_string(i)));
  // As its callers do: until a whole pass finds nothing moving.
  const auto rebalance_until_quiet = [this] {
    rebalance_report step;
    bool is_quiet = true;
    for (int steps = 0; steps < 100; ++steps) {
      step = answered<rebalance_report>(rebalance{from(caller), 2, step.next, true});
      REQUIRE(reg.restore(reg.image()));
      settle();
      is_quiet = is_quiet && step.moving == 0;
      if (step.pass_complete && std::exchange(is_quiet, true))
        return step;
    }
    FAIL("the rebalance does not end");
    return step;
  };
  CHECK(rebalance_until_quiet().declined == 7);
  CHECK(spread() == loads{{"h1", 7}, {"h2", 1}});
  CHECK(reg.balance().round.setbacks == 0);
  SUBCASE("the next one asks again") {
    busy_keys.clear();
    CHECK(rebalance_until_quiet().declined == 7);
  }
  SUBCASE("a forced one does not ask") {
    CHECK(rebalance_all() == 3);
  }
  CHECK(spread() == loads{{"h1", 4}, {"h2", 4}});
}

TEST_CASE("R22: below level 7, a rebalance moves plain singletons, as the voters of 0.9.0 do") {
  fleet w{spared_plain_level - 1};
  w.add("h1");
  w.start("plain", 40, task());
  w.add("h2");
  CHECK(w.rebalance_all(true) == 20);
}

TEST_CASE_FIXTURE(fleet, "R22: a plain singleton moves only to a host that allows that too") {
  host_setup allowing;
  allowing.types.push_back(std::string{"task"}.append(rebalance_tag_suffix));
  add("h1", allowing);
  start("k", 12, task());
  add("h2");
  add("h3", allowing);
  lead(2 * calm);
  CHECK(spread() == loads{{"h1", 6}, {"h3", 6}});
}

TEST_CASE_FIXTURE(fleet, "R22: an instance that holds a lock stays until it has none") {
  scale_out(4);
  for (const char* name : {"k0", "k1", "k2", "k3"})
    lock(hosts["h1"], report(name).actor, {name});
  lead(3 * calm);
  CHECK(steps == 0);
  exit(hosts["h1"], report("k2").actor);
  lead(3 * calm);
  CHECK(host("k2") == "h2");
}

TEST_CASE_FIXTURE(fleet, "R22: singletons that an operator has placed stay, and others even out") {
  scale_out(30);
  for (int i = 0; i < 24; ++i)
    order(control_action::move, "k" + std::to_string(i), "h2");
  order(control_action::move, "k24", "h1");
  settle();
  REQUIRE(reg.restore(reg.image()));
  add("h3");
  lead(5 * calm);
  CHECK(spread() == loads{{"h1", 3}, {"h2", 24}, {"h3", 3}});
  CHECK(host("k24") == "h1");
  CHECK(rebalance_all() == 14);
}

TEST_CASE_FIXTURE(fleet, "R22: an operator's placement ends when the singleton leaves that host") {
  scale_out(2);
  for (const char* name : {"k0", "k1"})
    REQUIRE(order(control_action::move, name, "h1").code == status::ok);
  for (const char* node : {"h1", "h2"}) {
    drain(node);
    settle();
    ask(registry::drain{from(caller), node, false, false});
  }
  REQUIRE(spread() == loads{{"h1", 2}});
  lead(2 * calm);
  CHECK(spread()["h2"] == 1);
}

TEST_CASE_FIXTURE(fleet, "R22: no key moves twice among the same hosts") {
  scale_out(40);
  lead(2 * calm);
  for (int i = 0; i < 40; ++i)
    if (const auto name = "k" + std::to_string(i); host(name) == "h1")
      quit(name);
  leader = balancer{calm};
  lead(3 * calm);
  CHECK_FALSE(has_moved_twice());
  add("h3");
  lead(2 * calm);
  CHECK(spread()["h2"] == 7);
}

TEST_CASE_FIXTURE(fleet, "R22: keys that come and go do not keep the others moving") {
  scale_out(30);
  for (int wave = 0; wave < 30; ++wave) {
    if (wave == 10)
      steps = 0;
    const auto prefix = "wave" + std::to_string(wave) + "/";
    start(prefix, 12);
    lead(calm + 1s);
    for (int i = 0; i < 12; ++i)
      quit(prefix + std::to_string(i));
  }
  CHECK(steps == 0);
  CHECK(spread()["h2"] >= 10);
}

TEST_CASE_FIXTURE(fleet, "R22: an operator's failed move does not stop the leader") {
  scale_out(8);
  broken = {"h2"};
  order(control_action::move, "k0", "h2");
  settle();
  broken = {};
  lead(2 * calm);
  CHECK(spread()["h2"] == 4);
}

TEST_CASE_FIXTURE(fleet, "R22: a host that keeps crashing gets nothing, and holds up nobody") {
  scale_out(30);
  add("bad");
  for (const auto uptime : {1s, 5s, 5s, 5s, 5s, 5s}) {
    die("bad", aborted);
    add("bad");
    lead(uptime);
  }
  CHECK(spread() == loads{{"h1", 15}, {"h2", 15}});
  lead(70 * calm);
  CHECK(spread()["bad"] == 0);
  CHECK(warns("keeps crashing"));
  REQUIRE(reg.restore(reg.image()));
  lead(12 * calm);
  CHECK(spread() == loads{{"h1", 10}, {"h2", 10}, {"bad", 10}});
  // The next leader lets it wait again, but then moves none of its keys a second time.
  for (int i = 0; i < 30; ++i)
    if (const auto name = "k" + std::to_string(i); host(name) != "bad")
      quit(name);
  leader = balancer{calm};
  lead(85 * calm);
  CHECK(spread() == loads{{"bad", 10}});
}

TEST_CASE_FIXTURE(fleet, "R22: a new leader does not give a mended host's share to the others") {
  add("h1");
  start("k", 30);
  add("bad");
  for (int crashes = 0; crashes < 2; ++crashes) {
    die("bad", aborted);
    add("bad");
  }
  lead(10 * calm + 1s);
  add("h2");
  apply(next_plan());
  settle();
  leader = balancer{calm};
  lead(15 * calm);
  CHECK(spread() == loads{{"h1", 10}, {"h2", 10}, {"bad", 10}});
}

TEST_CASE_FIXTURE(fleet, "R22: restarts on purpose, and one crash, are not held against a host") {
  scale_out(8);
  for (const char* how : {killed, "killed by signal 15 (SIGTERM)", aborted}) {
    die("h2", how);
    add("h2");
  }
  lead(2 * calm);
  CHECK(spread()["h2"] == 4);
}

TEST_CASE_FIXTURE(fleet, "R22: the leader rests during a slow deploy") {
  const auto names = {"h1", "h2", "h3"};
  for (const char* name : names)
    add(name, built_as("old"));
  lead(2 * calm);
  start("k", 30);
  for (const char* name : names) {
    drain(name);
    lead(2 * calm, false);
    settle();
    die(name, killed);
    add(name, built_as("new"));
    CHECK(steps == 0);
    lead(5 * calm);
  }
  CHECK(spread() == loads{{"h1", 10}, {"h2", 10}, {"h3", 10}});
}

TEST_CASE_FIXTURE(fleet, "R22: a canary that stays does not hold up a scale-out") {
  add("h1", built_as("old"));
  start("k", 24);
  auto canary_host = built_as("new");
  loads expected{{"h1", 8}, {"h2", 8}, {"canary", 8}};
  SUBCASE("it gets its share") {}
  SUBCASE("but no state that it would upgrade") {
    canary_host.schema = 2;
    expected = {{"h1", 12}, {"h2", 12}};
  }
  add("canary", canary_host);
  lead(9 * calm);
  CHECK(steps == 0);
  lead(2 * calm);
  add("h2", built_as("old"));
  lead(2 * calm);
  CHECK(spread() == expected);
}

TEST_CASE_FIXTURE(fleet, "R22: the build of another service is no deploy") {
  scale_out(8);
  add("other", {.labels = {{build_label, "other"}}, .types = {"mail", schema_tag("mail", 1)}});
  lead(2 * calm);
  CHECK(spread()["h2"] == 4);
}

// -- what operators see ---------------------------------------------------------------------------

TEST_CASE_FIXTURE(fleet, "R22: without the option, a lasting imbalance only causes a warning") {
  leader = balancer{0s};
  scale_out(20);
  lead(balancer::lasting_after - 1s);
  CHECK(leader.warning().empty());
  lead(5s);
  CHECK(warns("node h1 has 20, and node h2 has 0; run paxtor rebalance"));
  CHECK(steps == 0);
  rebalance_all();
  lead(5s);
  CHECK(leader.warning().empty());
}

TEST_CASE_FIXTURE(fleet, "R22: no warning advises a rebalance that would reset a plain singleton") {
  host_setup setup;
  bool may_move = false;
  SUBCASE("with rebalance_after") {}
  SUBCASE("without it") {
    leader = balancer{0s};
  }
  SUBCASE("but its type may allow that") {
    leader = balancer{0s};
    setup.types.push_back(std::string{"task"}.append(rebalance_tag_suffix));
    may_move = true;
  }
  add("h1", setup);
  start("plain", 40, task());
  add("h2", setup);
  lead(7 * calm);
  CHECK(warns("spread unevenly"));
  CHECK(warns("paxtor rebalance") == may_move);
}

TEST_CASE_FIXTURE(fleet, "R22: each new imbalance must last before it causes a warning") {
  leader = balancer{0s};
  scale_out(30);
  lead(5s);
  rebalance_all();
  lead(balancer::lasting_after);
  add("h3");
  lead(balancer::lasting_after - 1s);
  CHECK(leader.warning().empty());
  lead(6s);
  CHECK(warns("node h3 has 0"));
}

TEST_CASE_FIXTURE(fleet, "R22: the chance of the hash causes no warning") {
  leader = balancer{0s};
  for (const std::uint64_t capacity : {16U, 1000U, 1001U, 1002U})
    add("h" + std::to_string(capacity), {capacity});
  for (const int keys : {3, 12, 80}) {
    start("k", keys);
    lead(2 * balancer::lasting_after);
    CHECK(leader.warning().empty());
  }
}

TEST_CASE_FIXTURE(fleet, "R22: the history says who has moved a key") {
  reg.time_is(1'700'000'000'000);
  scale_out(2);
  std::string expected = "done";
  SUBCASE("the leader") {
    apply(next_plan());
    expected += " (automatic rebalance)";
  }
  SUBCASE("an operator's rebalance") {
    ask(rebalance{from(caller), 1, {}});
    expected += " (paxtor rebalance)";
  }
  SUBCASE("an operator's move") {
    order(control_action::move, "k0", "h2");
  }
  REQUIRE(reg.restore(reg.image()));
  quit(state("k0") == "moving" ? "k0" : "k1");
  CHECK(last.told.at(0).what.detail == expected);
}

} // namespace balance_test
