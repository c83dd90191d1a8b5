// The leader is moved, stopped and killed: real processes. Only the logs tell a quick succession
// from an election timeout, because tests assert nothing about speed.

#include <csignal>

#include <doctest/doctest.h>

#include "test/system/cluster/kept_nodes.hpp"

namespace succession_test {

using namespace paxtor::test;

namespace {

/// On a busy machine a timeout may come first, which is allowed. Then a test tries again.
constexpr int attempts = 10;

void make_leader(const kept_nodes& nodes, const std::string& name) {
  outcome moved;
  const auto move = [&] {
    moved = nodes.run("members", {"move-leader", name, "--json"});
    return moved.status == 0;
  };
  REQUIRE_MESSAGE(eventually(in_time, move), moved.err);
  const auto answer = moved.json();
  REQUIRE(answer["voters"].size() == 3);
  for (const auto& voter : answer["voters"])
    CHECK(voter["leads"] == (voter["node"] == name));
}

void start_again(kept_nodes& nodes, const std::string& name) {
  CHECK(nodes.run("lock", {"free", "--", "true"}).status == 0);
  nodes.begin(name);
  nodes.wait_ready(name);
}

} // namespace

TEST_CASE("succession: an owner keeps its lock while the leader is moved, stopped and killed") {
  kept_nodes nodes{{"--log-level", "info"}};
  const auto owner = nodes.client("owner");
  owner->write_json({{"op", "hold"}, {"id", 1}, {"key", "held"}});
  REQUIRE(answer(*owner, 1, in_time).contains("token"));
  const auto token = nodes.why("held")["holder"]["token"];
  REQUIRE_FALSE(token.is_null());

  const auto unknown = nodes.run("members", {"move-leader", "z"});
  CHECK(unknown.status == 1);
  CHECK(contains(unknown.err, "z is not a voter; the voters are a, b, c"));

  bool handed_over = false;
  for (int i = 0; i < attempts && !handed_over; ++i) {
    make_leader(nodes, "a");
    auto& leader = *nodes.running.at("a");
    leader.signal(SIGTERM);
    REQUIRE(leader.wait(in_time) == 0);
    handed_over = contains(leader.read_errors(in_time), "handed over the leader's role");
    start_again(nodes, "a");
  }
  CHECK(handed_over);

  bool certified = false;
  for (int i = 0; i < attempts && !certified; ++i) {
    make_leader(nodes, "b");
    nodes.running.at("b")->kill_now();
    certified = eventually(2s, [&] {
      return contains(nodes.running.at("c")->read_errors(10ms), "the leader's process has ended");
    });
    start_again(nodes, "b");
  }
  CHECK(certified);
  CHECK(nodes.why("held")["holder"]["token"] == token);
}

TEST_CASE("succession: the benchmarks stop and kill leaders, also over delayed links") {
  const marked mark;
  const auto leader = mark.run({"bench", "leader", "--runs", "1", "--in-flight", "2", "--json"});
  REQUIRE_MESSAGE(leader.status == 0, leader.err);
  for (const auto* fate : {"stopped", "killed"})
    CHECK(leader.json()[fate]["across"]["p50_us"] > 0);
  const auto far = mark.run({"bench", "distance", "--runs", "1", "--sizes", "3", "--round-trips",
                             "10", "--seconds", "0.2", "--json"});
  REQUIRE_MESSAGE(far.status == 0, far.err);
  const auto row = far.json()["rows"].at(0);
  // To the leader and back, and from there to a follower and back.
  CHECK(row["saved"]["p50_us"] >= 20'000);
  CHECK(row["leader_lost"]["count"] == 1);
}

} // namespace succession_test
