// Which calls an instance begins.

#include <algorithm>
#include <chrono>

#include <doctest/doctest.h>

#include "libpaxtor/session/singleton/late_calls.hpp"

namespace late_calls_test {

using namespace std::chrono_literals;
using paxtor::time_point;
using paxtor::session::late_calls;

TEST_CASE("a call may use all of its time, unless another one was refused lately") {
  late_calls calls;
  const auto begins_after = [&calls](paxtor::duration now, paxtor::duration waited) {
    return calls.may_begin(time_point{now}, time_point{now - waited},
                           time_point{now - waited + 1s});
  };
  CHECK(begins_after(10s, 999ms));
  CHECK_FALSE(begins_after(10s, 1s));
  CHECK(begins_after(10s, 499ms));
  CHECK_FALSE(begins_after(10s, 500ms));
  CHECK(begins_after(11s, 999ms));
  // One that had expired before it came says nothing about the instance.
  CHECK_FALSE(calls.may_begin(time_point{12s}, time_point{12s}, time_point{11s}));
  CHECK(begins_after(12s, 999ms));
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
    CHECK(in_time >= end.time_since_epoch() / handler * 99 / 100);
    CHECK(now < end + timeout);
  }
}

} // namespace late_calls_test
