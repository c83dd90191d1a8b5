// The calls of the manual of release 30dfb33e (0.9.0), as far as its programs do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <paxtor/paxtor.hpp>

// Before any other header: these types come with <paxtor/paxtor.hpp>.
static_assert(std::is_same_v<decltype(paxtor::document{}.value), nlohmann::json>);

#include <chrono>
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include <doctest/doctest.h>

#include <paxtor/admin.hpp>
#include <paxtor/adopt.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/subscription.hpp>
#include <paxtor/testing.hpp>

namespace api_30dfb33e {

struct till {
  int cents = 0;
  paxtor::wall_time paid_at{};
};

struct page {
  std::string text;
  int cached_length = 0;
};

struct parking {
  caf::timestamp since{};
  caf::timespan paid{};
  std::optional<std::chrono::minutes> grace{};
};

} // namespace api_30dfb33e

PAXTOR_MESSAGE(api_30dfb33e::till, cents, paid_at)
PAXTOR_PARTIAL_MESSAGE(api_30dfb33e::page, text)
PAXTOR_MESSAGE(api_30dfb33e::parking, since, paid, grace)

namespace api_30dfb33e {

namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using paxtor::change_kind;
using paxtor::state_kind;
using paxtor::testing::test_cluster;

void fail_with(const caf::error& error) {
  FAIL_CHECK(paxtor::describe(error));
}

template <class Answer, class Request>
Answer answer_of(Request request) {
  Answer result{};
  request.receive([&](const Answer& answer) { result = answer; }, fail_with);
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

void configure_operators(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(
    config, "tally", make_tally,
    {.idle = std::nullopt, .remember = 1h, .schema = 3, .upgrade = [](json&, std::uint64_t) {}});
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

void configure_maps(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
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

void configure_feed(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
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

caf::behavior make_purse(paxtor::durable<int>* self) {
  return {[self](caf::add_atom, int cents) {
    self->edit() += cents;
    if (self->state() < 0)
      throw paxtor::make_app_error("overdrawn", "take less");
    return self->state();
  }};
}

caf::behavior make_clerk(caf::event_based_actor* /*self*/, caf::actor till) {
  const auto get = [till](caf::get_atom) { return till; };
  return {get, [till = std::move(till)](caf::put_atom, const caf::actor& other) {
            return other == till;
          }};
}

/// Answers whether a clerk's reply comes from the handle that was asked.
caf::behavior make_customer(caf::event_based_actor* self) {
  return {[self](const caf::actor& clerk) {
    auto answer = self->make_response_promise<bool>();
    self->request(clerk, 60s, caf::get_atom_v)
      .then([self, clerk, answer](const caf::actor& /*till*/) mutable {
        answer.deliver(self->current_sender() == clerk);
        self->quit();
      });
    return answer;
  }};
}

void configure_handles(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(config, "till", make_purse, {.transactional = true});
  paxtor::add_actor_type(config, "clerk", make_clerk);
}

/// Takes its argument by reference.
caf::behavior make_sign(caf::event_based_actor* /*self*/, const std::string& text) {
  return {[text](caf::get_atom) { return text; }};
}

void configure_definitions(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_actor_type(config, "sign", make_sign);
}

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

void configure_times(caf::actor_system_config& config, paxtor::node_options& options) {
  options.slow_request = 0ms;
  paxtor::add_actor_type<ticker>(config, "ticker",
                                 paxtor::actor_type_options{.quits_when_ready = true});
  paxtor::add_durable_type(config, "meter", make_meter,
                           {.transactional = true, .quits_when_ready = true});
}

caf::behavior make_cache() {
  return {[](caf::get_atom) { return 1; }};
}

void configure_balance(caf::actor_system_config& config, paxtor::node_options& options) {
  options.rebalance_after = 100ms;
  paxtor::add_actor_type(config, "cache", make_cache, {.rebalance = true});
}

constexpr auto traceparent = "00-5f0c7e1a9b3d4c628e7f10a2b4c6d8e0-1a2b3c4d5e6f7081-01";

caf::behavior make_tracer(paxtor::durable<int>* self) {
  return {[self](caf::get_atom) {
    ++self->edit();
    return paxtor::current_trace().trace_id();
  }};
}

} // namespace

TEST_CASE("30dfb33e: a container of texts is several keys") {
  const std::vector<std::string> texts{"a", "b"};
  CHECK(paxtor::keys(texts).items().size() == 2);
  CHECK(paxtor::keys{texts}.items().size() == 2);
  CHECK(paxtor::key{1.0}.text() == "1");
}

TEST_CASE("30dfb33e: answers are structs") {
  caf::actor_system_config cfg;
  paxtor::load(cfg);
  caf::actor_system sys{cfg};
  const auto cluster = paxtor::join(sys, paxtor::node_options{.name = "a",
                                                              .listen = "127.0.0.1:0",
                                                              .voters = {"a=127.0.0.1:0"},
                                                              .join_timeout = 60s,
                                                              .memory = true,
                                                              .guardian = false});
  REQUIRE(bool{cluster});
  const caf::scoped_actor self{sys};

  static_assert(std::is_same_v<decltype(cluster->status()), paxtor::node_status>);
  static_assert(std::is_aggregate_v<paxtor::node_status>);
  const auto status = cluster->status();
  CHECK(status.leader == "a");
  auto changed = status;
  CHECK((changed == status));
  changed.leader = "b";
  CHECK((changed != status));

  CHECK(answer_of<paxtor::lock_report>(cluster->why(self, "apple")).key == R"("apple")");
  CHECK(answer_of<paxtor::member_list>(cluster->members(self, {})).members.size() == 1);
  CHECK(answer_of<paxtor::voter_set>(cluster->voters(self, {})).voters.size() == 1);
  CHECK(answer_of<paxtor::voter_set>(cluster->voters(self, {.deadline = 60s})).voters.size() == 1);
  CHECK(answer_of<paxtor::cluster_counts>(cluster->counts(self)).sessions == 1);
  CHECK(answer_of<paxtor::drain_report>(paxtor::admin{*cluster}.drain(self, "a")).drained);
}

TEST_CASE("30dfb33e: options keep their names and their order") {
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

TEST_CASE("30dfb33e: the state of a lock, and erased entries") {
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

TEST_CASE("30dfb33e: a durable singleton, and an operator's orders") {
  const test_cluster nodes{{.voters = 1, .nodes = 2, .configure = configure_operators}};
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

TEST_CASE("30dfb33e: later options and reports keep their names and their order") {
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

TEST_CASE("30dfb33e: the holders of a semaphore") {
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

TEST_CASE("30dfb33e: maps, named alarms, jobs, and a state in pages") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_maps}};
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

TEST_CASE("30dfb33e: the reports of the feed keep their names and their order") {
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

TEST_CASE("30dfb33e: a transactional type, its feed, and requests that are given up") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_feed}};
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

TEST_CASE("30dfb33e: reports and jobs keep their names and their order") {
  const paxtor::change_list page{.ended = false, .behind = 4};
  CHECK(json(page)["behind"] == 4);
  const paxtor::cluster_counts counts{.unreadable_type = "", .unfinished_imports = 2};
  CHECK(json(counts)["unfinished_imports"] == 2);
  const auto charge = [](const paxtor::once& /*key*/, int cents) { return cents; };
  const paxtor::durable_options options{.jobs = {{"slow", {charge, 2s}}, {"usual", charge}}};
  CHECK((options.jobs.at("slow").first_pause() == 2s));
  CHECK_FALSE(options.jobs.at("usual").first_pause().has_value());
}

TEST_CASE("30dfb33e: a thrown app error undoes its handler") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_handles}};
  const auto& caller = nodes.node("v1");
  const auto till = caller.cluster().name("till", "till");
  CHECK(caller.request<int>(till, caf::add_atom_v, 5).value() == 5);
  CHECK(paxtor::app_code_of(caller.request<int>(till, caf::add_atom_v, -9).error()) == "overdrawn");
  CHECK(caller.request<int>(till, caf::add_atom_v, 1).value() == 6);
}

TEST_CASE("30dfb33e: a named handle travels and is the sender of its replies") {
  test_cluster nodes{{.voters = 1, .nodes = 1, .configure = configure_handles}};
  // One of the two hosts the clerk.
  for (const auto* name : {"v1", "n1"}) {
    const auto& caller = nodes.node(name);
    const auto till = caller.cluster().name("till", "till");
    const auto clerk = caller.cluster().name("clerk", "clerk", caf::make_message(till));
    CHECK(caller.request<bool>(clerk, caf::put_atom_v, till).value());
    const caf::scoped_actor self{caller.system()};
    self->request(clerk, 60s, caf::get_atom_v)
      .receive(
        [&](const caf::actor& returned) {
          CHECK((returned == till));
      // A limit of that release: with CAF 1.x, a blocking actor on the host sees the instance.
#if CAF_VERSION_MAJOR < 1
          CHECK((caf::actor_cast<caf::actor>(self->current_sender()) == clerk));
#endif
        },
        fail_with);
    CHECK(caller.request<bool>(caller.system().spawn(make_customer), clerk).value());
  }
}

TEST_CASE("30dfb33e: a partial message leaves out a field") {
  CHECK(nlohmann::json(page{"hello", 5}).dump() == R"({"text":"hello"})");
}

TEST_CASE("30dfb33e: a new definition replaces the instance that whereis has given") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_definitions}};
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

TEST_CASE("30dfb33e: a child has one parent and ends with it") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_definitions}};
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

TEST_CASE("30dfb33e: a const cluster serves until it leaves") {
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

TEST_CASE("30dfb33e: times and durations are saved as counts in their own unit") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_times}};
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

TEST_CASE("30dfb33e: requests take any duration and reach the fallback") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_times}};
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

TEST_CASE("30dfb33e: a subscription gets events until its exit message") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_times}};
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

TEST_CASE("30dfb33e: a plain singleton that allows it moves to a new host") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_balance}};
  const auto& voter = nodes.node("v1");
  const caf::scoped_actor self{voter.system()};
  const auto cache = voter.cluster().name("cache", "cache");
  REQUIRE(static_cast<bool>(voter.request<int>(cache, caf::get_atom_v)));
  nodes.add_node("host");
  nodes.wait_until("the cache has moved", [&] {
    bool has_moved = false;
    voter.cluster()
      .whereis(self, cache, 60s)
      .receive([&](const paxtor::instance_whereabouts& at) { has_moved = at.node == "host"; },
               fail_with);
    return has_moved;
  });
}

TEST_CASE("30dfb33e: a healthy cluster has no imbalance and no unreachable owner") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_balance}};
  const auto& cluster = nodes.node("v1").cluster();
  const caf::scoped_actor self{nodes.node("v1").system()};
  cluster.lock(self, "report").receive([](const paxtor::grant&) {}, fail_with);
  cluster.why(self, "report")
    .receive(
      [](const paxtor::lock_report& report) { CHECK_FALSE(report.holders().at(0).unreachable); },
      fail_with);
  cluster.counts(self).receive(
    [](const paxtor::cluster_counts& counts) { CHECK(counts.imbalance.empty()); }, fail_with);
}

TEST_CASE("30dfb33e: subscribers are copied and moved") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure_balance}};
  const caf::scoped_actor self{nodes.node("v1").system()};
  paxtor::subscribers original;
  original.add(caf::actor_cast<caf::actor>(self));
  paxtor::subscribers copy{original};
  original = {};
  paxtor::subscribers moved{std::move(copy)};
  CHECK(original.size() == 0);
  CHECK(moved.size() == 1);
}

TEST_CASE("30dfb33e: a handler has its caller's trace, and makes a span") {
  const paxtor::trace_context trace{traceparent};
  CHECK(trace.traceparent() == traceparent);
  CHECK(trace.is_sampled());
  CHECK_FALSE(static_cast<bool>(paxtor::trace_context{"nonsense"}));

  std::promise<paxtor::trace_span> made;
  const auto configure = [&made](caf::actor_system_config& config, paxtor::node_options& options) {
    options.shutdown_delay = 0ms;
    paxtor::add_durable_type(config, "tracer", make_tracer, {.transactional = true});
    paxtor::on_span(config, [&made](const paxtor::trace_span& span) { made.set_value(span); });
  };
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& cluster = nodes.node("v1").cluster();
  const caf::scoped_actor self{nodes.node("v1").system()};
  const paxtor::trace_scope traced{trace};
  CHECK(answer_of<std::string>(
          cluster.request_once(self, cluster.name("t", "tracer"), 60s, caf::get_atom_v))
        == trace.trace_id());
  const auto span = made.get_future().get();
  CHECK(span.context.trace_id() == trace.trace_id());
  CHECK(span.parent_span_id == trace.span_id());
  CHECK((span.kind == paxtor::span_kind::request));
  CHECK(span.type + span.key + span.node + span.error == R"(tracer"t"v1)");
  CHECK_FALSE(span.is_not_yet);
}

} // namespace api_30dfb33e
