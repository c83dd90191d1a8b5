// session::once_caller alone: the test plays the replies to its tries.

#include "libpaxtor/session/durable/once_caller.hpp"

#include <chrono>
#include <initializer_list>
#include <variant>

#include <doctest/doctest.h>

namespace once_caller_test {

using namespace paxtor;
using namespace std::chrono_literals;
using session::once_caller;

namespace {

constexpr time_point start{1h};
constexpr time_point deadline = start + 10s;

/// The step after the last of these replies. All earlier ones must lead to another try.
once_caller::step after(std::initializer_list<errc> replies, time_point last_at = start) {
  once_caller caller{deadline};
  for (const auto* code = replies.begin(); code + 1 != replies.end(); ++code)
    REQUIRE(std::holds_alternative<once_caller::retry>(caller.on_reply(start, *code, true)));
  return caller.on_reply(last_at, *(replies.end() - 1), true);
}

bool retries(const once_caller::step& step) {
  return std::holds_alternative<once_caller::retry>(step);
}

bool passes_reply(const once_caller::step& step) {
  return std::holds_alternative<once_caller::pass_reply>(step);
}

bool reports_unknown(const once_caller::step& step) {
  return std::holds_alternative<once_caller::report_unknown>(step);
}

bool reports_timeout(const once_caller::step& step) {
  return std::holds_alternative<once_caller::report_timeout>(step);
}

/// Its handler has said "not yet" at `start`, so the singleton ends its wait 0.5 s early.
once_caller waiting_caller() {
  once_caller caller{deadline};
  REQUIRE(retries(caller.on_not_yet(start, true)));
  return caller;
}

} // namespace

TEST_CASE("C6: a request is sent again only after an error that a fail-over explains") {
  for (const auto code : {errc::not_delivered, errc::outcome_unknown})
    CHECK(retries(after({code})));
  for (const auto code : {errc::no_host, errc::start_failed, errc::overloaded}) {
    CHECK(passes_reply(after({code})));
    CHECK(retries(after({errc::not_delivered, code})));
  }
  for (const auto code : {errc::none, errc::full, errc::invalid, errc::timed_out})
    CHECK(passes_reply(after({errc::not_delivered, code})));
}

TEST_CASE("C6: the pause between tries doubles, and tries end with the deadline or the caller") {
  once_caller caller{deadline};
  for (const auto pause : {1ms, 2ms, 4ms, 8ms, 16ms, 32ms, 64ms, 128ms, 256ms, 500ms, 500ms})
    CHECK(std::get<once_caller::retry>(caller.on_reply(start, errc::not_delivered, true)).pause
          == pause);
  CHECK(retries(caller.on_reply(deadline - 1s - 1us, errc::not_delivered, true)));
  CHECK(passes_reply(caller.on_reply(deadline - 1s, errc::not_delivered, true)));
  CHECK(passes_reply(once_caller{deadline}.on_reply(start, errc::not_delivered, false)));
}

TEST_CASE("C6: after a try that may have run, only the singleton says that nothing ran") {
  for (const auto code : {errc::not_delivered, errc::no_host, errc::timed_out, errc::invalid}) {
    CHECK(reports_unknown(after({errc::outcome_unknown, errc::not_delivered, code}, deadline)));
    CHECK(passes_reply(after({errc::not_delivered, code}, deadline)));
  }
  for (const auto code : {errc::none, errc::full, errc::outcome_unknown})
    CHECK(passes_reply(after({errc::outcome_unknown, code}, deadline)));
}

TEST_CASE("C6: a first try waits for room for its key") {
  CHECK(retries(once_caller{deadline}.on_no_room(start, true)));
  CHECK(passes_reply(once_caller{deadline}.on_no_room(start, false)));
  CHECK(passes_reply(once_caller{deadline}.on_no_room(deadline, true)));
}

TEST_CASE("C6: a copy may exist after any try with an unknown outcome") {
  once_caller caller{deadline};
  REQUIRE(retries(caller.on_reply(start, errc::not_delivered, true)));
  CHECK_FALSE(caller.copy_may_exist());
  SUBCASE("the last try") {
    REQUIRE(passes_reply(caller.on_reply(deadline, errc::outcome_unknown, true)));
  }
  SUBCASE("an earlier try") {
    REQUIRE(retries(caller.on_reply(start, errc::outcome_unknown, true)));
    REQUIRE(passes_reply(caller.on_reply(start, errc::none, true)));
  }
  CHECK(caller.copy_may_exist());
}

// -- calls that wait ------------------------------------------------------------------------------

TEST_CASE("C21: a wait ends a tenth of its time early, and half a second at most") {
  CHECK(session::end_of_wait(start, start + 1s) == start + 900ms);
  CHECK(session::end_of_wait(start, start + 5s) == start + 4500ms);
  CHECK(session::end_of_wait(start, start + 60s) == start + 59500ms);
  CHECK(session::end_of_wait(start, start) == start);
  // Its caller has hung up before the wait began.
  CHECK(session::end_of_wait(start, start - 1s) == start - 1s);
}

TEST_CASE("C21: after not yet, the next try leaves at once, and the pauses begin anew") {
  once_caller caller{deadline};
  for (int tries = 0; tries < 5; ++tries)
    REQUIRE(retries(caller.on_reply(start, errc::not_delivered, true)));
  CHECK_FALSE(caller.waits_since());
  CHECK(std::get<once_caller::retry>(caller.on_not_yet(start + 1s, true)).pause == 0ms);
  CHECK(caller.waits_since() == start + 1s);
  CHECK(std::get<once_caller::retry>(caller.on_reply(start + 2s, errc::not_delivered, true)).pause
        == 1ms);
  // A try that has lost its terms on the way must not be repeated in a loop.
  CHECK(std::get<once_caller::retry>(caller.on_not_yet(start + 3s, true)).pause == 2ms);
  CHECK(caller.waits_since() == start + 1s);
  CHECK_FALSE(caller.copy_may_exist());
}

TEST_CASE("C21: not yet is a timeout if no time is left, unless an earlier try may have run") {
  CHECK(reports_timeout(once_caller{deadline}.on_not_yet(deadline, true)));
  CHECK(reports_timeout(once_caller{deadline}.on_not_yet(start, false)));
  // That answer has not passed the gate, so it may come from an instance that was replaced.
  once_caller caller{deadline};
  REQUIRE(retries(caller.on_reply(start, errc::outcome_unknown, true)));
  CHECK(reports_unknown(caller.on_not_yet(deadline, true)));
}

TEST_CASE("C21: a waiting call outlasts a fail-over, but no other error") {
  for (const auto code : {errc::not_delivered, errc::outcome_unknown, errc::no_host,
                          errc::start_failed, errc::overloaded})
    CHECK(retries(waiting_caller().on_reply(start, code, true)));
  for (const auto code : {errc::none, errc::full, errc::invalid})
    CHECK(passes_reply(waiting_caller().on_reply(start, code, true)));
}

TEST_CASE("C21: a move at the end of a wait is a timeout, unless a try may have run") {
  const auto end = session::end_of_wait(start, deadline);
  CHECK(retries(waiting_caller().on_reply(end - 2ms - 1us, errc::not_delivered, true)));
  for (const auto code : {errc::not_delivered, errc::overloaded}) {
    CHECK(reports_timeout(waiting_caller().on_reply(end - 2ms, code, true)));
    auto caller = waiting_caller();
    REQUIRE(retries(caller.on_reply(start, errc::outcome_unknown, true)));
    CHECK(reports_unknown(caller.on_reply(end, code, true)));
  }
  for (const auto code : {errc::no_host, errc::outcome_unknown})
    CHECK(passes_reply(waiting_caller().on_reply(end, code, true)));
}

TEST_CASE("C21: the singleton's end of a wait is final, and covers the earlier tries") {
  for (const auto code : {errc::timed_out, errc::overloaded}) {
    auto caller = waiting_caller();
    REQUIRE(retries(caller.on_reply(start, errc::outcome_unknown, true)));
    CHECK(passes_reply(caller.on_wait_ended(start, code, true)));
  }
  // This call has never waited, so the error is of another singleton, and says nothing about it.
  once_caller caller{deadline};
  REQUIRE(retries(caller.on_reply(start, errc::outcome_unknown, true)));
  CHECK(reports_unknown(caller.on_wait_ended(start, errc::timed_out, true)));
}

TEST_CASE("C21: after a hang-up, no further try leaves") {
  auto caller = waiting_caller();
  caller.end_wait(start + 1s);
  caller.end_wait(start + 2s);
  CHECK(caller.deadline() == start + 1s);
  CHECK(reports_timeout(caller.on_reply(start + 1s, errc::not_delivered, true)));
}

} // namespace once_caller_test
