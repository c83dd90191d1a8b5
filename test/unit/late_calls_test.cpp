// Which calls an instance begins.

#include <algorithm>
#include <chrono>
#include <deque>

#include <doctest/doctest.h>

#include "libpaxtor/session/singleton/late_calls.hpp"

namespace late_calls_test {

using namespace std::chrono_literals;
using paxtor::time_point;
using paxtor::session::late_calls;

struct instance {
  using duration = paxtor::duration;

  bool begins(duration waited, duration timeout = 1s) {
    return calls.may_begin(now, now - waited, now - waited + timeout);
  }

  void expire(int count, duration gap) {
    for (int i = 0; i < count; ++i) {
      now += gap;
      REQUIRE_FALSE(begins(1s));
    }
  }

  late_calls calls;
  time_point now{100s};
};

TEST_CASE_FIXTURE(instance, "a call may use all of its time, unless such calls keep expiring") {
  SUBCASE("too few") {
    expire(7, 100ms);
  }
  SUBCASE("too briefly") {
    expire(250, 1ms);
  }
  SUBCASE("too seldom") {
    expire(20, 1s);
  }
  SUBCASE("before they came") {
    for (int i = 0; i < 20; ++i, now += 100ms)
      CHECK_FALSE(begins(0s, -1s));
  }
  CHECK(begins(999ms));
}

TEST_CASE_FIXTURE(instance, "shedding spares calls with other timeouts, and ends with the load") {
  expire(8, 36ms);
  CHECK(begins(499ms));
  CHECK_FALSE(begins(500ms));
  CHECK(begins(13900ms, 14s));
  CHECK(begins(99ms, 100ms));
  now += 999ms;
  CHECK_FALSE(begins(500ms));
  now += 1s;
  CHECK(begins(999ms));
}

TEST_CASE("under lasting overload, an instance spends its time on calls that it answers in time") {
  constexpr paxtor::duration handler = 5ms;
  constexpr auto save = 20ms;
  constexpr auto timeout = 1s;
  constexpr time_point end{30s};
  for (const int load : {1, 2, 10}) {
    late_calls calls;
    time_point now{};
    int in_time = 0;
    for (time_point arrived{}; arrived < end; arrived += handler / load) {
      now = std::max(now, arrived);
      if (!calls.may_begin(now, arrived, arrived + timeout))
        continue;
      now += handler;
      in_time += now + save < arrived + timeout ? 1 : 0;
    }
    CHECK(in_time >= end.time_since_epoch() / handler * 98 / 100);
    CHECK(now < end + timeout);
  }
}

/// Its calls have a timeout of 2 s, and no idempotency key.
struct soft_instance {
  using duration = paxtor::duration;

  bool begins(duration waited, duration timeout = 2s) {
    return calls.may_begin_soft(now, now - waited, now - waited + timeout, now + newest_has_left);
  }

  void run(int count, duration gap, duration waited, duration timeout = 2s) {
    for (int i = 0; i < count; ++i, now += gap)
      REQUIRE(begins(waited, timeout));
  }

  void overload() {
    run(8, 125ms, 3s);
    REQUIRE_FALSE(begins(3s));
  }

  late_calls calls;
  time_point now{100s};
  duration newest_has_left = 1ms;
};

TEST_CASE_FIXTURE(soft_instance, "a call with a soft deadline runs late on a key that keeps up") {
  SUBCASE("a few wait behind slow handlers") {
    run(8, 3s, 30s);
  }
  SUBCASE("many have waited for one stall") {
    run(1000, 1ms, 30s);
  }
  SUBCASE("they are always a little late") {
    run(1000, 100ms, 2999ms);
  }
  SUBCASE("their client wants no reply") {
    run(1000, 20ms, 999ms, 1ms);
  }
  SUBCASE("they have waited for the start") {
    run(1000, 20ms, 999ms, -5s);
  }
  SUBCASE("it catches up between its stalls") {
    for (int stall = 0; stall < 20; ++stall, now += 4s)
      run(8, 200ms, 3s);
  }
  SUBCASE("a batch has the key to itself, until another caller waits") {
    newest_has_left = 0s;
    run(1000, 100ms, 30s);
    newest_has_left = 60s;
    run(1000, 100ms, 30s);
    newest_has_left = 1ms;
    CHECK_FALSE(begins(30s));
  }
}

TEST_CASE_FIXTURE(soft_instance, "an overloaded key sheds soft deadlines, until it has caught up") {
  overload();
  newest_has_left = 0s;
  CHECK(begins(999ms));
  CHECK_FALSE(begins(1s));
  CHECK(begins(13s, 14s));
  CHECK(begins(200ms, 100ms));
  // A backlog that is nearly too long keeps the shedding up.
  run(100, 100ms, 501ms);
  CHECK_FALSE(begins(1s));
  run(21, 100ms, 500ms);
  CHECK(begins(1s));
  CHECK(begins(5s));
}

TEST_CASE("clients that loop far above its capacity get answers from an instance") {
  constexpr auto handler = 100ms;
  constexpr auto timeout = 2s;
  constexpr time_point end{20s};
  for (const int clients : {40, 1000}) {
    late_calls calls;
    time_point now{};
    // By their arrival. A client calls again at its answer, or at its timeout.
    std::deque<time_point> mailbox(clients, now);
    std::deque<time_point> awaited = mailbox;
    const auto call_again = [&](time_point at) {
      awaited.pop_front();
      awaited.push_back(at);
      mailbox.push_back(at);
    };
    int in_time = 0;
    for (; now < end; mailbox.pop_front()) {
      const auto arrived = mailbox.front();
      const bool runs =
        calls.may_begin_soft(now, arrived, arrived + timeout, mailbox.back() + timeout);
      now += runs ? handler : 0ms;
      while (awaited.front() + timeout <= now)
        call_again(awaited.front() + timeout);
      if (now < arrived + timeout) {
        in_time += runs ? 1 : 0;
        call_again(now);
      }
    }
    CHECK(in_time >= end.time_since_epoch() / handler * 85 / 100);
  }
}

} // namespace late_calls_test
