/// \file
/// The tests of account.hpp. They compile with CAF 1.1 and 0.17.6.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "account.hpp"

#include <chrono>
#include <cstdint>
#include <string>

#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;
using paxtor::testing::test_cluster;

void configure(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  bank::add_accounts(config);
}

/// Pays into alice's account, with `order` as the idempotency key. Returns the balance.
std::int64_t deposit(test_cluster& cluster, const std::string& order, std::int64_t cents) {
  const auto& caller = cluster.node("v1");
  const auto alice = caller.cluster().name("alice", "account");
  const auto balance =
    caller.request<std::int64_t>(alice, paxtor::once{order}, caf::add_atom_v, cents);
  REQUIRE_MESSAGE(balance, paxtor::describe(balance.error()));
  return *balance;
}

} // namespace

TEST_CASE("a deposit survives a crash, and its repeat counts once") {
  test_cluster cluster{{.voters = 1, .nodes = 2, .configure = configure}};
  CHECK(deposit(cluster, "order-1", 30) == 30);
  cluster.host_of("alice").crash();
  CHECK(deposit(cluster, "order-2", 5) == 35);
  CHECK(deposit(cluster, "order-1", 30) == 30); // The first reply, again.
  CHECK(deposit(cluster, "order-3", 5) == 40);
}

TEST_CASE("interest is paid after a day, although the host has crashed") {
  test_cluster cluster{{.voters = 1, .nodes = 2, .configure = configure}};
  deposit(cluster, "order-1", 50'000);
  cluster.host_of("alice").crash();
  cluster.advance_time(25h);
  CHECK(deposit(cluster, "order-2", 0) == 50'005);
}
