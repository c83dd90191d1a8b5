// The calls that release 020fd0a6 (0.2.0) added, as far as its examples do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <doctest/doctest.h>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;
using paxtor::state_kind;
using paxtor::testing::test_cluster;

template <class Answer, class Request>
Answer answer_of(Request request) {
  Answer result{};
  request.receive([&](const Answer& answer) { result = answer; },
                  [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); });
  return result;
}

struct tally {
  std::int64_t count = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(tally, count)

caf::behavior make_tally(paxtor::durable<tally>* self, std::int64_t step) {
  return {
    [=](const paxtor::once&, caf::add_atom) {
      self->set_alarm(self->now() + 1h);
      return self->edit().count += step;
    },
    [=](caf::get_atom) {
      const auto context = paxtor::singleton_context::of(self);
      return context.valid() && context.time_left() > 0ms && context.token() == self->token()
             && context.reason() == paxtor::stop_reason::none;
    },
    [=](caf::delete_atom) {
      self->cancel_alarm();
      self->erase();
      self->singleton().retire();
      return self->alarm().has_value();
    },
  };
}

void configure(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(config, "tally", make_tally,
                           {.idle = std::nullopt, .remember = 1h, .schema = 3, .upgrade = {}});
}

} // namespace

TEST_CASE("020fd0a6: options keep their names and their order") {
  const paxtor::node_options node{.first_start = true,
                                  .token_floor = 7,
                                  .drain_on_sigterm = 30s,
                                  .http_hosts = {"paxtor.example"},
                                  .handle_buffer = "16MiB",
                                  .move_timeout = 10s,
                                  .tls_crl = "crl.pem",
                                  .require_operator = true,
                                  .health = "127.0.0.1:0"};
  CHECK(node.token_floor == 7);
  const paxtor::name_options name{
    .always_on = true, .start_on_demand = false, .provisional = false, .idle_timeout = 1s};
  CHECK(name.always_on);
  const paxtor::once key{.key = "order-17", .expires_ms = 1};
  CHECK(key.key == "order-17");
}

TEST_CASE("020fd0a6: the state of a lock, and erased entries") {
  const test_cluster nodes{{.voters = 1, .nodes = 0}};
  const auto& cluster = nodes.leader().cluster();
  const paxtor::admin admin{cluster};
  const caf::scoped_actor self{nodes.leader().system()};

  const auto held = answer_of<paxtor::grant>(cluster.lock(self, "job"));
  const auto first = answer_of<paxtor::save_report>(cluster.save(self, "job", 1));
  CHECK(answer_of<paxtor::document>(cluster.load(self, held, "job")).value == 1);
  CHECK(answer_of<paxtor::save_report>(cluster.save(self, held, "job", 2)).version > first.version);
  CHECK(answer_of<paxtor::document>(cluster.load(self, "job")).value == 2);
  CHECK(answer_of<paxtor::state_list>(cluster.list_states(self, state_kind::lock)).states.size()
        == 1);

  auto state =
    answer_of<paxtor::state_list>(admin.export_states(self, state_kind::lock)).states.at(0);
  state.key = R"("copy")";
  const auto copy =
    answer_of<paxtor::save_report>(admin.import_state(self, state, {.if_version = 0}));
  const auto found =
    answer_of<std::optional<paxtor::stored_state>>(admin.get_state(self, state_kind::lock, "copy"));
  CHECK(found.value_or(paxtor::stored_state{}).version == copy.version);
  CHECK(answer_of<paxtor::save_report>(admin.erase_state(self, state_kind::lock, "copy")).version
        == 0);
  CHECK(answer_of<paxtor::cluster_counts>(admin.set_state_quota(self, 1 << 20)).state_quota
        == 1 << 20);

  CHECK(answer_of<paxtor::document>(cluster.put(self, "b", "k", 1)).value == 1);
  CHECK(answer_of<paxtor::bucket_list>(cluster.list_buckets(self)).buckets.at(0).entries == 1);
  CHECK(
    answer_of<paxtor::erase_report>(admin.erase_entry(self, "b", "k", {.if_value = "1"})).erased);
  CHECK(answer_of<paxtor::voter_set>(admin.raise_level(self)).voters.size() == 1);
  CHECK(answer_of<paxtor::voter_set>(admin.move_leader(self, "v1")).voters.size() == 1);
}

TEST_CASE("020fd0a6: a durable singleton, and an operator's orders") {
  const test_cluster nodes{{.voters = 1, .nodes = 2, .configure = configure}};
  const auto& caller = nodes.node("v1");
  const paxtor::admin admin{caller.cluster()};
  const caf::scoped_actor self{caller.system()};
  const auto handle = caller.cluster().name("t", "tally", caf::make_message(std::int64_t{2}));
  const auto add = [&] {
    return caller.request_once<std::int64_t>(handle, caf::add_atom_v).value();
  };

  CHECK(add() == 2);
  CHECK(caller.request<bool>(handle, caf::get_atom_v).value());
  const auto saved = answer_of<paxtor::lock_report>(caller.cluster().why(self, "t")).saved.at(0);
  CHECK(saved.schema == 3);
  CHECK(saved.alarm.has_value());

  auto& other = nodes.node(nodes.host_of("t").name() == "n1" ? "n2" : "n1");
  CHECK(answer_of<paxtor::control_report>(admin.move_singleton(self, "t", other.name()))
          .singleton.has_value());
  nodes.wait_until("it has moved", [&] { return nodes.find_host("t") == &other; });
  CHECK(answer_of<paxtor::rebalance_report>(admin.rebalance(self, {.max_moving = 1})).begun == 0);
  CHECK_FALSE(other.cluster().drain_and_leave(20s));
  CHECK(add() == 4);

  (void)answer_of<paxtor::control_report>(admin.restart_singleton(self, "t"));
  CHECK(add() == 6);
  admin.lift_quarantine(self, "t").receive(
    [](const paxtor::control_report&) { FAIL_CHECK("it was not quarantined"); },
    [](const caf::error& error) { CHECK(paxtor::code_of(error) == paxtor::errc::invalid); });
  (void)answer_of<paxtor::control_report>(admin.stop_singleton(self, "t"));
  CHECK(add() == 8);
  (void)answer_of<paxtor::control_report>(admin.erase_singleton(self, "t"));
  nodes.wait_until("it is erased", [&] {
    return answer_of<paxtor::lock_report>(caller.cluster().why(self, "t")).saved.empty();
  });
  CHECK(add() == 2);
  CHECK_FALSE(caller.request<bool>(handle, caf::delete_atom_v).value());
}
