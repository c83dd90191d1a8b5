// After `load`, a worker without work sleeps, unless the program has chosen otherwise.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <sstream>
#include <string>
#include <thread>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>
#include <doctest/doctest.h>
#include <sys/resource.h>

#include <paxtor/config.hpp>

#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/types.hpp"

namespace idle_workers_test {

using namespace std::chrono_literals;

namespace {

std::string option(const std::string& name) {
  return paxtor::net::option_prefix + "work-stealing." + name;
}

/// Answers how often its thread has gone to sleep.
caf::behavior sleep_counter() {
  return {[](caf::get_atom) {
    rusage used{};
    getrusage(RUSAGE_THREAD, &used);
    return std::int64_t{used.ru_nvcsw};
  }};
}

} // namespace

TEST_CASE("an idle worker wakes for its work, and every 10 ms") {
  caf::actor_system_config cfg;
  paxtor::load(cfg);
  paxtor::net::set_workers(cfg, 1);
  std::istringstream file;
  REQUIRE(!cfg.parse({"--paxtor.name=a"}, file));
  caf::actor_system sys{cfg};
  const caf::scoped_actor self{sys};
  const auto counter = sys.spawn(sleep_counter);
  const auto sleeps = [&] {
    std::int64_t result = 0;
    self->request(counter, caf::infinite, caf::get_atom_v)
      .receive([&](std::int64_t count) { result = count; },
               [](const caf::error& error) { FAIL(to_string(error)); });
    return result;
  };
  constexpr int requests = 20;
  const auto start = std::chrono::steady_clock::now();
  const auto first = sleeps();
  auto last = first;
  for (int i = 0; i < requests; ++i) {
    std::this_thread::sleep_for(5ms); // CAF's defaults would nap about 50 times in it.
    last = sleeps();
  }
  const auto periods = (std::chrono::steady_clock::now() - start) / 10ms;
  // A request may also have to wait for some locks.
  CHECK(last - first <= 5 * std::int64_t{requests} + periods);
}

TEST_CASE("a program that sets an option of work stealing gets CAF's defaults for the others") {
  const auto attempts = option("aggressive-poll-attempts");
  caf::actor_system_config cfg;
  SUBCASE("in code, before load") {
    cfg.set(attempts, std::size_t{7});
    paxtor::load(cfg);
  }
  SUBCASE("in code, after load") {
    paxtor::load(cfg);
    cfg.set(attempts, std::size_t{7});
  }
  SUBCASE("in its file") {
    paxtor::load(cfg);
#if CAF_VERSION_MAJOR < 1
    std::istringstream file{"[work-stealing]\naggressive-poll-attempts = 7\n"};
#else
    std::istringstream file{"caf { work-stealing { aggressive-poll-attempts = 7 } }\n"};
#endif
    REQUIRE(!cfg.parse({}, file));
  }
  SUBCASE("on its command line") {
    paxtor::load(cfg);
    std::istringstream file;
    REQUIRE(!cfg.parse({"--" + attempts + "=7"}, file));
  }
  const caf::actor_system sys{cfg};
  CHECK(caf::get_or(sys.config(), attempts, std::size_t{0}) == 7);
  CHECK(caf::get_if(&sys.config().content, option("moderate-poll-attempts")) == nullptr);
  CHECK(caf::get_if(&sys.config().content, option("moderate-sleep-duration")) == nullptr);
}

} // namespace idle_workers_test
