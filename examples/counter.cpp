/// \file
/// The durable counter of README.md, and its test. It compiles with CAF 0.17.6 and 1.1.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <chrono>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;

caf::behavior counter(paxtor::durable<int>* self) {
  return {
    // The reply leaves when the new count is on the disks of a quorum.
    [self](caf::add_atom, int amount) { return self->edit() += amount; },
    [self](caf::get_atom) { return self->state(); },
  };
}

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  // The voter must outlive the crash of the counter's host.
  if (options.name != "v1")
    paxtor::add_durable_type(config, "counter", counter, {.transactional = true});
}

/// Returns the new count.
int count_visit(const paxtor::testing::test_node& node) {
  const auto cluster = node.cluster();
  const caf::scoped_actor self{node.system()};
  int count = 0;
  cluster.request_once(self, cluster.name("visits", "counter"), 30s, caf::add_atom_v, 1)
    .receive([&](int reply) { count = reply; },
             [](const caf::error& error) { FAIL(paxtor::describe(error)); });
  return count;
}

} // namespace

TEST_CASE("a counter survives the crash of its host") {
  paxtor::testing::test_cluster cluster{{.voters = 1, .nodes = 2, .configure = configure}};
  CHECK(count_visit(cluster.node("v1")) == 1);
  cluster.host_of("visits").crash();
  CHECK(count_visit(cluster.node("v1")) == 2);
}
