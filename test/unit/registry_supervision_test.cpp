// Failed starts (R5), quarantine (R9), always-on singletons (R10) and operators' orders.

#include <set>

#include "libpaxtor/base/random.hpp"
#include "test/unit/cluster_world.hpp"

namespace registry_supervision_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;

TEST_CASE("R9: the neighbours of a crashing singleton run on") {
  for (int neighbours = 1; neighbours < 200; neighbours += 1 + neighbours / 2) {
    cluster_world w{4};
    for (int i = 0; i < neighbours; ++i)
      w.run("ok" + std::to_string(i));
    w.run("poison");
    w.quarantine("poison");
    for (int i = 0; i < neighbours; ++i)
      CHECK(w.state("ok" + std::to_string(i)) == "running");
  }
}

TEST_CASE("R9: a quarantine ends by itself, and doubles with each further death") {
  cluster_world w{4};
  w.run("poison");
  w.quarantine("poison");
  CHECK(w.report("poison").retry_in == std::chrono::milliseconds{first_quarantine_ms});
  w.pass(first_quarantine_ms - 500);
  CHECK(w.use("poison").code == status::quarantined);
  w.pass(500);
  CHECK(w.state("poison") == "absent");
  CHECK(w.query(query_names{}).names.empty());
  CHECK(w.query(query_counts{}).names == 0);
  w.run("poison");
  w.crash("poison");
  CHECK(w.report("poison").retry_in == std::chrono::milliseconds{2 * first_quarantine_ms});
  w.pass(crash_memory_ms);
  CHECK_FALSE(w.reg.needs_clock()); // R6: nothing is kept, so its next death is a first one.
  w.run("poison");
  w.add_host("h5");
  w.crash("poison");
  CHECK(w.state("poison") == "running");
}

TEST_CASE("R9: a singleton that has crashed one client node is started on a voter") {
  cluster_world w{1};
  w.run("a");
  w.add_host("voter", true);
  w.crash("a");
  CHECK(w.state("a") == "running");
}

TEST_CASE("R9: a crash is forgotten when the name is used for another type") {
  cluster_world w{4};
  w.run("a");
  w.quarantine("a");
  w.pass(first_quarantine_ms);
  auto task = job();
  task.type = "task";
  w.run("a", task);
  w.crash("a");
  CHECK(w.state("a") == "running");
}

TEST_CASE("R9: a clock entry of an old epoch does nothing") {
  cluster_world w{3};
  w.run("poison");
  w.quarantine("poison");
  const auto old = w.reg.epoch();
  w.begin_epoch(2);
  w.apply(advance_clock{old, first_quarantine_ms, ttl_ms});
  CHECK(w.state("poison") == "quarantined");
}

TEST_CASE("R5: a failed start is tried on the other hosts") {
  cluster_world w{3};
  w.broken = {"h1", "h3"};
  for (int i = 0; i < 10; ++i) {
    w.run("n" + std::to_string(i));
    CHECK(w.host("n" + std::to_string(i)) == "h2");
  }
  CHECK(w.told_of<name_gone>(w.caller).empty());
  w.broken.insert("h2");
  w.run("nowhere");
  CHECK(w.state("nowhere") == "absent");
  CHECK(w.told_of<name_gone>(w.caller).at(0).failed);
}

TEST_CASE("R5: a drain halts when a move fails, and its singletons run where they were") {
  cluster_world w{1};
  for (int i = 0; i < 30; ++i)
    w.run("n" + std::to_string(i));
  w.add_host("bad");
  w.broken = {"bad"};
  CHECK(w.drain("h1").moving == 30);
  w.settle();
  const auto halted = w.drain("h1");
  CHECK(halted.failed == 30);
  CHECK(halted.failures.size() == max_failed_moves_listed);
  CHECK(halted.failures.at(0).error == "no database on bad");
  CHECK(halted.staying == 30);
  w.add_host("good");
  CHECK(w.drain("h1").moving == 0);
  CHECK(w.drain("h1", true).moving == 30);
  w.settle();
  CHECK(w.drain("h1").singletons == 0);
  CHECK(w.host("n0") == "good");
}

TEST_CASE("R5: a drain is done only when its singletons have started elsewhere") {
  cluster_world w{1};
  w.run("a");
  w.add_host("h2");
  w.drain("h1");
  w.quit("a");
  const auto left = w.drain("h1");
  CHECK(left.singletons == 1);
  CHECK(left.left.at(0).to == "h2");
  w.settle();
  CHECK(w.drain("h1").singletons == 0);
}

TEST_CASE("R10: an always-on singleton waits for a host, and starts when one joins") {
  cluster_world w{0};
  CHECK(w.use("cron", job(activation::always)).code == status::no_host);
  w.apply(close_session{w.caller, end_reason::left, {}});
  for (const char* host : {"h1", "h2"}) {
    CHECK(w.state("cron") == "waiting");
    CHECK(w.query(query_counts{}).waiting_for_host == 1);
    CHECK(w.query(query_counts{}).waiting_key == R"("cron")");
    w.pass(20'000);
    w.add_host(host);
    w.settle();
    CHECK(w.host("cron") == host);
    w.die(host, killed);
  }
}

TEST_CASE("R10: an always-on singleton that ends or cannot start is tried after a growing pause") {
  cluster_world w{2};
  w.run("cron", job(activation::always));
  for (const std::uint64_t pause : {first_retry_ms, 2 * first_retry_ms}) {
    w.quit("cron");
    w.pass(pause - 500);
    CHECK(w.state("cron") == "backing_off");
    w.pass(500);
    w.settle();
    CHECK(w.state("cron") == "running");
  }
  w.pass(probation_ms);
  w.broken = {"h1", "h2"};
  w.quit("cron");
  CHECK(w.state("cron") == "starting");
  w.settle();
  CHECK(w.report("cron").problem.starts_with("its start failed: no database"));
  w.broken = {};
  w.pass(first_retry_ms);
  w.settle();
  CHECK(w.state("cron") == "running");
}

TEST_CASE("R10: when its last host dies, an always-on singleton goes back to one where it failed") {
  cluster_world w{2};
  REQUIRE(w.use("cron", job(activation::always)).code == status::starting);
  const auto first = w.host("cron");
  const token grant{w.report("cron").token};
  w.ask(start_failed{w.from(w.hosts.at(first)), key("cron"), grant, "no database"});
  REQUIRE(w.host("cron") != first);
  w.die(w.host("cron"), killed);
  CHECK(w.state("cron") == "backing_off");
  w.pass(first_retry_ms);
  CHECK(w.host("cron") == first);
}

TEST_CASE("R10: a singleton that starts on demand does not fail over, but it moves") {
  cluster_world w{3};
  w.run("a", job(activation::on_demand));
  w.drain(w.host("a"));
  w.settle();
  w.die(w.host("a"), killed);
  CHECK(w.state("a") == "absent");
  const auto closed = std::get<session_closed>(w.last.events.at(0));
  CHECK(closed.singletons_moved == 0);
  CHECK(closed.singletons_stopped == 1);
}

TEST_CASE("a caller with other settings is told so, and replaces only provisional ones") {
  cluster_world w{1};
  auto tool = job();
  tool.provisional = true;
  auto program = job();
  program.restart = restart_policy::on_failure;
  w.run("a", tool);
  const auto first = w.report("a").token;
  w.run("a", program);
  CHECK(w.report("a").token > first);
  CHECK(w.told_of<start_singleton>(w.hosts.at("h1")).back().spec == program);
  CHECK(w.use("a", tool).value.empty());
  CHECK(w.use("a", program).value.empty());
  CHECK(w.use("a", job(activation::always)).value == "restart_on_failure");
  const auto settings = w.report("a").settings.value_or(singleton_settings{});
  CHECK(settings.restart_on_failure);
  CHECK(settings.always_on);
}

TEST_CASE("reports show a host's back-off, in whatever order its commands are applied") {
  cluster_world w{1};
  w.run("a");
  const auto host = w.hosts.at("h1");
  const token grant{w.report("a").token};
  w.ask(backing_off{w.open_from(host, 5), key("a"), grant, true, 2, "boom"});
  w.ask(backing_off{w.open_from(host, 4), key("a"), grant, false, 1, "bang"});
  CHECK(w.state("a") == "backing_off");
  CHECK(w.report("a").problem == "boom");
  w.ask(backing_off{w.open_from(host, 6), key("a"), grant, false, 2, "boom"});
  CHECK(w.state("a") == "running");
}

TEST_CASE("an operator stops, restarts and moves a singleton") {
  cluster_world w{1};
  w.run("a", job(activation::always));
  w.add_host("h2");
  const auto first = w.report("a").token;
  w.order(control_action::restart, "a");
  CHECK(w.told_of<hand_over>(w.hosts.at("h1")).back().reason == stop_reason::restart);
  w.settle();
  CHECK(w.host("a") == "h1");
  CHECK(w.report("a").token > first);
  CHECK(w.order(control_action::move, "a", "nobody").code == status::no_node);
  CHECK(w.order(control_action::move, "a", "caller").code == status::invalid);
  w.add_host("bad");
  w.broken = {"bad"};
  w.order(control_action::move, "a", "bad");
  w.settle();
  CHECK(w.host("a") == "h1");
  w.order(control_action::move, "a", "h2");
  w.settle();
  CHECK(w.host("a") == "h2");
  w.order(control_action::stop, "a");
  CHECK(w.state("a") == "stopping");
  SUBCASE("and it ends") {
    w.settle();
  }
  SUBCASE("and its host dies") {
    w.die("h2", aborted);
  }
  CHECK(w.state("a") == "absent");
  CHECK(w.order(control_action::restart, "a").code == status::invalid);
}

TEST_CASE("a singleton that is stopped while it starts ends once it has started") {
  cluster_world w{1};
  CHECK(w.use("a").where.size() == 1);
  w.order(control_action::stop, "a");
  CHECK(w.use("a").where.empty()); // R18
  w.settle();
  CHECK(w.state("a") == "absent");
  CHECK(w.told_of<name_located>(w.caller).empty());
}

TEST_CASE("a lifted quarantine comes back with the next death") {
  cluster_world w{4};
  w.run("poison", job(activation::always));
  CHECK(w.order(control_action::lift_quarantine, "poison").code == status::invalid);
  w.quarantine("poison");
  w.order(control_action::lift_quarantine, "poison");
  w.settle();
  w.crash("poison");
  CHECK(w.state("poison") == "quarantined");
}

TEST_CASE("a rebalance evens the hosts out with the fewest moves, a few at a time") {
  cluster_world w{2};
  for (int i = 0; i < 90; ++i)
    w.run("n" + std::to_string(i));
  w.add_host("h3");
  w.add_host("voter", true);
  std::uint64_t moved = 0;
  rebalance_report step;
  for (int passes = 0; passes < 2; passes += step.pass_complete ? 1 : 0) {
    step = w.answered<rebalance_report>(rebalance{w.from(w.caller), 4, step.next});
    CHECK(step.moving <= 4);
    moved += step.begun;
    if (step.moving == 4)
      CHECK(w.answered<rebalance_report>(rebalance{w.from(w.caller), 4, step.next}).begun == 0);
    w.settle();
  }
  CHECK(step.hosts
        == std::map<std::string, std::uint64_t>{{"h1", 30}, {"h2", 30}, {"h3", 30}, {"voter", 0}});
  CHECK(moved == 30);
}

TEST_CASE("each order of an operator, in each state of a singleton") {
  // The outcome of stop, restart, move and lift, once the hosts have obeyed.
  const std::map<std::string, std::array<std::string, 4>> outcomes{
    {"absent", {"absent", "refused", "refused", "refused"}},
    {"starting", {"absent", "on h1", "refused", "refused"}},
    {"running", {"absent", "on h1", "on next", "refused"}},
    {"moving", {"absent", "on next", "on next", "refused"}},
    {"stopping", {"absent", "refused", "refused", "refused"}},
    {"waiting", {"absent", "waiting", "refused", "refused"}},
    {"backing_off", {"absent", "on next", "refused", "refused"}},
    {"quarantined", {"quarantined", "refused", "refused", "on next"}}};
  const std::array actions{control_action::stop, control_action::restart, control_action::move,
                           control_action::lift_quarantine};
  const auto enter = [](cluster_world& w, const std::string& state) {
    auto spec = job(activation::always);
    if (state == "waiting")
      spec.type = "unknown";
    if (state != "absent")
      w.use("a", spec);
    if (state != "starting")
      w.settle();
    if (state == "quarantined") {
      w.add_host("h2");
      w.quarantine("a");
    }
    w.add_host("next");
    if (state == "moving")
      w.order(control_action::move, "a", "next");
    if (state == "stopping")
      w.order(control_action::stop, "a");
    if (state == "backing_off") {
      w.quit("a");
      w.drain("h1");
    }
    REQUIRE(w.state("a") == state);
  };
  for (const auto& row : outcomes)
    for (std::size_t i = 0; i < actions.size(); ++i) {
      INFO(row.first, ", order ", i);
      cluster_world w{1};
      enter(w, row.first);
      const bool refused = w.order(actions.at(i), "a", "next").code != status::ok;
      w.settle();
      const auto outcome = w.state("a") == "running" ? "on " + w.host("a") : w.state("a");
      CHECK((refused ? std::string{"refused"} : outcome) == row.second.at(i));
    }
}

TEST_CASE("a singleton does not move to a drained node, nor to where it is") {
  cluster_world w{1};
  w.run("a");
  w.add_host("h2");
  w.drain("h2");
  CHECK(w.order(control_action::move, "a", "h2").detail.find("drained") != std::string::npos);
  w.drain("h1");
  CHECK(w.order(control_action::move, "a", "h1").code == status::ok);
  CHECK(w.state("a") == "running");
}

TEST_CASE("R5: a bounded number of hosts is tried, and the error is cut between characters") {
  cluster_world w{static_cast<int>(max_hosts_tried) + 1};
  w.use("cron", job(activation::always));
  std::string error = "x";
  while (error.size() + 2 <= max_text_bytes)
    error += "\u00e9";
  std::size_t tried = 0;
  for (; w.state("cron") == "starting"; ++tried) {
    const auto now = w.report("cron");
    w.ask(start_failed{w.from(w.hosts.at(now.node)), key("cron"), token{now.token}, error});
  }
  CHECK(tried == max_hosts_tried);
  CHECK(w.report("cron").problem == ("its start failed: " + error).substr(0, max_text_bytes - 1));
}

TEST_CASE("R5: a start that fails does not undo an operator's stop or restart") {
  for (const auto action : {control_action::stop, control_action::restart}) {
    cluster_world w{1};
    w.use("a", job(activation::always));
    w.order(action, "a");
    const token grant{w.report("a").token};
    w.ask(start_failed{w.from(w.hosts.at("h1")), key("a"), grant, "old arguments"});
    CHECK(w.state("a") == (action == control_action::stop ? "absent" : "starting"));
  }
}

TEST_CASE("R5: a singleton returns to its drained node if its next host ends, and none is left") {
  cluster_world w{1};
  w.run("a");
  w.add_host("h2");
  w.drain("h1");
  w.quit("a");
  CHECK(w.drain("h1").moving == 1);
  CHECK(w.answered<rebalance_report>(rebalance{w.from(w.caller), 1, {}}).moving == 1);
  w.die("h2", killed);
  w.settle();
  CHECK(w.host("a") == "h1");
}

TEST_CASE("R5: a failed move is counted, and halts nothing but a drain") {
  cluster_world w{1};
  w.run("a");
  w.add_host("bad");
  w.broken = {"bad"};
  w.order(control_action::move, "a", "bad");
  w.settle();
  const auto balance = w.answered<rebalance_report>(rebalance{w.from(w.caller), 1, {}});
  CHECK(balance.failed == 1);
  CHECK(balance.last_failure.node == "bad");
  CHECK(w.drain("h1").moving == 1);
}

TEST_CASE("R10: an always-on singleton starts when a full host has room again") {
  cluster_world w{0};
  w.hosts["small"] = w.join("small", {"job"}, 1);
  w.run("a");
  CHECK(w.use("cron", job(activation::always)).code == status::no_host);
  CHECK_FALSE(w.report("cron").retry_in);
  w.quit("a");
  w.pass(5000);
  CHECK(w.state("cron") == "starting");
}

TEST_CASE("a provisional singleton ends if no host fits the settings that replace its own") {
  cluster_world w{1};
  auto spec = job();
  spec.provisional = true;
  w.run("a", spec);
  spec.provisional = false;
  spec.labels = {{"zone", "none"}};
  w.run("a", spec);
  CHECK(w.state("a") == "absent");
  CHECK(w.told_of<name_gone>(w.caller).at(0).failed);
}

TEST_CASE("settings that replace provisional ones do not undo an operator's stop") {
  cluster_world w{1};
  auto tool = job();
  tool.provisional = true;
  w.run("a", tool);
  w.order(control_action::stop, "a");
  auto program = job();
  program.restart = restart_policy::on_failure;
  w.use("a", program);
  w.settle();
  CHECK(w.state("a") == "absent");
}

TEST_CASE("a report has failures only if there are some, and a bounded list of watchers") {
  cluster_world w{1};
  w.run("a");
  CHECK_FALSE(w.report("a").failures);
  const auto host = w.hosts.at("h1");
  const token grant{w.report("a").token};
  CHECK(w.ask(backing_off{w.from(host), key("b"), grant, true, 1, "boom"}).code
        == status::not_owner);
  w.ask(backing_off{w.from(host), key("a"), grant, false, 1, "boom"});
  CHECK(w.report("a").failures == singleton_failures{1, std::nullopt, "boom"});
  for (std::size_t i = 0; i < max_waiting_shown; ++i)
    w.ask(resolve{w.from(w.join("user" + std::to_string(i))), key("a"), job()});
  CHECK(w.report("a").watchers.size() == max_waiting_shown);
  CHECK(w.report("a").watcher_count == max_waiting_shown + 1);
}

TEST_CASE("a rebalance moves a singleton only to a host with two fewer, or off a voter") {
  const auto moves = [](int singletons, bool from_voter, bool to_voter) {
    cluster_world w{1, from_voter};
    for (int i = 0; i < singletons; ++i)
      w.run("n" + std::to_string(i));
    w.add_host("h2", to_voter);
    return w.answered<rebalance_report>(rebalance{w.from(w.caller), 10, {}}).begun;
  };
  CHECK(moves(1, false, false) == 0);
  CHECK(moves(2, false, false) == 1);
  CHECK(moves(3, true, true) == 1);
  CHECK(moves(3, true, false) == 3);
  CHECK(moves(3, false, true) == 0);
}

TEST_CASE("a rebalance leaves alone what starts, what is drained, and hosts at the mean") {
  cluster_world w{1};
  const auto begun = [&w] {
    return w.answered<rebalance_report>(rebalance{w.from(w.caller), 10, {}}).begun;
  };
  for (const char* name : {"a", "b", "c", "d"})
    w.use(name);
  SUBCASE("starting") {
    w.add_host("h2");
  }
  SUBCASE("the only host") {
    w.settle();
  }
  SUBCASE("a drain that has halted") {
    w.settle();
    w.add_host("bad");
    w.broken = {"bad"};
    w.drain("h1");
    w.settle();
  }
  SUBCASE("at the mean, beside a full host whose singletons cannot move") {
    w.settle();
    w.hosts["full"] = w.join("full", {"job", "pinned"});
    auto pinned = job();
    pinned.type = "pinned";
    for (int i = 0; i < 8; ++i)
      w.run("p" + std::to_string(i), pinned);
    w.add_host("empty");
  }
  CHECK(begun() == 0);
}

TEST_CASE("S5: one entry starts or looks at a bounded number of singletons") {
  cluster_world w{1};
  for (const char* name : {"a", "b", "c"}) {
    w.run(name, job(activation::always));
    w.quit(name);
  }
  w.apply(advance_clock{w.reg.epoch(), first_retry_ms, ttl_ms});
  w.apply(reap{2});
  CHECK(w.state("b") == "starting");
  CHECK(w.state("c") == "backing_off");
  const auto step = w.answered<rebalance_report>(rebalance{w.from(w.caller), 10, {}});
  CHECK_FALSE(step.pass_complete);
  CHECK(w.answered<rebalance_report>(rebalance{w.from(w.caller), 10, step.next}).pass_complete);
}

TEST_CASE("a drain lists a bounded number of the singletons that are between two hosts") {
  cluster_world w{1};
  for (std::size_t i = 0; i <= max_waiting_shown; ++i)
    w.use("n" + std::to_string(i));
  w.settle();
  w.add_host("h2");
  w.drain("h1");
  for (std::size_t i = 0; i <= max_waiting_shown; ++i)
    w.quit("n" + std::to_string(i));
  const auto left = w.drain("h1");
  CHECK(left.left.size() == max_waiting_shown);
  CHECK(left.more);
}

TEST_CASE("the history has the end of each instance, and no end without a start") {
  cluster_world w{1};
  w.reg.time_is(1'700'000'000'000);
  w.run("a");
  w.quit("a");
  REQUIRE(w.last.told.size() == 1);
  CHECK(w.last.told[0].what.kind == event_kind::singleton_ended);
  w.use("b");
  w.quit("b");
  CHECK(w.last.told.empty());
}

TEST_CASE("supervision keeps its invariants and its image under random events") {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    generator random{seed};
    cluster_world w{3};
    for (int i = 0; i < 120; ++i) {
      const auto name = "n" + std::to_string(random.below(5));
      const auto node = "h" + std::to_string(random.between(1, 4));
      const bool up = w.hosts.contains(node);
      switch (random.below(9)) {
        case 0:
        case 1: {
          auto spec = job(static_cast<activation>(random.below(3)));
          spec.provisional = spec.activate == activation::usual && random.chance(30);
          spec.restart = static_cast<restart_policy>(random.below(2));
          w.use(name, spec);
          break;
        }
        case 2:
          if (!up)
            w.add_host(node, random.chance(30));
          else if (random.chance(50))
            w.die(node, aborted, random.chance(70) ? culprit_hash_of(key(name).text()) : 0);
          else
            w.expire(node);
          break;
        case 3:
          w.order(static_cast<control_action>(random.below(4)), name, node);
          break;
        case 4:
          w.ask(registry::drain{w.from(w.caller), node, random.chance(60), random.chance(50)});
          break;
        case 5:
          if (w.broken.erase(node) == 0)
            w.broken.insert(node);
          break;
        case 6:
          w.pass(random.below(8000));
          w.ask(rebalance{w.from(w.caller), 2, {}});
          break;
        default:
          if (up && w.obeyed[w.hosts[node]] < w.told[w.hosts[node]].size())
            w.obey(node, w.hosts[node], effect{w.told[w.hosts[node]][w.obeyed[w.hosts[node]]++]});
          else
            w.settle();
      }
      w.check_image();
    }
    // In the calm, every always-on singleton runs, and nothing is in between.
    w.broken = {};
    w.add_host("fresh");
    w.settle();
    w.pass(longest_quarantine_ms);
    w.settle();
    for (const auto& singleton : w.query(query_names{}).names)
      CHECK(singleton.state == singleton_state::running);
  }
}

} // namespace registry_supervision_test
