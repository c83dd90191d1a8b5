#include "libpaxtor/session/singleton/subscriber_pause.hpp"

#include <doctest/doctest.h>

namespace subscriber_pause_test {

using namespace paxtor;
using namespace std::chrono_literals;

namespace {

struct topic {
  session::subscriber_pause pause;
  time_point now{1h};

  /// One instance, whose answers take a second. Returns the pause after it.
  duration lives(duration life, bool fails = false) {
    pause.on_new_instance(now);
    pause.on_accepted(now += 1s);
    pause.on_accepted(now += life); // A renewal.
    return pause.on_end(now, fails);
  }
};

} // namespace

TEST_CASE_FIXTURE(topic, "subscriber: ordinary ends and moves never lengthen its pause") {
  for (int round = 0; round < 20; ++round)
    CHECK(lives(100ms) == 25ms);
}

TEST_CASE_FIXTURE(topic, "subscriber: its pause doubles while the topic fails or ends at once") {
  duration life = 99ms;
  bool fails = false;
  SUBCASE("it ends at once") {}
  SUBCASE("it fails") {
    life = 9s, fails = true;
  }
  for (const duration expected : {25ms, 50ms, 100ms, 200ms, 400ms, 800ms, 1600ms, 3200ms, 6400ms})
    CHECK(lives(life, fails) == expected);
  CHECK(lives(life, fails) == 10s);
  CHECK(lives(life, fails) == 10s);
  CHECK(lives(fails ? 10s : 100ms, fails) == 25ms);
}

} // namespace subscriber_pause_test
