// Durable singletons with values and replies that the random programs do not have.

#include <atomic>
#include <cstdint>
#include <limits>
#include <stdexcept>
#include <string>
#include <thread>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "actors/durable/courier.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "test/actors/nodes.hpp"

namespace durable_edges_test {

using namespace test;
using paxtor::errc;
using paxtor::once;
using paxtor::testing::test_cluster;

/// While it is set, a `count` cannot be read.
std::atomic<bool> is_unreadable = false;

/// Reads a number or an object, and writes one of them.
template <bool AsObject>
struct count {
  int value = 0;

  friend void to_json(nlohmann::json& out, const count& state) {
    out = AsObject ? nlohmann::json{{"value", state.value}} : nlohmann::json(state.value);
  }
  friend void from_json(const nlohmann::json& in, count& state) {
    if (is_unreadable)
      throw std::runtime_error{"it cannot be read"};
    (in.is_object() ? in.at("value") : in).get_to(state.value);
  }
};

template <bool AsObject>
caf::behavior counting(paxtor::durable<count<AsObject>>* self) {
  return {[self](inc_atom) { return ++self->edit().value; }};
}

TEST_CASE("durable: from_json alone may convert a state, also from and to one that is no object") {
  std::uint64_t schema = 0;
  const auto configure = [&schema](caf::actor_system_config& config, paxtor::node_options& node) {
    if (node.name != "n1")
      return;
    if (++schema % 2 == 0)
      paxtor::add_durable_type(config, "count", counting<true>, {.schema = schema});
    else
      paxtor::add_durable_type(config, "count", counting<false>, {.schema = schema});
  };
  const test_cluster cluster{{.nodes = 1, .configure = configure, .timeout = patience}};
  auto& host = cluster.node("n1");
  for (int expected = 1; expected <= 3; ++expected) {
    CHECK(host.request<int>(host.cluster().name("it", "count"), inc_atom::value) == expected);
    host.restart();
  }
}

TEST_CASE("durable: a request with a key gets an error where it can get no reply") {
  std::atomic<bool> waits = false;
  const auto function = [&waits](paxtor::durable<>* self) -> caf::behavior {
    return {
      [self](const once&, where_atom) { return caf::actor_cast<caf::actor>(self); },
      [self](const once&, inc_atom) {
        const auto sender = caf::actor_cast<caf::actor>(self->current_sender());
        auto promise = self->make_response_promise();
        self->request(sender, patience, inc_atom::value)
          .then([](int) {},
                [promise](const caf::error& error) mutable {
                  promise.deliver(paxtor::describe(error));
                });
      },
      [self, &waits](const once&, hang_atom) {
        waits = true;
        while (self->singleton().valid())
          std::this_thread::sleep_for(1ms);
      },
    };
  };
  const auto configure = [&](caf::actor_system_config& config, paxtor::node_options& node) {
    if (node.name == "n1")
      paxtor::add_durable_type(config, "odd", function);
  };
  const test_cluster cluster{{.configure = configure, .timeout = patience}};
  auto& caller = cluster.node("n2");
  const auto odd = caller.cluster().name("it", "odd");
  const caf::scoped_actor self{caller.system()};

  // An actor handle cannot be kept for a repeat.
  for (const auto code : {errc::none, errc::outcome_unknown})
    CHECK(wait<caf::actor>(self->request(odd, patience, once{"k"}, where_atom::value)).code
          == code);

  const auto asked_back =
    wait<std::string>(caller.cluster().request_once(self, odd, patience, inc_atom::value));
  CHECK(asked_back.value.starts_with("invalid: the sender of a request_once is not its caller"));

  auto open = caller.cluster().request_once(self, odd, patience, hang_atom::value);
  cluster.wait_until("the handler runs", [&] { return waits.load(); });
  caller.cluster().leave();
  CHECK(answer_of<int>(open).code == errc::outcome_unknown);
}

TEST_CASE("durable: a receiver that ends during a delivery does not say that nothing has run") {
  const auto function = [](paxtor::durable<count<false>>* self) -> caf::behavior {
    return {[self](int amount) {
      self->edit().value += amount;
      if (amount >= 0)
        return self->state().value;
      is_unreadable = true; // So this turn cannot be undone.
      throw std::runtime_error{"the handler fails"};
    }};
  };
  const auto configure = [&](caf::actor_system_config& config, paxtor::node_options& node) {
    if (node.name == "n1")
      paxtor::add_durable_type(config, "count", function, {.transactional = true});
  };
  const test_cluster cluster{{.nodes = 1, .configure = configure, .timeout = patience}};
  auto& host = cluster.node("n1");
  const auto receiver = host.cluster().name("it", "count");
  REQUIRE(host.request<int>(receiver, 1) == 1);

  paxtor::session::delivery content{paxtor::index{std::numeric_limits<std::uint64_t>::max()}};
  for (const int amount : {1, -1}) {
    paxtor::blob body;
    REQUIRE(!paxtor::net::pack_arguments(host.system(), caf::make_message(amount), body));
    content.messages.push_back({std::to_string(amount), body});
  }
  const caf::scoped_actor self{host.system()};
  const auto reply = wait<int>(self->request(
    receiver, patience, paxtor::detail::delivery_atom::value, paxtor::encode(content)));
  CHECK(is_unreadable.exchange(false));
  CHECK(reply.code == errc::outcome_unknown);
  CHECK(paxtor::describe(reply.error).ends_with("has ended during the delivery"));
}

} // namespace durable_edges_test
