/// \file
/// A transfer between two durable accounts that survives a crash half-way, and its test.
/// docs/guide/workflows.md explains it. It compiles with CAF 0.17.6 and 1.1.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <chrono>
#include <cstdint>
#include <string>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;
using paxtor::testing::test_cluster;
using paxtor::testing::test_node;

// -- The service ----------------------------------------------------------------------------------

struct account {
  std::int64_t cents = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(account, cents)

caf::behavior bank(paxtor::durable<account>* self) {
  return {
    [=](caf::put_atom, const std::string& to, std::int64_t cents) -> caf::result<std::int64_t> {
      if (cents <= 0 || cents > self->state().cents)
        return caf::make_error(caf::sec::invalid_argument);
      const auto payee = paxtor::cluster::of(self->system()).name(to, "account");
      self->send_durably(payee, caf::add_atom_v, cents);
      return self->edit().cents -= cents;
    },
    [=](caf::add_atom, std::int64_t cents) { return self->edit().cents += cents; },
    [=](caf::get_atom) { return self->state().cents; },
  };
}

// -- Its test -------------------------------------------------------------------------------------

/// Only n1, n2 and so on host accounts, and each has room for one.
void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  options.capacity = 1;
  if (options.name != "v1")
    paxtor::add_durable_type(config, "account", bank);
}

template <class... Args>
std::int64_t ask(const test_node& node, const std::string& who, const Args&... args) {
  const auto cents = node.request<std::int64_t>(node.cluster().name(who, "account"), args...);
  REQUIRE_MESSAGE(cents, paxtor::describe(cents.error()));
  return *cents;
}

} // namespace

TEST_CASE("a transfer survives a crash half-way") {
  test_cluster cluster{{.voters = 1, .nodes = 1, .configure = configure}};
  auto& caller = cluster.node("v1");
  ask(caller, "alice", paxtor::once{"opening"}, caf::add_atom_v, std::int64_t{100});

  // The money leaves alice. It cannot arrive, because no node has room for bob.
  CHECK(ask(caller, "alice", caf::put_atom_v, std::string{"bob"}, std::int64_t{30}) == 70);
  cluster.node("n1").crash();
  cluster.add_node("n2");
  cluster.add_node("n3");

  // Nobody sends alice a message. The cluster starts her, because she has one to send.
  cluster.advance_time(1min);
  cluster.wait_until("bob is paid", [&] { return ask(caller, "bob", caf::get_atom_v) == 30; });
  CHECK(ask(caller, "alice", caf::get_atom_v) == 70);
}
