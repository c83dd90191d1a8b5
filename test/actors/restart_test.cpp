// Singletons that fail and are started again: name_options::restart_on_failure.

#include <atomic>
#include <chrono>
#include <mutex>
#include <vector>

#include <paxtor/document.hpp>

#include "test/actors/nodes.hpp"

namespace restart_test {

using namespace test;

namespace {

using clock = std::chrono::steady_clock;

std::mutex starts_mutex;
std::vector<clock::time_point> starts;

std::size_t started() {
  std::lock_guard guard{starts_mutex};
  return starts.size();
}

/// Fails when it is told to.
caf::behavior fragile(caf::stateful_actor<counter_state>* self) {
  {
    std::lock_guard guard{starts_mutex};
    starts.push_back(clock::now());
  }
  return {
    [self](inc_atom, int by) { return state_of(self).value += by; },
    [self](stop_atom) { self->quit(caf::make_error(caf::sec::runtime_error, "broken")); },
  };
}

const auto added = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type(cfg, "fragile", fragile); });
  return true;
}();

outcome<int> increment(node& on, const caf::actor& whom) {
  caf::scoped_actor self{*on.sys};
  return wait<int>(self->request(whom, patience, inc_atom::value, 1));
}

paxtor::name_options pauses(std::chrono::milliseconds min, std::chrono::milliseconds max) {
  paxtor::name_options result;
  result.restart_on_failure = true;
  result.min_backoff = min;
  result.max_backoff = max;
  return result;
}

} // namespace

TEST_CASE("a singleton that fails is started again, by the clock and not by the log") {
  REQUIRE(added);
  starts.clear();
  nodes cluster{1};
  auto& a = cluster[0];
  const auto glass = a.api.name("glass", "fragile", {}, pauses(20ms, 10s));
  REQUIRE(increment(a, glass).value == 1);
  const auto entries = [&a] { return a.api.counters()["log"]["learner"]["last_index"].get<int>(); };
  const auto before = entries();
  const auto began = clock::now();
  constexpr std::size_t failures = 6;
  for (std::size_t i = 1; i <= failures; ++i) {
    caf::anon_send(glass, stop_atom::value);
    REQUIRE(eventually([&] { return started() == i + 1; }));
    // One that was sent while it failed may have gone down with it.
    REQUIRE(eventually([&] { return increment(a, glass).ok(); }));
  }
  auto least = clock::duration{20ms};
  for (std::size_t i = 1; i <= failures; ++i, least *= 2)
    CHECK(starts[i] - starts[i - 1] >= least);
  // The leader advances the registry's clock once a second (R9), and nothing else is logged.
  const auto logged = entries() - before;
  CHECK(logged <= (clock::now() - began) / 1s + 2);
}

TEST_CASE("singletons that wait for their next start keep no other one of their host waiting") {
  nodes cluster{1};
  cluster.add("host");
  auto& user = cluster.add("user", false);
  starts.clear();
  std::vector<caf::actor> broken;
  for (std::size_t i = 0; i < 200; ++i) {
    broken.push_back(user.api.name("glass" + std::to_string(i), "fragile", {}, pauses(120s, 120s)));
    REQUIRE(increment(user, broken.back()).ok());
    caf::anon_send(broken.back(), stop_atom::value);
  }
  caf::scoped_actor looker{*user.sys};
  for (std::size_t i = 0; i < broken.size(); ++i)
    REQUIRE(eventually([&] {
      const auto name = "glass" + std::to_string(i);
      const auto one = wait<paxtor::lock_report>(user.api.why(looker, name)).value.singleton;
      return one && one->failures && one->failures->in_a_row == 1;
    }));
  // All of them are asked for again, and are not there.
  std::atomic<int> answered = 0;
  std::atomic<bool> asked = false;
  const auto asker = user.sys->spawn([&](caf::event_based_actor* self) {
    for (const auto& one : broken)
      self->request(one, caf::infinite, inc_atom::value, 1)
        .then([&](int) { ++answered; }, [&](const caf::error&) { ++answered; });
    asked = true;
  });
  REQUIRE(eventually([&] { return asked.load(); }));
  // Far less than the pause.
  CHECK(increment(user, user.api.name("healthy", "counter")).value == 1);
  CHECK(answered == 0);
  caf::anon_send_exit(asker, caf::exit_reason::kill);
}

TEST_CASE("why tells how often a singleton has failed, and when it is tried again") {
  nodes cluster{3};
  auto& a = cluster[0];
  const auto glass = a.api.name("glass", "fragile", {}, pauses(60s, 60s));
  REQUIRE(increment(a, glass).ok());
  caf::anon_send(glass, stop_atom::value);
  CHECK(eventually([&] {
    caf::scoped_actor self{*a.sys};
    const auto name = wait<paxtor::lock_report>(a.api.why(self, "glass")).value.singleton;
    const auto told = name ? name->failures : std::nullopt;
    return told && told->in_a_row == 1 && told->restart_in > 1s && told->restart_in <= 60s
           && told->last.find("broken") != std::string::npos;
  }));
}

TEST_CASE("why asks a host for its failures also from a node that had no link with it") {
  nodes cluster{1};
  cluster.add("host");
  auto& user = cluster.add("user", false);
  const auto glass = user.api.name("glass", "fragile", {}, pauses(60s, 60s));
  REQUIRE(increment(user, glass).ok());
  caf::anon_send(glass, stop_atom::value);
  const auto failures = [](node& from) {
    caf::scoped_actor self{*from.sys};
    const auto name = wait<paxtor::lock_report>(from.api.why(self, "glass")).value.singleton;
    return name && name->node == "host" && name->failures ? name->failures->in_a_row : 0;
  };
  REQUIRE(eventually([&] { return failures(user) == 1; }));
  CHECK(failures(cluster.add("other", false)) == 1);
}

TEST_CASE("pauses that make no sense are refused") {
  nodes cluster{1};
  auto& a = cluster[0];
  CHECK(increment(a, a.api.name("x", "fragile", {}, pauses(0ms, 1s))).code
        == paxtor::errc::invalid);
  CHECK(increment(a, a.api.name("x", "fragile", {}, pauses(2s, 1s))).code == paxtor::errc::invalid);
}

} // namespace restart_test
