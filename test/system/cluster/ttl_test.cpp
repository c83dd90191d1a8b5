// The ttl of a running cluster is changed (S8).

#include <csignal>

#include <doctest/doctest.h>

#include "test/system/cluster/kept_nodes.hpp"

namespace ttl_test {

using namespace paxtor::test;

namespace {

void restart_with(kept_nodes& nodes, const words& flags) {
  nodes.flags = flags;
  for (const auto& name : nodes.names) {
    nodes.running[name]->signal(SIGTERM);
    REQUIRE(nodes.running[name]->wait(in_time) == 0);
    nodes.begin(name);
    nodes.wait_ready(name);
  }
}

} // namespace

TEST_CASE("ttl: voters change it one by one, and a holder keeps its lock for its own ttl") {
  kept_nodes nodes{{"--ttl", "40s"}};
  const auto holder =
    nodes.mark.start(nodes.args("lock", {"job", "--", "sh", "-c", "echo held; exec sleep 600"}));
  REQUIRE(holder->read_line(in_time) == "held");
  restart_with(nodes, {"--ttl", "3s"});
  // It renews every 6.7 s, so a leader that went by its own ttl would expire it.
  CHECK(nodes.run("lock", {"job", "--timeout", "5s", "--", "true"}).status == 75);
  CHECK(holder->running());
  const auto members = nodes.run("members", {"--json"}).json()["members"];
  for (const auto& member : members)
    CHECK(member["ttl_ms"] == (member["locks"] == 1 ? 40'000 : 3000));
  CHECK(members.size() == 4);

  const auto refused = nodes.run("lock", {"other", "--ttl", "10s", "--", "true"});
  CHECK(refused.status != 0);
  CHECK(contains(refused.err, "the voters allow 2s to 3s"));
  restart_with(nodes, {"--ttl", "5s", "--max-ttl", "10s"});
  CHECK(nodes.run("lock", {"other", "--ttl", "10s", "--", "true"}).status == 0);
  CHECK(contains(nodes.run("status", {}).out, "nodes may choose 2s to 10s"));
  holder->signal(SIGTERM);
  CHECK(holder->wait(in_time));
}

TEST_CASE("ttl: bounds that exclude the voter's own ttl are refused") {
  const marked mark;
  for (const auto& [flag, value] : {std::pair{"--min-ttl", "4s"}, std::pair{"--min-ttl", "299ms"},
                                    std::pair{"--max-ttl", "2s"}}) {
    const auto refused =
      mark.run({"node", "--name", "a", "--voters", "a=127.0.0.1:0", "--memory", flag, value});
    CHECK(refused.status == 64);
    CHECK(contains(refused.err, std::string{flag} + " is " + value));
  }
}

} // namespace ttl_test
