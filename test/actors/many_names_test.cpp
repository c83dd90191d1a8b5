// Names by the hundred: what it costs to move them, and constructors that wait.

#include <atomic>
#include <string>
#include <vector>

#include <paxtor/admin.hpp>

#include "test/actors/nodes.hpp"

namespace many_names_test {

using namespace test;

namespace {

/// Entries of the log for a name that moves.
#ifdef PAXTOR_SANITIZED
/// Answers take as long as it takes to ask again.
constexpr std::uint64_t entries_each = 6;
#else
constexpr std::uint64_t entries_each = 3;
#endif

std::atomic<bool> gate_open{true};

/// Its constructor waits, as for a file or a server.
class gated : public caf::event_based_actor {
public:
  explicit gated(caf::actor_config& cfg) : caf::event_based_actor(cfg) {
    while (!gate_open)
      std::this_thread::sleep_for(1ms);
  }

  caf::behavior make_behavior() override {
    return {[](inc_atom, int by) { return by; }};
  }
};

const auto added = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type<gated>(cfg, "gated"); });
  return true;
}();

/// Lets constructors return, however a test ends.
struct gate {
  gate() { gate_open = false; }
  ~gate() { gate_open = true; }
};

/// Asks all at once. How many answered.
std::size_t ask_all(node& on, const std::vector<caf::actor>& handles) {
  std::atomic<std::size_t> answered{0};
  std::atomic<std::size_t> failed{0};
  const auto asker = on.sys->spawn([&](caf::event_based_actor* self) {
    for (const auto& one : handles)
      self->request(one, patience, inc_atom::value, 1)
        .then([&](int) { ++answered; },
              [&](const caf::error& error) {
                test::note_error(error);
                ++failed;
              });
  });
  CHECK(eventually([&] { return answered + failed == handles.size(); }));
  return answered;
}

std::uint64_t last_entry(node& of) {
  return of.api.counters()["log"]["learner"]["last_index"].get<std::uint64_t>();
}

} // namespace

TEST_CASE("a singleton that moves costs three log entries at most, however many do") {
  nodes cluster{1};
  auto& a = cluster[0];
  auto& x = cluster.add("x");
  std::map<node*, std::vector<caf::actor>> handles;
  for (const auto* name : {"u1", "u2", "u3", "u4"}) {
    auto& user = cluster.add(name, false);
    for (int i = 0; i < 1000; ++i)
      handles[&user].push_back(user.api.name("n" + std::to_string(i), "counter"));
  }
  const auto all_answer = [&] {
    return std::ranges::all_of(
      handles, [](const auto& of) { return ask_all(*of.first, of.second) == of.second.size(); });
  };
  REQUIRE(all_answer());
  const auto moving = x.api.counters()["host"]["singletons"].get<std::size_t>();
  REQUIRE(moving > 100);
  const auto there = last_entry(a);
  SUBCASE("its node is drained") {
    caf::scoped_actor self{*a.sys};
    REQUIRE(wait<paxtor::drain_report>(paxtor::admin{a.api}.drain(self, "x")).ok());
    REQUIRE(eventually([&] { return x.api.counters()["host"]["singletons"] == 0; }));
  }
  SUBCASE("its node leaves") {
    x.stop();
  }
  // What was sent before this node heard that the link had ended may come back.
  CHECK(eventually(all_answer));
  CHECK(last_entry(a) - there <= entries_each * moving + 50);
}

TEST_CASE("a constructor that waits holds up nobody, and is named") {
  REQUIRE(added);
  nodes cluster{1};
  auto& a = cluster[0];
  const gate closed;
  std::vector<caf::actor> slow;
  for (int i = 0; i < 5; ++i)
    slow.push_back(a.api.name("slow-" + std::to_string(i), "gated"));
  for (const auto& one : slow)
    caf::anon_send(one, inc_atom::value, 1);
  std::vector<caf::actor> quick;
  for (int i = 0; i < 100; ++i)
    quick.push_back(a.api.name("quick-" + std::to_string(i), "counter"));
  CHECK(ask_all(a, quick) == quick.size());
  CHECK(eventually([&] { return a.api.status().slow_starts.size() == slow.size(); }));
  const nlohmann::json named = nlohmann::json(a.api.status())["slow_starts"];
  CHECK(std::count(named.begin(), named.end(), "slow-3") == 1);
  caf::scoped_actor self{*a.sys};
  CHECK(
    wait<paxtor::whereabouts>(a.api.whereis(self, "slow-0", "gated", {}, {}, {.deadline = 50ms}))
      .code
    == paxtor::errc::timed_out);
  // Also who comes when they have waited for long.
  CHECK(ask_all(a, {a.api.name("late", "counter")}) == 1);
  gate_open = true;
  CHECK(ask_all(a, slow) == slow.size());
  CHECK(eventually([&] { return a.api.status().slow_starts.empty(); }));
}

} // namespace many_names_test
