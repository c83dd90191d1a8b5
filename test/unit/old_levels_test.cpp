// The rules of the levels below `oldest_served_level`, which only the replay of an old log needs.
// legacy_test.cpp has those of the build 19d7842.

#include <set>
#include <string>

#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "libpaxtor/registry/singletons/balance_round.hpp"
#include "test/unit/state_world.hpp"

namespace old_levels_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;
using namespace paxtor::registry::test::saving;

namespace {

struct level_1_world : cluster_world {
  explicit level_1_world(int count, bool voters = false) : cluster_world(count, voters, 1) {}
};

/// Host h1 runs "a" to "d", and h2 has just joined.
struct level_5_world : state_world {
  level_5_world() : state_world(1, 5) {
    for (const char* name : {"a", "b", "c", "d"})
      run(name);
    add_reader("h2", 1);
  }

  /// Applies a leader's step that sends this singleton to h2, and returns whether it moves.
  bool step_moves(const std::string& name) {
    apply(balance_step{at, {{key(name), token{report(name).token}, hosts.at("h2")}}});
    return state(name) == "moving";
  }

  void fail_a_move() {
    broken = {"h2"};
    REQUIRE(step_moves("a"));
    settle();
    REQUIRE(host("a") == "h1");
    broken = {};
  }
};

} // namespace

TEST_CASE("V1: an image has the version of its level, and can be read back") {
  for (std::uint64_t level = 0; level <= 6; ++level) {
    CAPTURE(level);
    cluster_world w{1, false, level};
    w.run("a");
    CHECK(version_of_image(w.reg.image().view()) == 8 + level);
  }
}

// -- level 0 --------------------------------------------------------------------------------------

TEST_CASE("nothing is erased below level 1") {
  world w{0};
  const auto a = w.join("a");
  w.ask(put{w.from(a), "b", key("x"), "1", {}});
  CHECK(w.ask(erase_entry{w.from(a), "b", key("x")}).code == status::invalid);
  CHECK(w.query(query_get{"b", key("x")}));
}

TEST_CASE("R5: at level 0, a singleton whose start ends its node is given up after two nodes") {
  cluster_world w{3, false, 0};
  w.use("a");
  w.die(w.host("a"), unknown_end);
  REQUIRE(w.state("a") == "starting");
  SUBCASE("until somebody asks again") {
    w.die(w.host("a"), unknown_end);
    const auto gone = w.told_of<name_gone>(w.caller);
    REQUIRE(gone.size() == 1);
    CHECK(gone[0].failed);
    CHECK(gone[0].reason.find("died before it had started") != std::string::npos);
    CHECK(w.use("a").code == status::starting);
  }
  SUBCASE("one that was only silent may have been dead before") {
    w.expire(w.host("a"));
  }
  SUBCASE("one that had started counts anew") {
    w.settle();
    w.die(w.host("a"), unknown_end);
    CHECK(w.told_of<name_gone>(w.caller).empty());
  }
  CHECK(w.hosts.contains(w.host("a")));
}

TEST_CASE("R5: at feature level 0 a failed start is final, as in Paxtor 0.1.0") {
  cluster_world w{2, false, 0};
  w.use("a");
  w.broken = {w.host("a")};
  w.settle();
  CHECK(w.state("a") == "absent");
  CHECK_FALSE(w.reg.needs_clock());
}

// -- level 1 guesses which singleton has ended its host -------------------------------------------

TEST_CASE("R9: a singleton that ends its process soon after its start costs two hosts") {
  for (const std::uint64_t delay : {std::uint64_t{0}, probation_ms - 500}) {
    for (const char* how : {aborted, unknown_end, "exited with status 1",
                            "killed by signal 9 (SIGKILL), perhaps out of memory"}) {
      level_1_world w{5};
      w.run("poison");
      for (int i = 0; i < 2; ++i) {
        CHECK(w.state("poison") == "running");
        w.pass(delay);
        w.die(w.host("poison"), how);
        w.settle();
      }
      CHECK(w.state("poison") == "quarantined");
      CHECK(w.told_of<name_gone>(w.caller).back().failed);
      const auto refused = w.use("poison");
      CHECK(refused.code == status::quarantined);
      CHECK(refused.detail.find(how) != std::string::npos);
      CHECK(w.query(query_counts{}).quarantined == 1);
      CHECK(w.query(query_counts{}).quarantined_key == R"("poison")");
    }
  }
}

TEST_CASE("R9: a host that is killed, or dies after the probation, blames no singleton") {
  level_1_world w{7};
  w.run("a");
  for (const char* how : {killed, "exited with status 70", "killed by signal 15 (SIGTERM)"}) {
    w.die(w.host("a"), how);
    w.settle();
  }
  for (int i = 0; i < 3; ++i) {
    w.pass(probation_ms);
    w.die(w.host("a"), aborted);
    w.settle();
  }
  CHECK(w.state("a") == "running");
}

TEST_CASE("R9: the only host is not ended again and again") {
  level_1_world w{1};
  w.run("poison");
  w.die("h1", aborted);
  CHECK(w.use("poison").code == status::no_host);
  w.add_host("h1");
  w.run("poison");
  w.die("h1", aborted);
  CHECK(w.state("poison") == "quarantined");
}

TEST_CASE("R9: a singleton that has crashed one voter is not started on the next") {
  level_1_world w{3, true};
  w.run("ok");
  w.die(w.host("ok"), unknown_end);
  w.settle();
  CHECK(w.state("ok") == "running");
  w.run("poison");
  w.die(w.host("poison"), aborted);
  CHECK(w.state("poison") == "quarantined");
}

TEST_CASE("R9: silence counts as a death until the node comes back") {
  level_1_world w{4};
  w.run("a", job(activation::always));
  std::string silent;
  for (int i = 0; i < 2; ++i) {
    w.pass(probation_ms + ttl_ms - 500);
    w.expire(silent = w.host("a"));
    w.settle();
  }
  CHECK(w.state("a") == "quarantined");
  w.add_host(silent, false, 2);
  w.settle();
  CHECK(w.state("a") == "running");
}

TEST_CASE("R9: silence counts against a few singletons only") {
  level_1_world w{1};
  for (int i = 0; i < 100; ++i)
    w.run("n" + std::to_string(i));
  for (const char* next : {"h2", "h3"}) {
    const auto former = w.hosts.begin()->first;
    w.add_host(next);
    w.expire(former);
    w.settle();
  }
  CHECK(w.query(query_counts{}).quarantined == 16);
  CHECK(w.state("n99") == "quarantined");
  CHECK(w.state("n0") == "running");
}

TEST_CASE("R9: hosts that die together do not put their singletons into quarantine") {
  level_1_world w{4};
  w.run("a");
  w.pass(probation_ms + ttl_ms);
  SUBCASE("in silence") {
    for (int i = 0; i < 3; ++i) {
      w.expire(w.host("a"));
      w.pass(1000);
    }
  }
  SUBCASE("with certificates") {
    for (int i = 0; i < 3; ++i)
      w.die(w.host("a"), unknown_end);
  }
  w.settle();
  CHECK(w.state("a") == "running");
}

TEST_CASE("R9: a constructor that ends a host without a guardian is quarantined") {
  level_1_world w{4};
  w.use("poison");
  for (int i = 0; i < 2; ++i) {
    w.pass(ttl_ms / 2);
    w.expire(w.host("poison"));
  }
  CHECK(w.state("poison") == "quarantined");
}

TEST_CASE("R9: a death is forgotten after a probation, a false silence, or with another type") {
  level_1_world w{4};
  w.run("a");
  const auto first = w.host("a");
  SUBCASE("it has outlived a probation") {
    w.die(first, aborted);
    w.settle();
    w.pass(probation_ms);
    w.die(w.host("a"), killed);
  }
  SUBCASE("the silent node has come back") {
    w.expire(first);
    w.add_host(first, false, 2);
  }
  SUBCASE("the name is used for another type") {
    w.quarantine("a");
    w.pass(first_quarantine_ms);
    auto task = job();
    task.type = "task";
    w.use("a", task);
  }
  w.settle();
  w.die(w.host("a"), aborted);
  w.settle();
  CHECK(w.state("a") == "running");
}

TEST_CASE("R9: a node that comes back takes back its own silence, and no more") {
  level_1_world w{4};
  w.run("a");
  std::string silent;
  for (int i = 0; i < 2; ++i) {
    w.expire(silent = w.host("a"));
    w.settle();
  }
  w.add_host(silent, false, 2);
  CHECK(w.state("a") == "absent");
  w.run("a");
  w.die(w.host("a"), aborted);
  CHECK(w.report("a").retry_in == std::chrono::milliseconds{first_quarantine_ms});
}

TEST_CASE("R9: hosts that are ended on purpose blame no singleton, however often") {
  for (const char* how : {killed, "exited with status 70", "killed by signal 15 (SIGTERM)",
                          "killed by signal 2 (SIGINT)", "killed by signal 1 (SIGHUP)"}) {
    CAPTURE(how);
    level_1_world w{3};
    w.run("a");
    for (int i = 0; i < 2; ++i) {
      w.die(w.host("a"), how);
      w.settle();
    }
    CHECK(w.state("a") == "running");
  }
}

TEST_CASE("R9: level 1 separates the suspects of a death, so that the neighbours run on") {
  for (int neighbours = 1; neighbours < 200; neighbours += 1 + neighbours / 2) {
    level_1_world w{4};
    for (int i = 0; i < neighbours; ++i)
      w.run("ok" + std::to_string(i));
    w.run("poison");
    w.quarantine("poison");
    for (int i = 0; i < neighbours; ++i)
      CHECK(w.state("ok" + std::to_string(i)) == "running");
  }
}

TEST_CASE("R9: level 1 ignores crash reports, and level 2 forgets its guesses") {
  level_1_world named{4};
  level_1_world plain{4};
  for (auto* w : {&named, &plain}) {
    w->run("a");
    w->pass(probation_ms);
  }
  for (int i = 0; i < 2; ++i) {
    named.crash("a");
    plain.die(plain.host("a"), aborted);
    plain.settle();
    CHECK(named.reg.image().view() == plain.reg.image().view());
  }
  const singleton_crashed report{named.from(named.hosts.at(named.host("a"))), key("a"),
                                 token{named.report("a").token}};
  CHECK(named.ask(report).code == status::invalid);
  named.apply(set_level{2, named.reg.epoch(), false, ttl_ms});
  named.crash("a");
  CHECK(named.state("a") == "running");
}

// -- before the rules of levels 2 to 4 ------------------------------------------------------------

TEST_CASE("R9: at level 2, a stop or an erase ends a quarantine") {
  for (const auto action : {control_action::stop, control_action::erase}) {
    cluster_world w{4, false, 2};
    w.run("poison", job(activation::always));
    w.quarantine("poison");
    w.order(action, "poison");
    w.check_image();
    CHECK(w.state("poison") != "quarantined");
  }
}

TEST_CASE("S5: below level 2 all singletons restart in the order of their names") {
  constexpr std::uint64_t most = 64;
  level_1_world w{1};
  w.apply(reap{most});
  for (int i = 100; i < 200; ++i)
    w.use(std::to_string(i));
  w.settle();
  w.add_host("h2");
  w.apply(certify_end{w.nodes.at("h1"), {}, end_reason::process_died, w.secret(), killed});
  CHECK(w.told_of<start_singleton>(w.hosts.at("h2")).size() == most);
  CHECK(w.told_of<name_pending>(w.caller).empty());
  CHECK(w.use("199").code == status::starting);
  CHECK(w.host("199").empty());
  const auto sync = w.reg.sync(w.caller, {}).value_or(effects_for{});
  CHECK_FALSE(std::get<name_pending>(sync.effects.back()).ended_host.valid());
}

TEST_CASE("R5: below level 2 an interface changes nothing") {
  const auto image_after_calls = [](const std::set<std::string>& messages) {
    level_1_world w{0};
    w.hosts["old"] = w.join("old", {"job", interface_tag("job", interface_codes({"get"}))});
    w.hosts["new"] = w.join("new", {"job", interface_tag("job", interface_codes({"get", "put"}))});
    auto spec = job();
    spec.interface = interface_codes(messages);
    for (int i = 0; i < 20; ++i)
      w.run(std::to_string(i), spec);
    return w.reg.image();
  };
  CHECK(image_after_calls({"get", "put"}) == image_after_calls({}));
}

TEST_CASE("V1: an entry that needs a higher level than the one in force is refused") {
  level_1_world w{1};
  const auto grant = w.use("a").grant;
  const auto other_grant = w.use("b").grant;
  auto shared = w.make_acquire(w.caller, 1, {"k"});
  shared.co_holders = 1;
  CHECK(w.ask(shared).code == status::invalid);
  auto delayed = w.make_acquire(w.caller, 1, {"k"});
  delayed.delay_ms = 1000;
  CHECK(w.ask(delayed).code == status::invalid);
  CHECK(w.ask(record_backup{w.from(w.caller)}).code == status::invalid);

  w.apply(set_level{2, w.reg.epoch()});
  started bundle{w.from(w.hosts.at("h1")), key("a"), grant, local_actor_id{1}};
  bundle.more.push_back({key("b"), other_grant, local_actor_id{2}});
  CHECK(w.ask(bundle).code == status::invalid);
  CHECK(w.ask(forget{w.from(w.caller), key("a"), {key("b")}}).code == status::invalid);

  w.apply(set_level{3, w.reg.epoch()});
  w.settle();
  CHECK(w.order(control_action::hold, "a").code == status::invalid);
  CHECK(w.state("a") == "running");
}

TEST_CASE("R10: at level 1, an erase turns an always-on singleton off") {
  state_world w{1, 1};
  w.run("a", job(activation::always));
  w.ask(w.by_host("a", "v"));
  w.order(control_action::erase, "a");
  w.settle();
  w.reap_all();
  CHECK(w.state("a") == "absent");
}

TEST_CASE("C5: at level 1, an alarm does not get freed room at once") {
  state_world w{0, 1};
  w.add_reader("h1", 1, 1);
  w.put_to_sleep("a", noon);
  w.run("b");
  w.tick(noon);
  w.quit("b");
  w.reap_all();
  CHECK(w.state("a") == "waiting");
}

TEST_CASE(
  "C6: at level 1, the expiry of a receipt wakes its singleton, until the level is raised") {
  state_world w{1, 1};
  w.run("a");
  auto saved = w.by_host("a", "v", noon + 5);
  saved.parts.emplace("once:k", blob{"receipt"});
  saved.tidy_ms = noon;
  REQUIRE(w.ask(saved).code == status::ok);
  w.quit("a");
  CHECK(w.reg.next_wake_ms() == noon);
  CHECK(w.reg.next_receipt_expiry_ms() == 0);
  w.apply(set_level{newest_level, w.reg.epoch()});
  machine restored;
  REQUIRE(restored.restore(w.reg.image()));
  CHECK(restored.next_wake_ms() == noon + 5);
  CHECK(w.reg.next_receipt_expiry_ms() == noon);
}

TEST_CASE("C10: at level 1, no caller replaces a definition, and no stored one a guess") {
  state_world w{1, 1};
  w.put_to_sleep("a", noon);
  SUBCASE("a caller") {
    w.broken.insert("h1");
    w.tick(noon);
    w.settle();
    REQUIRE(w.state("a") == "backing_off");
    w.broken.clear();
    auto wanted = job();
    wanted.args = blob{"new"};
    w.run("a", wanted);
    CHECK(w.last_order("a").spec == job());
    CHECK(w.stored("a").spec == encode(job()));
  }
  SUBCASE("an operator") {
    auto guess = job();
    guess.provisional = true;
    w.run("a", guess);
    CHECK(w.last_order("a").spec == guess);
  }
}

TEST_CASE("C7, D5: at level 1, neither the quota nor the disks have a reserve") {
  state_world w{1, 1};
  w.ask(set_quota{w.from(w.caller), 20'000});
  w.run("old");
  w.run("new");
  REQUIRE(w.ask(w.by_host("old", std::string(18'200, 'v'))).code == status::ok);
  auto saved = w.by_host("new", "1234567");
  saved.room = disk_room::none;
  CHECK(w.ask(saved).code == status::ok);
}

TEST_CASE("C7: a cluster that began below level 2 keeps its quota of 64 MiB") {
  level_1_world w{0};
  CHECK(w.ask(set_quota{w.from(w.caller), 2'000'000'000}).code == status::invalid);
  w.apply(set_level{newest_level, w.reg.epoch()});
  CHECK(w.query(query_counts{}).state_quota == 67'108'864);
  CHECK(w.ask(set_quota{w.from(w.caller), 2'000'000'000}).code == status::ok);
  w.check_image();
}

// -- the rebalance below level 6 ------------------------------------------------------------------

TEST_CASE("R22: below level 5, a rebalance takes the names in order, and evens out the loads") {
  cluster_world w{1, false, 4};
  for (const char* name : {"a", "b", "c", "d", "e"})
    w.run(name);
  w.add_host("h2");
  CHECK(w.answered<rebalance_report>(rebalance{w.from(w.caller), 10, {}}).begun == 2);
  w.settle();
  CHECK(w.host("a") == "h2");
  CHECK(w.host("b") == "h2");
}

TEST_CASE_FIXTURE(level_5_world, "R22: at level 5, a move is no offer") {
  REQUIRE(step_moves("a"));
  CHECK_FALSE(told_of<hand_over>(hosts.at("h1")).back().offer.valid());
}

TEST_CASE_FIXTURE(level_5_world, "R22: at level 5, a failed start halts the round") {
  fail_a_move();
  REQUIRE(reg.restore(reg.image()));
  CHECK_FALSE(step_moves("b"));
  SUBCASE("until the host is replaced") {
    die("h2", killed);
    add_reader("h2", 1);
  }
  SUBCASE("until the level is raised") {
    apply(set_level{newest_level, reg.epoch()});
  }
  SUBCASE("until an operator rebalances") {
    ask(rebalance{from(caller), 1, {}});
    settle();
  }
  CHECK(step_moves(host("b") == "h1" ? "b" : "c"));
}

TEST_CASE_FIXTURE(level_5_world, "R22: at level 5, a host that keeps crashing ends no halt") {
  add_host("bad");
  for (std::uint64_t crashes = 0; crashes < repeated_crashes; ++crashes) {
    die("bad", aborted);
    add_host("bad");
  }
  fail_a_move();
  die("bad", aborted);
  add_host("bad");
  CHECK_FALSE(step_moves("b"));
}

TEST_CASE_FIXTURE(level_5_world, "R22: at level 5, work that is lost in a move halts the round") {
  REQUIRE(step_moves("a"));
  ask(singleton_exited{from(hosts.at("h1")), key("a"), token{report("a").token}, false,
                       std::string{singleton_exited::loss_prefix} + "work left"});
  settle();
  CHECK_FALSE(step_moves("b"));
}

} // namespace old_levels_test
