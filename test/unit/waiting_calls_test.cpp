// session::waiting_calls on a real turn_runner (C21): the test plays the handlers and the clock.

#include "libpaxtor/session/durable/waiting_calls.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "test/unit/turn_world.hpp"

namespace paxtor::session::waiting_calls_test {

using namespace std::chrono_literals;
using turn_fixture::is;
using turn_fixture::turn_world;

namespace {

constexpr time_point first_moment{1h};

using numbers = std::vector<int>;

/// A call that waits until the value has the letter `wanted`.
struct letter_poll {
  int number = 0;
  char wanted = 'a';
  /// It replaces that letter by this text. None: it only reads.
  std::optional<std::string> leaves = "";
  /// 0: its letter, and its number.
  std::uint64_t kind = 0;
  std::uint64_t ticket = 0;
  duration waited{};
  duration time_left = 10s;
};

struct played_hang_up final : hang_up_flag {
  void set() override { has_hung_up = true; }
  [[nodiscard]] bool is_set() const override { return has_hung_up; }

  bool has_hung_up = false;
};

struct waiting_world : turn_world {
  // -- what the test chooses ----------------------------------------------------------------------
  time_point clock = first_moment;
  /// Of each run of a handler.
  duration handler_time{};
  /// The calls whose callers have left.
  std::set<int> left;
  /// By the numbers of the calls.
  std::map<int, std::shared_ptr<played_hang_up>> hang_ups;
  /// Each call that gets its letter also writes a row.
  bool writes_rows = false;

  // -- what it sees -------------------------------------------------------------------------------
  numbers runs;
  numbers answered;
  std::map<int, wait_end> ended;
  std::map<int, reply_id> held_ends;
  /// `start` keeps the runner at its address.
  waiting_calls calls{*turns};

  class polling_call final : public waiter {
  public:
    polling_call(waiting_world& world, letter_poll poll) : world_(&world), poll_(std::move(poll)) {}

    [[nodiscard]] bool has_left() const override { return world_->left.contains(poll_.number); }
    [[nodiscard]] bool run() override { return world_->run_poll(poll_); }
    void end(wait_end why, std::optional<reply_id> held) override {
      CHECK(world_->ended.emplace(poll_.number, why).second);
      if (held)
        world_->held_ends.emplace(poll_.number, *held);
    }

  private:
    waiting_world* world_;
    letter_poll poll_;
  };

  bool run_poll(const letter_poll& poll) {
    runs.push_back(poll.number);
    clock += handler_time;
    const auto outcome = call({}, [&] {
      const auto found = value.find(poll.wanted);
      if (found == std::string::npos) {
        CHECK_FALSE(turns->on_not_yet());
      } else if (poll.leaves) {
        append("");
        value.replace(found, 1, *poll.leaves);
        if (writes_rows)
          put_row("row " + std::to_string(poll.number));
      }
      return turn_result{};
    });
    if (is<call_result::handled>(outcome))
      answered.push_back(poll.number);
    return !is<call_result::not_yet>(outcome);
  }

  std::shared_ptr<hang_up_flag> hang_up_of(int number) {
    return hang_ups.emplace(number, std::make_shared<played_hang_up>()).first->second;
  }
  void add(const letter_poll& poll) {
    calls.add({poll.ticket != 0 ? poll.ticket : static_cast<std::uint64_t>(poll.number),
               poll.kind != 0 ? poll.kind : static_cast<unsigned char>(poll.wanted),
               clock - poll.waited, clock + poll.time_left, hang_up_of(poll.number)},
              std::make_unique<polling_call>(*this, poll));
    calls.after_turn();
  }
  /// Adds the calls, and forgets their first runs.
  void add_all(const std::vector<letter_poll>& polls) {
    for (const auto& poll : polls)
      add(poll);
    runs.clear();
  }
  /// Another caller appends these letters.
  void put(const std::string& letters) {
    (void)request(letters);
    calls.after_turn();
  }
  void settle() {
    calls.settle([this] { return clock; });
  }
  [[nodiscard]] bool has_ended(int number, wait_end why) const {
    return ended.contains(number) && ended.at(number) == why;
  }
};

} // namespace

// -- order ----------------------------------------------------------------------------------------

TEST_CASE_FIXTURE(waiting_world, "C21: a call that need not wait is not kept") {
  put("a");
  add({1});
  CHECK((answered == numbers{1} && calls.empty() && !calls.next_wake()));
}

TEST_CASE_FIXTURE(waiting_world, "C21: each job goes to the oldest poller, and few handlers run") {
  add_all({{1}, {2}, {3}, {4}, {5}});
  put("aa");
  CHECK(answered == numbers{1, 2});
  CHECK(runs == numbers{1, 2, 3});
  settle();
  CHECK(runs == numbers{1, 2, 3, 4, 5});
  CHECK(value.empty());
}

TEST_CASE_FIXTURE(waiting_world, "C21: without a change, no waiting call runs") {
  add_all({{1}, {2}});
  (void)call({}, code);
  (void)call({}, [this] { return append("a"), turn_result{turn_failure{}}; });
  calls.after_turn();
  settle();
  CHECK(runs.empty());
  CHECK(calls.next_wake() == first_moment + 10s);
}

TEST_CASE_FIXTURE(waiting_world, "C21: the oldest call of one kind holds up no other kind") {
  add_all({{1, 'a'}, {2, 'a'}, {3, 'b'}, {4, 'b'}, {5, 'b'}});
  put("b");
  CHECK(answered == numbers{3});
  CHECK(runs.front() == 1);
  CHECK(std::set(runs.begin(), runs.end()) == std::set{1, 3, 4});
}

TEST_CASE_FIXTURE(waiting_world, "C21: a new call does not overtake the oldest one") {
  add({1});
  // The change comes from the message that is ahead of the new call, or from an alarm.
  (void)request("a");
  add({2});
  CHECK(answered == numbers{1});
}

TEST_CASE_FIXTURE(waiting_world, "C21: a call that has come from another instance keeps its age") {
  add({.number = 1, .waited = 2s});
  add({.number = 2});
  add({.number = 3, .waited = 1s});
  add({.number = 4, .waited = 3s});
  add({.number = 5, .waited = 1s});
  put("aaaaa");
  CHECK(answered == numbers{4, 1, 3, 5, 2});
}

TEST_CASE_FIXTURE(waiting_world,
                  "C21: the change of a waiting call reaches the oldest ones at once") {
  SUBCASE("it is the oldest of its kind") {
    add_all({{1, 'a'}, {2, 'b', "a"}});
    put("b");
  }
  SUBCASE("it runs in the pass over all calls") {
    add_all({{1, 'a'}, {.number = 9, .wanted = 'c', .kind = 'b'}, {2, 'b', "a"}, {3, 'a'}});
    put("b");
    settle();
  }
  CHECK(answered == numbers{2, 1});
}

// -- the pass over all calls ----------------------------------------------------------------------

TEST_CASE_FIXTURE(waiting_world, "C21: the pass finds the calls behind the oldest of their kind") {
  add_all({{1, 'a', "", 1}, {2, 'b', "", 1}, {3, 'c', "b", 1}, {4, 'c', std::nullopt, 1}});
  put("cc");
  CHECK(answered.empty());
  CHECK(calls.next_wake() <= clock);
  settle();
  CHECK(answered == numbers{3, 4});
  // The third has changed something after the second had run.
  CHECK(calls.next_wake() <= clock);
  settle();
  CHECK(answered == numbers{3, 4, 2});
  settle();
  CHECK(calls.next_wake() == first_moment + 10s);
}

TEST_CASE_FIXTURE(waiting_world, "C21: passes take a third of the time at most") {
  add_all({{1, 'a', "", 1}, {2, 'a', "", 1}, {3, 'b', "", 1}});
  put("x");
  handler_time = 5ms;
  settle();
  REQUIRE(clock == first_moment + 10ms);
  handler_time = {};
  put("b");
  CHECK(calls.next_wake() == first_moment + 30ms);
  clock = first_moment + 30ms - 1us;
  settle();
  CHECK(answered.empty());
  // The oldest call does not wait for the pass.
  put("a");
  CHECK(answered == numbers{1});
  clock += 1us;
  settle();
  CHECK(answered == numbers{1, 3});
}

TEST_CASE_FIXTURE(waiting_world, "C21: calls wait out a backlog of saves, and go on after it") {
  settings.full_save_bytes = settings.max_queued_bytes = 1;
  start();
  writes_rows = true;
  add_all({{1}, {2}, {3}, {4}, {5}});
  put("aaaaa");
  settle();
  REQUIRE(turns->instance().is_backlogged());
  CHECK((answered.size() < 5 && runs == answered && ended.empty()));
  // An earlier wake would only spin.
  CHECK(calls.next_wake() == first_moment + 10s);
  save_all();
  CHECK(calls.next_wake() <= clock);
  calls.after_turn();
  CHECK(answered == numbers{1, 2, 3, 4, 5});
}

// -- callers that leave, and the limit ------------------------------------------------------------

TEST_CASE_FIXTURE(waiting_world, "C21: a call whose caller has left takes nothing") {
  add_all({{1}, {2}, {3}, {4}});
  left = {1, 4};
  put("a");
  settle();
  CHECK((runs == numbers{2, 3} && answered == numbers{2} && ended.empty()));
  calls.return_all();
  CHECK(ended == std::map<int, wait_end>{{3, wait_end::returned}});
}

TEST_CASE_FIXTURE(waiting_world, "C21: a hang-up counts before its hint has come") {
  add_all({{1}, {2}, {3}, {4}});
  hang_up_of(1)->set();
  hang_up_of(4)->set();
  put("a");
  settle();
  CHECK((runs == numbers{2, 3} && answered == numbers{2}));
  CHECK(ended == std::map<int, wait_end>{{1, wait_end::timed_out}, {4, wait_end::timed_out}});
  CHECK(held_ends.size() == 2);
  calls.end(1);
  put("a");
  CHECK((answered == numbers{2, 3} && calls.empty()));
}

TEST_CASE_FIXTURE(waiting_world, "C21: a try whose caller has gone while it queued does not run") {
  put("a");
  SUBCASE("it has hung up") {
    hang_up_of(1)->set();
  }
  SUBCASE("its node has left") {
    left = {1};
  }
  add({1});
  // A timeout would say that no earlier instance has run it either.
  CHECK((has_ended(1, wait_end::returned) && runs.empty() && calls.empty()));
  add({2});
  CHECK(answered == numbers{2});
}

TEST_CASE_FIXTURE(waiting_world, "C21: beyond the limit, only a call that must wait is refused") {
  constexpr int limit = max_waiting_calls;
  for (int number = 1; number <= limit; ++number)
    add({number});
  CHECK(ended.empty());
  put("b");
  add({limit + 1});
  CHECK((has_ended(limit + 1, wait_end::no_room) && held_ends.contains(limit + 1)));
  add({limit + 2, 'b'});
  CHECK(answered == numbers{limit + 2});
  left = {7};
  add({limit + 3});
  CHECK(ended.size() == 1);
  add({limit + 4});
  CHECK(has_ended(limit + 4, wait_end::no_room));
}

// -- the end of a wait ----------------------------------------------------------------------------

TEST_CASE_FIXTURE(waiting_world, "C21: each wait ends at its own time, and never runs afterwards") {
  add_all({{.number = 1, .time_left = 3s}, {.number = 2, .time_left = 1s}, {3}});
  CHECK(calls.next_wake() == first_moment + 1s);
  clock += 1s - 1us;
  settle();
  CHECK(ended.empty());
  clock += 1us;
  settle();
  CHECK(ended == std::map<int, wait_end>{{2, wait_end::timed_out}});
  CHECK(calls.next_wake() == first_moment + 3s);
  clock += 2s;
  settle();
  CHECK(has_ended(1, wait_end::timed_out));
  put("aaa");
  CHECK((answered == numbers{3} && calls.empty() && !calls.next_wake()));
}

TEST_CASE_FIXTURE(waiting_world, "C21: a caller ends its own wait by its ticket") {
  add_all({{1}, {2}});
  calls.end(99);
  CHECK(ended.empty());
  calls.end(1);
  calls.end(1);
  CHECK(ended == std::map<int, wait_end>{{1, wait_end::timed_out}});
  put("aa");
  CHECK(answered == numbers{2});
}

TEST_CASE_FIXTURE(waiting_world, "C21: the end of a wait passes the gate") {
  add_all({{.number = 1, .time_left = 1s}, {2}});
  SUBCASE("a change is not saved yet") {
    put("x");
  }
  SUBCASE("the host has no lease, so the next instance may have run an earlier try") {
    is_leased = false;
  }
  clock += 1s;
  settle();
  calls.end(2);
  REQUIRE(held_ends.size() == 2);
  CHECK(sent.empty());
  save_all();
  const std::set released(sent.begin(), sent.end());
  CHECK((released.contains(held_ends.at(1)) && released.contains(held_ends.at(2))));
}

TEST_CASE_FIXTURE(waiting_world, "C21: a wait that times out writes nothing") {
  const auto version = stored.version;
  add({1});
  clock += 10s;
  settle();
  save_all();
  CHECK((has_ended(1, wait_end::timed_out) && held_ends.empty() && stored.version == version));
}

TEST_CASE_FIXTURE(waiting_world, "C21: a try replaces an earlier one with the same ticket") {
  add({.number = 1, .ticket = 7});
  add({.number = 2, .ticket = 7, .time_left = 1s});
  CHECK(has_ended(1, wait_end::returned));
  clock += 1s;
  settle();
  // Its caller now knows that nothing was done.
  REQUIRE(has_ended(2, wait_end::timed_out));
  put("a");
  CHECK((answered.empty() && calls.empty()));
}

TEST_CASE_FIXTURE(waiting_world, "C21: a hand-over returns all calls without waiting for a save") {
  add_all({{1, 'a'}, {2, 'b'}});
  SUBCASE("its handles are closed") {
    (void)request("ab");
    calls.return_all();
  }
  SUBCASE("it closes in a turn") {
    (void)request("ab");
    turns->close(clock, 1s, true);
    calls.after_turn();
  }
  SUBCASE("it closes between turns") {
    turns->close(clock, 1s, true);
    settle();
  }
  CHECK((has_ended(1, wait_end::returned) && has_ended(2, wait_end::returned)));
  CHECK((runs.empty() && held_ends.empty() && calls.empty() && !calls.next_wake()));
}

TEST_CASE_FIXTURE(waiting_world, "C21: calls wait again after a hand-over that was called off") {
  add({1});
  calls.return_all();
  add({.number = 2, .wanted = 'b', .ticket = 1});
  put("b");
  CHECK(answered == numbers{2});
}

} // namespace paxtor::session::waiting_calls_test
