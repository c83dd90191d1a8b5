// `paxtor release --force`: an operator's word, where nothing else frees a strict lock.

#include <csignal>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace release_test {

using namespace paxtor::test;

TEST_CASE("lock: --strict waits until the cluster has heard that its command has ended") {
  three_nodes nodes;
  const scratch dir;
  const auto one =
    nodes.start("lock", {"--strict", "k", "--", "sh", "-c",
                         "echo held; until test -e " + dir.file("end") + "; do sleep 0.05; done"});
  REQUIRE(one->read_line(in_time) == "held");
  nodes.node("a").signal(SIGSTOP);
  nodes.node("b").signal(SIGSTOP);
  (void)dir.write("end", "");
  std::string said;
  REQUIRE(eventually(in_time, [&] {
    said += one->read_errors(100ms);
    return contains(said, "the cluster does not answer");
  }));
  nodes.node("a").signal(SIGCONT);
  nodes.node("b").signal(SIGCONT);
  CHECK(one->wait(in_time) == 0);
  CHECK(nodes.run("lock", {"--timeout", "10s", "k", "--", "true"}).status == 0);
}

TEST_CASE("release: frees a strict lock whose owner is gone for good, and nothing else") {
  three_nodes nodes;
  const auto holder = nodes.start("lock", {"--guardian", "off", "--strict", "k", "--", "sh", "-c",
                                           "echo token $PAXTOR_TOKEN; exec sleep 1000"});
  REQUIRE(contains(holder->read_line(in_time).value_or(""), "token "));
  const auto unsure = nodes.run("release", {"k"});
  CHECK(unsure.status == 64);
  CHECK(contains(unsure.err, "--force"));
  // The cluster hears of the owner's node: the operator is wrong.
  const auto early = nodes.run("release", {"--force", "k"});
  CHECK(early.status != 0);
  CHECK(contains(early.err, "may still work"));
  CHECK(nodes.run("why", {"k", "--json"}).json()["holder"]["session_open"] == true);
  holder->kill_now();
  REQUIRE(eventually(in_time, [&] {
    return nodes.run("why", {"k", "--json"}).json()["holder"]["session_open"] == false;
  }));
  CHECK(contains(nodes.run("why", {"k"}).out, "paxtor release --force"));
  const auto waiter =
    nodes.start("lock", {"k", "--", "sh", "-c", "echo token $PAXTOR_TOKEN; exec sleep 1000"});
  REQUIRE(eventually(in_time, [&] {
    return nodes.run("why", {"k", "--json"}).json()["waiting_count"] == 1;
  }));
  const auto released = nodes.run("release", {"--force", "--by", "ann\x1b[2J", "k"});
  CHECK(released.status == 0);
  CHECK(contains(released.out, "Released"));
  REQUIRE(contains(waiter->read_line(in_time).value_or(""), "token "));
  const auto taken = nodes.run("why", {"k", "--json"}).json()["holder"]["taken_from"];
  REQUIRE(taken.is_object());
  CHECK(taken["reason"] == "forced");
  CHECK(taken["detail"] == "by ann\x1b[2J");
  CHECK(contains(nodes.run("why", {"k"}).out, R"(released by force (by ann\x1b[2J))"));
  waiter->signal(SIGTERM);
  CHECK(waiter->wait(in_time) == 128 + SIGTERM);
  const auto nothing = nodes.run("release", {"--force", "k", "--json"});
  CHECK(nothing.status != 0);
  CHECK(contains(nothing.err, "nobody holds"));
}

} // namespace release_test
