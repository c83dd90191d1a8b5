/// \file
/// Tests a service with doctest and the test kit: crashes, drains and restarts in one process.
/// docs/guide/testing.md explains it. It compiles with CAF 0.17.6 and 1.1.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <atomic>
#include <memory>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

using paxtor::testing::test_cluster;
using paxtor::testing::test_node;

// -- The service under test -----------------------------------------------------------------------

/// Stands for a database that all nodes can reach.
std::atomic<int> saved_count = 0;

/// Counts in memory, and saves the count when it is asked to move.
caf::behavior counter(caf::event_based_actor* self) {
  const auto count = std::make_shared<int>(saved_count);
  self->set_exit_handler([self, count](caf::exit_msg& message) {
    saved_count = *count;
    self->quit(message.reason);
  });
  return {[count](caf::add_atom) { return ++*count; }};
}

/// Runs on every node. The one that holds the lock writes the reports.
caf::behavior reporter(caf::event_based_actor* self, std::atomic<int>* terms) {
  paxtor::cluster::of(self->system()).lock(self, "reports").then([terms](const paxtor::grant&) {
    ++*terms;
  });
  return {[](caf::tick_atom) {}};
}

struct config : caf::actor_system_config {
  config() {
    paxtor::load(*this);
    paxtor::add_actor_type(*this, "counter", counter);
  }
};

// -- Its tests ------------------------------------------------------------------------------------

std::unique_ptr<config> make_config() {
  return std::make_unique<config>();
}

/// Counts a visit from this node, and returns the new count.
int visit(const test_node& node) {
  const auto visits = node.cluster().name("visits", "counter");
  const auto count = node.request<int>(visits, caf::add_atom_v);
  REQUIRE_MESSAGE(count, paxtor::describe(count.error()));
  return *count;
}

TEST_CASE("a crash loses what the counter has not saved") {
  saved_count = 0;
  test_cluster cluster{{.voters = 1, .nodes = 2, .make_config = make_config}};
  auto& caller = cluster.node("v1");
  CHECK(visit(caller) == 1);
  CHECK(visit(caller) == 2);

  auto& host = cluster.host_of("visits");
  host.crash();
  CHECK(visit(caller) == 1);
  CHECK(cluster.host_of("visits").name() != host.name());
}

TEST_CASE("a rolling restart loses no visit") {
  saved_count = 0;
  test_cluster cluster{{.voters = 3, .nodes = 2, .make_config = make_config}};
  int visits = 0;
  for (auto* node : cluster.nodes()) {
    CHECK(visit(*node) == ++visits);
    node->drain();
    node->restart();
  }
}

TEST_CASE("another node takes over the reports") {
  std::atomic<int> terms = 0;
  const auto start_service = [&terms](test_node& node) {
    if (node.name() != "v1")
      node.spawn(reporter, &terms);
  };
  test_cluster cluster{{.nodes = 1, .on_start = start_service}};
  cluster.wait_until("n1 writes the reports", [&terms] { return terms == 1; });
  cluster.add_node("n2");
  cluster.node("n1").crash();
  cluster.wait_until("n2 writes the reports", [&terms] { return terms == 2; });
}
