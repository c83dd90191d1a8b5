// Semaphores, shared locks, lock delays and observers from the shell.

#include <csignal>
#include <cstdlib>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace shared_lock_test {

using namespace paxtor::test;

/// Starts a `paxtor lock` whose command prints its slots, and then stays.
std::unique_ptr<process> hold(const three_nodes& nodes, words args) {
  args.insert(args.end(), {"--", "sh", "-c", "echo slot $PAXTOR_SLOT; exec sleep 1000"});
  return nodes.start("lock", args);
}

void await_waiters(const three_nodes& nodes, int count) {
  REQUIRE(eventually(in_time, [&] {
    return nodes.run("why", {"k", "--json"}).json()["waiting_count"] == count;
  }));
}

void finish(process& command) {
  command.signal(SIGTERM);
  CHECK(command.wait(in_time) == 128 + SIGTERM);
}

TEST_CASE("lock: --holders admits that many, and each report shows them all") {
  three_nodes nodes;
  const auto writer = hold(nodes, {"k"});
  REQUIRE(writer->read_line(in_time) == "slot");
  const auto first = hold(nodes, {"k", "--holders", "2", "--note", "first"});
  await_waiters(nodes, 1);
  const auto second = hold(nodes, {"k", "another", "--holders", "2", "--note", "second"});
  await_waiters(nodes, 2);
  CHECK_FALSE(nodes.run("why", {"k", "--json"}).json().contains("shared_by"));
  finish(*writer);
  CHECK(first->read_line(in_time) == "slot 0");
  CHECK(second->read_line(in_time) == "slot 1 0");
  CHECK(nodes.run("lock", {"k", "--shared", "--try", "--", "true"}).status == 77);
  CHECK(contains(nodes.run("why", {"k"}).out, "slot 1: second"));
  CHECK(contains(nodes.run("locks", {"k"}).out, "second"));
  second->kill_now();
  CHECK(nodes.run("lock", {"k", "--shared", "--", "printenv", "PAXTOR_SLOT"}).out == "1\n");
  finish(*first);
  // The first and the second have the same token.
  CHECK(nodes.run("history", {"k", "--json"}).json()["owners"].size() == 4);

  for (auto wrong : std::vector<words>{{"--holders=0"},
                                       {"--holders=4097"},
                                       {"--shared", "--holders=2"},
                                       {"--shared", "--state"},
                                       {"--holders=2", "--once=x"}}) {
    wrong.insert(wrong.end(), {"k", "--", "true"});
    CHECK(nodes.run("lock", wrong).status == 64);
  }
}

TEST_CASE("lock: --lock-delay holds back the next owner after a kill, and only then") {
  three_nodes nodes;
  CHECK(nodes.run("lock", {"k", "--lock-delay", "601s", "--", "true"}).status == 64);
  CHECK(nodes.run("lock", {"k", "--lock-delay", "600s", "--", "false"}).status == 1);
  const auto holder = hold(nodes, {"k", "--lock-delay", "1s"});
  REQUIRE(holder->read_line(in_time) == "slot");
  const auto killed_at = paxtor::test::clock::now();
  holder->kill_now();
  CHECK(nodes.run("lock", {"k", "--", "true"}).status == 0);
  CHECK(seconds_since(killed_at) >= 1);
}

TEST_CASE("lock: --lock-delay also holds if only the command is killed, until a signal") {
  three_nodes nodes;
  const auto start = paxtor::test::clock::now();
  const auto killed =
    nodes.run("lock", {"k", "--lock-delay", "1s", "--", "sh", "-c", "kill -9 $$"});
  CHECK(killed.status == 128 + SIGKILL);
  CHECK(contains(killed.err, "stays taken for the --lock-delay of 1s"));
  CHECK(seconds_since(start) >= 1);

  const auto stopped = hold(nodes, {"k", "--lock-delay", "600s"});
  REQUIRE(stopped->read_line(in_time) == "slot");
  finish(*stopped);

  const auto waits =
    nodes.start("lock", {"k", "--lock-delay", "600s", "--", "sh", "-c", "echo $$; kill -9 $$"});
  const auto command = std::stoi(waits->read_line(in_time).value());
  REQUIRE(eventually(in_time, [&] { return kill(command, 0) != 0; }));
  CHECK(nodes.run("lock", {"k", "--try", "--", "true"}).status == 77);
  waits->signal(SIGTERM);
  CHECK(waits->wait(in_time) == 128 + SIGKILL);
  CHECK(nodes.run("lock", {"k", "--try", "--", "true"}).status == 0);
}

TEST_CASE("lock: an exclusive lock does not pass on the slot of an enclosing lock") {
  three_nodes nodes;
  setenv("PAXTOR_SLOT", "3", 1);
  const auto inner = nodes.run("lock", {"k", "--", "sh", "-c", "echo ${PAXTOR_SLOT-unset}"});
  unsetenv("PAXTOR_SLOT");
  CHECK(inner.out == "unset\n");
}

TEST_CASE("release: frees only the shared holder whose node is named") {
  three_nodes nodes;
  const auto stays = hold(nodes, {"k", "--shared", "--strict"});
  REQUIRE(stays->read_line(in_time) == "slot 0");
  const auto dies = hold(nodes, {"k", "--shared", "--strict", "--guardian", "off"});
  REQUIRE(dies->read_line(in_time) == "slot 1");
  const auto holders = [&] { return nodes.run("why", {"k", "--json"}).json()["shared_by"]; };
  const auto node = holders().at(1).at("node").get<std::string>();
  dies->kill_now();
  REQUIRE(eventually(in_time, [&] { return holders().at(1).at("session_open") == false; }));
  CHECK(contains(nodes.run("release", {"--force", "k"}).err, "--node"));
  CHECK(nodes.run("release", {"--force", "k", "--node", node}).status == 0);
  CHECK(contains(nodes.run("release", {"--force", "k", "--node", node}).err, "does not hold"));
  CHECK(holders().size() == 1);
  finish(*stays);
}

TEST_CASE("observe: follows the holder through the leader's death, and says when it cannot") {
  three_nodes nodes;
  const auto observer = nodes.start("observe", {"k", "--json"});
  const auto next = [&](bool current = true) {
    for (;;) // A busy machine may lose the cluster for a moment.
      if (auto report = nlohmann::json::parse(observer->read_line(in_time).value());
          report.at("current") == current)
        return report.at("holders");
  };
  CHECK(next().empty());
  const auto first = hold(nodes, {"k", "--note", "first"});
  const auto before = next();
  CHECK(before.at(0).at("note") == "first");
  const auto second = hold(nodes, {"k", "--note", "second"});
  await_waiters(nodes, 1);
  const auto leader = nodes.leader();
  nodes.node(leader).kill_now();
  first->kill_now();
  auto after = next();
  while (after == before)
    after = next();
  CHECK(after.at(0).at("note") == "second");
  CHECK(after.at(0).at("token") > before.at(0).at("token"));
  nodes.node(leader == "a" ? "b" : "a").kill_now();
  CHECK(next(false) == after);
  finish(*observer);
  CHECK(second->wait(in_time) == 76);
}

} // namespace shared_lock_test
