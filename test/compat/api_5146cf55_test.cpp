// The calls that release 5146cf55 (0.4.0) added, as far as its examples do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <doctest/doctest.h>

#include <paxtor/durable.hpp>
#include <paxtor/follow_options.hpp>
#include <paxtor/testing.hpp>

namespace api_5146cf55 {

struct till {
  int cents = 0;
  paxtor::wall_time paid_at{};
};

} // namespace api_5146cf55

PAXTOR_MESSAGE(api_5146cf55::till, cents, paid_at)

namespace api_5146cf55 {

namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using paxtor::change_kind;
using paxtor::testing::test_cluster;

template <class Answer, class Request>
Answer answer_of(Request request) {
  Answer result{};
  request.receive([&](const Answer& answer) { result = answer; },
                  [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); });
  return result;
}

caf::behavior make_till(paxtor::durable<till>* self) {
  self->on_answer(
    "banked", [] {},
    [self](const caf::error& error) {
      self->set_tag(self->answer_id() + " " + to_string(paxtor::code_of(error)));
    });
  return {
    [self](caf::add_atom, int cents) -> caf::result<int> {
      if (cents == 0)
        return paxtor::make_app_error("no_amount", "pay something");
      self->edit() = {self->state().cents + cents, paxtor::wall_time{5s}};
      if (self->state().cents < 0)
        throw std::runtime_error{"overdrawn"};
      return self->state().cents;
    },
    [self](caf::put_atom, const std::string& id) {
      const auto bank = paxtor::cluster::of(self->system()).name("bank", "without-a-host");
      self->request_durably({"banked", id, 1h}, bank, caf::add_atom_v, 1);
      return self->cancel_request({"banked", "cancelled"});
    },
  };
}

void configure(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(config, "till", make_till,
                           {.calls = {{"pay", paxtor::json_call<int(caf::add_atom, int)>}},
                            .transactional = true,
                            .ignore_unknown_fields = true,
                            .call_key_prefix = "till/"});
}

/// Returns the first current page, with all changes up to it.
paxtor::change_list read_feed(const paxtor::testing::test_node& node, const std::string& after) {
  const caf::scoped_actor self{node.system()};
  node.cluster().follow(self, {.type = "till", .prefix = "till/", .key = {}, .after = after});
  paxtor::change_list all;
  while (!all.current && !all.ended)
    self->receive([&](paxtor::change_list& page) {
      page.changes.insert(page.changes.begin(), all.changes.begin(), all.changes.end());
      all = page;
    });
  return all;
}

} // namespace

TEST_CASE("5146cf55: reports keep their names and their order") {
  const paxtor::state_change change{.kind = change_kind::row,
                                    .key = "1",
                                    .type = "till",
                                    .tag = "open",
                                    .version = 2,
                                    .schema = 1,
                                    .map = "coins",
                                    .row = "5",
                                    .value = "7",
                                    .replaces_rows = false};
  const paxtor::change_list page{.changes = {change},
                                 .cursor = "ab",
                                 .current = true,
                                 .index = 3,
                                 .error = paxtor::errc::none,
                                 .problem = "",
                                 .ended = false};
  CHECK(json(change)["value"] == 7);
  CHECK(json(page)["changes"][0]["row"] == 5);
  std::string kinds;
  for (const auto kind : {change_kind::erase, change_kind::erase_row, change_kind::clear,
                          change_kind::message, change_kind::erase_message})
    kinds += to_string(kind) + " ";
  CHECK(kinds == "erase erase_row clear message erase_message ");
  CHECK(to_string(paxtor::event_kind::message_order) == "message_order");
  CHECK(paxtor::key_history{}.orders.empty());
  CHECK(paxtor::answer_to{"banked", "", 1s}.timeout == 1s);
}

TEST_CASE("5146cf55: a transactional type, its feed, and requests that are given up") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& caller = nodes.node("v1");
  const caf::scoped_actor self{caller.system()};
  const auto handle = caller.cluster().name("till/1", "till");
  const auto pay = [&](int cents) {
    return caller.request_once<int>(handle, caf::add_atom_v, cents);
  };
  const auto saved = [&] {
    return answer_of<paxtor::state_list>(
             caller.cluster().list_states(self, paxtor::state_kind::singleton, {.values = true}))
      .states.at(0);
  };

  CHECK(pay(5).value() == 5);
  const auto copy = read_feed(caller, "");
  CHECK(copy.changes.at(0).kind == change_kind::reset);
  CHECK(paxtor::app_code_of(pay(0).error()) == "no_amount");
  CHECK_FALSE(static_cast<bool>(pay(-9)));
  CHECK(pay(1).value() == 6);
  const auto why = answer_of<paxtor::lock_report>(caller.cluster().why(self, "till/1"));
  const paxtor::handler_failures failed = why.singleton.value().failures.value().handlers.value();
  CHECK(failed.count == 1);
  CHECK(failed.last.find("overdrawn") != std::string::npos);
  CHECK(failed.at.has_value());

  const auto change = read_feed(caller, copy.cursor).changes.at(0);
  CHECK(change.kind == change_kind::singleton);
  CHECK(json::parse(change.value) == json{{"cents", 6}, {"paid_at", 5000}});
  CHECK(saved().value == change.value);
  CHECK(read_feed(caller, "no cursor").error == paxtor::errc::invalid);

  CHECK(caller.request<bool>(handle, caf::put_atom_v, std::string{"cancelled"}).value());
  nodes.wait_until("it is cancelled", [&] { return saved().tag == "cancelled not_delivered"; });
  CHECK_FALSE(caller.request<bool>(handle, caf::put_atom_v, std::string{"late"}).value());
  nodes.advance_time(2h);
  nodes.wait_until("it is given up", [&] { return saved().tag.starts_with("late "); });
}

} // namespace api_5146cf55
