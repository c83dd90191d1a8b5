// The calls that release 66717acd (0.7.0) added, as far as its examples do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>

#include <doctest/doctest.h>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/subscription.hpp>
#include <paxtor/testing.hpp>

namespace api_66717acd {

struct parking {
  caf::timestamp since{};
  caf::timespan paid{};
  std::optional<std::chrono::minutes> grace{};
};

} // namespace api_66717acd

PAXTOR_MESSAGE(api_66717acd::parking, since, paid, grace)

namespace api_66717acd {

namespace {

using namespace std::chrono_literals;
using paxtor::testing::test_cluster;

caf::behavior make_meter(paxtor::durable<parking>* self) {
  self->set_fallback({[](caf::get_atom) { return std::string{"fallback"}; }});
  return {[self](caf::put_atom) {
    self->edit() = {caf::timestamp{2s}, 3ms, 4min};
    return std::string{"paid"};
  }};
}

class ticker : public caf::event_based_actor {
public:
  using caf::event_based_actor::event_based_actor;

  caf::behavior make_behavior() override {
    return {
      [this](caf::subscribe_atom, const caf::actor& reader) { readers_.add(reader); },
      [this](caf::put_atom) {
        readers_.publish(std::string{"tick"});
        return static_cast<int>(readers_.size());
      },
    };
  }

private:
  paxtor::subscribers readers_;
};

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  options.written_for = "0.7.0";
  options.slow_request = 0ms;
  paxtor::add_actor_type<ticker>(config, "ticker",
                                 paxtor::actor_type_options{.quits_when_ready = true});
  paxtor::add_durable_type(config, "meter", make_meter,
                           {.transactional = true, .quits_when_ready = true});
}

void fail_with(const caf::error& error) {
  FAIL_CHECK(paxtor::describe(error));
}

} // namespace

TEST_CASE("66717acd: times and durations are saved as counts in their own unit") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& cluster = nodes.node("v1").cluster();
  const caf::scoped_actor self{nodes.node("v1").system()};
  cluster.request_once(self, cluster.name("meter", "meter"), 60s, caf::put_atom_v)
    .receive([](const std::string& reply) { CHECK(reply == "paid"); }, fail_with);
  paxtor::admin{cluster}
    .get_state(self, paxtor::state_kind::singleton, "meter")
    .receive(
      [](const std::optional<paxtor::stored_state>& state) {
        const auto bytes = state.value_or(paxtor::stored_state{}).parts.at("value");
        CHECK(nlohmann::json::from_cbor(bytes).dump()
              == R"({"grace":4,"paid":3000000,"since":2000000000})");
      },
      fail_with);
}

TEST_CASE("66717acd: requests take any duration and reach the fallback") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& cluster = nodes.node("v1").cluster();
  const caf::scoped_actor self{nodes.node("v1").system()};
  const auto meter = cluster.name("meter", "meter");
  const auto check_reply = [](const std::string& reply) { CHECK(reply == "fallback"); };
  cluster.request_once(self, meter, caf::timespan{60s}, caf::get_atom_v)
    .receive(check_reply, fail_with);
  cluster.request_retrying(self, meter, 60.5s, caf::get_atom_v).receive(check_reply, fail_with);
  cluster.whereis(self, meter, std::chrono::hours::max())
    .receive([](const paxtor::instance_whereabouts& at) { CHECK(at.node == "v1"); }, fail_with);
}

TEST_CASE("66717acd: a subscription gets events until its exit message") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& node = nodes.node("v1");
  const caf::scoped_actor self{node.system()};
  const auto handle = node.cluster().name("ticker", "ticker");
  const auto publish_until = [&](int readers) {
    nodes.wait_until("the number of subscribers is " + std::to_string(readers), [&] {
      const auto reached = node.request<int>(handle, caf::put_atom_v);
      REQUIRE_MESSAGE(static_cast<bool>(reached), paxtor::describe(reached.error()));
      return *reached == readers;
    });
  };
  CHECK_THROWS_AS(paxtor::subscribe(self, handle, 0ms), std::invalid_argument);
  const caf::actor subscription = paxtor::subscribe(self, handle, 1h);
  publish_until(1);
  self->receive([](const std::string& event) { CHECK(event == "tick"); });
  self->send_exit(subscription, caf::exit_reason::user_shutdown);
  publish_until(0);
}

} // namespace api_66717acd
