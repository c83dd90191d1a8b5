#include <atomic>
#include <cstdlib>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <sys/wait.h>
#include <unistd.h>

#include "actors/client/watchdog.hpp"
#include "net/telemetry/log.hpp"
#include "test/actors/nodes.hpp"

namespace fence_test {

using namespace test;
using paxtor::errc;
using paxtor::grant;

namespace {

/// Long enough that a busy test machine ends a killed actor within the margin; F2 is right to end
/// the process otherwise.
constexpr auto ttl = 4000ms;
#ifdef PAXTOR_SANITIZED
constexpr int sanitizer_slowdown = 3;
#else
constexpr int sanitizer_slowdown = 1;
#endif

std::atomic<int> dawdlers_begun{0};
std::atomic<bool> dawdlers_may_finish{false};

/// Its constructor keeps a starter busy until the test lets it return.
class dawdler : public caf::event_based_actor {
public:
  explicit dawdler(caf::actor_config& cfg) : caf::event_based_actor(cfg) {
    ++dawdlers_begun;
    dawdlers_may_finish.wait(false);
  }

  caf::behavior make_behavior() override {
    return {[](inc_atom, int by) { return by; }};
  }
};

const auto added = (more_types().push_back([](caf::actor_system_config& cfg) {
  paxtor::add_actor_type<dawdler>(cfg, "dawdler");
}),
                    true);

/// All that comes, up to the end of whoever writes.
std::string read_all(int from) {
  std::string text;
  char buffer[4096];
  for (ssize_t n = 0; (n = ::read(from, buffer, sizeof(buffer))) > 0;)
    text.append(buffer, static_cast<std::size_t>(n));
  ::close(from);
  return text;
}

} // namespace

TEST_CASE(
  "a node that loses the cluster stops its owners and singletons, and spares strict owners") {
  nodes cluster{1, sanitizer_slowdown * ttl};
  auto& x = cluster.add("x");
  owner bounded{x, "apple"};
  owner strict{x, "pear", {.kind = paxtor::ownership::strict}};
  REQUIRE(bounded.result().ok());
  REQUIRE(strict.result().ok());
  owner waiting{x, "apple"};
  CHECK(bounded.result().value.valid());
  CHECK(strict.result().value.valid());
  const auto singleton = x.api.name("one", "counter");
  caf::anon_send(singleton, inc_atom::value, 1);
  caf::scoped_actor self{*x.sys};
  CHECK(eventually([&] { return x.api.counters()["agent"]["names_in_use"] == 1; }));
  cluster[0].stop();
  // F1: it is stopped before its lease ends. Else the watchdog had ended this test.
  CHECK(eventually([&] { return bounded.ended(); }));
  CHECK(!bounded.result().value.valid());
  // F5: nobody gets it on silence, so it goes on.
  CHECK(!strict.ended());
  CHECK(strict.result().value.valid());
  // Who waits goes on waiting: the cluster may come back.
  CHECK(!waiting.answered());
  CHECK(eventually(
    [&] { return !x.api.status().lease.valid && x.api.counters()["agent"]["guarded"] == false; }));
}

TEST_CASE("orders that wait to be started when the lease is lost cost nobody the process") {
  nodes cluster{1, 2 * sanitizer_slowdown * ttl};
  auto& x = cluster.add("x");
  // More than a host has starters, so some wait however fast the machine is.
  constexpr int orders = 200;
  std::vector<caf::actor> all;
  for (int i = 0; i < orders; ++i) {
    all.push_back(x.api.name("n" + std::to_string(i), "dawdler"));
    caf::anon_send(all.back(), inc_atom::value, 1);
  }
  const auto waiting = [&] { return x.api.counters()["host"]["starts_waiting"]; };
  CHECK(eventually([&] { return waiting() == orders - dawdlers_begun; }));
  cluster[0].stop();
  CHECK(eventually([&] { return waiting() == 0; }));
  dawdlers_may_finish = true;
  dawdlers_may_finish.notify_all();
  // Else the watchdog had ended this test.
  CHECK(eventually(
    [&] { return !x.api.status().lease.valid && x.api.counters()["agent"]["guarded"] == false; }));
  CHECK(dawdlers_begun < orders);
}

TEST_CASE("lesson: an owner that does not end takes its process with it at the end of the lease") {
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    // What is said on stderr is the watchdog's test; here it would only look like an error.
    ::close(STDERR_FILENO);
    nodes cluster{1, 1000ms};
    auto& x = cluster.add("x");
    caf::scoped_actor self{*x.sys};
    if (!wait<grant>(x.api.lock(self, "apple")).ok())
      ::_exit(1);
    cluster[0].stop();
    std::this_thread::sleep_for(patience);
    ::_exit(2);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == paxtor::actors::watchdog_exit_status);
}

TEST_CASE("a singleton that does not end takes its process with it, too, and is counted") {
  int ends[2];
  REQUIRE(::pipe(ends) == 0);
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(ends[1], STDERR_FILENO);
    nodes cluster{1, ttl};
    auto& x = cluster.add("x");
    std::string name;
    caf::scoped_actor self{*x.sys};
    for (int i = 0; i < 200 && name.empty(); ++i)
      if (wait<paxtor::whereabouts>(x.api.whereis(self, "n" + std::to_string(i), "counter"))
            .value.node
          == "x")
        name = "n" + std::to_string(i);
    hangs_begun = 0;
    caf::anon_send(x.api.name(name, "counter"), hang_atom::value, 60'000);
    // A handle needs the voter to find its singleton, and an idle one would end when it is killed.
    if (!eventually([] { return hangs_begun > 0; }))
      ::_exit(1);
    cluster[0].stop();
    std::this_thread::sleep_for(patience);
    ::_exit(2);
  }
  ::close(ends[1]);
  const auto words = read_all(ends[0]);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == paxtor::actors::watchdog_exit_status);
  CHECK(words.find("paxtor watchdog: node=x owners=1 ") != words.npos);
}

TEST_CASE("the fence kills them all, and says so in one line") {
  int ends[2];
  REQUIRE(::pipe(ends) == 0);
  paxtor::net::flush_log(patience);
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(ends[1], STDERR_FILENO);
    ::setenv("PAXTOR_TEST_LOG", "warn", 1);
    nodes cluster{1, 2 * ttl}; // All must end within the margin, an eighth of it.
    auto& x = cluster.add("x");
    std::vector<std::unique_ptr<owner>> owners;
    for (int i = 0; i < 200; ++i)
      owners.push_back(std::make_unique<owner>(x, std::to_string(i)));
    for (auto& one : owners)
      if (!one->result().ok())
        ::_exit(1);
    cluster[0].stop();
    for (auto& one : owners)
      if (!eventually([&] { return one->ended(); }))
        ::_exit(2);
    // The line comes behind the last kill: an answer of the agent, when it has been written.
    (void)x.api.status();
    paxtor::net::flush_log(patience);
    ::_exit(0);
  }
  ::close(ends[1]);
  const auto words = read_all(ends[0]);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);
  INFO(words);
  const auto first = words.find("killing");
  REQUIRE(first != words.npos);
  CHECK(words.find("killing", first + 1) == words.npos);
  CHECK(words.find("owners=200 blocking=0 singletons=0", first) != words.npos);
}

TEST_CASE("a leader's end fences nobody") {
  nodes cluster{3, ttl};
  auto& x = cluster.add("x");
  owner held{x, "apple"};
  REQUIRE(held.result().ok());
  cluster[0].stop();
  // A new lock shows that there is a leader again; the old one is as good as before.
  owner next{x, "pear"};
  CHECK(next.result().ok());
  CHECK(!held.ended());
  CHECK(held.result().value.valid());
  CHECK(x.api.status().lease.fences == 0);
}

} // namespace fence_test
