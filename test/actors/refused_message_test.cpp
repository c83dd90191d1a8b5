// Which answers to a `send_durably` make its sender keep it (C22).

#include <atomic>
#include <optional>
#include <string>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "libpaxtor/session/durable/message_order.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "test/actors/nodes.hpp"

namespace refused_message_test {

using namespace test;
using paxtor::testing::test_cluster;

namespace {

std::atomic<int> courier_runs = 0;

caf::behavior make_courier(paxtor::durable<int>* self) {
  return {
    [self](caf::put_atom, const std::string& answer) {
      const auto receiver = paxtor::cluster::of(self->system()).name("receiver", "courier");
      self->send_durably(receiver, answer);
      self->send_durably(receiver, caf::add_atom_v);
      return true;
    },
    [self](const std::string& answer) -> caf::result<std::string> {
      ++courier_runs;
      if (answer == "promise") {
        auto promise = self->make_response_promise<std::string>();
        promise.deliver(answer);
        return promise;
      }
      if (answer == "lost reply")
        return paxtor::net::lost_reply("was not returned");
      if (answer == "error")
        return paxtor::make_app_error("closed", "the account is closed");
      if (answer == "large error")
        return paxtor::make_error(paxtor::errc::invalid, "closed " + std::string(70'000, 'x'));
      return std::string(70'000, 'x');
    },
    [self](caf::add_atom) { ++self->edit(); },
    [self](caf::get_atom) { return self->state(); },
  };
}

void add_courier(caf::actor_system_config& config, paxtor::node_options& /*node*/) {
  paxtor::add_durable_type(config, "courier", make_courier);
}

} // namespace

TEST_CASE("refused messages: any error keeps a one-way message, and no value does") {
  std::string answer;
  SUBCASE("an error") {
    answer = "error";
  }
  SUBCASE("an error that is too large to save") {
    answer = "large error";
  }
  SUBCASE("a value") {
    answer = "value";
  }
  SUBCASE("a promise") {
    answer = "promise";
  }
  SUBCASE("what a host of 0.9.0 answers for a promise") {
    answer = "lost reply";
  }
  courier_runs = 0;
  test_cluster cluster{{.voters = 1, .nodes = 0, .configure = add_courier}};
  auto& node = cluster.node("v1");
  const auto sender = node.cluster().name("sender", "courier");
  REQUIRE(node.request<bool>(sender, caf::put_atom_v, answer));

  const caf::scoped_actor self{node.system()};
  const paxtor::admin admin{node.cluster()};
  paxtor::stored_state saved;
  const std::size_t kept = answer.ends_with("error") ? 1 : 0;
  cluster.wait_until("the other messages are gone", [&] {
    saved = wait<std::optional<paxtor::stored_state>>(
              admin.get_state(self, paxtor::state_kind::singleton, "sender"))
              .value.value_or(paxtor::stored_state{});
    return paxtor::session::messages_of(saved).size() <= kept;
  });
  CHECK(node.request<int>(node.cluster().name("receiver", "courier"), caf::get_atom_v) == 1);
  CHECK(courier_runs == 1);
  const auto messages = paxtor::session::messages_of(saved);
  CHECK(messages.size() == kept);
  for (const auto& [row, message] : messages) {
    CHECK(message.is_refused);
    CHECK(message.error.find("closed") != std::string::npos);
  }
}

} // namespace refused_message_test
