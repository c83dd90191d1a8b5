// <paxtor/testing.hpp>: its crashes look like real ones, its errors are clear, and it cleans up.

#include <atomic>
#include <cstdlib>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include <paxtor/admin.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/authority.hpp"
#include "test/actors/folder.hpp"
#include "test/actors/nodes.hpp"

namespace test_kit_test {

using namespace test;
using paxtor::errc;
using paxtor::testing::cluster_options;
using paxtor::testing::test_cluster;
using paxtor::testing::test_node;

namespace {

/// What the instances of the type "probe" have done. Each test resets it.
struct observations {
  std::atomic<int> alive = 0;
  std::atomic<int> overlaps = 0;
  std::atomic<int> exit_messages = 0;
  std::atomic<int> blocked = 0;
  std::atomic<bool> released = false;
};
std::unique_ptr<observations> seen;

/// Counts. It blocks at hang_atom, for that many milliseconds or until it is released.
caf::behavior probe(caf::event_based_actor* self) {
  if (++seen->alive > 1)
    ++seen->overlaps;
  self->attach_functor([] { --seen->alive; });
  self->set_exit_handler([self](caf::exit_msg& message) {
    ++seen->exit_messages;
    self->quit(message.reason);
  });
  return {
    [count = 0](inc_atom) mutable { return ++count; },
    [](stop_atom) {},
    [](hang_atom, int ms) {
      ++seen->blocked;
      for (; ms > 0 && !seen->released; --ms)
        std::this_thread::sleep_for(1ms);
      return 0;
    },
  };
}

/// Only nodes that do not vote host probes.
cluster_options with_probes(std::size_t voters = 1, std::size_t others = 2,
                            std::chrono::milliseconds ttl = 60s) {
  seen = std::make_unique<observations>();
  const auto configure = [ttl](caf::actor_system_config& config, paxtor::node_options& options) {
    options.ttl = ttl;
    if (!options.name.starts_with('v'))
      paxtor::add_actor_type(config, "probe", probe);
  };
  return {.voters = voters, .nodes = others, .configure = configure, .timeout = patience};
}

/// 0 if the request fails.
int increment(const test_node& from) {
  const auto count = from.request<int>(from.cluster().name("p", "probe"), inc_atom::value);
  return count ? *count : 0;
}

void block_probe(const test_cluster& cluster, int ms) {
  caf::anon_send(cluster.node("v1").cluster().name("p", "probe"), hang_atom::value, ms);
  cluster.wait_until("the probe blocks", [] { return seen->blocked > 0; });
}

/// Takes a strict lock, which only a proof frees, from an actor that stays.
void hold(const test_cluster& cluster, test_node& node, const std::string& key) {
  const auto held = std::make_shared<std::atomic<bool>>(false);
  node.spawn([=, api = node.cluster()](caf::event_based_actor* self) -> caf::behavior {
    api.lock(self, key, {.kind = paxtor::ownership::strict}).then([held](const paxtor::grant&) {
      *held = true;
    });
    return {[](stop_atom) {}};
  });
  cluster.wait_until(node.name() + " holds " + key, [held] { return held->load(); });
}

/// For tests that shorten the kit's timeout.
void join_patiently(caf::actor_system_config&, paxtor::node_options& options) {
  options.join_timeout = patience;
}

template <class Call>
void check_fails(const std::string& text, const Call& call) {
  std::string message = "no failure";
  try {
    call();
  } catch (const paxtor::testing::failure& error) {
    message = error.what();
  }
  INFO(message);
  CHECK(message.find(text) != std::string::npos);
}

} // namespace

TEST_CASE("test kit: a crash gives no hand-over, no answer and no overlap") {
  const test_cluster cluster{with_probes()};
  auto& caller = cluster.node("v1");
  CHECK(cluster.find_host("p") == nullptr);
  REQUIRE(increment(caller) == 1);
  auto& host = cluster.host_of("p");
  const auto handle = caller.cluster().name("p", "probe");
  const caf::scoped_actor self{caller.system()};
  auto open = self->request(handle, patience, hang_atom::value, 100'000);
  cluster.wait_until("the probe blocks", [] { return seen->blocked > 0; });
  // The handler returns only after the links have closed.
  [[maybe_unused]] auto releaser = std::async(std::launch::async, [api = host.cluster()] {
    (void)eventually([&api] { return !api.status().joined; });
    std::this_thread::sleep_for(200ms); // A proof that came too early would start the next probe.
    seen->released = true;
  });
  host.crash();
  CHECK_FALSE(host.running());
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy it.
  CHECK(wait<int>(std::move(open)).code == errc::outcome_unknown);
  CHECK(increment(caller) == 1);
  CHECK(&cluster.host_of("p") != &host);
  CHECK(seen->overlaps == 0);
  CHECK(seen->exit_messages == 0);
  const auto members = wait<paxtor::member_list>(caller.cluster().members(self)).value;
  REQUIRE(members.ended.size() == 1);
  CHECK(members.ended[0].node == host.name());
  CHECK(members.ended[0].reason == paxtor::end_reason::process_died);
}

TEST_CASE("test kit: with TLS, a drain and a crash need no operator's certificate") {
  const paxtor::test::authority ca;
  auto options = with_probes();
  options.configure = [plain = options.configure, files = ca.files()](
                        caf::actor_system_config& config, paxtor::node_options& node) {
    plain(config, node);
    node.tls_certificate = files.certificate;
    node.tls_key = files.key;
    node.tls_ca = files.ca;
  };
  const test_cluster cluster{options};
  auto& caller = cluster.node("v1");
  REQUIRE(increment(caller) == 1);
  auto& first = cluster.host_of("p");
  const caf::scoped_actor self{caller.system()};
  REQUIRE(wait<paxtor::drain_report>(paxtor::admin{caller.cluster()}.drain(self, first.name())).code
          == errc::forbidden);
  first.drain();
  CHECK(&cluster.host_of("p") != &first);
  first.crash();
  CHECK(increment(caller) == 1);
}

TEST_CASE("test kit: a drain hands over, and a stop is no crash") {
  const test_cluster cluster{with_probes()};
  auto& caller = cluster.node("v1");
  REQUIRE(increment(caller) == 1);
  auto& first = cluster.host_of("p");
  first.drain();
  CHECK(seen->exit_messages == 1);
  auto& second = cluster.host_of("p");
  CHECK(&second != &first);
  check_fails("\"p\" (probe) has no other host", [&] { second.drain(); });
  first.restart();
  second.drain();
  CHECK(&cluster.host_of("p") == &first);
  second.stop();
  const caf::scoped_actor self{caller.system()};
  const auto members = wait<paxtor::member_list>(caller.cluster().members(self)).value;
  CHECK(members.members.size() == 2);
  CHECK(members.ended.empty());
  CHECK(seen->overlaps == 0);
}

TEST_CASE("test kit: voters keep their log, and deaths without a majority are proved later") {
  test_cluster cluster{with_probes(3, 1)};
  auto& client = cluster.node("n1");
  {
    const caf::scoped_actor self{client.system()};
    REQUIRE(wait<paxtor::document>(client.cluster().put(self, "b", "k", 42)).ok());
  }
  hold(cluster, client, "lock");
  auto& old_leader = cluster.leader();
  old_leader.crash();
  CHECK(&cluster.leader() != &old_leader);
  for (auto* node : cluster.nodes())
    if (node->running())
      node->crash();
  check_fails("majority of the voters is down", [&] { old_leader.restart(); });
  check_fails("n1 has crashed", [&] { (void)cluster.find_host("p"); });
  cluster.restart_stopped();
  hold(cluster, cluster.node("v2"), "lock");
  const caf::scoped_actor self{client.system()};
  CHECK(wait<paxtor::document>(client.cluster().get(self, "b", "k")).value.value == 42);
}

TEST_CASE("test kit: a singleton outlives the crash and restart of the only voter") {
  const test_cluster cluster{with_probes(1, 1)};
  REQUIRE(increment(cluster.node("n1")) == 1);
  cluster.node("v1").crash();
  cluster.node("v1").restart();
  CHECK(increment(cluster.node("v1")) == 2);
}

TEST_CASE("test kit: the user's config, options and start hook apply at every start") {
  const folder directory;
  int starts = 0;
  test_cluster cluster{{
    .nodes = 1,
    .make_config = [] { return std::make_unique<config>(); },
    .configure =
      [&](caf::actor_system_config&, paxtor::node_options& options) {
        options.labels = {"zone=" + options.name};
        options.data_dir = directory.path / options.name;
      },
    .on_start = [&starts](test_node& node) { starts += node.cluster().status().joined ? 1 : 0; },
  }};
  auto& added = cluster.add_node("extra");
  CHECK(starts == 3);
  cluster.node("v1").crash();
  added.crash();
  cluster.restart_stopped();
  CHECK(starts == 5);
  const auto typed =
    added.cluster().name<typed_counter>("c", "strict-counter", {}, {.labels = {{"zone", "n1"}}});
  CHECK(added.request<int>(typed, inc_atom::value, 7) == 7);
  CHECK(cluster.host_of("c").name() == "n1");
}

TEST_CASE("test kit: the watchdog is reported, and does not end the process") {
  const test_cluster cluster{with_probes(1, 1, 1s)};
  auto& host = cluster.node("n1");
  block_probe(cluster, 100'000);
  CHECK_FALSE(host.watchdog_fired());
  SUBCASE("the cluster is lost") {
    cluster.node("v1").crash();
    cluster.wait_until("the watchdog fires", [&host] { return host.watchdog_fired(); });
    seen->released = true;
  }
  SUBCASE("a handler outlasts the lease of a crashed node") {
    [[maybe_unused]] auto releaser = std::async(std::launch::async, [&host] {
      (void)eventually([&host] { return host.watchdog_fired(); });
      seen->released = true;
    });
    check_fails("may have overlapped", [&host] { host.crash(); });
  }
}

TEST_CASE("test kit: a wait that times out says why, and the test can go on") {
  auto options = with_probes(1, 1);
  options.timeout = 2s;
  options.configure = [inner = options.configure](auto& config, paxtor::node_options& node) {
    inner(config, node);
    join_patiently(config, node);
  };
  const test_cluster cluster{options};
  auto& host = cluster.node("n1");
  check_fails("waiting until pigs fly; nodes: v1 runs, n1 runs",
              [&] { cluster.wait_until("pigs fly", [] { return false; }); });
  block_probe(cluster, 100'000);
  check_fails("an actor of node n1 has not ended", [&host] { host.crash(); });
  CHECK(cluster.find_host("p") == nullptr);
  seen->released = true;
  host.restart();
  CHECK(eventually([&host] { return increment(host) > 0; }));
  CHECK(seen->overlaps == 0);
}

TEST_CASE("test kit: an actor that never ends does not hang the cluster's end") {
  const auto state = std::make_shared<int>();
  {
    const test_cluster cluster{{.nodes = 0, .configure = join_patiently, .timeout = 2s}};
    cluster.node("v1").system().spawn([state](caf::event_based_actor* self) -> caf::behavior {
      self->delayed_send(self, 1h, stop_atom::value);
      return {[state](stop_atom) {}};
    });
  }
  CHECK(state.use_count() == 1);
}

TEST_CASE("test kit: misuse gets a clear error") {
  check_fails("1 to", [] { const test_cluster cluster{{.voters = 0}}; });
  const auto start_with = [](void (*change)(paxtor::node_options&)) {
    const test_cluster cluster{
      {.configure = [change](auto&, paxtor::node_options& options) { change(options); }}};
  };
  check_fails("must not change", [&] { start_with([](auto& node) { node.listen = "[::1]:0"; }); });
  check_fails("paxtor.ttl", [&] { start_with([](auto& node) { node.ttl = 1ms; }); });
  test_cluster cluster{with_probes()};
  auto& node = cluster.node("n1");
  check_fails("it has v1, n1, n2", [&] { (void)cluster.node("n3"); });
  check_fails("no other node has", [&] { cluster.add_node("n2"); });
  check_fails("invalid options", [&] { cluster.add_node("a=b"); });
  CHECK(cluster.nodes().size() == 3);
  const auto handle = node.cluster().name("p", "probe");
  CHECK(node.request<void>(handle, stop_atom::value));
  CHECK_FALSE(node.request<std::string>(handle, inc_atom::value));
  check_fails("another node", [&] { (void)cluster.node("n2").request<int>(handle, 1); });
  node.crash();
  check_fails("n1 has crashed: restart it", [&] { node.crash(); });
  check_fails("n1 has crashed: restart it", [&] { (void)node.system(); });
  node.restart();
  check_fails("before a restart", [&] { (void)node.request<int>(handle, 1); });
}

TEST_CASE("test kit: it ignores the environment, and leaves no thread or socket") {
  // ThreadSanitizer starts a thread of its own with the first of ours, and keeps it.
  std::thread{[] {}}.join();
  const auto threads_before = threads();
  const auto sockets_before = sockets();
  ::setenv("PAXTOR_VOTERS", "nonsense", 1);
  ::setenv("PAXTOR_LABELS", "from=shell", 1);
  {
    const test_cluster cluster{with_probes()};
    auto& node = cluster.node("n1");
    CHECK(increment(node) == 1);
    hold(cluster, node, "lock");
    node.restart();
    hold(cluster, node, "lock");
    const caf::scoped_actor self{node.system()};
    const auto members = wait<paxtor::member_list>(node.cluster().members(self)).value.members;
    CHECK(members.size() == 3);
    for (const auto& member : members) {
      CHECK(member.endpoint.starts_with("127.0.0.1:"));
      CHECK_FALSE(member.labels.contains("from"));
    }
  }
  ::unsetenv("PAXTOR_VOTERS");
  ::unsetenv("PAXTOR_LABELS");
  CHECK(seen->alive == 0);
  CHECK(eventually([&] { return threads() <= threads_before; }));
  CHECK(eventually([&] { return sockets() <= sockets_before; }));
}

} // namespace test_kit_test
