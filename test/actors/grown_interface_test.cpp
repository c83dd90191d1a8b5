// I35: a message that an old host lacks fails alone, and the singleton lives on.

#include <chrono>
#include <memory>
#include <string>

#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

#include "test/actors/caf_help.hpp"

namespace grown_interface_test {

namespace {

using test::answers;
using old_api = caf::typed_actor<answers<int, caf::get_atom>, answers<int, caf::sub_atom>>;
/// It has a new atom, one more argument, and another reply.
using new_api = caf::typed_actor<answers<int, caf::get_atom>, answers<int, caf::put_atom>,
                                 answers<int, caf::get_atom, int>, answers<bool, caf::sub_atom>>;

old_api::behavior_type make_old() {
  const auto calls = std::make_shared<int>(0);
  return {[calls](caf::get_atom) { return ++*calls; }, [calls](caf::sub_atom) { return ++*calls; }};
}

new_api::behavior_type make_new() {
  return {[](caf::get_atom) { return 0; }, [](caf::put_atom) { return 0; },
          [](caf::get_atom, int) { return 0; }, [](caf::sub_atom) { return true; }};
}

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  if (options.name == "n1")
    paxtor::add_actor_type(config, "counter", make_old);
  if (options.name == "n2")
    paxtor::add_actor_type(config, "counter", make_new);
}

bool is_mismatch(const auto& result) {
  return !result && paxtor::code_of(result.error()) == paxtor::errc::type_mismatch;
}

} // namespace

TEST_CASE("I35: only the messages that a host lacks fail, and new singletons avoid that host") {
  paxtor::testing::test_cluster cluster{{.nodes = 1, .configure = configure}};
  for (const auto* caller : cluster.nodes()) {
    const auto handle = caller->cluster().name<new_api>(caller->name(), "counter");
    CHECK(is_mismatch(caller->request<int>(handle, caf::put_atom_v)));
    CHECK((caller->request<int>(handle, caf::get_atom_v) == 1));
    CHECK(is_mismatch(caller->request<int>(handle, caf::get_atom_v, 1)));
    CHECK(is_mismatch(caller->request<bool>(handle, caf::sub_atom_v)));
    caf::anon_send(handle, caf::put_atom_v);
    CHECK((caller->request<int>(handle, caf::get_atom_v) == 2));

    const auto untyped = caller->cluster().name(caller->name(), "counter");
    CHECK((caller->request<int>(untyped, caf::put_atom_v) == caf::sec::unexpected_message));
    CHECK((caller->request<int>(untyped, caf::get_atom_v) == 3));

    // R15: a first call travels before its node knows the host's interface.
    const auto unused = caller->cluster().name<new_api>("new " + caller->name(), "counter");
    caf::scoped_actor self{caller->system()};
    caller->cluster()
      .request_retrying(self, unused, std::chrono::seconds{40}, caf::put_atom_v)
      .receive(
        [](int) { FAIL("the host lacks it"); },
        [](const caf::error& why) { CHECK(paxtor::code_of(why) == paxtor::errc::type_mismatch); });
  }
  const auto& fresh = cluster.add_node("n2");
  for (int key = 0; key < 20; ++key)
    CHECK(fresh.request<int>(fresh.cluster().name<new_api>(key, "counter"), caf::put_atom_v));
}

} // namespace grown_interface_test
