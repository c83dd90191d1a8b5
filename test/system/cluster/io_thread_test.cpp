// The I/O threads serve all links of a node: they wait for their sockets, and for nothing else. The
// nodes here end at once if it does (test/support/preload).

#include <csignal>

#include <doctest/doctest.h>

#include "test/system/cluster/kept_nodes.hpp"

namespace io_thread_test {

using namespace paxtor::test;

namespace {

const words watched{"LD_PRELOAD=" PAXTOR_NO_WAITING};
constexpr auto complaint = "an I/O thread must not wait";

} // namespace

TEST_CASE("io thread: it waits for nothing while nodes join, lock, host, die, restart and leave") {
  kept_nodes nodes;
  // All come back with their directories: each proves the end of its process before.
  for (const auto& name : nodes.names)
    nodes.running[name]->kill_now();
  for (const auto& name : nodes.names)
    nodes.begin(name, PAXTOR_BENCH, watched);
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
  const auto run = [&](const std::string& command, const words& rest) {
    const auto done = nodes.mark.run(nodes.args(command, rest), watched);
    INFO(done.err);
    CHECK(done.status == 0);
  };
  for (int i = 0; i < 6; ++i)
    run("whereis", {"n" + std::to_string(i), "--type", "counter"});
  run("lock", {"k", "--", "true"});
  run("put", {"cfg", "k", "1"});
  // One dies while it is not alone, and comes back.
  nodes.running["a"]->kill_now();
  run("lock", {"k", "--", "true"});
  nodes.begin("a", PAXTOR_BENCH, watched);
  nodes.wait_ready("a");
  run("drain", {"b"});
  for (const auto& name : nodes.names) {
    nodes.running[name]->signal(SIGTERM);
    CHECK(nodes.running[name]->wait(20s) == 0);
    const auto said = nodes.running[name]->read_errors(1s);
    INFO(said);
    CHECK(!contains(said, complaint));
  }
}

TEST_CASE("io thread: one that waits is seen") {
  const marked mark;
  auto variables = watched;
  variables.emplace_back("PAXTOR_TEST_WAITS=1");
  const auto done = mark.run({"status", "--voters", "a=127.0.0.1:1"}, variables);
  CHECK(done.status != 0);
  CHECK(contains(done.err, std::string{complaint} + ": it called fsync"));
}

} // namespace io_thread_test
