// Singletons that crash their hosts or cannot start, and the operator's commands for singletons.

#include <csignal>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace supervision_test {

using namespace paxtor::test;

namespace {

/// Three voters that host nothing, and hosts that are added one by one.
struct service : three_nodes {
  using three_nodes::three_nodes;

  std::map<std::string, std::unique_ptr<process>> hosts;

  void add_host(const std::string& name, const words& variables = {}) {
    hosts[name] = mark().start(
      {"node", "--name", name, "--listen", "127.0.0.1:0", "--voters", voters(), "--ttl", ttl()},
      variables, PAXTOR_BENCH);
    REQUIRE(eventually(in_time, [&] { return singletons_by_node().contains(name); }));
  }

  [[nodiscard]] std::map<std::string, int> singletons_by_node() const {
    std::map<std::string, int> result;
    const auto members = run("members", {"--json"}).json();
    for (const auto& member : members["members"])
      if (!member["types"].empty())
        result[member["node"]] = member["singletons"];
    return result;
  }

  void start_singletons(int count, const std::string& type) const {
    for (int i = 0; i < count; ++i)
      REQUIRE(run("whereis", {"n" + std::to_string(i), "--type", type}).status == 0);
  }

  /// `paxtor singleton ARGS`
  [[nodiscard]] outcome order(words args) const {
    args.insert(args.begin(), "singleton");
    args.insert(args.end(), {"--voters", voters(), "--ttl", ttl()});
    return mark().run(args);
  }

  [[nodiscard]] nlohmann::json singleton(const std::string& name) const {
    return run("why", {name, "--json"}).json()["singleton"];
  }
};

} // namespace

TEST_CASE("supervision: a crashing singleton costs two hosts, and its neighbours run on") {
  service cluster;
  // As in containers. Each crash is found out only after the ttl.
  for (const char* name : {"risky1", "risky2", "risky3", "risky4"})
    cluster.add_host(name, {"PAXTOR_GUARDIAN=off"});
  cluster.start_singletons(6, "echo");
  (void)cluster.run("whereis", {"bomb", "--type", "poison"});
  REQUIRE(eventually(in_time, [&] { return cluster.singleton("bomb")["state"] == "quarantined"; }));
  CHECK(cluster.singletons_by_node().size() == 2);
  for (int i = 0; i < 6; ++i)
    CHECK(cluster.run("whereis", {"n" + std::to_string(i)}).status == 0);
  const auto untyped = cluster.run("whereis", {"absent"});
  CHECK(untyped.status == 1);
  CHECK(contains(untyped.err, "does not run: to start it, give its type with --type"));

  const auto refused = cluster.run("whereis", {"bomb", "--type", "poison"});
  CHECK(refused.status == 1);
  CHECK(contains(refused.err, "quarantined"));
  CHECK(contains(cluster.run("names", {}).out, "quarantined"));
  CHECK(contains(cluster.run("status", {"--json"}).out, "singletons in quarantine: 1"));
  CHECK(contains(cluster.run("why", {"bomb"}).out, "paxtor singleton lift"));
  CHECK(cluster.order({"lift", "bomb"}).status == 0);
  CHECK(cluster.singleton("bomb").is_null());
}

TEST_CASE("supervision: each kind of crash names its singleton, and ends the process as before") {
  constexpr int aborted = 128 + SIGABRT;
  const std::vector<std::pair<std::string, int>> ways {
    {"abort", aborted}, {"terminate", aborted}, {"constructor", aborted}, {"blocking", aborted},
      {"child", aborted}, {"handled", 42},
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
      {"segfault", 128 + SIGSEGV}, {"overflow", 128 + SIGSEGV}, {"exit", 3}, {"heap", aborted},
#endif
  };
  service cluster{"20s"};
  for (const auto& way : ways) {
    const auto name = "risky-" + way.first;
    CAPTURE(name);
    // With one arena, a locked heap stops all threads. Only the guardian can report then.
    cluster.add_host(name, {"MALLOC_ARENA_MAX=1"});
    (void)cluster.run("whereis", {"bomb", "--type", "poison"});
    CHECK(cluster.hosts[name]->wait(in_time) == way.second);
    CHECK((way.first == "heap"
           || contains(cluster.hosts[name]->read_errors(in_time), "a singleton has crashed")));
    REQUIRE(eventually(in_time, [&] { return cluster.singletons_by_node().empty(); }));
    // After a lift, one more crash brings the quarantine back.
    CHECK((cluster.order({"lift", "bomb"}).status == 0) == (way != ways.front()));
  }
}

TEST_CASE("supervision: the watchdog ends a process for a child, and names only its singleton") {
  service cluster;
  cluster.add_host("risky");
  cluster.start_singletons(1, "echo");
  REQUIRE(cluster.order({"stop", "n0"}).status == 0);
  REQUIRE(cluster.run("whereis", {"device", "--type", "hung"}).status == 0);
  auto& host = *cluster.hosts["risky"];
  for (const char* voter : {"a", "b"})
    cluster.node(voter).kill_now();
  CHECK(host.wait(in_time) == 70);
  CHECK(contains(host.read_errors(in_time), "; keys: singleton \"device\"\n"));
}

TEST_CASE("supervision: a bad deploy halts the drain, and no singleton vanishes") {
  service cluster;
  cluster.add_host("risky-old");
  cluster.add_host("risky-bad");
  cluster.start_singletons(6, "picky");
  const auto halted = cluster.run("drain", {"risky-old"});
  CHECK(halted.status == 1);
  CHECK(contains(halted.err, "6 moves failed"));
  CHECK(contains(halted.err, "no database here"));
  CHECK(cluster.singletons_by_node()["risky-old"] == 6);
  CHECK(eventually(in_time,
                   [&] { return contains(cluster.run("history", {"n0"}).out, "start failed"); }));

  cluster.add_host("risky-new");
  CHECK(contains(cluster.run("drain", {"risky-old"}).err, "all singletons have moved, but"));
  CHECK(cluster.singletons_by_node()["risky-new"] == 6);
  CHECK(cluster.order({"move", "n0", "risky-bad"}).status == 1);
  CHECK(cluster.singleton("n0")["node"] == "risky-new");
  CHECK(cluster.run("rebalance", {"--force"}).status == 1);
}

TEST_CASE("supervision: a drain fails if a successor throws, or its host dies") {
  for (const auto& [host, finding] :
       {std::pair{"risky-bad", "no database here"}, std::pair{"risky-fatal", "risky-fatal"}}) {
    service cluster;
    cluster.add_host("risky-old");
    cluster.start_singletons(1, "fussy");
    cluster.add_host(host);
    const auto drained = cluster.run("drain", {"risky-old"});
    CHECK(drained.status == 1);
    CHECK_MESSAGE(contains(drained.err, finding), drained.err);
  }
}

TEST_CASE("supervision: a drain fails if a successor throws that its host restarts") {
  service cluster;
  cluster.add_host("risky-old");
  const auto caller = cluster.client("caller");
  caller->write_json({{"op", "supervise"}, {"name", "n0"}, {"type", "fussy"}});
  REQUIRE(eventually(in_time, [&] { return cluster.run("whereis", {"n0"}).status == 0; }));
  cluster.add_host("risky-good");
  CHECK(cluster.run("drain", {"risky-old"}).status == 0);
  cluster.add_host("risky-bad");
  const auto drained = cluster.run("drain", {"risky-good", "--json"});
  CHECK(drained.status == 1);
  CHECK_MESSAGE(contains(drained.json()["error"].dump(), "no database here"), drained.out);
}

TEST_CASE("supervision: a drain fails if a start has failed, even if all have moved") {
  service cluster;
  cluster.add_host("risky-old");
  cluster.start_singletons(12, "picky");
  cluster.add_host("risky-bad");
  cluster.add_host("risky-new");
  const auto drained = cluster.run("drain", {"risky-old"});
  CHECK(drained.status == 1);
  CHECK(contains(drained.err, "node risky-bad could not start"));
  CHECK(cluster.singletons_by_node()["risky-new"] == 12);
  CHECK(contains(cluster.run("history", {"n0"}).out, "asked to end: drain"));
  CHECK(cluster.run("drain", {"risky-old"}).status == 0);
}

TEST_CASE("supervision: a killed instance fails a drain, and an operator's restart") {
  service cluster;
  cluster.add_host("risky-1", {"PAXTOR_MOVE_TIMEOUT=300ms"});
  cluster.start_singletons(2, "stubborn");
  cluster.add_host("risky-2", {"PAXTOR_MOVE_TIMEOUT=300ms"});
  const auto drained = cluster.run("drain", {"risky-1"});
  CHECK(drained.status == 1);
  CHECK(contains(drained.err, "2 of the singletons did not finish their work"));
  CHECK(contains(drained.err, "it was killed at move_timeout"));
  // The first command may have timed out before the loss.
  const auto again = cluster.run("drain", {"risky-1", "--json"});
  CHECK(again.status == 1);
  CHECK(again.json()["lost"] == 2);
  CHECK(again.json()["singletons"] == 0);
  const auto restart = cluster.order({"restart", "n0"});
  CHECK(restart.status == 1);
  CHECK(contains(restart.err, "did not finish its work"));
  CHECK(cluster.run("drain", {"risky-1", "--undo"}).status == 0);
  CHECK(cluster.run("drain", {"risky-1"}).status == 0);
}

TEST_CASE("supervision: a drain that waits says for what, and names the option") {
  service cluster;
  cluster.add_host("risky-1", {"PAXTOR_MOVE_TIMEOUT=12s"});
  cluster.start_singletons(1, "long-poller");
  cluster.add_host("risky-2");
  const auto drained = cluster.run("drain", {"risky-1"});
  CHECK(drained.status == 1);
  CHECK(contains(drained.err, "n0: its hand-over waits for a reply or lock that it has asked for"));
  CHECK(contains(drained.err, "as in a poller, give its type the option quits_when_ready"));
  CHECK_FALSE(contains(drained.err, "move_timeout"));
}

TEST_CASE("supervision: a drain fails if its node dies meanwhile") {
  service cluster;
  cluster.add_host("risky-1");
  cluster.start_singletons(1, "long-poller");
  cluster.add_host("risky-2");
  const auto drain = cluster.start("drain", {"risky-1"});
  REQUIRE(eventually(in_time, [&] { return cluster.singleton("n0")["state"] == "moving"; }));
  cluster.hosts.at("risky-1")->signal(SIGKILL);
  CHECK(drain->wait(in_time) == 1);
  CHECK(contains(drain->read_errors(in_time), "has ended during its drain"));
}

TEST_CASE("supervision: why and top show a slow start after its instance has ended") {
  service cluster;
  cluster.add_host("risky-1");
  cluster.start_singletons(1, "slow-starter");
  REQUIRE(cluster.order({"stop", "n0"}).status == 0);
  REQUIRE(
    eventually(in_time, [&] { return contains(cluster.run("why", {"n0"}).out, "its start"); }));
  CHECK(cluster.run("why", {"n0", "--json"}).json()["slow_requests"][0]["start_ms"] >= 1000);
  CHECK(contains(cluster.run("top", {"--times", "1", "--every", "100ms"}).out, "its start"));
}

TEST_CASE("supervision: a rebalance that leaves the hosts uneven says why") {
  service cluster;
  cluster.add_host("h1");
  cluster.start_singletons(4, "counter");
  for (const auto* name : {"saved-1", "saved-2"})
    REQUIRE(cluster.run("whereis", {name, "--type", "durable-counter"}).status == 0);
  cluster.add_host("h2");
  const auto rebalanced = cluster.run("rebalance", {});
  CHECK(contains(rebalanced.out, "Moved 1 singleton."));
  CHECK(contains(rebalanced.err, "plain singletons stay"));
}

TEST_CASE("supervision: an operator rebalances, and restarts, moves and stops a singleton") {
  service cluster;
  cluster.add_host("h1");
  cluster.start_singletons(9, "counter");
  cluster.add_host("h2");
  cluster.add_host("h3");
  CHECK(contains(cluster.run("rebalance", {}).err, "plain singletons stay"));
  CHECK(cluster.singletons_by_node()["h1"] == 9);
  const auto evened = cluster.run("rebalance", {"--force", "--max-moving", "2", "--json"});
  CHECK(evened.status == 0);
  CHECK(evened.json()["begun"] == 6);
  CHECK(cluster.singletons_by_node()
        == std::map<std::string, int>{{"h1", 3}, {"h2", 3}, {"h3", 3}});

  const auto before = cluster.singleton("n0");
  const auto restarted = cluster.order({"restart", "n0", "--json"}).json()["singleton"];
  CHECK(restarted["node"] == before["node"]);
  CHECK(restarted["token"] > before["token"]);
  CHECK(cluster.order({"move", "n0", "h1"}).status == 0);
  CHECK(cluster.singleton("n0")["node"] == "h1");
  CHECK(cluster.order({"move", "n0", "nobody"}).status == 64);
  CHECK(cluster.order({"stop", "n0"}).status == 0);
  CHECK(cluster.singleton("n0").is_null());
  CHECK(cluster.order({"restart", "n0"}).status == 64);
}

} // namespace supervision_test
