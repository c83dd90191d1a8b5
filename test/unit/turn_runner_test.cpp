// session::turn_runner alone (C16): the test plays the user's code, the actor and the registry.

#include "libpaxtor/session/durable/turn_runner.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/quoted_keys.hpp"
#include "libpaxtor/session/durable/promised_replies.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "test/unit/turn_world.hpp"

namespace turn_runner_test {

using namespace paxtor;
using namespace paxtor::session::turn_fixture;
using namespace std::chrono_literals;
using session::answer_use;
using session::call_refusal;
using session::call_result;
using session::promised_replies;
using session::promised_reply;
using session::reply_id;
using session::turn_cause;
using session::turn_failure;
using session::turn_result;

namespace {

constexpr turn_cause all_causes[] = {turn_cause::request,         turn_cause::one_way_message,
                                     turn_cause::json_call,       turn_cause::answer,
                                     turn_cause::durable_message, turn_cause::alarm,
                                     turn_cause::response,        turn_cause::after_save};

const turn_failure thrown{.why = "a bug"};
const turn_failure too_full{turn_failure::kind::limit, "no room", errc::full};

} // namespace

// -- one contract for all turns -------------------------------------------------------------------

TEST_CASE("C16: a turn that fails leaves nothing and harms nobody, whatever its cause") {
  const std::vector<std::function<turn_result(turn_world&)>> endings{
    [](turn_world&) { return thrown; },
    [](turn_world&) { return too_full; },
    [](turn_world& w) { return w.append(std::string(1U << 20U, 'x')), turn_result{}; },
    [](turn_world& w) { return w.value = "deep", turn_result{}; },
    [](turn_world& w) { return w.turns->on_erase(), w.value.clear(), turn_result{thrown}; },
  };
  for (const auto cause : all_causes) {
    for (std::size_t ending = 0; ending < 2 * endings.size(); ++ending) {
      CAPTURE(cause);
      CAPTURE(ending);
      turn_world w;
      (void)w.request("saved ");
      w.prepare(cause);
      const auto alarm_ms = w.turns->rows().alarm_ms();
      std::optional<reply_id> other;
      if (ending % 2 == 1)
        other = w.request("unsaved").held;
      w.code = [&] {
        w.append("undone");
        w.put_row("undone");
        w.turns->rows().set_alarm(w.now + hour);
        w.after_save([&w] { return w.append("action"), turn_result{}; });
        return endings[ending / 2](w);
      };
      w.take_turn(cause);
      w.save_all();
      CHECK((w.undone == 1 && w.requests_dropped == 1));
      CHECK((!w.is_fatal && w.refused == errc::none && w.actions.empty()));
      CHECK(w.value == (other ? "saved unsaved" : "saved "));
      CHECK(w.saved_value() == w.value);
      CHECK(w.stored.alarm_ms == alarm_ms);
      CHECK_FALSE(w.stored.parts.contains(*session::name_of_row("m", "undone")));
      CHECK((!other || w.sent.end() != std::ranges::find(w.sent, *other)));
    }
  }
}

TEST_CASE("C16: an unannounced edit is saved or undone, whatever the turn's cause") {
  for (const auto cause : all_causes) {
    for (const bool fails : {false, true}) {
      CAPTURE(cause);
      CAPTURE(fails);
      turn_world w;
      w.prepare(cause);
      w.append("outside a turn, ");
      w.code = [&] {
        w.append_unannounced("inside");
        return fails ? turn_result{thrown} : turn_result{};
      };
      w.take_turn(cause);
      w.save_all();
      CHECK_FALSE(w.is_fatal);
      CHECK(w.value == (fails ? "outside a turn, " : "outside a turn, inside"));
      CHECK(w.saved_value() == w.value);
    }
  }
}

TEST_CASE("C16: an unannounced edit holds back the reply, the action and the exit") {
  turn_world w;
  w.save_all();
  SUBCASE("the reply") {
    CHECK(w.call({}, [&w] { return w.append_unannounced("new"), turn_result{}; }).held);
  }
  SUBCASE("an action from outside a turn") {
    w.append_unannounced("new");
    w.after_save([] { return turn_result{}; });
    w.turns->notice_edit();
    w.turns->settle();
    CHECK(w.actions.size() == 1);
  }
  SUBCASE("the exit") {
    w.turns->close({}, 1s, false);
    w.append_unannounced("new");
    w.turns->notice_edit();
    CHECK_FALSE(w.turns->may_exit(time_point{} + 1h));
  }
  w.save_all();
  CHECK(w.saved_value() == "new");
}

TEST_CASE("C16: a type that is not transactional undoes nothing, and ends at any failure") {
  for (const auto cause : all_causes) {
    for (const auto& failure : {thrown, too_full}) {
      CAPTURE(cause);
      CAPTURE(failure.why);
      turn_world w;
      w.settings.transactional = false;
      w.start();
      w.prepare(cause);
      w.code = [&] { return w.append("half"), failure; };
      w.take_turn(cause);
      CHECK((w.is_fatal && w.undone == 0 && w.requests_dropped == 0));
      w.save_all();
      CHECK(w.saved_value().empty());
    }
  }
}

TEST_CASE("C16: an alarm or an answer that ends its instance pauses in the next one") {
  for (const auto cause : {turn_cause::alarm, turn_cause::answer}) {
    CAPTURE(cause);
    turn_world w;
    w.settings.transactional = false;
    w.start();
    w.prepare(cause);
    w.code = [] { return thrown; };
    w.take_turn(cause);
    REQUIRE(std::exchange(w.is_fatal, false));
    w.start();
    w.tries.clear();
    CHECK(is<call_result::handled>(w.request("a")));
    w.save_all();
    CHECK((!w.is_fatal && w.tries.empty() && w.saved_value() == "a"));
    w.now += 1000;
    w.turns->settle();
    CHECK((cause == turn_cause::alarm ? w.is_fatal : w.tries.size() == 1));
  }
}

TEST_CASE_FIXTURE(turn_world, "C16: a turn without a handler ends no instance") {
  settings.transactional = false;
  start();
  (void)request("unsaved");
  CHECK(is<turn_failure>(call({}, [] { return turn_failure{turn_failure::kind::no_handler}; })));
  save_all();
  CHECK((!is_fatal && saved_value() == "unsaved"));
}

TEST_CASE_FIXTURE(turn_world, "C16: a turn that cannot be undone ends the instance") {
  is_readable = false;
  CHECK(is<call_result::instance_ends>(call({}, [this] { return append("x"), too_full; })));
  CHECK(is_fatal);
  CHECK(is_refused(request("later"), call_refusal::closing));
}

TEST_CASE_FIXTURE(turn_world, "C16: an undo reads the value in the schema that it was encoded in") {
  (void)request("old");
  save_all();
  settings.schema = 2;
  start();
  for (const std::uint64_t schema : {1U, 2U}) {
    (void)call({}, [this] { return append("undone"), thrown; });
    CHECK(restored_schema == schema);
    (void)request("new");
  }
}

TEST_CASE_FIXTURE(turn_world, "C16: an undo keeps the actions of the turns before it") {
  code = [this] {
    after_save([this] { return append("action "), turn_result{}; });
    return actions.size() > 1 ? turn_result{thrown} : std::nullopt;
  };
  (void)turns->on_delivery({stored.version, {{"first", {}}, {"second", {}}}});
  save_all();
  CHECK((undone == 1 && value == "action "));
}

TEST_CASE_FIXTURE(turn_world, "C16: without an undo, only a save encodes and checks the value") {
  settings.transactional = false;
  start();
  for (int i = 0; i < 3; ++i)
    (void)request("a");
  save_all();
  CHECK(encodings == 1);
  const auto held = request(std::string(1U << 20U, 'x')).held;
  REQUIRE(held);
  save_all();
  CHECK((refused == errc::invalid && saved_value() == "aaa"));
  CHECK(std::ranges::count(sent, *held) == 0);
}

TEST_CASE_FIXTURE(turn_world, "C16: a value is encoded once for each turn that edits it") {
  for (int i = 0; i < 3; ++i) {
    (void)request("a");
    (void)call({}, [] { return turn_result{}; });
  }
  save_all();
  CHECK(encodings == 3);
}

TEST_CASE_FIXTURE(turn_world, "C16: an error waits for the changes that its handler could see") {
  const auto first = request("a").held.value();
  const auto failed = call({}, [] { return thrown; });
  REQUIRE(failed.held);
  save_all();
  CHECK(sent == std::vector{first, *failed.held});
}

TEST_CASE_FIXTURE(turn_world, "C16: a call that has failed runs when it comes again") {
  CHECK(is<turn_failure>(call(keyed("k"), [] { return thrown; })));
  CHECK(is<call_result::handled>(request("a", keyed("k"))));
  const auto repeat = request("a", keyed("k"));
  CHECK(std::get<call_result::repeated>(repeat.outcome).reply == blob{"a"});
  CHECK(repeat.held);
  CHECK(value == "a");
}

TEST_CASE_FIXTURE(turn_world, "C16: a reused key is refused by every type") {
  for (const bool is_transactional : {true, false}) {
    settings.transactional = is_transactional;
    start();
    (void)request("a", keyed("k"));
    for (const auto cause :
         {turn_cause::request, turn_cause::one_way_message, turn_cause::json_call})
      CHECK(is_refused(request("b", keyed("k", 2, cause)), call_refusal::reused_key));
    CHECK(is<call_result::repeated>(request("b", keyed("k"))));
    CHECK(value == "a");
  }
}

TEST_CASE_FIXTURE(turn_world, "C6: a stored receipt without a hash answers its repeats") {
  stored.parts.emplace("once:k", encode_blob(session::receipt{now + hour, blob{"first"}}));
  start();
  const auto repeat = request("again", keyed("k"));
  CHECK(std::get<call_result::repeated>(repeat.outcome).reply == blob{"first"});
  CHECK(value.empty());
}

TEST_CASE_FIXTURE(turn_world, "C6: the key of a call is the same with and without quotes") {
  const auto json_call = [](const std::string& key, std::uint64_t content = 1) {
    return session::incoming_call{turn_cause::json_call,
                                  {{key, 0, {1, content, session::json_call_form, content}}}};
  };
  (void)request("a", json_call(R"("a\\\"")"));
  (void)request("b", json_call("b"));
  (void)request("c", keyed(R"("0.3.0")", 1, turn_cause::json_call));
  save_all();
  // A receipt has the key as it was sent.
  CHECK(stored.parts.contains(R"(once:"a\\\"")"));
  start();
  for (const auto* key : {R"(a\")", R"("a\\\"")", "b", R"("b")", "0.3.0", R"("0.3.0")"}) {
    CHECK(is<call_result::repeated>(request("wrong", json_call(key))));
    CHECK(is_refused(request("wrong", json_call(key, 2)), call_refusal::reused_key));
  }
  CHECK(is<call_result::repeated>(request("wrong", keyed(R"(a\")"))));
  CHECK(is_refused(request("wrong", json_call(R"("")")), call_refusal::invalid_key));
  // These are all different: malformed strings, and the keys of programs.
  for (const auto* key : {R"("b\")", R"("b"")", R"(")"})
    (void)request("d", json_call(key));
  for (const auto* key : {"42", R"("42")"})
    (void)request("e", keyed(key));
  CHECK(value == "abcdddee");
  save_all();
  now += 2 * hour;
  CHECK(is<call_result::handled>(request("f", json_call(R"("b")"))));
}

TEST_CASE_FIXTURE(turn_world, "C16: only request_once may use a key in its form") {
  const auto key = session::drawn_keys{1}.open(&name);
  for (const auto& sent : {key, other_spelling_of_key(key)})
    CHECK(
      is_refused(request("a", keyed(sent, 1, turn_cause::json_call)), call_refusal::invalid_key));
  CHECK(is<call_result::handled>(request("a", keyed(key))));
}

TEST_CASE_FIXTURE(turn_world, "C16: with too many saves waiting, only one-way messages run") {
  settings.full_save_bytes = settings.max_queued_bytes = 1;
  start();
  queue(false);
  save_all();
  turns->rows().set_alarm(now);
  for (const char* row : {"open", "queued", "next"})
    (void)call({}, [&] { return put_row(row), turn_result{}; });
  code = [this] { return append("wrong"), turn_result{}; };
  CHECK(is_refused(request("wrong"), call_refusal::backlogged));
  CHECK(deliver(answer_use::wanted).problem == "refused");
  CHECK_FALSE(turns->on_try_ended(tries.at(0).lane, session::delivery_reply{{blob{}}}));
  turns->settle();
  CHECK(turns->next_wake_ms() == 0);
  (void)request("a", {turn_cause::one_way_message});
  CHECK(value == "a");
}

// -- not yet --------------------------------------------------------------------------------------

TEST_CASE_FIXTURE(turn_world, "C21: a turn that says not yet leaves nothing, and needs no save") {
  (void)request("saved");
  save_all();
  const auto version = stored.version;
  const auto changes = turns->changes();
  const auto incoming = keyed("k");
  const auto outcome = call(incoming, [this] {
    append("undone");
    put_row("undone");
    CHECK_FALSE(turns->is_not_yet());
    CHECK_FALSE(turns->on_not_yet());
    CHECK(turns->is_not_yet());
    return turn_result{};
  });
  CHECK((is<call_result::not_yet>(outcome) && !outcome.held && !turns->is_not_yet()));
  save_all();
  CHECK((value == "saved" && stored.version == version && turns->changes() == changes));
  CHECK(turns->rows().table().all().empty());
  CHECK(undone == 0); // It is no failure, so nobody is warned.
  CHECK(is<call_result::handled>(request("!", incoming)));
}

TEST_CASE_FIXTURE(turn_world,
                  "C21: not yet keeps the unsaved changes, and does not wait for them") {
  (void)request("unsaved");
  const auto outcome = call({turn_cause::json_call}, [this] {
    append("undone");
    CHECK_FALSE(turns->on_not_yet());
    return turn_result{};
  });
  CHECK((is<call_result::not_yet>(outcome) && !outcome.held));
  save_all();
  CHECK(saved_value() == "unsaved");
}

TEST_CASE_FIXTURE(turn_world, "C21: not yet is refused if it would drop work, and names that") {
  std::string work;
  bool has_sent_request = false;
  std::function<void()> order = [] {};
  SUBCASE("a job") {
    work = "run_job";
    order = [this] { queue(true); };
  }
  SUBCASE("a durable message") {
    work = "send_durably";
    order = [this] { queue(false); };
  }
  SUBCASE("the withdrawal of a request") {
    work = "cancel_request";
    queue(false);
    order = [this] { REQUIRE(turns->rows().cancel("told", "") == 1); };
  }
  SUBCASE("the alarm") {
    work = "set_alarm";
    order = [this] { turns->rows().set_alarm(now + hour); };
  }
  SUBCASE("another time of the alarm") {
    work = "set_alarm";
    turns->rows().set_alarm(now + 2 * hour);
    order = [this] { turns->rows().set_alarm(now + hour); };
  }
  SUBCASE("a named alarm") {
    work = "set_alarm";
    order = [this] { REQUIRE(turns->rows().set_alarm({"due", "7", now + hour}).why.empty()); };
  }
  SUBCASE("an action") {
    work = "after_save";
    order = [this] { after_save(code); };
  }
  SUBCASE("a response") {
    work = ".then";
    has_sent_request = true;
  }
  (void)call({}, [&] {
    order();
    const auto refusal = turns->on_not_yet(has_sent_request);
    CHECK(refusal.value_or(problem{""}).text.find(work) != std::string::npos);
    CHECK_FALSE(turns->is_not_yet());
    return thrown;
  });
  CHECK(undone == 1);
}

TEST_CASE_FIXTURE(turn_world, "C21: not yet takes back edits, beside the work of earlier turns") {
  const auto set_alarms = [this](std::uint64_t due_ms) {
    turns->rows().set_alarm(due_ms);
    REQUIRE(turns->rows().set_alarm({"due", "7", due_ms}).why.empty());
  };
  (void)call({}, [&] {
    set_alarms(now + hour);
    queue(true);
    after_save(code);
    return turn_result{};
  });
  std::function<void()> edit = [] {};
  SUBCASE("it only reads") {}
  SUBCASE("it edits the value, a map and the tag") {
    edit = [this] {
      append("undone");
      put_row("undone");
      REQUIRE(turns->rows().set_tag("undone").why.empty());
    };
  }
  SUBCASE("it sets alarms to the times that they have") {
    edit = [&] { set_alarms(now + hour); };
  }
  SUBCASE("it cancels alarms") {
    edit = [&] { set_alarms(0); };
  }
  SUBCASE("it erases the state") {
    edit = [this] { turns->on_erase(); };
  }
  CHECK(is<call_result::not_yet>(call({}, [&] {
    edit();
    CHECK_FALSE(turns->on_not_yet());
    return turn_result{};
  })));
  CHECK(turns->rows().alarm_ms() == now + hour);
  CHECK(turns->rows().alarm_ms("due", "7") == now + hour);
}

TEST_CASE_FIXTURE(turn_world, "C21: a handler that throws after not yet has failed") {
  CHECK(is<turn_failure>(call({}, [this] { return (void)turns->on_not_yet(), thrown; })));
  CHECK(undone == 1);
}

TEST_CASE("C21: only a request or a JSON call to a transactional type can wait") {
  for (const auto cause : all_causes) {
    for (const bool is_transactional : {false, true}) {
      CAPTURE(cause);
      CAPTURE(is_transactional);
      turn_world w;
      w.settings.transactional = is_transactional;
      w.start();
      CHECK(w.turns->on_not_yet());
      w.prepare(cause);
      std::optional<bool> may_wait;
      w.code = [&] { return may_wait = !w.turns->on_not_yet(), turn_result{}; };
      w.take_turn(cause);
      CHECK(
        may_wait
        == (is_transactional && (cause == turn_cause::request || cause == turn_cause::json_call)));
    }
  }
}

TEST_CASE_FIXTURE(turn_world, "C21: an alarm is a change, and a turn that is undone is none") {
  prepare(turn_cause::alarm);
  const auto changes = turns->changes();
  (void)call({}, [this] { return append("undone"), thrown; });
  (void)call({}, code);
  CHECK(turns->changes() == changes);
  take_turn(turn_cause::alarm);
  CHECK(turns->changes() > changes);
}

TEST_CASE_FIXTURE(turn_world, "C21: an added key has a receipt only after a change, and briefly") {
  const session::incoming_call added{turn_cause::json_call,
                                     {{.text = "wait-1", .needed_for_ms = 5000}}};
  const auto version = stored.version;
  const auto read = call(added, code);
  save_all();
  CHECK((is<call_result::handled>(read) && !read.held && stored.version == version));

  CHECK(is<call_result::handled>(request("a", added)));
  save_all();
  start();
  now += 4999;
  CHECK(is<call_result::repeated>(request("b", added)));
  ++now;
  CHECK(is<call_result::handled>(request("c", added)));
  CHECK(value == "ac");
}

TEST_CASE_FIXTURE(turn_world, "C21: only a drawn key that has waited here outlasts its expiry") {
  const auto drawn = session::drawn_keys{1}.open(&name);
  const auto expired = [this](const std::string& key, bool has_waited) {
    return session::incoming_call{turn_cause::request,
                                  {{.text = key, .expires_ms = now, .has_waited = has_waited}}};
  };
  CHECK(is_refused(request("a", expired(drawn, false)), call_refusal::expired_key));
  // Another caller with this key may have run meanwhile, and its receipt be gone.
  CHECK(is_refused(request("b", expired("shared", true)), call_refusal::expired_key));
  CHECK(is<call_result::handled>(request("c", expired(drawn, true))));
  save_all();
  // The receipt has expired at once, but so has each later try.
  (void)request("d", expired(drawn, false));
  CHECK(value == "c");
}

// -- durable messages and jobs --------------------------------------------------------------------

TEST_CASE_FIXTURE(turn_world, "C16: a limit is told to a sender that listens, and others wait") {
  code = [this] { return append("undone"), too_full; };
  for (const auto use : {answer_use::unwanted, answer_use::unknown})
    CHECK(deliver(use).problem == "its receiver failed: no room");
  CHECK(deliver(answer_use::wanted).answers == std::vector{blob{"refused: no room"}});
  code = [] { return thrown; };
  CHECK(deliver(answer_use::wanted, "next").problem == "its receiver failed: a bug");

  // The refusal is final, or the message would count although its sender has made up for it.
  code = [this] { return append("late"), turn_result{}; };
  save_all();
  start();
  CHECK(deliver(answer_use::wanted).answers == std::vector{blob{"refused: no room"}});
  CHECK(value.empty());
}

TEST_CASE_FIXTURE(turn_world, "C16: a value that nobody has asked for blocks nothing") {
  code = [this] { return append("a"), turn_result{}; };
  CHECK(deliver(answer_use::unwanted, "1").answers == std::vector{blob{}});
  answer = {blob{"an error"}, true};
  CHECK(deliver(answer_use::unwanted, "2").answers == std::vector{blob{"an error"}});
  answer = {problem{"too large"}};
  CHECK(deliver(answer_use::unwanted, "3").answers == std::vector{blob{}});
  CHECK(deliver(answer_use::unknown, "4").answers.empty());
  CHECK(deliver(answer_use::wanted, "4").answers
        == std::vector{blob{"refused: its answer cannot be saved: too large"}});
  CHECK(value == "aaa");
}

TEST_CASE_FIXTURE(turn_world, "C16: a job does not run again because its answer has failed") {
  queue(true);
  save_all();
  REQUIRE(std::holds_alternative<session::outbox::job_try>(tries.at(0).what));
  CHECK(turns->awaits_results());
  code = [] { return thrown; };
  CHECK_FALSE(turns->on_try_ended(tries.at(0).lane, session::delivery_reply{{blob{}}}));
  now += 10;
  save_all();
  CHECK(std::holds_alternative<session::outbox::job_result_try>(tries.at(1).what));
  code = [] { return turn_result{}; };
  CHECK(turns->on_try_ended(tries.at(1).lane, session::delivery_reply{{blob{}}}));
  CHECK_FALSE(turns->awaits_results());
}

TEST_CASE_FIXTURE(turn_world, "C14: a clock that is set back does not prolong a lane's pause") {
  queue(false);
  save_all();
  now += 100 * hour;
  (void)turns->on_try_ended(tries.at(0).lane, problem{"no host"});
  now -= 100 * hour;
  save_all();
  CHECK(turns->next_wake_ms() == now + 10);
}

TEST_CASE_FIXTURE(turn_world, "C16: a turn at its limit may erase its key, unless requests wait") {
  bool has_request = false;
  SUBCASE("no request") {}
  SUBCASE("a request") {
    has_request = true;
    queue(false);
    save_all();
  }
  (void)call({}, [&] {
    auto& rows = turns->rows();
    turns->on_change();
    std::uint64_t row = 0;
    for (const std::size_t size : {100'000U, 1000U, 1U})
      while (rows.put(*session::name_of_row("m", row), blob{std::string(size, 'x')}).why.empty())
        ++row;
    // The limit does not refuse a tag.
    REQUIRE(rows.set_tag(std::string(60, 't')).why.empty());
    REQUIRE(rows.table().turn_bytes() > session::max_turn_bytes);
    CHECK(rows.check_erase().why.empty() == !has_request);
    return turn_result{};
  });
}

// -- promised replies -----------------------------------------------------------------------------

namespace {

struct played_reply final : promised_reply {
  void send(fate /*outcome*/) override {}
};

} // namespace

TEST_CASE("C4: a turn that is undone leaves the promised reply of the turn before it") {
  promised_replies promises;
  for (int turn = 0; turn < 2; ++turn) {
    promises.begin_turn();
    REQUIRE(promises.add(std::make_unique<played_reply>(), true).empty());
  }
  promises.undo_turn();
  const auto replies = promises.take();
  REQUIRE(replies.size() == 2);
  CHECK(replies[0].outcome == promised_reply::fate::stands);
  CHECK(replies[1].outcome == promised_reply::fate::undone);
}

TEST_CASE("C4: a delegate's reply after the end leaves at once, and stands only if all is saved") {
  for (const bool is_saved : {false, true}) {
    promised_replies promises;
    REQUIRE(promises.end(is_saved).empty());
    const auto replies = promises.add(std::make_unique<played_reply>(), false);
    REQUIRE(replies.size() == 1);
    CHECK(replies[0].outcome
          == (is_saved ? promised_reply::fate::stands : promised_reply::fate::unsaved));
  }
}

// -- schemas --------------------------------------------------------------------------------------

TEST_CASE_FIXTURE(turn_world, "C2: a row raises the schema of its cell, which never goes back") {
  (void)request("a");
  save_all();
  settings.schema = 2;
  start();
  put_row("new");
  turns->on_row_written();
  save_all();
  CHECK(stored.schema == 2);
  CHECK(session::schema_to_write(3, 2, stored) == 2);
  CHECK(session::schema_to_write(3, 1, stored) == 3);
  CHECK(session::schema_to_write(3, 1, {{}, 2}) == 1);
}

// -- alarms ---------------------------------------------------------------------------------------

namespace {

/// Each test runs for the single alarm, and for a named one.
struct alarm_world : turn_world {
  alarm_world() {
    SUBCASE("the single alarm") {}
    SUBCASE("a named alarm") {
      kind = "kind";
    }
  }
  void set_alarm(std::uint64_t due_ms) {
    if (kind.empty())
      turns->rows().set_alarm(due_ms);
    else
      REQUIRE(turns->rows().set_alarm({kind, "id", due_ms}).why.empty());
  }
  [[nodiscard]] std::uint64_t alarm_ms() {
    return kind.empty() ? turns->rows().alarm_ms() : turns->rows().alarm_ms(kind, "id");
  }
  /// Saves the alarm without running it, and begins the next instance.
  void start_with(
    std::uint64_t saved_ms, const std::function<void()>& function = [] {}) {
    const auto present = std::exchange(now, 1);
    start();
    set_alarm(saved_ms);
    save_all();
    now = present;
    start(function);
  }

  std::string kind;
};

} // namespace

TEST_CASE_FIXTURE(alarm_world, "C5: an alarm is unset by the save that has its change") {
  start_with(now + 10);
  CHECK(turns->next_wake_ms() == now + 10);
  CHECK(turns->instance().first_alarm_ms() == now + 10);
  code = [this] { return append(std::to_string(alarm_ms())), turn_result{}; };
  now += 9;
  save_all();
  CHECK(rung.empty());
  now += 41;
  save_all();
  CHECK((rung.size() == 1 && rung[0].kind == kind && rung[0].due_ms == now - 40));
  start();
  CHECK((value == "0" && alarm_ms() == 0 && turns->next_wake_ms() == 0));
}

TEST_CASE_FIXTURE(alarm_world,
                  "C5: the alarm of a start rings before the one that the function sets") {
  const auto started = [&](std::uint64_t saved_ms, std::uint64_t set_ms) {
    start_with(saved_ms, [&] { set_alarm(set_ms); });
    return alarm_ms();
  };
  CHECK(started(0, now + hour) == now + hour);
  CHECK(started(now + 5001, now + hour) == now + hour);
  CHECK(started(now + 5000, now + hour) == now + 5000); // The leader's clock is ahead.
  CHECK(started(now + 1000, now + 5) == now + 5);
  CHECK(started(now - 5, now) == now);
  CHECK(started(now - 5, 0) == 0);

  // The function's alarm follows, unless the handler sets or cancels it, and does not fail.
  const auto later_ms = now + hour;
  for (const auto set_ms : {later_ms, now + 2 * hour, std::uint64_t{0}}) {
    rung.clear();
    REQUIRE(started(now - 5, later_ms) == now - 5);
    code = [this] { return set_alarm(0), thrown; };
    save_all();
    now += 1000;
    code = [&] { return set_ms != later_ms ? set_alarm(set_ms) : void(), turn_result{}; };
    save_all();
    CHECK(rung.size() == 2);
    start();
    CHECK(alarm_ms() == set_ms);
  }
}

TEST_CASE_FIXTURE(turn_world, "C5: the single alarm is unset in its handler, also if one follows") {
  stored.alarm_ms = now;
  start([this] { turns->rows().set_alarm(now + hour); });
  code = [this] { return append(std::to_string(turns->rows().alarm_ms())), turn_result{}; };
  save_all();
  CHECK((value == "0" && stored.alarm_ms == now + hour));
}

TEST_CASE_FIXTURE(turn_world, "C13: a named alarm that the function has cancelled does not ring") {
  REQUIRE(turns->rows().set_alarm({"kind", "id", now + 1}).why.empty());
  save_all();
  start([this] {
    SUBCASE("by itself") {
      (void)turns->rows().set_alarm({"kind", "id", 0});
    }
    SUBCASE("with all else") {
      turns->on_erase();
    }
    (void)turns->rows().set_alarm({"kind", "id", now + hour});
  });
  CHECK(turns->next_wake_ms() == now + hour);
}

TEST_CASE_FIXTURE(turn_world, "C5: without a handler, the function may postpone the single alarm") {
  stored.alarm_ms = now;
  start([this] { turns->rows().set_alarm(now + hour); }, false);
  save_all();
  CHECK((rung.empty() && stored.alarm_ms == now + hour));
}

TEST_CASE_FIXTURE(alarm_world,
                  "C5: an alarm that fails stays set and is tried after a longer pause") {
  const auto due_ms = now;
  start_with(due_ms);
  code = [] { return thrown; };
  for (const std::uint64_t pause_ms : {1000U, 2000U, 4000U}) {
    save_all();
    CHECK(turns->next_wake_ms() == now + pause_ms);
    now += pause_ms - 1;
    save_all();
    ++now;
  }
  CHECK(rung.size() == 3);
  turns->close({}, 1s, true);
  save_all();
  CHECK(rung.size() == 3);
  start();
  CHECK(alarm_ms() == due_ms);
}

TEST_CASE_FIXTURE(alarm_world, "C5: a clock that is set back does not prolong an alarm's pause") {
  start_with(now);
  code = [] { return thrown; };
  now += 100 * hour;
  save_all();
  now -= 100 * hour;
  save_all();
  now += 500;
  save_all();
  CHECK(turns->next_wake_ms() == now + 500);
}

TEST_CASE_FIXTURE(alarm_world, "C5: an alarm whose save is refused pauses in the next instance") {
  start_with(now);
  code = [this] { return append("larger"), turn_result{}; };
  const auto refuse = [this](errc why) {
    turns->settle();
    REQUIRE(open_save);
    turns->on_save_failed(why, "");
    start();
  };
  refuse(errc::ownership_lost);
  CHECK((refused == errc::outcome_unknown && turns->next_wake_ms() == now));
  for (const std::uint64_t pause_ms : {1000U, 2000U, 4000U}) {
    refuse(errc::full);
    CHECK((refused == errc::full && turns->next_wake_ms() == now + pause_ms));
    // The refusal of a request neither ends the pause nor makes it longer.
    (void)request("larger");
    refuse(errc::full);
    CHECK(turns->next_wake_ms() == now + pause_ms);
    now += pause_ms;
  }
  save_all();
  set_alarm(now);
  refuse(errc::invalid);
  set_alarm(now);
  turns->settle();
  CHECK(turns->next_wake_ms() == now + 1000);
}

TEST_CASE_FIXTURE(alarm_world, "C5: messages come between the steps of an alarm that sets itself") {
  start_with(now);
  code = [this] { return set_alarm(now - rung.size()), turn_result{}; };
  turns->settle();
  CHECK(rung.size() == 1);
  CHECK(turns->next_wake_ms() <= now);
}

// -- the end --------------------------------------------------------------------------------------

TEST_CASE_FIXTURE(turn_world, "C3: an instance exits only after its last save, and takes no call") {
  (void)request("a");
  CHECK_FALSE(turns->may_exit({}));
  turns->close({}, 1s, false);
  CHECK(is_refused(request("b"), call_refusal::closing));
  CHECK(deliver(answer_use::wanted).problem == "refused");
  turns->settle();
  CHECK_FALSE(turns->may_exit({}));
  save_all();
  CHECK((turns->may_exit({}) && saved_value() == "a"));
}

TEST_CASE_FIXTURE(turn_world, "C3: an instance saves the rows of its last action before it exits") {
  (void)call({}, [this] {
    append("");
    after_save([this] { return put_row("last"), turn_result{}; });
    return turn_result{};
  });
  turns->close({}, 1s, false);
  turns->settle();
  REQUIRE((actions.empty() && !open_save));
  CHECK((turns->wants_settle() && !turns->may_exit({})));
}

TEST_CASE_FIXTURE(turn_world,
                  "C3: an instance that is asked to end waits a while for its replies") {
  const time_point begin{1s};
  open_request = true;
  turns->close(begin, 1s, true);
  CHECK_FALSE(turns->may_exit(begin + 999ms));
  CHECK(turns->may_exit(begin + 1s));
  start();
  turns->close(begin, 1s, false);
  CHECK(turns->may_exit(begin));
}

TEST_CASE_FIXTURE(turn_world, "C3: an instance that closes sends its messages, and begins no job") {
  queue(false);
  queue(true);
  turns->close({}, 1s, true);
  save_all();
  REQUIRE(tries.size() == 1);
  CHECK(std::holds_alternative<session::outbox::message_try>(tries[0].what));
  CHECK_FALSE(turns->may_exit(time_point{199ms}));
  CHECK(turns->may_exit(time_point{200ms}));
}

} // namespace turn_runner_test
