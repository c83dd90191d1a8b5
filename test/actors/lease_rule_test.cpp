#include "net/guardian/lease_rule.hpp"

#include <chrono>

#include <doctest/doctest.h>

namespace lease_rule_test {

using namespace std::chrono_literals;
using paxtor::guardian::lease_rule;

namespace {

constexpr auto margin = 400ms;
constexpr auto lease_end = 10s;

lease_rule::sight holder_at(lease_rule::duration now) {
  return {.now = now, .lease_end = lease_end, .margin = margin, .has_owners = true};
}

} // namespace

TEST_CASE("F10: a guardian begins to kill a quarter of the margin before the lease ends") {
  // Its timers may be 25 % slow.
  lease_rule rule;
  lease_rule::duration now = 7s;
  for (auto found = rule.judge(holder_at(now)); !found.is_due; found = rule.judge(holder_at(now))) {
    REQUIRE(found.next_look_in > 0ns);
    now += found.next_look_in * 5 / 4;
  }
  CHECK(now >= lease_end - margin / 4);
  CHECK(now < lease_end - margin / 4 + 1ms);
}

TEST_CASE("F10: a ward that runs is killed once its watchdog has had its time") {
  lease_rule rule;
  CHECK_FALSE(rule.judge(holder_at(lease_end - 1ms)).is_overdue);
  // The guardian was frozen together with the watchdog.
  constexpr auto thaw = lease_end + 1h;
  CHECK(rule.judge(holder_at(thaw)).is_due);
  CHECK_FALSE(rule.judge(holder_at(thaw + lease_rule::watchdog_patience - 1ms)).is_overdue);
  const auto last = rule.judge(holder_at(thaw + lease_rule::watchdog_patience));
  CHECK(last.is_overdue);
  CHECK(last.next_look_in > 0ns);
  CHECK(last.next_look_in < margin / 4);

  auto renewed = holder_at(2h);
  renewed.lease_end = 2h + 1s;
  CHECK_FALSE(rule.judge(renewed).is_due);
  renewed.now = 3h;
  CHECK_FALSE(rule.judge(renewed).is_overdue);
}

TEST_CASE("F10: a ward without owners or without a lease is spared, and looked at in time") {
  auto seen = holder_at(lease_end + 1h);
  SUBCASE("no owners") {
    seen.has_owners = false;
  }
  SUBCASE("no lease") {
    seen.lease_end = {};
  }
  lease_rule rule;
  for (int look = 0; look < 2; ++look, seen.now += 1s) {
    const auto found = rule.judge(seen);
    CHECK_FALSE(found.is_due);
    CHECK_FALSE(found.is_overdue);
    CHECK(found.next_look_in > margin / 4);
    CHECK(found.next_look_in * 5 / 4 <= margin - margin / 4);
  }
  CHECK_FALSE(rule.judge(holder_at(seen.now)).is_overdue);
}

} // namespace lease_rule_test
