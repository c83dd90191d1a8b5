// The applier: how much it does in one turn, and what its first snapshot is made from.

#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/random.hpp"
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

using proposals = std::vector<proposed_command>;

/// Returns a pointer that expires when the applier has forgotten them.
std::weak_ptr<proposals> propose(applier& log, proposals commands) {
  leader_news news;
  news.proposed = std::make_shared<proposals>(std::move(commands));
  log.hear(news);
  return news.proposed;
}

/// Its decoded form is of the node 100 higher, so that a test sees which form was applied.
proposed_command marked(std::uint64_t where, std::uint64_t node) {
  return {slot{where}, encode(registry::command{open_of(node)}), open_of(100 + node)};
}

using numbers = std::vector<std::uint64_t>;

numbers nodes_in(const applier& log) {
  numbers nodes;
  for (const auto& opened : log.machine().open_sessions())
    nodes.push_back(opened.node.value);
  return nodes;
}

} // namespace

TEST_CASE("L2: a leader applies the decided command, and decodes it unless it is its own") {
  for (const auto effort : {applier::no_limit, std::uint64_t{1'000'000}}) {
    CAPTURE(effort);
    applier log{blank(a), three(), {}, {}, start};
    (void)propose(log, {marked(1, 1), marked(2, 2)});
    (void)propose(log, {marked(3, 3), marked(5, 5)});
    for (const auto node : numbers{1, 9, 3, 4, 5, 6})
      decide(log, open_of(node));
    (void)log.take_output(effort);
    CHECK(nodes_in(log) == numbers{101, 9, 103, 4, 105, 6});
  }
}

TEST_CASE("applier: proposed commands are found among the other entries of their slot") {
  const auto list = std::make_shared<proposals>(proposals{marked(1, 1), marked(1, 2)});
  proposed_commands known;
  known.add(list);
  const auto entry_of = [](paxos::entry_kind kind, std::uint64_t node) {
    return paxos::decided_entry{{}, slot{1}, {kind, marked(1, node).bytes}};
  };
  using enum paxos::entry_kind;
  CHECK(known.find(
          {entry_of(noop, 1), entry_of(command, 1), entry_of(command, 9), entry_of(command, 2)})
        == std::vector<const registry::command*>{nullptr, &list->at(0).command, nullptr,
                                                 &list->at(1).command});
}

TEST_CASE("applier: proposed commands are kept until they are applied, or the epoch ends") {
  applier log{blank(a), three(), {}, {}, start};
  const auto first = propose(log, {marked(1, 1), marked(2, 2)});
  const auto second = propose(log, {marked(2, 3)});
  const auto third = propose(log, {marked(3, 4)});
  decide(log, open_of(1));
  REQUIRE(log.take_output(0).more);
  (void)log.take_output();
  decide(log, open_of(2));
  (void)log.take_output();
  CHECK(nodes_in(log) == numbers{101, 102});
  CHECK(first.expired());
  CHECK(second.expired());
  CHECK_FALSE(third.expired());
  leader_news deposed;
  deposed.leading = false;
  log.hear(deposed);
  CHECK(third.expired());
}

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
  CHECK(log.small_image(task) == log.machine().snapshot_image()); // Nobody waits for a follower.
  leader_news news;
  news.leading = true;
  log.hear(news);
  CHECK_FALSE(log.small_image(task));
}

TEST_CASE("applier: any mix of entries, snapshots and short turns gives the registry of its log") {
  constexpr std::uint64_t entries = 24;
  applier reference{blank(a), three(), {}, {}, start};
  std::vector<blob> images{reference.machine().image()};
  for (std::uint64_t node = 1; node <= entries; ++node) {
    decide(reference, open_of(node));
    (void)reference.take_output();
    images.push_back(reference.machine().image());
  }
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    applier log{blank(a), three(), {}, {}, start};
    // It takes a snapshot only from a voter that it has asked.
    const auto later = start + std::chrono::hours{1};
    for (int minutes = 4; minutes > 0; --minutes)
      log.tick(later - std::chrono::minutes{minutes});
    for (std::uint64_t decided = 0; decided < entries;) {
      if (random.chance(25)) {
        decided = random.between(decided + 1, std::min(decided + 3, entries));
        const auto& image = images.at(decided);
        log.step(
          later, b,
          paxos::snapshot_chunk{slot{decided}, index{decided}, three(), 0, image.size(), image});
      } else {
        decide(log, open_of(++decided));
      }
      REQUIRE(log.get_learner().decided_upto() == slot{decided});
      if (random.chance(30))
        continue;
      const auto out = random.chance(60) ? log.take_output(0) : log.take_output();
      REQUIRE(out.more == (log.applied() != index{decided}));
      REQUIRE(log.machine().image() == images.at(log.applied().value));
    }
  }
}

} // namespace paxtor::session::applier_test
