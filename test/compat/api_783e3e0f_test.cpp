// The calls that release 783e3e0f (0.3.0) added, as far as its examples do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <doctest/doctest.h>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

namespace api_783e3e0f {

namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using paxtor::state_kind;
using paxtor::testing::test_cluster;

template <class Answer, class Request>
Answer answer_of(Request request) {
  Answer result{};
  request.receive([&](const Answer& answer) { result = answer; },
                  [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); });
  return result;
}

using shelf = std::pair<std::string, int>;
using stock_map = paxtor::durable_map<shelf, std::string>;

/// Returns what the calls have answered.
json use_map(const stock_map& stock) {
  json seen;
  for (const auto& place : {shelf{"a", 1}, shelf{"a", 2}, shelf{"a", 3}, shelf{"b", 1}})
    stock.put(place, "x");
  seen["updated"] = stock.update({"a", 2}, [](std::string& item) { item += "y"; });
  seen["range"] = stock.scan({.from = shelf{"a", 2}, .to = shelf{"a", 3}});
  seen["last"] = stock.scan({.prefix = "a", .reverse = true, .limit = 1});
  seen["size"] = stock.size();
  try {
    stock.put({"large", 1}, std::string(2 << 20, 'x'));
  } catch (const paxtor::state_error& error) {
    const auto code = error.code();
    seen["refused"] = code == paxtor::errc::full || code == paxtor::errc::invalid;
  }
  stock.clear();
  seen["cleared"] = stock.size();
  return seen;
}

caf::behavior make_depot(paxtor::durable<>* self) {
  const stock_map stock = self->map<shelf, std::string>("stock");
  self->on_alarm("count", [self](const std::string& id, paxtor::wall_time) {
    self->run_job(paxtor::answer_to{"shout", id}, id);
  });
  self->on_answer(
    "shout", [self](const std::string& text) { self->set_tag(self->answer_id() + " " + text); },
    [](const caf::error&) {});
  return {
    [=](caf::get_atom) {
      auto seen = use_map(stock);
      const paxtor::state_room room = self->room();
      seen["room"] = room.value > 0 && room.rows > 0;
      self->set_alarm("count", "north", self->now() + 1h);
      seen["alarms"] = self->alarm("count", "north") && !self->alarm("count", "south");
      return seen.dump();
    },
    [=](const paxtor::once&, caf::add_atom, int number) {
      stock.put({"bulk", number}, std::string(50'000, 'x'));
      return static_cast<int>(stock.size());
    },
  };
}

void configure(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  const auto keep = [](json&, std::uint64_t) {};
  const auto keep_row = [](const std::string&, json&, std::uint64_t) {};
  const paxtor::durable_job shout = [](const paxtor::once&, const std::string& text) {
    return text + "!";
  };
  const paxtor::durable_call add = paxtor::json_call<int(paxtor::once, caf::add_atom, int)>;
  paxtor::add_durable_type(config, "depot", make_depot,
                           {.schema = 2,
                            .upgrade = keep,
                            .verify_saves = true,
                            .refuse_reused_keys = true,
                            .keep_unknown = false,
                            .write_schema = 1,
                            .downgrade = keep,
                            .upgrade_arguments = [](const caf::message&) { return caf::message{}; },
                            .upgrade_row = keep_row,
                            .downgrade_row = keep_row,
                            .jobs = {{"shout", shout}},
                            .job_threads = 1,
                            .calls = {{"add", add}}});
}

} // namespace

TEST_CASE("783e3e0f: options and reports keep their names and their order") {
  const paxtor::node_options node{.min_ttl = 1s,
                                  .max_ttl = 9s,
                                  .state_cache = "1MiB",
                                  .disk_reserve = "off",
                                  .log_format = "json",
                                  .http_calls = true,
                                  .http_values = true};
  CHECK(node.max_ttl == 9s);
  const paxtor::list_options list{.type = "depot", .tag = "open", .warnings = true};
  CHECK(list.warnings);
  const paxtor::stored_state state{.key = "1",
                                   .type = "depot",
                                   .problem = "",
                                   .extended = true,
                                   .tag = "open",
                                   .wake_at = std::nullopt,
                                   .stuck = "",
                                   .near_limit = false,
                                   .next_part = ""};
  CHECK(state.extended);
  const paxtor::cluster_counts counts{.unreadable_states = 1,
                                      .states_near_limit = 2,
                                      .stuck_outboxes = 3,
                                      .last_backup = std::nullopt,
                                      .next_alarm_key = "",
                                      .quarantined_key = "",
                                      .waiting_key = "",
                                      .unreadable_type = "depot"};
  CHECK(counts.stuck_outboxes == 3);

  const paxtor::voter_status voter{};
  CHECK(voter.room == paxtor::disk_room::enough);
  CHECK_FALSE((voter.disk_free || voter.keys_copied || voter.keys_to_copy));
  CHECK(to_string(paxtor::disk_room::low) == "low");
  CHECK(to_string(paxtor::disk_room::none) == "none");
  const paxtor::voter_set voters{};
  CHECK_FALSE((voters.min_ttl || voters.max_ttl || voters.needs_token_floor_above));
  const paxtor::node_report member{};
  CHECK_FALSE((member.ttl || member.clock_offset));
  const paxtor::lock_waiter waiter{};
  CHECK(waiter.max_holders == 1);

  const paxtor::holder_report holders{
    .key = R"(["a",1])", .holders = {}, .current = true, .problem = ""};
  CHECK(json(holders)["current"] == true);
  CHECK(paxtor::key::from(holders).as<shelf>() == shelf{"a", 1});
  CHECK(paxtor::key::from_text("7").as<int>() == 7);
}

TEST_CASE("783e3e0f: the holders of a semaphore") {
  const test_cluster nodes{{.voters = 1, .nodes = 0}};
  const auto& cluster = nodes.leader().cluster();
  const caf::scoped_actor first{nodes.leader().system()};
  const caf::scoped_actor second{nodes.leader().system()};
  const paxtor::lock_options pool{.holders = 2, .lock_delay = 1s};

  CHECK(answer_of<paxtor::grant>(cluster.lock(first, "pool", pool)).slot(0) == 0);
  CHECK(answer_of<paxtor::grant>(cluster.lock(second, "pool", pool)).slot() == 1);
  const auto report = answer_of<paxtor::lock_report>(cluster.why(first, "pool"));
  CHECK(report.shared_count == 2);
  CHECK(report.holders() == report.shared_by);
  CHECK(report.holders().at(1).slot == 1);
  CHECK(report.holders().at(1).max_holders == 2);
  CHECK(report.delayed_count == 0);
  CHECK_FALSE(report.delay_left.has_value());
  paxtor::admin{cluster}
    .force_release_of(first, "pool", "v1", "olga")
    .receive(
      [](const paxtor::release_report&) { FAIL_CHECK("the holder's session is open"); },
      [](const caf::error& error) { CHECK(paxtor::code_of(error) == paxtor::errc::invalid); });
}

TEST_CASE("783e3e0f: maps, named alarms, jobs, and a state in pages") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& caller = nodes.node("v1");
  const paxtor::admin admin{caller.cluster()};
  const caf::scoped_actor self{caller.system()};
  const auto depot = caller.cluster().name("d", "depot");
  const auto first_page = [&](const paxtor::key& name) {
    return answer_of<std::optional<paxtor::stored_state>>(
             admin.get_state(self, state_kind::singleton, name))
      .value();
  };

  CHECK(json::parse(caller.request<std::string>(depot, caf::get_atom_v).value()) == json::parse(R"({
    "updated": "xy", "range": [[["a", 2], "xy"]], "last": [[["a", 3], "x"]], "size": 4,
    "refused": true, "cleared": 0, "room": true, "alarms": true})"));
  nodes.advance_time(1h);
  nodes.wait_until("the job is answered", [&] { return first_page("d").tag == "north north!"; });

  constexpr int rows = 30;
  for (int row = 1; row <= rows; ++row)
    CHECK(caller.request_once<int>(depot, caf::add_atom_v, row).value() == row);
  (void)answer_of<paxtor::control_report>(admin.stop_singleton(self, "d"));
  nodes.wait_until("it has stopped", [&] {
    return !answer_of<paxtor::lock_report>(caller.cluster().why(self, "d")).singleton;
  });

  auto page = first_page("d");
  CHECK_FALSE(page.next_part.empty());
  paxtor::state_options options{.if_version = 0, .page = 0};
  for (;; ++*options.page) {
    auto copy = page;
    copy.key = R"("copy")";
    options.if_version =
      answer_of<paxtor::save_report>(admin.import_state(self, copy, options)).version;
    if (page.next_part.empty())
      break;
    page = answer_of<std::optional<paxtor::stored_state>>(admin.get_state_page(self, page)).value();
  }
  CHECK(caller.request_once<int>(caller.cluster().name("copy", "depot"), caf::add_atom_v, 0).value()
        == rows + 1);
}

} // namespace api_783e3e0f
