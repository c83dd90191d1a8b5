// The calls that release 3f38b85a (0.8.0) added, as far as its examples do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <chrono>
#include <string>
#include <utility>

#include <doctest/doctest.h>

#include <paxtor/paxtor.hpp>
#include <paxtor/subscription.hpp>
#include <paxtor/testing.hpp>

namespace api_3f38b85a {

namespace {

using namespace std::chrono_literals;
using paxtor::testing::test_cluster;

caf::behavior make_cache() {
  return {[](caf::get_atom) { return 1; }};
}

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  options.written_for = "0.8.0";
  options.rebalance_after = 100ms;
  paxtor::add_actor_type(config, "cache", make_cache, {.rebalance = true});
}

void fail_with(const caf::error& error) {
  FAIL_CHECK(paxtor::describe(error));
}

} // namespace

TEST_CASE("3f38b85a: a plain singleton that allows it moves to a new host") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& voter = nodes.node("v1");
  const caf::scoped_actor self{voter.system()};
  const auto cache = voter.cluster().name("cache", "cache");
  REQUIRE(static_cast<bool>(voter.request<int>(cache, caf::get_atom_v)));
  nodes.add_node("host");
  nodes.wait_until("the cache has moved", [&] {
    bool has_moved = false;
    voter.cluster()
      .whereis(self, cache, 60s)
      .receive([&](const paxtor::instance_whereabouts& at) { has_moved = at.node == "host"; },
               fail_with);
    return has_moved;
  });
}

TEST_CASE("3f38b85a: a healthy cluster has no imbalance and no unreachable owner") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& cluster = nodes.node("v1").cluster();
  const caf::scoped_actor self{nodes.node("v1").system()};
  cluster.lock(self, "report").receive([](const paxtor::grant&) {}, fail_with);
  cluster.why(self, "report")
    .receive(
      [](const paxtor::lock_report& report) { CHECK_FALSE(report.holders().at(0).unreachable); },
      fail_with);
  cluster.counts(self).receive(
    [](const paxtor::cluster_counts& counts) { CHECK(counts.imbalance.empty()); }, fail_with);
}

TEST_CASE("3f38b85a: subscribers are copied and moved") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const caf::scoped_actor self{nodes.node("v1").system()};
  paxtor::subscribers original;
  original.add(caf::actor_cast<caf::actor>(self));
  paxtor::subscribers copy{original};
  original = {};
  paxtor::subscribers moved{std::move(copy)};
  CHECK(original.size() == 0);
  CHECK(moved.size() == 1);
}

} // namespace api_3f38b85a
