// The option rebalance_after on real nodes. test/unit/balance_test.cpp has its rules.

#include <algorithm>
#include <string>

#include "libpaxtor/registry/commands.hpp"
#include "test/actors/nodes.hpp"

namespace rebalance_test {

using namespace test;

namespace {

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "cache", counter, {.rebalance = true});
  });
  return true;
}();

} // namespace

TEST_CASE("R22: the leader moves a plain singleton only if its type allows that") {
  const auto address = "127.0.0.1:" + std::to_string(free_ports(1).front());
  paxtor::node_options options{.name = "a", .listen = address, .voters = {"a=" + address}};
  options.ttl = 20s;
  options.memory = options.first_start = true;
  options.guardian = false;
  options.rebalance_after = 100ms;
  nodes cluster{0};
  const auto& voter = cluster.add(options);
  const caf::scoped_actor self{*voter.sys};
  for (const char* type : {"cache", "counter"})
    REQUIRE(
      wait<int>(self->request(voter.api.name(type, type), patience, inc_atom::value, 1)).ok());

  options.name = "host";
  options.listen = "127.0.0.1:0";
  cluster.add(options);
  const auto owners = [&](const char* key) {
    return wait<paxtor::key_history>(voter.api.history(self, key)).value.owners;
  };
  REQUIRE(eventually([&] { return owners("cache").size() == 2; }));
  CHECK(owners("cache").at(0).node == "host");
  CHECK(owners("cache").at(1).detail == "asked to end: move (automatic rebalance)");
  CHECK(owners("counter").at(0).node == "a");
  const auto list = wait<paxtor::member_list>(voter.api.members(self));
  CHECK(std::ranges::none_of(list.value.members.at(0).types, paxtor::registry::is_rebalance_tag));
}

} // namespace rebalance_test
