#include <doctest/doctest.h>

#include <chrono>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/join/name_wait.hpp"
#include "libpaxtor/session/voter/name_holders.hpp"

namespace paxtor::session::name_wait_test {

using namespace std::chrono_literals;

namespace {

registry::answer refusal_with(name_holder holder) {
  registry::answer refusal;
  refusal.code = registry::status::name_taken;
  refusal.value = encode(holder);
  return refusal;
}

} // namespace

TEST_CASE("S10: a node waits for its name by the holder's ttl, from the first refusal on") {
  name_wait rule;
  const time_point first{1h};
  const auto refusal = refusal_with({60'000, 4});
  CHECK(rule.on_refused(first, refusal, 3s).wait == 181'500ms);
  CHECK(rule.on_refused(first + 100s, refusal, 3s).wait == 81'500ms);
  const auto last = rule.on_refused(first + 200s, refusal, 3s);
  CHECK(last.wait == 0s);
  CHECK_FALSE(last.holder_lives);
}

TEST_CASE("S10: the own ttl counts if the leader tells none") {
  auto refusal = refusal_with({});
  CHECK(name_wait{}.on_refused({}, refusal, 15s).wait == 46'500ms);
  for (const auto* value : {"", "garbage"}) {
    refusal.value = value;
    CHECK(name_wait{}.on_refused({}, refusal, 15s).wait == 46'500ms);
  }
}

TEST_CASE("S10: a name's holder lives when it has renewed twice since the first refusal") {
  name_wait rule;
  const auto lives = [&rule](std::uint64_t renewal) {
    return rule.on_refused({}, refusal_with({3000, renewal}), 3s).holder_lives;
  };
  CHECK_FALSE(lives(10));
  CHECK_FALSE(lives(10));
  CHECK_FALSE(lives(14)); // These may have been on their way when it died.
  CHECK_FALSE(lives(0));  // A new leader has heard none yet,
  CHECK_FALSE(lives(14)); // and then a copy of the last.
  CHECK(lives(15));
}

TEST_CASE("S10: the second end of a session leaves its name to the next one") {
  name_holders names;
  const registry::session_closed closed{session_id{1}, node_id{1}, {}, "x", {}};
  names.on_event(registry::session_opened{session_id{1}, node_id{1}, "x", 3000});
  names.on_event(closed);
  CHECK_FALSE(names.find("x"));
  names.on_event(registry::session_opened{session_id{2}, node_id{2}, "x", 15'000});
  names.on_renewal(session_id{2}, 5);
  names.on_event(closed);
  CHECK(names.find("x") == name_holder{15'000, 5});
}

} // namespace paxtor::session::name_wait_test
