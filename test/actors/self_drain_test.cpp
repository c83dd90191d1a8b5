// cluster::drain_and_leave, and the signal handler of node_options::drain_on_sigterm.

#include <atomic>
#include <csignal>
#include <future>
#include <stdexcept>
#include <string>
#include <utility>

#include <unistd.h>

#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"

namespace self_drain_test {

using namespace test;
using paxtor::errc;

namespace {

std::atomic<int> own_handler_calls{0};

void own_handler(int) {
  ++own_handler_calls;
}

auto sigterm_handler() {
  struct sigaction action {};
  sigaction(SIGTERM, nullptr, &action);
  return action.sa_handler;
}

/// A client node, with the label that `pooled` asks for.
node& add_to_pool(nodes& cluster, const std::string& name, std::chrono::milliseconds grace = {}) {
  auto options = cluster.client_options(name);
  options.labels = {"pool=yes"};
  options.drain_on_sigterm = grace;
  return cluster.add(options);
}

caf::actor pooled(node& user) {
  return user.api.name("apple", "counter", {}, {.labels = {{"pool", "yes"}}});
}

std::atomic<bool> next_start_fails{false};

class moody : public caf::event_based_actor {
public:
  explicit moody(caf::actor_config& cfg) : caf::event_based_actor(cfg) {
    if (next_start_fails.exchange(false))
      throw std::runtime_error{"not now"};
  }

  caf::behavior make_behavior() override {
    return {[](inc_atom, int by) { return by; }};
  }
};

std::atomic<bool> sink_may_start{false};

/// Messages to it wait in their handles until the test lets its constructor return.
class slow_sink : public caf::event_based_actor {
public:
  explicit slow_sink(caf::actor_config& cfg) : caf::event_based_actor(cfg) {
    sink_may_start.wait(false);
  }

  caf::behavior make_behavior() override {
    return {[sum = 0](inc_atom, int by) mutable { return sum += by; }};
  }
};

void let_sink_start() {
  sink_may_start = true;
  sink_may_start.notify_all();
}

const auto moody_added = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type<slow_sink>(cfg, "slow-sink"); });
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type<moody>(cfg, "moody"); });
  return true;
}();

bool has_left(node& leaver) {
  caf::scoped_actor self{*leaver.sys};
  return wait<paxtor::cluster_counts>(leaver.api.counts(self)).code == errc::not_joined;
}

} // namespace

TEST_CASE("drain_and_leave: a busy singleton handles what it has before its node leaves") {
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const auto counter = pooled(cluster[0]);
  const caf::scoped_actor self{*cluster[0].sys};
  hangs_begun = 0;
  auto slow = self->request(counter, patience, hang_atom::value, 500);
  auto behind = self->request(counter, patience, inc_atom::value, 7);
  REQUIRE(eventually([] { return hangs_begun > 0; }));
  add_to_pool(cluster, "y");
  CHECK_FALSE(x.api.drain_and_leave(patience));
  CHECK(has_left(x));
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<int>(std::move(slow)).ok());
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<int>(std::move(behind)).value == 7);
  CHECK(wait<int>(self->request(counter, patience, inc_atom::value, 1)).value == 1);
  CHECK(paxtor::code_of(x.api.drain_and_leave(patience)) == errc::not_joined);
  CHECK(paxtor::code_of(paxtor::cluster{}.drain_and_leave(patience)) == errc::not_joined);
}

TEST_CASE("drain_and_leave: it goes on with a drain that had halted") {
  REQUIRE(moody_added);
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const caf::scoped_actor self{*cluster[0].sys};
  const auto pear = cluster[0].api.name("pear", "moody", {}, {.labels = {{"pool", "yes"}}});
  REQUIRE(wait<int>(self->request(pear, patience, inc_atom::value, 1)).ok());
  add_to_pool(cluster, "y");
  next_start_fails = true;
  REQUIRE(eventually([&] {
    const auto left = wait<paxtor::drain_report>(paxtor::admin{cluster[0].api}.drain(self, "x"));
    return left.value.failed == 1 && left.value.staying == 1;
  }));
  CHECK_FALSE(x.api.drain_and_leave(patience));
}

TEST_CASE("drain_and_leave: the node leaves also if its singleton cannot move") {
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const caf::scoped_actor self{*x.sys};
  REQUIRE(wait<int>(self->request(pooled(x), patience, inc_atom::value, 1)).ok());
  CHECK(paxtor::code_of(x.api.drain_and_leave(200ms)) == errc::timed_out);
  CHECK(has_left(x));
}

TEST_CASE("drain_and_leave: messages that wait in the node's handles are delivered or reported") {
  nodes cluster{1};
  sink_may_start = false;
  const auto sink = [](node& user) {
    return user.api.name("sink", "slow-sink", {}, {.labels = {{"paxtor.votes", "yes"}}});
  };
  auto& host = cluster.add("host");
  auto& hasty = cluster.add("hasty", false);
  for (int i = 0; i < 2000; ++i)
    caf::anon_send(sink(host), inc_atom::value, 1);
  caf::anon_send(sink(hasty), inc_atom::value, 0);
  auto drained = std::async(std::launch::async, [&] { return host.api.drain_and_leave(patience); });
  CHECK(paxtor::code_of(hasty.api.drain_and_leave(100ms)) == errc::timed_out);
  let_sink_start();
  CHECK_FALSE(drained.get());
  const caf::scoped_actor self{*cluster[0].sys};
  CHECK(wait<int>(self->request(sink(cluster[0]), patience, inc_atom::value, 0)).value == 2000);
}

TEST_CASE("drain_and_leave: a node whose singletons move names its first locks") {
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const caf::scoped_actor self{*cluster[0].sys};
  REQUIRE(wait<int>(self->request(pooled(cluster[0]), patience, inc_atom::value, 1)).ok());
  add_to_pool(cluster, "y");
  owner holder{x, {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k"}};
  REQUIRE(holder.result().ok());
  const auto log = logged_by([&] { CHECK_FALSE(x.api.drain_and_leave(patience)); });
  INFO(log);
  CHECK(log.find("locks do not move") != std::string::npos);
  CHECK(log.find(R"(\"i\", \"j\", and more")") != std::string::npos);
}

TEST_CASE("drain_and_leave: it warns of a with_lock function that it cuts short") {
  nodes cluster{1, 30s};
  for (const bool is_cut : {true, false}) {
    auto& worker = add_to_pool(cluster, is_cut ? "busy" : "done");
    const owner ordinary{worker, "a-lock"};
    const caf::scoped_actor self{*worker.sys};
    std::atomic<bool> runs = false;
    auto call = worker.api.with_lock(self, "the-job", [&](const paxtor::grant& held) {
      for (runs = true; is_cut && held.valid();)
        std::this_thread::sleep_for(1ms);
      return 0;
    });
    REQUIRE((is_cut ? eventually([&] { return runs.load(); }) : answer_of<int>(call).ok()));
    const auto log = logged_by([&] { (void)worker.api.drain_and_leave(patience); });
    CHECK((log.find("with_lock function") != std::string::npos) == is_cut);
    CHECK((log.find("the-job") != std::string::npos) == is_cut);
  }
}

TEST_CASE("serve: it returns when the node has left, and not before") {
  nodes cluster{1};
  const auto api = cluster[0].api;
  const auto served = std::async(std::launch::async, [api] { api.serve(); });
  const caf::scoped_actor self{*cluster[0].sys};
  CHECK(wait<int>(self->request(api.name("it", "counter"), patience, inc_atom::value, 1)).ok());
  CHECK(served.wait_for(0s) == std::future_status::timeout);
  api.leave();
  CHECK(served.wait_for(patience) == std::future_status::ready);
}

TEST_CASE("serve: it outlasts the lease") {
  nodes cluster{1, 2s};
  auto& host = cluster.add("host");
  const auto api = host.api;
  const auto served = std::async(std::launch::async, [api] { api.serve(); });
  cluster[0].stop();
  CHECK(eventually([&] { return !api.status().lease.valid; }));
  // A node that leaves would say not_joined.
  CHECK(owner{host, "k", {.deadline = 500ms}}.result().code == errc::timed_out);
  CHECK(served.wait_for(0s) == std::future_status::timeout);
  api.leave();
}

TEST_CASE("drain_on_sigterm: only the option changes the action of SIGTERM, and not for good") {
  const auto before = sigterm_handler();
  nodes cluster{1};
  CHECK((sigterm_handler() == before));
  auto& x = add_to_pool(cluster, "x", patience);
  CHECK((sigterm_handler() != before));
  x.stop();
  CHECK((sigterm_handler() == before));
}

TEST_CASE("drain_on_sigterm: the program's own handler runs when all its nodes have left") {
  const auto before = std::signal(SIGTERM, own_handler);
  own_handler_calls = 0;
  {
    nodes cluster{1};
    auto& x = add_to_pool(cluster, "x", 1s);
    auto& y = add_to_pool(cluster, "y", 1s);
    REQUIRE(::kill(getpid(), SIGTERM) == 0);
    CHECK(eventually([] { return own_handler_calls > 0; }));
    CHECK(has_left(x));
    CHECK(has_left(y));
    CHECK_FALSE(has_left(cluster[0]));
  }
  CHECK(own_handler_calls == 1);
  CHECK((std::signal(SIGTERM, before) == own_handler));
}

} // namespace self_drain_test
