#include <algorithm>
#include <csignal>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include <caf/io/middleman.hpp>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "test/actors/nodes.hpp"

namespace shutdown_test {

using namespace test;
using paxtor::errc;
using paxtor::grant;

namespace {

using clock_type = std::chrono::steady_clock;

/// How long the end of a node may take. Alone it takes a few milliseconds.
#ifdef PAXTOR_SANITIZED
constexpr auto shutdown_bound = 5s;
#else
constexpr auto shutdown_bound = 1s;
#endif

} // namespace

TEST_CASE("lesson: a system ends within a second with held locks, waiting actors and copies of the "
          "cluster, and leaves nothing behind") {
  // References that a monitor keeps can block the end of an actor system (actor-framework#1975).
  // ThreadSanitizer starts a thread of its own with the first of ours, and keeps it.
  std::thread{[] {}}.join();
  const auto threads_before = threads();
  const auto sockets_before = sockets();
  paxtor::cluster copy;
  caf::actor handle;
  {
    nodes cluster{1};
    auto& a = cluster[0];
    copy = a.api;
    handle = a.api.name("apple", "counter");
    caf::anon_send(handle, inc_atom::value, 1);
    std::vector<std::unique_ptr<owner>> owners;
    // The first has it before the others ask: who asks first is the scheduler's choice.
    owners.push_back(std::make_unique<owner>(a, "k"));
    REQUIRE(owners[0]->result().ok());
    for (int i = 1; i < 10; ++i)
      owners.push_back(std::make_unique<owner>(a, "k"));
    const auto start = clock_type::now();
    a.api.leave();
    // The holder was stopped, and those who waited were answered.
    for (std::size_t i = 1; i < owners.size(); ++i)
      CHECK(owners[i]->result().code == errc::not_joined);
    CHECK(eventually([&] { return owners[0]->ended(); }));
    owners.clear();
    a.stop();
    CHECK(clock_type::now() - start < shutdown_bound);
  }
  CHECK(eventually([&] { return threads() <= threads_before; }));
  CHECK(eventually([&] { return sockets() <= sockets_before; }));
  // Copies do no harm.
  CHECK(copy.node_name() == "a");
  copy.leave();
  CHECK_FALSE(copy.status().joined);
  handle = nullptr;
}

TEST_CASE("a system ends by itself: singletons do not keep it, and the session is closed") {
  nodes cluster{1};
  auto& x = cluster.add("x");
  std::string name;
  for (int i = 0; i < 200 && name.empty(); ++i) {
    caf::scoped_actor self{*x.sys};
    const auto at =
      wait<paxtor::whereabouts>(x.api.whereis(self, "n" + std::to_string(i), "counter"));
    if (at.value.node == "x")
      name = "n" + std::to_string(i);
  }
  REQUIRE(!name.empty());
  const auto start = clock_type::now();
  x.stop();
  CHECK(clock_type::now() - start < shutdown_bound);
  // Closed, not expired: nobody waited for the ttl.
  caf::scoped_actor self{*cluster[0].sys};
  const auto members = wait<paxtor::member_list>(cluster[0].api.members(self)).value.members;
  CHECK(members.size() == cluster.size() - 1);
  for (const auto& one : members)
    CHECK(one.node != "x");
}

TEST_CASE("three voters that end at once do not wait for each other") {
  auto cluster = std::make_unique<nodes>(3);
  std::optional<owner> held{std::in_place, (*cluster)[0], "k"};
  REQUIRE(held->result().ok());
  held->end();
#if CAF_VERSION_MAJOR >= 1
  held.reset(); // Else its handle would outlive the system.
#endif
  const auto start = clock_type::now();
  cluster.reset();
  CHECK(clock_type::now() - start < 2 * shutdown_bound);
}

TEST_CASE("leave and join again in one system") {
  nodes cluster{1};
  auto& x = cluster.add("x");
  const auto before = threads();
  for (int i = 0; i < 3; ++i) {
    x.api.leave();
    caf::scoped_actor self{*x.sys};
    CHECK(wait<grant>(x.api.lock(self, "k")).code == errc::not_joined);
    auto again = paxtor::join(*x.sys, cluster.client_options("x"));
    INFO((again ? std::string{} : paxtor::describe(again.error())));
    REQUIRE(again);
    x.api = *again;
    caf::scoped_actor other{*x.sys};
    CHECK(wait<grant>(x.api.lock(other, "k")).ok());
  }
  CHECK(eventually([&] { return threads() <= before; }));
}

TEST_CASE("loading the middleman twice does no harm") {
  const auto files = sockets();
  {
    config cfg;
    // As CAF_MAIN(caf::io::middleman) does after the config's constructor.
    cfg.load<caf::io::middleman>();
    caf::actor_system sys{cfg};
    // CAF's own ids of this process differ in the last byte of the host alone.
    caf::actor_system_config plain;
    plain.load<caf::io::middleman>();
    caf::actor_system other{plain};
    const auto host = [](const caf::actor_system& x) { return to_string(x.node()).substr(0, 32); };
    CHECK(host(sys) != host(other));
    paxtor::node_options o;
    o.name = "a";
    o.listen = "127.0.0.1:0";
    o.voters = {"a=127.0.0.1:0"};
    o.memory = true;
    auto api = paxtor::join(sys, o);
    REQUIRE(api);
    caf::scoped_actor self{sys};
    CHECK(wait<grant>(api->lock(self, "k")).ok());
  }
  CHECK(eventually([&] { return sockets() <= files; }));
}

// UndefinedBehaviorSanitizer opens a pipe to check an object, and calls it invalid if it gets none.
#if !defined(PAXTOR_SANITIZED) || defined(__SANITIZE_THREAD__)
TEST_CASE("a node that has too few descriptors left says so, and its system ends") {
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  const rlimit small{std::min<rlim_t>(1024, before.rlim_max), before.rlim_max};
  auto refused = 0;
  for (std::size_t left = 0; left <= 40; left += 4) {
    CAPTURE(left);
    config cfg;
    caf::actor_system sys{cfg};
    REQUIRE(::setrlimit(RLIMIT_NOFILE, &small) == 0);
    std::vector<int> taken;
    for (int fd = 0; (fd = ::dup(STDERR_FILENO)) >= 0;)
      taken.push_back(fd);
    for (std::size_t i = 0; i < left; ++i, taken.pop_back())
      ::close(taken.back());
    paxtor::node_options o;
    o.name = "a";
    o.listen = "127.0.0.1:0";
    o.voters = {"a=127.0.0.1:0"};
    o.memory = true;
    o.join_timeout = 2s;
    if (const auto api = paxtor::join(sys, o); !api)
      ++refused;
    for (const auto fd : taken)
      ::close(fd);
    REQUIRE(::setrlimit(RLIMIT_NOFILE, &before) == 0);
  }
  CHECK(refused > 0);
}
#endif

TEST_CASE("a cluster that was never joined answers with errors") {
  caf::actor_system_config cfg;
  caf::actor_system sys{cfg};
  paxtor::cluster none;
  CHECK(!none);
  caf::scoped_actor self{sys};
  CHECK(!wait<grant>(none.lock(self, "k")).ok());
  CHECK(none.name("k", "counter") == nullptr);
  none.leave();
}

} // namespace shutdown_test
