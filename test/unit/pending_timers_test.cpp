#include "libpaxtor/session/durable/pending_timers.hpp"

#include <chrono>

#include <doctest/doctest.h>

namespace pending_timers_test {

using namespace std::chrono_literals;

TEST_CASE("pending timers: a far deadline gets one timer, however many near ones come between") {
  const paxtor::time_point start{};
  paxtor::session::pending_timers timers;
  CHECK(timers.needs_timer(start + 30s));
  for (auto now = start; now < start + 1s; now += 10ms) {
    REQUIRE(timers.needs_timer(now + 5ms));
    REQUIRE_FALSE(timers.needs_timer(now + 8ms));
    timers.on_fired();
    REQUIRE_FALSE(timers.needs_timer(start + 30s - 500us));
  }
  timers.on_fired();
  CHECK(timers.needs_timer(start + 60s));
}

} // namespace pending_timers_test
