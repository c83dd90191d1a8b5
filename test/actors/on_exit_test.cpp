// An actor has ended only when its `on_exit` has returned, which also destroys a stateful actor's
// state. CAF 1.x tells monitors before that.

#include "net/caf/runtime/version.hpp"
#include "test/actors/nodes.hpp"

namespace on_exit_test {

using namespace test;

namespace {

std::atomic<int> started = 0;
std::atomic<bool> exiting = false;
std::atomic<bool> may_exit = false;

struct slow_to_exit : caf::event_based_actor {
  explicit slow_to_exit(caf::actor_config& cfg) : caf::event_based_actor(cfg) { ++started; }

  caf::behavior make_behavior() override {
    return {[this](stop_atom) { quit(); }, [](inc_atom) { return started.load(); },
            [this](const std::string& key) {
              paxtor::cluster::of(system()).lock(this, key).then(
                [this](const paxtor::grant&) { quit(); });
            }};
  }

  void on_exit() override {
    exiting = true;
    eventually([] { return may_exit.load(); });
  }
};

/// The first one ends as soon as it runs.
struct short_lived : slow_to_exit {
  using slow_to_exit::slow_to_exit;

  caf::behavior make_behavior() override {
    if (started == 1)
      quit();
    return slow_to_exit::make_behavior();
  }
};

const auto registered = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type<slow_to_exit>(cfg, "slow-to-exit");
    paxtor::add_actor_type<short_lived>(cfg, "short-lived");
  });
  return true;
}();

struct fixture {
  fixture() {
    started = 0;
    exiting = may_exit = false;
  }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "on_exit: an owner holds its lock until it returns") {
  nodes cluster{1};
  auto& a = cluster[0];
  caf::anon_send(a.sys->spawn<slow_to_exit, caf::detached>(), "k");
  REQUIRE(eventually([] { return exiting.load(); }));
  caf::scoped_actor self{*a.sys};
  CHECK(wait<paxtor::grant>(a.api.lock(self, "k", {.try_once = true})).code == paxtor::errc::busy);
  may_exit = true;
  CHECK(wait<paxtor::grant>(a.api.lock(self, "k")).ok());
}

TEST_CASE_FIXTURE(fixture, "on_exit: a singleton has no successor until it returns") {
  nodes cluster{1};
  caf::actor name;
  SUBCASE("it ends when it is told to") {
    name = cluster[0].api.name("n", "slow-to-exit");
    caf::anon_send(name, stop_atom::value);
  }
  SUBCASE("it ends while it starts") {
    name = cluster[0].api.name("n", "short-lived");
    caf::anon_send(name, inc_atom::value);
  }
  REQUIRE(eventually([] { return exiting.load(); }));
  caf::scoped_actor self{*cluster[0].sys};
  // A start takes a few milliseconds.
  CHECK(wait<int>(self->request(name, 300ms, inc_atom::value)).error == caf::sec::request_timeout);
  CHECK(started == 1);
  may_exit = true;
  CHECK(eventually(
    [&] { return wait<int>(self->request(name, patience, inc_atom::value)).value == 2; }));
}

TEST_CASE_FIXTURE(fixture, "on_exit: a node that stops waits for that of its own actors") {
  node a;
  caf::anon_send(paxtor::net::spawn_own_thread<slow_to_exit>(*a.sys), stop_atom::value);
  REQUIRE(eventually([] { return exiting.load(); }));
  CHECK(!paxtor::net::settle(*a.sys, 100ms));
  may_exit = true;
  CHECK(paxtor::net::settle(*a.sys, patience));
}

} // namespace on_exit_test
