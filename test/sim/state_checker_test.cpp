// The checker against histories that are made up, so that each breaks one rule.

#include <cstdint>
#include <string>

#include <doctest/doctest.h>

#include "test/sim/state_checker.hpp"

namespace state_checker_test {

using namespace paxtor;
using namespace paxtor::sim;

namespace {

struct history {
  state_checker checker;
  state_checker::place where{cluster_id{1}, {state_kind::singleton, term::from_canonical("1")}};
  std::uint64_t at = 0;

  turn_id run(const state_checker::turn& change) { return checker.ran(where.key, change); }

  verdict save(turn_id state, std::uint64_t alarm_ms = 0) {
    return checker.saved(where.cluster,
                         {paxtor::index{++at}, where.key, value_of_turn(state, 3), alarm_ms});
  }

  verdict save_empty(bool by_operator) {
    return checker.saved(where.cluster,
                         {paxtor::index{++at}, where.key, {}, 0, by_operator, token{1}});
  }
};

std::string rule(const verdict& found) {
  return found ? found->rule : "fine";
}

} // namespace

TEST_CASE("state checker: each save and each life continues the last save") {
  history log;
  const auto first = log.run({0});
  const auto second = log.run({first});
  CHECK(rule(log.checker.ends_in_order(log.where, second)) == "state is kept");
  CHECK_FALSE(log.save(second));
  CHECK_FALSE(log.checker.ends_in_order(log.where, second));
  CHECK_FALSE(log.checker.begins(log.where, second));
  CHECK(rule(log.checker.begins(log.where, first)) == "state is kept");
  CHECK(rule(log.checker.begins(log.where, 0)) == "state is kept");
  CHECK(rule(log.save(first)) == "state is kept");
  CHECK(rule(log.save(log.run({first}))) == "state is kept");
  CHECK(rule(log.save(log.run({0}))) == "state is kept");
  CHECK_FALSE(log.checker.begins({cluster_id{2}, log.where.key}, 0));
}

TEST_CASE("state checker: an answer is saved, and not older than its request") {
  history log;
  const auto early = log.checker.now();
  const auto first = log.run({0});
  const auto second = log.run({first});
  CHECK_FALSE(log.checker.answered(log.where, 0, early));
  CHECK(rule(log.checker.answered(log.where, first, early)) == "linearizable state");
  CHECK_FALSE(log.save(second));
  const auto late = log.checker.now();
  CHECK_FALSE(log.checker.answered(log.where, second, late));
  for (const auto old : {turn_id{0}, first}) {
    CHECK_FALSE(log.checker.answered(log.where, old, early));
    CHECK(rule(log.checker.answered(log.where, old, late)) == "linearizable state");
  }
}

TEST_CASE("state checker: what is refused is never saved") {
  history log;
  const auto first = log.run({0});
  SUBCASE("later") {
    CHECK_FALSE(log.checker.refused(log.where, first));
    CHECK(rule(log.save(log.run({first}))) == "linearizable state");
  }
  SUBCASE("earlier") {
    CHECK_FALSE(log.save(first));
    CHECK(rule(log.checker.refused(log.where, first)) == "linearizable state");
  }
}

TEST_CASE("state checker: after an erase the state is empty") {
  history log;
  const auto first = log.run({0});
  CHECK_FALSE(log.save(first));
  SUBCASE("by an operator") {
    CHECK_FALSE(log.save_empty(true));
  }
  SUBCASE("by the singleton") {
    log.checker.saves(log.where.key, token{1}, first);
    CHECK(rule(log.save_empty(false)) == "state is kept");
    log.checker.saves(log.where.key, token{1}, log.run({first, 0, true}));
    CHECK_FALSE(log.save_empty(false));
  }
  CHECK_FALSE(log.checker.begins(log.where, 0));
  CHECK_FALSE(log.checker.answered(log.where, 0, log.checker.now()));
  CHECK(log.checker.answered(log.where, first, log.checker.now()));
  CHECK(log.save(log.run({first})));
  CHECK_FALSE(log.save(log.run({0})));
}

TEST_CASE("state checker: a key counts once while it is remembered") {
  history log;
  const auto first = log.run({0, 0, false, "k", 100});
  CHECK(rule(log.checker.repeated(log.where, first, "k")) == "linearizable state");
  CHECK_FALSE(log.save(first));
  CHECK_FALSE(log.checker.repeated(log.where, first, "k"));
  CHECK(rule(log.checker.repeated(log.where, first, "other")) == "counts once");
  log.checker.read(first, "reader");
  CHECK_FALSE(log.checker.repeated(log.where, first, "reader"));
  CHECK(rule(log.checker.repeated(log.where, first, "other")) == "counts once");
  log.checker.read_clock(log.where.key, 99);
  SUBCASE("too early") {
    const auto second = log.run({first, 0, false, "k", 200});
    log.checker.read_clock(log.where.key, 100);
    CHECK(rule(log.save(second)) == "counts once");
  }
  SUBCASE("forgotten") {
    log.checker.read_clock(log.where.key, 100);
    CHECK_FALSE(log.save(log.run({first, 0, false, "k", 200})));
  }
}

TEST_CASE("state checker: a key does not count if its caller is told that it has not run") {
  history log;
  const auto turn = log.run({0, 0, false, "k", 100});
  SUBCASE("saved before") {
    CHECK_FALSE(log.save(turn));
    CHECK_FALSE(log.checker.told_not_run(log.where, "other"));
    CHECK(rule(log.checker.told_not_run(log.where, "k")) == "counts once");
  }
  SUBCASE("saved afterwards") {
    CHECK_FALSE(log.checker.told_not_run(log.where, "k"));
    CHECK(rule(log.save(turn)) == "counts once");
  }
}

TEST_CASE("state checker: an alarm rings once, not early, and is saved with its turn") {
  history log;
  const auto set = log.run({0, 100});
  CHECK_FALSE(log.save(set, 100));
  CHECK(rule(log.checker.rings(log.where.key, set, 100, 99)) == "alarms");
  CHECK_FALSE(log.checker.rings(log.where.key, set, 100, 100));
  const auto rung = log.run({set});
  CHECK(rule(log.checker.rings(log.where.key, rung, 100, 100)) == "alarms");
  CHECK(rule(log.save(rung, 100)) == "alarms");
}

} // namespace state_checker_test
