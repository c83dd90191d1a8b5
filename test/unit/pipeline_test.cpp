// How many slots a leader has in flight.

#include <doctest/doctest.h>

#include <map>
#include <string>

#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/paxos/pipeline.hpp"
#include "test/unit/paxos_help.hpp"

namespace paxtor::paxos::test::pipeline_test {

TEST_CASE("what phase 1 recovered is proposed many slots at a time, up to a batch's bytes") {
  limits bounds;
  bounds.slots_in_flight = 2;
  bounds.slots_recovering = 10;
  bounds.batch_bytes = 1000;
  std::map<slot, recovered_value> recovered;
  for (std::uint64_t i = 1; i <= 40; ++i)
    recovered[slot{i}] = {at(1, b), value(std::string(i <= 30 ? 1 : 400, 'v')), {}};
  pipeline x{at(2, a), bounds, slot{}, recovered};
  auto all = x.cut(start);
  REQUIRE(all.size() == 10);
  CHECK(all.back().where == slot{10});
  x.decided(start, slot{7});
  CHECK(x.cut(start).size() == 7);
  x.decided(start, slot{17});
  CHECK(x.cut(start).size() == 10);
  // 28 to 30 are small; the third large one reaches a batch's bytes.
  x.decided(start, slot{27});
  all = x.cut(start);
  REQUIRE(all.size() == 6);
  CHECK(all.back().where == slot{33});
  x.decided(start, slot{33});
  CHECK(x.cut(start).size() == 3);
  x.decided(start, slot{36});
  CHECK(x.cut(start).size() == 3);
  x.decided(start, slot{39});
  // The last of them, and the epoch's own entry behind it. Then the usual window.
  all = x.cut(start);
  REQUIRE(all.size() == 2);
  CHECK(all.front().where == slot{40});
  CHECK(all.back().where == x.epoch_slot());
  REQUIRE(x.add(entry{entry_kind::command, "of a client"}));
  CHECK(x.cut(start).empty());
  x.decided(start, slot{41});
  CHECK(x.cut(start).size() == 1);
  x.decided(start, slot{42});
  CHECK(x.idle());
}

TEST_CASE("recovered slots that late votes have decided are not proposed again") {
  limits bounds;
  bounds.slots_in_flight = bounds.slots_recovering = 1;
  std::map<slot, recovered_value> recovered;
  for (std::uint64_t i = 1; i <= 3; ++i)
    recovered[slot{i}] = {at(1, a), value(std::to_string(i)), {}};
  pipeline x{at(2, a), bounds, slot{}, recovered};
  REQUIRE(x.cut(start).size() == 1);
  x.decided(start, slot{2});
  const auto next = x.cut(start).at(0);
  CHECK(next.where == slot{3});
  CHECK(next.value == value("3"));
  x.decided(start, slot{3});
  CHECK(x.cut(start).at(0).where == x.epoch_slot());
  x.decided(start, x.epoch_slot());
  CHECK(x.idle());
}

TEST_CASE("entries gather behind a busy slot, but only while the voters are near") {
  using namespace std::chrono_literals;
  limits bounds;
  bounds.batch_entries = 20;
  pipeline x{at(2, a), bounds, slot{}, {}};
  auto now = start;
  const auto propose = [&](std::size_t entries) {
    while (entries-- > 0)
      REQUIRE(x.add({entry_kind::command, "c"}));
    return x.cut(now).size();
  };
  REQUIRE(propose(0) == 1);
  SUBCASE("near") {
    x.decided(now += 900us, slot{1});
    CHECK(propose(pipeline::busy_entries - 1) == 1);
    CHECK(propose(1) == 1);
    CHECK(propose(1) == 0);
    CHECK_FALSE(x.idle());
    // A full slot gains nothing by waiting.
    CHECK(propose(20) == 1);
    x.decided(now += 5ms, slot{4});
    CHECK(propose(10) == 1);
    CHECK(propose(1) == 0);
    // The near voter has failed.
    now += pipeline::quick_for;
    CHECK(propose(0) == 1);
  }
  SUBCASE("far") {
    REQUIRE(x.overdue(now += 10ms, 10ms, 1s).size() == 1);
    x.decided(now += 100us, slot{1});
    CHECK(propose(10) == 1);
    x.decided(now += 1ms, slot{2});
    CHECK(propose(10) == 1);
    CHECK(propose(1) == 1);
  }
}

TEST_CASE("no entry is proposed that is too long, or names too many voters") {
  batch_queue queue{limits{}};
  CHECK(queue.add({entry_kind::command, std::string(max_entry_bytes, 'x')}));
  CHECK_FALSE(queue.add({entry_kind::command, std::string(max_entry_bytes + 1, 'x')}));
  configuration voters;
  for (std::uint64_t count = 1; count <= max_voters + 1; ++count) {
    voters.members.push_back({voter_id{count}, std::to_string(count)});
    CHECK(queue.add({entry_kind::configure, encode(voters)}) == (count <= max_voters));
  }
}

TEST_CASE("I7: the decision of an earlier slot lets nothing pass a configure") {
  pipeline x{at(1, a), limits{}, slot{}, {}};
  REQUIRE(x.cut(start).size() == 1);
  REQUIRE(x.add({entry_kind::configure, encode(three())}));
  REQUIRE(x.add({entry_kind::command, "behind"}));
  CHECK_FALSE(x.idle());
  REQUIRE(x.cut(start).size() == 1);
  x.decided(start, slot{1});
  CHECK(x.cut(start).empty());
  x.decided(start, slot{2});
  CHECK_FALSE(x.idle());
  CHECK(x.cut(start).size() == 1);
  CHECK_FALSE(x.idle());
}

} // namespace paxtor::paxos::test::pipeline_test
