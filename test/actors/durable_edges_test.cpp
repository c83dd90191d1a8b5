// Durable singletons with values and replies that the random programs do not have.

#include <atomic>
#include <cstdint>
#include <limits>
#include <map>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "actors/durable/courier.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "test/actors/nodes.hpp"

namespace durable_edges_test {

/// nlohmann writes a row of this map as an object, and cannot read that.
struct journeys {
  int count = 0;
  std::map<std::pair<std::string, std::string>, std::pair<std::string, int>> trips{};
};

} // namespace durable_edges_test

PAXTOR_MESSAGE(durable_edges_test::journeys, count, trips)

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
    const paxtor::durable_options type{.schema = ++schema,
                                       .upgrade = [](nlohmann::json&, std::uint64_t) {}};
    if (schema % 2 == 0)
      paxtor::add_durable_type(config, "count", counting<true>, type);
    else
      paxtor::add_durable_type(config, "count", counting<false>, type);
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
      paxtor::add_durable_type(config, "count", function);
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

/// A start would have to drop the field "note", which only `to_json` knows.
struct item {
  int note = 0;

  friend void to_json(nlohmann::json& out, const item& state) {
    out = nlohmann::json::object();
    if (state.note != 0)
      out["note"] = state.note;
  }
  friend void from_json(const nlohmann::json& /*in*/, item& /*state*/) {}
};

/// Each order counts itself, and puts a value where its name says.
caf::behavior traveller(paxtor::durable<journeys>* self) {
  const auto value_of = [](bool is_readable) {
    journeys value;
    if (!is_readable)
      value.trips[{"berlin", "paris"}] = {"train", 120};
    return value;
  };
  const auto note = [self](int heard) { self->edit().count += heard; };
  self->on_answer(
    "told", [note](const journeys&) { note(100); },
    [note](const caf::error& why) { note(paxtor::code_of(why) == errc::invalid ? 1000 : -1); });
  return {
    [self](where_atom) { return self->state().count; },
    [](const journeys&) {},
    [=](hang_atom, bool is_readable) { return value_of(is_readable); },
    [=](const std::string& place, bool is_readable) {
      const auto other = paxtor::cluster::of(self->system()).name("other", "traveller");
      if (place == "struct")
        self->edit().trips = value_of(is_readable).trips;
      else if (place == "row")
        self->map<int, journeys>("rows").put(1, value_of(is_readable));
      else if (place == "list")
        self->map<int, std::vector<item>>("lists").put(1, {item{is_readable ? 0 : 1}});
      else if (place == "message")
        self->send_durably(other, value_of(is_readable));
      else
        self->request_durably("told", other, hang_atom::value, is_readable);
      return ++self->edit().count;
    },
  };
}

TEST_CASE("durable: a change that could not be read again is refused and undone") {
  // The test kit verifies whatever the type says, so this is an ordinary node.
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_durable_type(cfg, "traveller", traveller); });
  nodes all{1};
  more_types().pop_back();
  auto& host = all[0];
  const caf::scoped_actor self{*host.sys};
  const auto it = host.api.name("it", "traveller");
  const auto ask = [&](const auto&... message) {
    return wait<int>(self->request(it, patience, message...));
  };
  int count = 0;
  for (const std::string place : {"struct", "row", "list", "message"}) {
    CAPTURE(place);
    const auto refused = ask(place, false);
    CHECK(refused.code == errc::invalid);
    CHECK(paxtor::describe(refused.error).find("could not be read back") != std::string::npos);
    CHECK(ask(place, true).value == ++count);
  }
  for (const bool is_readable : {false, true}) {
    REQUIRE(ask(std::string{"answer"}, is_readable).ok());
    count += 1 + (is_readable ? 100 : 1000);
    CHECK(eventually([&] { return ask(where_atom::value).value == count; }));
  }
}

} // namespace durable_edges_test
