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

} // namespace once_caller_test
