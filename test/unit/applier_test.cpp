// The applier: how much it does in one turn, and what its first snapshot is made from.

#include <doctest/doctest.h>

#include <string>

#include "libpaxtor/session/voter/applier.hpp"
#include "libpaxtor/session/voter/replay.hpp"
#include "test/unit/paxos_help.hpp"

namespace paxtor::session::applier_test {

using namespace paxos::test;

namespace {

void decide(applier& log, const registry::command& command) {
  const auto next = log.get_learner().decided_upto().next();
  log.step(start, b, paxos::learned_values{next, {value(encode(command))}, next});
}

registry::open_session open_of(std::uint64_t node) {
  registry::open_session result;
  result.node = node_id{node};
  result.name = "n" + std::to_string(node);
  return result;
}

} // namespace

TEST_CASE("applier: entries wait while they cost more than a turn allows, with the waiting reads") {
  applier log{blank(a), three(), {}, {}, start};
  const registry::query counts = registry::query_counts{};
  leader_news news;
  news.reads.push_back({node_id{7}, 1, counts, slot{2}, {}});
  log.hear(news);
  decide(log, open_of(1));
  decide(log, open_of(2));
  const auto cost = 2 * log.machine().effort(open_of(1)) + registry::effort(counts);
  CHECK(log.take_output(cost - 1).more);
  CHECK(log.applied() == index{});
  const auto out = log.take_output(cost);
  CHECK_FALSE(out.more);
  CHECK(log.applied() == index{2});
  CHECK(out.to_nodes.size() == 1);
}

TEST_CASE("applier: the first snapshot is the registry's own, also of a legacy log (I50, V2)") {
  for (const bool legacy : {false, true}) {
    CAPTURE(legacy);
    paxos::limits bounds;
    bounds.snapshot_entries = 2;
    applier log{blank(a), three(), {}, bounds, start};
    if (legacy)
      log.expect_legacy_log();
    decide(log, open_of(1));
    decide(log, open_of(2));
    log.tick(start);
    const auto task = log.take_output().want_snapshot.value_or(paxos::snapshot_task{});
    REQUIRE(task.upto == slot{2});
    CHECK(make_image(task) == log.machine().image());
    CHECK(log.small_image(task) == make_image(task));
  }
}

TEST_CASE("applier: a snapshot is taken from the registry only at the task's entry, while small") {
  paxos::limits bounds;
  bounds.snapshot_entries = 1;
  applier log{blank(a), three(), {}, bounds, start};
  decide(log, open_of(1));
  auto task = log.take_output(0).want_snapshot.value_or(paxos::snapshot_task{});
  REQUIRE(task.last == index{1});
  CHECK_FALSE(log.small_image(task)); // Not applied yet.
  (void)log.take_output();
  CHECK(log.small_image(task) == make_image(task));
  auto large = open_of(2);
  for (std::size_t i = 0; i * 1000 < 2 * applier::small_image_bytes; ++i)
    large.types.push_back(std::to_string(i) + std::string(1000, 't'));
  decide(log, large);
  (void)log.take_output();
  CHECK_FALSE(log.small_image(task)); // Already past it.
  task.last = log.applied();
  REQUIRE(log.machine().image().size() > applier::small_image_bytes);
  CHECK_FALSE(log.small_image(task));
}

} // namespace paxtor::session::applier_test
