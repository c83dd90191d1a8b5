// session::hand_over alone: each cell of its table, and how a check finds work.

#include "libpaxtor/session/singleton/hand_over.hpp"

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <doctest/doctest.h>

namespace hand_over_table_test {

using namespace paxtor;
using namespace std::chrono_literals;
using session::hand_over;
using session::hand_over_kind;
using session::hand_over_obstacle;
using session::instance_reading;
using session::stall_cause;
using session::work_left;
using reaction = session::hand_over_rule::reaction;
namespace work_kind = session::work_kind;

namespace {

constexpr std::array all_kinds{hand_over_kind::order, hand_over_kind::passivation,
                               hand_over_kind::offer};

hand_over::origin origin_of(hand_over_kind kind) {
  switch (kind) {
    case hand_over_kind::order:
      break;
    case hand_over_kind::passivation:
      return {.reason = stop_reason::idle};
    case hand_over_kind::offer:
      return {.reason = stop_reason::move, .offer = paxtor::index{20}};
  }
  return {.reason = stop_reason::move};
}

/// What a hand-over has done at an obstacle, and when. `wait`: nothing, for an hour.
struct outcome {
  reaction then;
  duration after{};
};

/// Plays the host of one singleton, whose hand-over has just begun.
struct trial {
  const time_point began{1h};
  time_point now = began;
  session::hand_over_limits limits{5s, 30s, 9s};
  hand_over subject;
  hand_over::decision last;
  /// Of the obstacle `stall`. None: it is a backlog that gets shorter.
  std::optional<stall_cause> cause = stall_cause::await;

  /// What `survey_until_change` finds while anything is open.
  session::work_kinds open_work = work_kind::own_requests;

  explicit trial(hand_over_kind kind) : last(subject.begin(now, limits, origin_of(kind))) {}

  std::uint32_t release() {
    last = subject.on_released(now, 1);
    return std::get<hand_over::check_work>(last).round;
  }

  void check(work_left work, std::uint32_t round = 0) {
    last = subject.on_checked(now, limits, work, round, false);
  }

  hand_over::finding read(const instance_reading& reading = {}, std::uint32_t round = 0) {
    return subject.on_read(now, round, reading);
  }

  hand_over::finding surveyed(session::work_kinds found, const instance_reading& reading = {},
                              std::uint64_t awaited_replies = 0) {
    return subject.on_surveyed(now, {true, 1, found, awaited_replies}, reading);
  }

  /// Answers each check with a whole survey, until the step ends. `awaited`: how many requests the
  /// instance has open after so many seconds. Returns the time since the beginning.
  duration survey_until_change(const std::function<std::int64_t(std::int64_t)>& awaited) {
    while (now - began < 1h) {
      if (const auto* asked = std::get_if<hand_over::check_work>(&last)) {
        const auto begun = read({}, asked->round);
        check(begun.work, begun.round);
        if (!std::holds_alternative<hand_over::keep_waiting>(last))
          break;
        const auto open = awaited(std::chrono::floor<std::chrono::seconds>(now - began).count());
        const auto found = surveyed(open > 0 ? open_work : 0, {}, static_cast<std::uint64_t>(open));
        check(found.work, found.round);
      }
      if (!std::holds_alternative<hand_over::keep_waiting>(last))
        break;
      now = wake_of_last();
      last = subject.on_timer(now, limits, {});
    }
    return now - began;
  }

  /// Answers each decision as if the obstacle stayed for ever.
  outcome meet(hand_over_obstacle obstacle) {
    std::vector<hand_over::awaited_peer> peers;
    if (obstacle == hand_over_obstacle::silent_peer)
      peers.push_back({session::peer_id{1}, began});
    else
      release();
    const bool ignores_exit = obstacle == hand_over_obstacle::ignored_exit;
    while (now - began < 1h) {
      if (const auto* asked = std::get_if<hand_over::check_work>(&last)) {
        check(work_at(obstacle), asked->round);
      } else if (const auto then = reaction_of_last(ignores_exit)) {
        return {*then, now - began};
      } else {
        const auto wake_at = wake_of_last();
        if (obstacle == hand_over_obstacle::stall && cause && stalls_before(wake_at))
          continue;
        now = wake_at;
        last = subject.on_timer(now, limits, peers);
      }
    }
    return {reaction::wait};
  }

private:
  static work_left work_at(hand_over_obstacle obstacle) {
    if (obstacle == hand_over_obstacle::ignored_exit)
      return work_left::none;
    return obstacle == hand_over_obstacle::work_left ? work_left::waiting : work_left::backlog;
  }

  [[nodiscard]] std::optional<reaction> reaction_of_last(bool ignores_exit) const {
    if (std::holds_alternative<hand_over::call_off>(last))
      return reaction::call_off;
    if (std::holds_alternative<hand_over::kill_instance>(last))
      return reaction::kill;
    if (std::holds_alternative<hand_over::give_up_peers>(last)
        || (std::holds_alternative<hand_over::send_exit>(last) && !ignores_exit))
      return reaction::go_on;
    return std::nullopt;
  }

  [[nodiscard]] time_point wake_of_last() const {
    if (const auto* closed = std::get_if<hand_over::close_handles>(&last))
      return closed->wake_at;
    if (const auto* sent = std::get_if<hand_over::send_exit>(&last))
      return sent->wake_at.value_or(time_point::max());
    return std::get<hand_over::keep_waiting>(last).wake_at;
  }

  /// Reports the stall at each full second, as the host does. True: that has led to a decision.
  bool stalls_before(time_point end) {
    for (auto next = began + std::chrono::floor<std::chrono::seconds>(now - began) + 1s;
         next <= end; next += 1s) {
      now = next;
      last = subject.on_stalled(now, limits, began, *cause);
      if (!std::holds_alternative<hand_over::no_change>(last))
        return true;
    }
    return false;
  }
};

/// `expected` has the order of `all_kinds`.
void check_row(hand_over_obstacle obstacle, const std::array<outcome, 3>& expected,
               std::optional<duration> grace = std::nullopt,
               std::optional<stall_cause> cause = stall_cause::await) {
  for (std::size_t column = 0; column < all_kinds.size(); ++column) {
    CAPTURE(column);
    trial host{all_kinds.at(column)};
    CHECK((host.subject.kind() == all_kinds.at(column)));
    host.cause = cause;
    if (grace)
      host.limits.on_leaving(host.now, *grace);
    const auto found = host.meet(obstacle);
    CHECK((found.then == expected.at(column).then));
    CHECK(found.after.count() == expected.at(column).after.count());
    CHECK(host.subject.is_under_way() == (found.then != reaction::call_off));
  }
}

} // namespace

TEST_CASE("hand-over table: a silent peer") {
  using enum reaction;
  check_row(hand_over_obstacle::silent_peer, {{{go_on, 5s}, {wait}, {call_off, 2500ms}}});
}

TEST_CASE("hand-over table: a backlog") {
  using enum reaction;
  check_row(hand_over_obstacle::stall, {{{wait}, {wait}, {wait}}}, {}, std::nullopt);
}

TEST_CASE("hand-over table: a stall") {
  using enum reaction;
  const auto stall = hand_over_obstacle::stall;
  check_row(stall, {{{kill, 30s}, {kill, 30s}, {call_off, 30s}}}, {}, stall_cause::await);
  check_row(stall, {{{go_on, 30s}, {go_on, 30s}, {call_off, 30s}}}, {}, stall_cause::child);
  check_row(stall, {{{wait}, {wait}, {call_off, 30s}}}, {}, stall_cause::handler);
}

TEST_CASE("hand-over table: work left") {
  using enum reaction;
  check_row(hand_over_obstacle::work_left, {{{go_on, 30s}, {go_on, 30s}, {call_off, 2500ms}}});
}

TEST_CASE("hand-over table: an ignored exit message") {
  using enum reaction;
  // The host finds at its first check that the instance has got to the message.
  check_row(hand_over_obstacle::ignored_exit,
            {{{kill, 32500ms}, {kill, 32500ms}, {call_off, 32500ms}}});
}

TEST_CASE("hand-over table: a leave cuts the waits short, unless it is still an offer") {
  using enum reaction;
  check_row(hand_over_obstacle::silent_peer, {{{go_on, 5s}, {go_on, 8s}, {call_off, 2500ms}}}, 10s);
  check_row(hand_over_obstacle::stall, {{{go_on, 7s}, {go_on, 7s}, {wait}}}, 8s, std::nullopt);
  check_row(hand_over_obstacle::work_left, {{{go_on, 6s}, {go_on, 6s}, {call_off, 2500ms}}}, 8s);
}

TEST_CASE("hand-over: an order gives an offer the column of that order, and its whole time") {
  trial host{hand_over_kind::offer};
  host.release();
  host.check(work_left::waiting);
  host.now += 1h;
  (void)host.subject.begin(host.now, host.limits, origin_of(hand_over_kind::order));
  CHECK((host.subject.kind() == hand_over_kind::order));
  host.check(work_left::waiting);
  host.now += 29s;
  host.check(work_left::waiting);
  CHECK(host.subject.is_answering());
  host.now += 1s;
  host.check(work_left::waiting);
  CHECK(std::get<hand_over::send_exit>(host.last).has_work_left);
}

TEST_CASE("hand-over: an ignored exit message declines offers only until the next instance") {
  trial host{hand_over_kind::offer};
  REQUIRE((host.meet(hand_over_obstacle::ignored_exit).then == reaction::call_off));
  CHECK_FALSE(host.subject.reason_to_decline(host.limits, true, false, {}).empty());
  host.subject.on_spawned();
  CHECK(host.subject.reason_to_decline(host.limits, true, false, {}).empty());
}

TEST_CASE("hand-over: a renewed lease brings back the shortest grace period") {
  trial host{hand_over_kind::order};
  host.limits.on_leaving(host.now, 1min);
  host.limits.on_lease(host.now, 3s);
  REQUIRE((host.limits.leave().kill_at == host.now + 3s));
  host.limits.on_leaving(host.now, 2s);
  host.limits.on_lease(host.now, 9s);
  CHECK((host.limits.leave().kill_at == host.now + 2s));
}

TEST_CASE("hand-over: it waits while open requests become fewer, and not for a poller") {
  trial host{hand_over_kind::order};
  host.release();
  SUBCASE("one reply in 20 s") {
    CHECK(host.survey_until_change([](auto time) { return 10 - time / 20; }) >= 200s);
    CHECK_FALSE(std::get<hand_over::send_exit>(host.last).has_work_left);
  }
  SUBCASE("their number goes up and down") {
    CHECK(host.survey_until_change([](auto time) { return 1 + time % 3; }) == 30s);
    CHECK(std::get<hand_over::send_exit>(host.last).has_work_left);
  }
}

TEST_CASE("hand-over: an instance that finishes its work behind its exit message is not killed") {
  trial host{hand_over_kind::order};
  host.release();
  host.check(work_left::none);
  host.last = host.subject.on_timer(host.now, host.limits, {});
  const auto time = host.survey_until_change([](auto at) { return at < 200 ? 10 - at / 20 : 0; });
  CHECK(time == 230s);
  CHECK(std::holds_alternative<hand_over::kill_instance>(host.last));
}

TEST_CASE("hand-over: behind the exit message, it waits for a child's backlog until that stalls") {
  trial host{hand_over_kind::order};
  host.release();
  host.check(work_left::none);
  const instance_reading reading{
    .quits_when_ready = true, .has_children = true, .is_blocked = true};
  const auto is_killed = [&] {
    const auto round =
      std::get<hand_over::check_work>(host.subject.on_timer(host.now, host.limits, {})).round;
    host.check(host.read(reading, round).work, round);
    return std::holds_alternative<hand_over::kill_instance>(host.last);
  };
  CHECK(host.subject.survey_pass(1, reading).asks_children);
  for (; host.now - host.began < 1h; host.now += 1min) {
    (void)host.subject.on_stalled(host.now, host.limits, host.now - 29s, stall_cause::child);
    REQUIRE_FALSE(is_killed());
  }
  (void)host.subject.on_stalled(host.now, host.limits, host.now - 30s, stall_cause::child);
  CHECK(is_killed());
}

TEST_CASE("hand-over: a backlog behind other work is not cut short either") {
  trial host{hand_over_kind::order};
  host.release();
  host.check(work_left::waiting);
  host.now += 1h;
  host.check(work_left::backlog);
  CHECK(std::get<hand_over::keep_waiting>(host.last).wake_at > host.now);
  host.check(work_left::waiting);
  CHECK(std::get<hand_over::send_exit>(host.last).has_work_left);
}

TEST_CASE("hand-over: a survey that outlives its offer leaves no work to the next hand-over") {
  trial host{hand_over_kind::offer};
  (void)host.read({}, host.release());
  (void)host.subject.on_cost("a job runs");
  const auto end_survey = [&] { (void)host.surveyed(work_kind::streams); };
  const auto begin = [&] {
    (void)host.subject.begin(host.now, host.limits, origin_of(hand_over_kind::order));
  };
  SUBCASE("it ends before that begins") {
    end_survey(), begin();
  }
  SUBCASE("it ends afterwards") {
    begin(), end_survey();
  }
  CHECK(host.subject.describe_step({}, false).ends_with("to hold back their messages"));
}

TEST_CASE("hand-over: one survey runs at a time, and its result has the round that began it") {
  trial host{hand_over_kind::offer};
  const auto first_round = host.release();
  CHECK(host.read({}, first_round).survey.has_value());
  CHECK(std::holds_alternative<hand_over::call_off>(host.subject.on_cost("a job runs")));
  host.last = host.subject.begin(host.now, host.limits, origin_of(hand_over_kind::order));
  CHECK_FALSE(host.read({}, host.release()).survey.has_value());
  const auto found = host.surveyed(0);
  CHECK(found.round == first_round);
  host.check(found.work, found.round);
  CHECK(host.subject.is_answering());
  CHECK(host.read().survey.has_value());
}

TEST_CASE("hand-over: own messages are work for as long as any wait, and to cut them is a loss") {
  trial host{hand_over_kind::order};
  host.open_work = work_kind::messages;
  host.release();
  std::int64_t list_seconds = 20;
  std::optional<duration> cut_at;
  SUBCASE("a list that ends") {}
  SUBCASE("a loop") {
    list_seconds = 3600, cut_at = 30s;
  }
  SUBCASE("a list that ends late in a grace period") {
    host.limits.on_leaving(host.now, 24s);
  }
  SUBCASE("a loop in a grace period") {
    host.limits.on_leaving(host.now, 8s);
    cut_at = 7s;
  }
  const auto time = host.survey_until_change([&](auto at) { return at < list_seconds ? 1 : 0; });
  CHECK((cut_at ? time == *cut_at : time >= 20s));
  CHECK(host.subject.describe_loss({}) == (cut_at ? "it had to end with work left" : ""));
}

TEST_CASE("hand-over: own messages are no work once an alarm is due") {
  const trial host{hand_over_kind::order};
  CHECK(host.subject.survey_pass(1, {.alarm = {8, 7}}).counts_new_messages);
  CHECK_FALSE(host.subject.survey_pass(1, {.alarm = {7, 7}}).counts_new_messages);
}

TEST_CASE("hand-over: the exit message overtakes a backlog when half of its last time is over") {
  trial host{hand_over_kind::order};
  host.limits.on_leaving(host.now, 8s);
  duration overtakes_after = 7s;
  SUBCASE("it has begun early") {}
  SUBCASE("its peers have let go late") {
    host.now += 7200ms, overtakes_after = 7600ms;
  }
  host.cause.reset();
  CHECK(host.meet(hand_over_obstacle::stall).after == overtakes_after);
  CHECK(std::get<hand_over::send_exit>(host.last).overtakes);
}

TEST_CASE("hand-over: the exit message of an instance that only waits overtakes nothing") {
  trial host{hand_over_kind::order};
  host.limits.on_leaving(host.now, 8s);
  host.release();
  CHECK(host.survey_until_change([](auto) { return 1; }) == 6s);
  CHECK_FALSE(std::get<hand_over::send_exit>(host.last).overtakes);
}

TEST_CASE("hand-over: a survey that cannot end means that the instance waits") {
  trial host{hand_over_kind::order};
  host.release();
  const instance_reading stuck{
    .has_children = true, .is_blocked = true, .children_are_blocked = true};
  CHECK((host.read(stuck).work == work_left::backlog)); // The survey has only just begun.
  CHECK((host.read(stuck).work == work_left::waiting));
  CHECK((host.read({.has_children = true, .is_blocked = true}).work == work_left::backlog));
}

TEST_CASE("hand-over: what counts as work") {
  const auto work = [](hand_over_kind kind, session::work_kinds found,
                       const instance_reading& reading) {
    return trial{kind}.surveyed(found, reading).work;
  };
  const auto drain = hand_over_kind::order;
  CHECK((work(drain, 0, {.runs_jobs = true}) == work_left::none));
  CHECK((work(hand_over_kind::offer, 0, {.runs_jobs = true}) == work_left::waiting));
  CHECK((work(drain, work_kind::messages, {}) == work_left::waiting));
  CHECK((work(drain, work_kind::messages, {.quits_when_ready = true}) == work_left::none));
  CHECK((work(drain, work_kind::messages, {.owes_replies = true}) == work_left::waiting));
  CHECK((work(drain, 0, {.has_unhandled_messages = true}) == work_left::waiting));
  CHECK((work(drain, work_kind::streams, {.quits_when_ready = true}) == work_left::none));
  CHECK(
    (work(drain, 0, {.quits_when_ready = true, .has_held_requests = true}) == work_left::waiting));
}

TEST_CASE("hand-over: a lock or a job costs only an offer, and only before its exit message") {
  for (const auto kind : all_kinds) {
    trial host{kind};
    host.release();
    CHECK(host.read({.holds_lock = true}).cost.empty() == (kind != hand_over_kind::offer));
    host.check(work_left::none);
    CHECK(host.read({.runs_jobs = true}).cost.empty());
  }
}

TEST_CASE("hand-over: an offer does not ask whether a durable instance ignores its exit message") {
  trial host{hand_over_kind::offer};
  host.release();
  host.check(work_left::none);
  const auto found = host.read({.is_durable = true, .is_blocked = true});
  CHECK((found.work == work_left::backlog));
  CHECK_FALSE(found.survey.has_value());
}

} // namespace hand_over_table_test
