// When `paxtor run` ends.

#include "tools/cli/init_rule.hpp"

#include <chrono>

#include <doctest/doctest.h>

namespace init_rule_test {

using namespace std::chrono_literals;
using paxtor::tools::init_rule;
using paxtor::tools::init_step;
using paxtor::tools::init_view;
using paxtor::tools::max_report_wait;

namespace {

constexpr init_rule::time_point start{};
constexpr init_view running{.program_runs = true, .has_children = true};
constexpr init_view draining{.nodes_run = true, .has_children = true};
constexpr init_view orphans{.has_children = true};
constexpr init_view nothing{};

} // namespace

TEST_CASE("init: it waits for its program without a bound, also after SIGTERM") {
  init_rule rule;
  CHECK(rule.next(running, start) == init_step::wait);
  rule.on_sigterm();
  CHECK(rule.next(running, start + 1000h) == init_step::wait);
  CHECK(rule.next(nothing, start + 1000h) == init_step::end);
}

TEST_CASE("init: it ends with its last guardian") {
  init_rule rule;
  CHECK(rule.next(orphans, start) == init_step::kill_rest);
  CHECK(rule.next(orphans, start + 1ms) == init_step::kill_rest);
  CHECK(rule.next(nothing, start + 2ms) == init_step::end);
}

TEST_CASE("init: the wait for guardians counts from the end of the program") {
  init_rule rule;
  CHECK(rule.next(running, start) == init_step::wait);
  const auto ended = start + 1h;
  CHECK(rule.next(orphans, ended) == init_step::kill_rest);
  CHECK(rule.next(orphans, ended + max_report_wait - 1ns) == init_step::kill_rest);
  CHECK(rule.next(orphans, ended + max_report_wait) == init_step::give_up);
  CHECK(rule.next(nothing, ended + max_report_wait) == init_step::end);
}

TEST_CASE("init: a process that it may not kill does not hold it up") {
  init_rule rule;
  CHECK(rule.next(orphans, start) == init_step::kill_rest);
  CHECK(rule.next({.has_children = true, .only_unkillable = true}, start) == init_step::end);
}

TEST_CASE("init: after SIGTERM, nodes are told once, and their guardians get the whole wait") {
  init_rule rule;
  rule.on_sigterm();
  CHECK(rule.next(orphans, start) == init_step::stop_nodes);
  rule.on_sigterm();
  const auto drained = start + 1h;
  CHECK(rule.next(draining, drained) == init_step::wait);
  CHECK(rule.next(orphans, drained) == init_step::kill_rest);
  CHECK(rule.next(orphans, drained + max_report_wait - 1ns) == init_step::kill_rest);
  CHECK(rule.next(orphans, drained + max_report_wait) == init_step::give_up);
}

TEST_CASE("init: a late SIGTERM neither shortens nor extends the wait for guardians") {
  init_rule rule;
  CHECK(rule.next(orphans, start) == init_step::kill_rest);
  rule.on_sigterm();
  CHECK(rule.next(orphans, start + 1s) == init_step::kill_rest);
  CHECK(rule.next(orphans, start + max_report_wait) == init_step::give_up);
}

} // namespace init_rule_test
