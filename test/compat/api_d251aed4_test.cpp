// The calls that release d251aed4 (0.6.0) added, as far as its examples do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <stdexcept>
#include <string>
#include <thread>

#include <doctest/doctest.h>

#include <paxtor/admin.hpp>
#include <paxtor/adopt.hpp>
#include <paxtor/testing.hpp>

namespace api_d251aed4 {

struct page {
  std::string text;
  int cached_length = 0;
};

} // namespace api_d251aed4

PAXTOR_PARTIAL_MESSAGE(api_d251aed4::page, text)

namespace api_d251aed4 {

namespace {

using namespace std::chrono_literals;
using paxtor::testing::test_cluster;

/// Takes its argument by reference.
caf::behavior make_sign(caf::event_based_actor* /*self*/, const std::string& text) {
  return {[text](caf::get_atom) { return text; }};
}

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  options.written_for = "0.6.0";
  paxtor::add_actor_type(config, "sign", make_sign);
}

void fail_with(const caf::error& error) {
  FAIL_CHECK(paxtor::describe(error));
}

} // namespace

TEST_CASE("d251aed4: a partial message leaves out a field") {
  CHECK(nlohmann::json(page{"hello", 5}).dump() == R"({"text":"hello"})");
}

TEST_CASE("d251aed4: a new definition replaces the instance that whereis has given") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& node = nodes.node("v1");
  const auto sign = node.cluster().name("sign", "sign", caf::make_message(std::string{"open"}));
  const caf::scoped_actor self{node.system()};
  paxtor::instance_whereabouts first;
  node.cluster()
    .whereis(self, sign, 60s)
    .receive([&](const paxtor::instance_whereabouts& at) { first = at; }, fail_with);
  CHECK(static_cast<const paxtor::whereabouts&>(first).node == "v1");
  CHECK(node.request<std::string>(first.instance, caf::get_atom_v).value() == "open");
  paxtor::admin{node.cluster()}
    .redefine_singleton(self, "sign", "sign", caf::make_message(std::string{"closed"}),
                        paxtor::name_options{}, paxtor::ask_options{})
    .receive([](const paxtor::control_report& report) { CHECK(report.singleton.has_value()); },
             fail_with);
  self->wait_for(first.instance);
  CHECK(node.request<std::string>(sign, caf::get_atom_v).value() == "closed");
}

TEST_CASE("d251aed4: a child has one parent and ends with it") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  auto& system = nodes.node("v1").system();
  const auto child = system.spawn(make_sign, std::string{"child"});
  const caf::scoped_actor other{system};
  {
    const caf::scoped_actor parent{system};
    paxtor::adopt(parent, child);
    CHECK_THROWS_AS(paxtor::adopt(other, child), std::invalid_argument);
  }
  other->wait_for(child);
}

TEST_CASE("d251aed4: a const cluster serves until it leaves") {
  caf::actor_system_config config;
  paxtor::load(config, {.guardian = false, .alone = true});
  caf::actor_system system{config};
  const auto cluster = paxtor::join(system, config);
  REQUIRE(static_cast<bool>(cluster));
  std::thread server{[&cluster] { cluster->serve(); }};
  cluster->leave();
  server.join();
  CHECK((paxtor::code_of(cluster->drain_and_leave(1s)) == paxtor::errc::not_joined));
}

} // namespace api_d251aed4
