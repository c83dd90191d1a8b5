// Which calls an instance begins.

#include <algorithm>
#include <chrono>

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

} // namespace late_calls_test
