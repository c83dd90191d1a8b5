// One contract for the handlers of a durable type, whichever way they are called (C16).

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "actors/client/call.hpp"
#include "actors/common/instance_state.hpp"
#include "actors/http/routes/json_caller.hpp"
#include "actors/node/cluster_activity.hpp"
#include "actors/node/cluster_report.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "test/actors/nodes.hpp"

namespace durable_turns_test {

using namespace test;
using paxtor::errc;
using paxtor::once;
using paxtor::testing::test_cluster;

using diary = paxtor::durable<std::string>;
/// (route_atom, the way, an order) makes the order reach a handler in that way.
using route_atom = paxtor::detail::atom<"route">;
using keyed_atom = paxtor::detail::atom<"namesKey">;
using plain_diary = caf::typed_actor<answers<std::string, std::string>, answers<int, int>>;
using keyed_diary = caf::typed_actor<answers<std::string, once, std::string>, answers<int, int>>;

namespace {

std::atomic<int> diary_starts = 0;
std::atomic<bool> is_mended = false;

/// Appends the order to the state, and then does what it says.
std::string carry_out(diary* self, const std::string& order) {
  if (order.empty())
    return self->state();
  // The kill comes before the save.
  if (order == "die" && !is_mended.exchange(true))
    caf::anon_send_exit(caf::actor{self}, caf::exit_reason::kill);
  self->edit() += order + ' ';
  if (is_mended)
    return self->state();
  if (order == "throw") {
    // None of these may run.
    self->after_save([self] { self->edit() += "action "; });
    const auto on_counts = [self](const paxtor::cluster_counts&) { self->edit() += "then "; };
    for (int i = 0; i < 2; ++i) {
      paxtor::cluster::of(self->system()).counts(self).then(on_counts);
      paxtor::cluster::of(self->system()).counts(self).await(on_counts);
    }
    throw std::runtime_error{"a bug"};
  }
  if (order == "refuse")
    throw paxtor::make_app_error("sold_out", "no seat is left"); // NOLINT: that is how to refuse.
  if (order == "row")
    self->map<int, std::string>("rows").put(1, std::string(1 << 20, 'x'));
  if (order == "grow")
    return self->edit().append(1 << 20, 'x').substr(0, 1);
  return order == "big" ? std::string(70'000, 'x') : self->state();
}

void route(diary* self, const std::string& way, const std::string& order) {
  const auto cluster = paxtor::cluster::of(self->system());
  const auto other = cluster.name("b", "diary");
  const auto run = [self, order] { (void)carry_out(self, order); };
  const auto on_response = [run](const std::string&) { run(); };
  if (way == "message")
    caf::anon_send(caf::actor{self}, order);
  else if (way == "then")
    cluster.request_retrying(self, other, patience, std::string{}).then(on_response);
  else if (way == "await")
    cluster.request_retrying(self, other, patience, std::string{}).await(on_response);
  else if (way == "after_save")
    self->after_save(run);
  else if (way == "alarm")
    self->set_alarm("run", order, self->now());
  else if (way == "answer")
    self->request_durably({"run", order}, other, std::string{});
  else if (way == "job")
    self->run_job("work", order);
  else if (way == "send")
    self->send_durably(other, order);
  else if (way == "ask")
    self->request_durably("told", other, order);
  else if (way == "ask with key")
    self->request_durably("told", other, keyed_atom::value);
  else if (way == "send typed")
    self->send_durably(cluster.name<keyed_diary>("typed", "keyed"), order);
}

caf::behavior make_diary(diary* self) {
  diary_starts += self->key().as<std::string>() == "a" ? 1 : 0;
  const auto on_error = [self](const caf::error& error) {
    self->edit() += paxtor::describe(error);
  };
  const auto on_size = [self](const std::string& text) {
    self->edit() += std::to_string(text.size()) + " bytes ";
  };
  self->on_alarm("run",
                 [self](const std::string& order, paxtor::wall_time) { carry_out(self, order); });
  self->on_answer(
    "run", [self] { carry_out(self, self->answer_id()); }, on_error);
  self->on_answer("told", on_size, on_error);
  self->on_answer("work", on_size, on_error);
  return {
    [self](const std::string& order) { return carry_out(self, order); },
    [self](const once& key, keyed_atom) { return self->edit() = key.key; },
    [self](hang_atom, const caf::actor& silent, bool throws) {
      paxtor::cluster::of(self->system())
        .request_retrying(self, silent, 1h, 1)
        .then([](int) {}, [](const caf::error&) {});
      return throws ? carry_out(self, "throw") : "";
    },
    [self](where_atom) { return paxtor::actors::find_instance(self->ctrl())->awaits_replies(); },
    [self](route_atom, const std::string& way, const std::string& order) {
      self->edit() += "kept ";
      route(self, way, order);
      return way;
    },
  };
}

plain_diary::behavior_type make_plain(diary* self) {
  return {[self](const std::string& order) { return carry_out(self, order); },
          [](int number) { return number; }};
}

keyed_diary::behavior_type make_keyed(diary* self) {
  return {[self](const once&, const std::string& order) { return carry_out(self, order); },
          [](int number) { return number; }};
}

/// Its timeout edits, and fails twice.
caf::behavior make_drowsy(diary* self) {
  return {[self](const std::string&) { return self->state(); },
          caf::after(20ms) >>
            [self, runs = std::make_shared<int>()] {
              if (++*runs <= 3)
                carry_out(self, *runs == 1 ? "throw" : *runs == 2 ? "grow" : "woke");
            }};
}

void add_diaries(caf::actor_system_config& config, paxtor::node_options& node) {
  if (node.name != "n1")
    return;
  const auto work = [](const once&, const std::string&) { return std::string(70'000, 'x'); };
  const paxtor::durable_options options{
    .jobs = {{"work", work}},
    .calls = {{"do", paxtor::json_call<std::string(std::string)>},
              {"do-keyed", paxtor::json_call<std::string(once, std::string)>},
              {"key", paxtor::json_call<std::string(keyed_atom)>}}};
  paxtor::add_durable_type(config, "diary", make_diary, options);
  paxtor::add_durable_type(config, "drowsy", make_drowsy, options);
  paxtor::add_durable_type(config, "plain", make_plain, options);
  paxtor::add_durable_type(config, "keyed", make_keyed, options);
}

struct diaries {
  diaries() {
    diary_starts = 0;
    is_mended = false;
  }

  [[nodiscard]] caf::actor handle(const char* name = "a") const {
    return caller.cluster().name(name, "diary");
  }
  template <class... Args>
  [[nodiscard]] caf::expected<std::string> ask(const Args&... args) const {
    return caller.request<std::string>(handle(), args...);
  }
  void send_by(const std::string& way, const std::string& order) const {
    REQUIRE(ask(route_atom::value, way, order) == way);
  }
  [[nodiscard]] std::string text(const char* name = "a") const {
    const auto reply = caller.request<std::string>(handle(name), std::string{});
    return reply ? *reply : paxtor::describe(reply.error());
  }
  void await_text(const char* name, const std::string& part) {
    cluster.wait_until(name + (" has " + part),
                       [&] { return text(name).find(part) != std::string::npos; });
  }
  [[nodiscard]] paxtor::actors::json_result
  post(const std::string& call, const std::string& argument, const std::string& key = {}) const {
    return paxtor::actors::call_with_json(caller.cluster(),
                                          {"diary", "a", call, argument, key, patience});
  }
  [[nodiscard]] paxtor::handler_failures failures(const char* name = "a") const {
    const caf::scoped_actor self{caller.system()};
    const auto key = paxtor::term::from_canonical(std::string{"\""} + name + '"');
    const auto why = wait<paxtor::lock_report>(paxtor::detail::call_sender::send(
      caller.cluster(), self,
      paxtor::detail::make_call(paxtor::registry::query_why{key}, patience)));
    const auto& singleton = why.value.singleton;
    return singleton && singleton->failures ? singleton->failures->handlers.value_or(none) : none;
  }
  /// Of the type "diary", in the last seconds.
  [[nodiscard]] double errors_per_second() const {
    const caf::scoped_actor self{caller.system()};
    const auto members = wait<paxtor::member_list>(caller.cluster().members(self)).value;
    return paxtor::actors::gather_activity(caller.cluster(), members).types["diary"].errors;
  }

  const paxtor::handler_failures none{};
  test_cluster cluster{{.voters = 1, .nodes = 1, .configure = add_diaries, .timeout = patience}};
  paxtor::testing::test_node& caller = cluster.node("v1");
};

std::string error_text(const caf::expected<std::string>& reply) {
  return reply ? "no error" : paxtor::describe(reply.error());
}

bool contains(const std::string& text, const std::string& part) {
  if (text.find(part) == std::string::npos)
    MESSAGE(text);
  return text.find(part) != std::string::npos;
}

} // namespace

TEST_CASE_FIXTURE(diaries, "turns: a handler without a key can be called in every way") {
  CHECK(caller.request_once<std::string>(handle(), std::string{"once"}) == "once ");
  for (int repeat = 0; repeat < 2; ++repeat) {
    CHECK(ask(once{"1"}, std::string{"own"}) == "once own ");
    CHECK(post("do-keyed", R"("json")", "2").text == R"("once own json ")");
  }
  CHECK(contains(error_text(ask(once{"1"}, std::string{"other"})), "a different request"));
  CHECK(contains(error_text(ask(once{"3"})), "no handler takes ()"));

  const auto typed = caller.cluster().name<plain_diary>("typed", "plain");
  CHECK(caller.request_once<std::string>(typed, std::string{"once"}) == "once ");
  CHECK(caller.request<std::string>(typed, once{"1"}, std::string{"own"}) == "once own ");
  const caf::scoped_actor self{caller.system()};
  CHECK(wait<std::string>(
          caller.cluster().request_retrying(self, typed, patience, once{"1"}, std::string{"own"}))
          .value
        == "once own ");
}

TEST_CASE_FIXTURE(diaries, "turns: a handler that names its key gets one, or does not run") {
  CHECK(ask(keyed_atom::value).error() == caf::sec::unexpected_message);
  CHECK(contains(failures().last, "no handler takes it"));
  CHECK(post("key", "").status == 500);
  CHECK(post("key", "", "order-7").text == R"("order-7")");
  send_by("ask with key", "");
  await_text("a", "kept 18 bytes ");
  CHECK(text("b").ends_with("-1"));

  send_by("send typed", "typed");
  const auto typed = caller.cluster().name<keyed_diary>("typed", "keyed");
  cluster.wait_until("it has arrived", [&] {
    return caller.request_once<std::string>(typed, std::string{}) == "typed ";
  });
}

TEST_CASE_FIXTURE(diaries,
                  "turns: a caller hears why its handler has failed, and nothing is left") {
  REQUIRE(ask(std::string{"kept"}));
  const auto thrown = caller.request_once<std::string>(handle(), std::string{"throw"});
  CHECK(thrown.error() == caf::sec::runtime_error);
  CHECK(contains(error_text(thrown), "of type diary threw an exception: a bug"));
  CHECK(contains(error_text(ask(once{"k"}, std::string{"row"})), "invalid: nothing has changed"));
  CHECK(contains(error_text(ask(std::string{"grow"})), "but the limit is 1048576"));
  CHECK(post("do", R"("throw")").status == 500);
  for (const char* limit : {R"("row")", R"("grow")"}) {
    const auto refused = post("do", limit);
    CHECK((refused.status == 400 && refused.code == "invalid"));
    CHECK(contains(refused.text, "but the limit is"));
  }
  const auto told = failures();
  CHECK((told.count == 6 && told.at));
  CHECK(told.last.starts_with("the call: the state would have"));
  CHECK(ask(once{"k"}, std::string{"next"}) == "kept next ");
  CHECK(diary_starts == 1);
}

TEST_CASE_FIXTURE(diaries, "turns: a handler that throws its own error is undone, and answers it") {
  REQUIRE(ask(std::string{"kept"}));
  CHECK(paxtor::app_code_of(ask(std::string{"refuse"}).error()) == "sold_out");
  CHECK(paxtor::app_code_of(ask(once{"k"}, std::string{"refuse"}).error()) == "sold_out");
  const auto called = post("do", R"("refuse")", "json");
  CHECK(contains(called.text, "no seat is left"));
  CHECK((called.status >= 400 && called.status < 500));
  send_by("ask", "refuse");
  await_text("a", "no seat is left");
  CHECK(text("b").empty());

  // It is final for its key, as an error that the handler returns.
  is_mended = true;
  CHECK(paxtor::app_code_of(ask(once{"k"}, std::string{"refuse"}).error()) == "sold_out");
  CHECK(post("do", R"("refuse")", "json").text == called.text);
  CHECK(text().find("refuse ") == std::string::npos);
  CHECK(diary_starts == 1);
}

TEST_CASE_FIXTURE(diaries,
                  "turns: the refusal of a one-way message shows in why, history, status") {
  send_by("send", "refuse");
  send_by("send", "next");
  await_text("b", "next");
  CHECK(text("b") == "next ");
  std::string warnings;
  cluster.wait_until("status warns", [&] {
    const auto status =
      paxtor::actors::ask_status(caller.system(), caller.cluster(), {}, {.patience = patience});
    for (const auto& line : status->warnings)
      warnings += line;
    return warnings.find("paxtor.refusals") != std::string::npos;
  });
  const caf::scoped_actor self{caller.system()};
  const auto reports = wait<paxtor::key_history>(caller.cluster().history(self, "a")).value.orders;
  REQUIRE(reports.size() == 1);
  for (const auto& told : {warnings, reports.front().detail, failures().last}) {
    CHECK(contains(told, R"(from "a" to "b", id )"));
    CHECK(contains(told, "no seat is left"));
  }
  CHECK(contains(failures("b").last, "no seat is left"));
}

TEST_CASE_FIXTURE(diaries, "turns: the timeout of a behavior is undone like any other handler") {
  const auto drowsy = caller.cluster().name("d", "drowsy");
  REQUIRE(caller.request<std::string>(drowsy, std::string{}));
  // A message would restart the timeout.
  cluster.wait_until("it has failed twice", [&] { return failures("d").count == 2; });
  CHECK(failures("d").last.starts_with("the timeout: "));
  const caf::scoped_actor self{caller.system()};
  cluster.wait_until("the third run is saved", [&] {
    const auto found =
      wait<paxtor::state_list>(caller.cluster().list_states(self, paxtor::state_kind::singleton));
    return !found.value.states.empty();
  });
  CHECK(caller.request<std::string>(drowsy, std::string{}) == "woke ");
}

TEST_CASE_FIXTURE(diaries, "turns: a failure without a caller is undone, and shows in why") {
  std::string expected;
  std::uint64_t count = 0;
  for (const char* way : {"message", "then", "await", "after_save"}) {
    for (const char* order : {"throw", "row", "grow"}) {
      CAPTURE(way);
      CAPTURE(order);
      send_by(way, order);
      cluster.wait_until("it has failed", [&] { return failures().count > count; });
      CHECK(failures().count == ++count);
      CHECK(text() == (expected += "kept "));
    }
    send_by(way, "good");
    await_text("a", expected += "kept good ");
  }
  CHECK(diary_starts == 1);
}

TEST_CASE_FIXTURE(diaries,
                  "turns: an alarm, an answer or a durable message that fails runs again") {
  const char* way = "alarm";
  const char* name = "a";
  std::string order = "throw";
  std::string told = "the alarm 'run' throw: a bug";
  SUBCASE("an alarm") {}
  SUBCASE("an answer") {
    way = "answer";
    told = "the answer 'run': a bug";
  }
  SUBCASE("a durable request") {
    way = "ask";
    name = "b";
    told = "): a bug";
  }
  SUBCASE("a one-way message at a limit, because nobody would hear of its loss") {
    way = "send";
    name = "b";
    order = "row";
    told = "spread it over several rows";
  }
  send_by(way, order);
  cluster.wait_until("it has failed", [&] { return failures(name).count > 0; });
  CHECK(failures(name).last.ends_with(told));
  CHECK((text() == "kept " && text("b").empty()));
  cluster.wait_until("it counts as an error", [&] { return errors_per_second() > 0; });
  is_mended = true;
  cluster.advance_time(5min);
  await_text(name, order);
  CHECK(diary_starts == 1);
}

TEST_CASE_FIXTURE(diaries, "turns: an open request keeps its instance, unless its turn is undone") {
  auto& host = cluster.node("n1");
  const auto local = host.cluster().name("a", "diary");
  const caf::scoped_actor silent{host.system()};
  for (const bool throws : {true, false}) {
    CHECK(static_cast<bool>(
            host.request<std::string>(local, hang_atom::value, caf::actor{silent}, throws))
          != throws);
    CHECK(host.request<bool>(local, where_atom::value) == !throws);
  }
}

TEST_CASE_FIXTURE(diaries,
                  "turns: a handle serves a host that has only the other form of a message") {
  using wrong_caller = caf::typed_actor<answers<int, once, std::string>, answers<int, int>>;
  const auto api = caller.cluster();
  const std::string order{"x"};
  CHECK(caller.request_once<std::string>(api.name<keyed_diary>("1", "plain"), order) == "x ");
  CHECK(caller.request_once<std::string>(api.name<plain_diary>("2", "keyed"), order) == "x ");
  const auto wrong = caller.request_once<int>(api.name<wrong_caller>("3", "plain"), order);
  CHECK((!wrong && paxtor::code_of(wrong.error()) == errc::type_mismatch));
}

TEST_CASE_FIXTURE(diaries, "turns: a durable request hears of a limit, and blocks nothing") {
  for (const char* order : {"row", "grow", "big", "next"})
    send_by("ask", order);
  await_text("a", "5 bytes ");
  for (const char* limit : {"invalid: nothing has changed in \"b\": a row would have",
                            "the state would have", "its answer cannot be saved"})
    CHECK(contains(text(), limit));
  CHECK(text("b") == "next ");
}

TEST_CASE_FIXTURE(diaries, "turns: a durable message is answered only when its change is saved") {
  send_by("ask", "die");
  await_text("a", "4 bytes ");
  CHECK(text("b") == "die ");
}

TEST_CASE_FIXTURE(diaries, "turns: a value that need not be saved may have any size") {
  send_by("send", "big");
  send_by("send", "next");
  await_text("b", "big next ");
  send_by("job", "big");
  await_text("a", "70000 bytes ");
}

TEST_CASE("turns: the marks of two errors are the sentences that other nodes compare") {
  using paxtor::net::error_mark;
  const auto no_room = paxtor::make_error(
    errc::overloaded, "the singleton has no room for another idempotency key: try again later, "
                      "shorten durable_options::remember, or use more singletons");
  const auto lost =
    paxtor::make_error(errc::outcome_unknown, "the request was handled, but its reply is lost");
  CHECK(paxtor::describe(paxtor::net::no_room_for_key()) == paxtor::describe(no_room));
  CHECK(paxtor::describe(paxtor::net::lost_reply("is lost")) == paxtor::describe(lost));
  CHECK(paxtor::net::mark_of(no_room) == error_mark::no_room_for_key);
  CHECK(paxtor::net::mark_of(lost) == error_mark::lost_reply);
  for (const auto code : {errc::overloaded, errc::outcome_unknown})
    CHECK(paxtor::net::mark_of(paxtor::make_error(code, "about " + paxtor::describe(lost)))
          == error_mark::none);
}

} // namespace durable_turns_test
