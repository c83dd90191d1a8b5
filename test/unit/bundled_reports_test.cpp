// R16: one entry reports the start of several singletons, or forgets several names.

#include <string>
#include <vector>

#include "test/unit/agent_world.hpp"
#include "test/unit/cluster_world.hpp"

namespace paxtor::registry::test::bundled_reports_test {

namespace {

/// Its host has the orders to start "a", "b" and "c".
struct starting_world : cluster_world {
  started report;

  starting_world() : cluster_world(1), report{{}, key("a"), use("a").grant, local_actor_id{1}} {
    report.more.push_back({key("b"), use("b").grant, local_actor_id{2}});
    report.more.push_back({key("c"), use("c").grant, local_actor_id{3}});
  }

  status send_report() {
    report.from = from(hosts.at("h1"));
    return ask(report).code;
  }
};

} // namespace

TEST_CASE("R16: one entry starts several singletons, and tells their callers") {
  starting_world w;
  CHECK(w.send_report() == status::ok);
  const auto told = w.told_of<name_located>(w.caller);
  REQUIRE(told.size() == 3);
  for (std::size_t i = 0; i < told.size(); ++i)
    CHECK(told[i].where.actor == local_actor_id{i + 1});
  CHECK(w.send_report() == status::ok);
  CHECK(w.told_of<name_located>(w.caller).size() == 3);
}

TEST_CASE("R16: a report with one wrong instance starts none") {
  starting_world w;
  SUBCASE("it has another token") {
    w.report.more.back().grant = token{1};
  }
  SUBCASE("it runs as another actor") {
    w.ask(
      started{w.from(w.hosts.at("h1")), key("c"), w.report.more.back().grant, local_actor_id{9}});
  }
  CHECK(w.send_report() == status::not_owner);
  CHECK(w.state("a") == "starting");
  CHECK(w.state("b") == "starting");
}

TEST_CASE("R16: a bundle is checked like a single report") {
  starting_world w;
  std::vector<term> names(max_bundled_reports - 1, key("b"));
  CHECK(w.ask(forget{w.from(w.caller), key("a"), names}).code == status::ok);
  names.push_back(key("b"));
  CHECK(w.ask(forget{w.from(w.caller), key("a"), names}).code == status::invalid);
  CHECK(w.ask(forget{w.from(w.caller), key("a"), {term::from_canonical("")}}).code
        == status::invalid);
  w.report.more.back().actor = {};
  CHECK(w.send_report() == status::invalid);
}

TEST_CASE("R16: a forget of several names outlasts their resolves, which the log has behind it") {
  cluster_world w{1};
  w.use("c");
  w.ask(forget{w.open_from(w.caller, 4), key("a"), {key("b"), key("c")}});
  w.check_image();
  CHECK(w.ask(resolve{w.open_from(w.caller, 2), key("a"), job()}).code == status::ended);
  CHECK(w.ask(resolve{w.open_from(w.caller, 3), key("b"), job()}).code == status::ended);
  w.settle();
  CHECK(w.state("c") == "running");
  CHECK(w.told_of<name_located>(w.caller).empty());
}

} // namespace paxtor::registry::test::bundled_reports_test

namespace paxtor::session::agent_test::bundled_reports_test {

namespace {

/// One node, which hosts the singletons that it uses. They are named by numbers.
struct busy_world : world {
  registry::singleton_spec spec;

  explicit busy_world(std::size_t names) : world(1, {}, {"counter"}) {
    spec.type = "counter";
    join_all();
    for (std::size_t i = 0; i < names; ++i)
      (void)at(0).resolve(now, name(i), spec);
    settle();
    for (const auto& order : notices<registry::start_singleton>(0))
      at(0).started(now, order.name, order.grant, local_actor_id{order.grant.value});
  }

  static term name(std::size_t number) { return key(std::to_string(number)); }

  [[nodiscard]] std::size_t followed() {
    return machine.sync(at(0).session(), last())->effects.size(); // NOLINT(*-optional-access)
  }

  [[nodiscard]] index last() const { return machine.standing().last; }
};

} // namespace

TEST_CASE("R16: starts that a node reports at once share entries") {
  busy_world x{100};
  x.settle();
  CHECK(x.logged<registry::started>() == 2);
  CHECK(x.notices<located>(0).size() == 100);
}

TEST_CASE("R16: an instance that the cluster rejects ends alone") {
  busy_world x{3};
  const auto rejected = x.notices<registry::start_singleton>(0).at(1);
  // As if its node had sent this later, and the log had it first.
  x.apply(registry::singleton_exited{
    {x.at(0).session(), seq{1000}, seq{1}}, rejected.name, rejected.grant, false, "done"});
  x.settle();
  const auto fences = x.notices<fence>(0);
  REQUIRE(fences.size() == 1);
  CHECK(fences.front().singletons == std::vector{local_actor_id{rejected.grant.value}});
  CHECK(x.notices<located>(0).size() == 2);
}

TEST_CASE("R16: unused names are forgotten together, and the last ones after a delay") {
  busy_world x{100};
  x.settle();
  for (std::size_t i = 0; i < 100; ++i)
    REQUIRE(x.at(0).forget(x.now, x.name(i)));
  x.settle();
  CHECK(x.logged<registry::forget>() == 1);
  CHECK(x.followed() == 100 - registry::max_bundled_reports);
  CHECK(x.at(0).next_wake() <= x.now + used_names::forget_delay);
  x.run(used_names::forget_delay);
  CHECK(x.logged<registry::forget>() == 2);
  CHECK(x.followed() == 0);
}

TEST_CASE("R16: a name that is used again before the cluster has forgotten it is still followed") {
  busy_world x{2};
  x.settle();
  REQUIRE(x.at(0).forget(x.now, x.name(0)));
  REQUIRE(x.at(0).forget(x.now, x.name(1)));
  (void)x.at(0).resolve(x.now, x.name(1), x.spec);
  x.run(2 * used_names::forget_delay);
  CHECK(x.followed() == 1);
}

TEST_CASE("R16: a forget that a refused resolve has taken back is sent later") {
  busy_world x{1};
  x.settle();
  REQUIRE(x.at(0).forget(x.now, x.name(0)));
  const auto refused = x.at(0).resolve(x.now, x.name(0), {"clock", {}, {}});
  x.settle();
  REQUIRE(x.ended<failed>(0, refused));
  REQUIRE(x.at(0).forget(x.now, x.name(0)));
  x.run(used_names::forget_delay);
  CHECK(x.followed() == 0);
}

} // namespace paxtor::session::agent_test::bundled_reports_test
