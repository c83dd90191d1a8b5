#include <algorithm>
#include <deque>
#include <utility>

#include <doctest/doctest.h>

#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/paxos/learner.hpp"
#include "test/unit/paxos_help.hpp"

namespace learner_test {

using namespace paxtor;
using namespace paxtor::paxos;
using namespace paxtor::paxos::test;

namespace {

learner make(voter_id self, limits bounds = {}) {
  return learner{self, blank(self), three(), {}, bounds, start};
}

std::vector<std::string> decided(learner& x) {
  std::vector<std::string> result;
  for (const auto& what : x.take_output().decided)
    result.push_back(what.what.data);
  return result;
}

using strings = std::vector<std::string>;

/// Decides `count` slots by another's word.
void teach(learner& x, std::uint64_t count) {
  learned_values told{x.decided_upto().next(), {}, slot{}};
  for (std::uint64_t i = 0; i < count; ++i)
    told.values.push_back(value("v"));
  x.step(start, b, told);
}

} // namespace

TEST_CASE("a majority of distinct voters in one ballot decides") {
  auto x = make(a);
  x.step(start, a, proposed{at(2, a), slot{1}, value("x")});
  x.step(start, b, accepted{at(2, a), slot{1}});
  x.step(start, b, accepted{at(2, a), slot{1}});
  x.step(start, d, accepted{at(2, a), slot{1}});
  CHECK(decided(x).empty());
  x.step(start, c, accepted{at(1, a), slot{1}});
  CHECK(decided(x).empty());
  x.step(start, c, accepted{at(2, a), slot{1}});
  CHECK(decided(x) == strings{"x"});
  CHECK(x.decided_upto() == slot{1});
}

TEST_CASE("L4: a voter stores a snapshot soon after a peer has taught it slots") {
  const auto wait = 10 * timing{}.election_max;
  const auto snapshot_at = [](learner& x, time_point now) {
    x.tick(now);
    return x.take_output().want_snapshot;
  };
  auto standby = make(d);
  teach(standby, 3);
  CHECK_FALSE(snapshot_at(standby, start));
  CHECK_FALSE(snapshot_at(standby, start + wait));

  auto x = make(a);
  teach(x, 3);
  CHECK_FALSE(snapshot_at(x, start));
  CHECK_FALSE(snapshot_at(x, start + wait - duration{1}));
  const auto task = snapshot_at(x, start + wait);
  REQUIRE(task);
  CHECK(task->upto == slot{3});
  x.snapshot_made(task->upto, blob{"image"});
  x.persisted(x.take_output().writes.back().id);
  // Its own acceptor has this one.
  x.step(start, a, proposed{at(2, a), slot{4}, value("x")});
  x.step(start, a, accepted{at(2, a), slot{4}});
  x.step(start, b, accepted{at(2, a), slot{4}});
  REQUIRE(x.decided_upto() == slot{4});
  CHECK_FALSE(snapshot_at(x, start + 2 * wait));
  CHECK_FALSE(snapshot_at(x, start + 4 * wait));
}

TEST_CASE("votes may overtake the value") {
  auto x = make(a);
  x.step(start, b, accepted{at(2, a), slot{1}});
  x.step(start, c, accepted{at(2, a), slot{1}});
  x.step(start, a, proposed{at(1, a), slot{1}, value("old")});
  CHECK(decided(x).empty());
  x.step(start, a, proposed{at(2, a), slot{1}, value("x")});
  CHECK(decided(x) == strings{"x"});
}

TEST_CASE("votes of two ballots are not added up") {
  auto x = make(a);
  x.step(start, a, proposed{at(1, a), slot{1}, value("x")});
  x.step(start, b, accepted{at(1, a), slot{1}});
  x.step(start, a, proposed{at(4, a), slot{1}, value("y")});
  x.step(start, c, accepted{at(4, a), slot{1}});
  CHECK(decided(x).empty());
  x.step(start, a, accepted{at(4, a), slot{1}});
  CHECK(decided(x) == strings{"y"});
}

TEST_CASE("slots come out in order, and the own proposer is told first") {
  auto x = make(a);
  for (std::uint64_t i : {2, 1}) {
    x.step(start, a, proposed{at(1, a), slot{i}, value(std::to_string(i))});
    CHECK(decided(x).empty());
    x.step(start, a, accepted{at(1, a), slot{i}});
    x.step(start, c, accepted{at(1, a), slot{i}});
  }
  const auto out = x.take_output();
  REQUIRE(out.decided.size() == 2);
  CHECK(out.decided[0].at == paxtor::index{1});
  CHECK(out.decided[0].what.data == "1");
  CHECK(out.decided[1].at == paxtor::index{2});
  REQUIRE(sent<advanced>(out.send, a).size() == 1);
  CHECK(sent<advanced>(out.send, a)[0].upto == slot{2});
  CHECK(sent<advanced>(out.send, a)[0].told_upto == slot{});
}

TEST_CASE("a follower concludes from its leader's word, but only for that leader's ballot") {
  auto x = make(b);
  x.step(start, b, accepted_here{at(1, c), slot{1}, value("old")});
  x.step(start, b, accepted_here{at(2, a), slot{2}, value("y")});
  x.step(start, b, observed{at(2, a), slot{2}});
  CHECK(decided(x).empty());
  // Slot 1 was accepted in another ballot: asked for at the next tick.
  x.tick(start + milliseconds{25});
  const auto asked = sent<learn>(x.take_output().send, a);
  REQUIRE(asked.size() == 1);
  CHECK(asked[0].from == slot{1});
  x.step(start, a, learned_values{slot{1}, {value("x")}, slot{2}});
  CHECK(decided(x) == strings{"x", "y"});
}

TEST_CASE("a value that comes after the leader's word is concluded too") {
  auto x = make(b);
  x.step(start, b, observed{at(2, a), slot{1}});
  x.step(start, b, accepted_here{at(2, a), slot{1}, value("x")});
  const auto out = x.take_output();
  CHECK(out.decided.size() == 1);
  // Told, not counted: a proposer that leads must know.
  CHECK(sent<advanced>(out.send, b).at(0).told_upto == slot{1});
}

TEST_CASE("a learner that is behind asks the leader, then the others") {
  auto x = make(b);
  x.step(start, b, observed{at(2, a), slot{9}});
  std::vector<voter_id> asked;
  for (int i = 1; i <= 40; ++i) {
    x.tick(start + i * milliseconds{25});
    for (const auto& what : x.take_output().send) {
      if (std::holds_alternative<learn>(what.what))
        asked.push_back(what.to.at(0));
    }
  }
  REQUIRE(asked.size() >= 4);
  CHECK(asked[0] == a);
  CHECK(std::count(asked.begin(), asked.end(), c) > 0);
}

TEST_CASE("L6: a candidate learns from a voter that only its recovered log names") {
  learner x{a, blank(a), {{{a, "a"}}}, {}, {}, start};
  x.step(start, a, observed{at(2, a), slot{9}, {}, false, d});
  x.tick(start + milliseconds{25});
  CHECK(sent<learn>(x.take_output().send, d).size() == 1);
}

TEST_CASE("entries that a restart decides again are not new") {
  auto state = blank(a);
  state.accepted[slot{1}] = {at(1, a), value("v")};
  state.accepted[slot{2}] = {at(1, a), value("v")};
  learner x{a, state, three(), {}, {}, start};
  teach(x, 5);
  CHECK(x.last_index().value == 5);
  CHECK(x.new_entries() == 3);
}

TEST_CASE("values are served in pieces, as far as they are decided") {
  limits bounds;
  bounds.chunk_bytes = 8;
  auto x = make(a, bounds);
  teach(x, 10);
  (void)x.take_output();
  x.step(start, c, learn{slot{4}});
  const auto told = sent<learned_values>(x.take_output().send, c);
  REQUIRE(told.size() == 1);
  CHECK(told[0].first == slot{4});
  CHECK(told[0].values.size() < 7);
  CHECK(told[0].decided_upto == slot{10});
  x.step(start, c, learn{slot{11}});
  CHECK(x.take_output().send.empty());
}

TEST_CASE("fewer slots are kept below a snapshot if they are large") {
  limits bounds;
  bounds.snapshot_entries = 10;
  bounds.bytes_kept = 2 * value("v").size();
  auto x = make(a, bounds);
  teach(x, 10);
  REQUIRE(x.take_output().want_snapshot);
  x.snapshot_made(slot{10}, blob{"image"});
  x.persisted(x.take_output().writes.at(0).id);
  CHECK(sent<paxos::truncate>(x.take_output().send, a).at(0).upto == slot{8});
  CHECK(x.log_first() == slot{9});
}

TEST_CASE("the log is cut only behind a durable snapshot") {
  limits bounds;
  bounds.snapshot_entries = 10;
  bounds.slots_kept = 3;
  auto x = make(a, bounds);
  teach(x, 8);
  CHECK_FALSE(x.take_output().want_snapshot);
  CHECK_FALSE(x.snapshot_near());
  teach(x, 1);
  CHECK_FALSE(x.take_output().want_snapshot);
  CHECK(x.snapshot_near());
  teach(x, 1);
  const auto task = x.take_output().want_snapshot;
  REQUIRE(task);
  CHECK_FALSE(x.snapshot_near());
  CHECK_FALSE(task->base);
  CHECK(task->since.size() == 10);
  // It is made while the log goes on, and one at a time.
  teach(x, 11);
  CHECK_FALSE(x.take_output().want_snapshot);
  x.snapshot_made(slot{9}, blob{"of another"});
  CHECK(x.take_output().writes.empty());
  x.snapshot_made(task->upto, blob{"image"});
  auto out = x.take_output();
  CHECK_FALSE(out.want_snapshot);
  REQUIRE(out.writes.size() == 1);
  const auto& image = std::get<write_snapshot>(out.writes[0].ops.at(0));
  // Of what was handed out when it was asked for.
  CHECK(image.upto == slot{10});
  CHECK(image.last == paxtor::index{10});
  CHECK(x.log_first() == slot{1});
  CHECK(sent<paxos::truncate>(out.send, a).empty());
  x.persisted(out.writes[0].id);
  out = x.take_output();
  REQUIRE(sent<paxos::truncate>(out.send, a).size() == 1);
  CHECK(sent<paxos::truncate>(out.send, a)[0].upto == slot{7});
  CHECK(x.log_first() == slot{8});
  // The next one, of that one and what is behind it.
  REQUIRE(out.want_snapshot);
  REQUIRE(out.want_snapshot->base);
  CHECK(out.want_snapshot->base->upto == slot{10});
  CHECK(out.want_snapshot->since.size() == 11);
  CHECK(out.want_snapshot->last == paxtor::index{21});
}

namespace {

/// Silence makes it look around, until it has asked this voter.
void let_it_ask(learner& x, voter_id whom) {
  for (int i = 1; i < 50; ++i) {
    x.tick(start + i * milliseconds{500});
    for (const auto& sent : x.take_output().send)
      if (std::holds_alternative<learn>(sent.what) && sent.to == std::vector{whom})
        return;
  }
  FAIL("it never asked");
}

} // namespace

TEST_CASE("a snapshot is taken from who was asked for it, and from nobody else") {
  auto x = make(a);
  const snapshot_chunk image{slot{5000}, paxtor::index{5000},       three(), 0,
                             5,          blob{std::string{"image"}}};
  const auto before = x.dropped();
  x.step(start, voter_id{77}, image);
  x.step(start, c, image);
  CHECK(!x.take_output().install);
  CHECK(x.dropped() == before + 2);
  let_it_ask(x, c);
  x.step(start, voter_id{77}, image);
  CHECK(!x.take_output().install);
  x.step(start, c, image);
  CHECK(x.take_output().install);
}

TEST_CASE("a snapshot that is installed makes void what is being made") {
  limits bounds;
  bounds.snapshot_entries = 10;
  auto x = make(a, bounds);
  teach(x, 10);
  const auto task = x.take_output().want_snapshot;
  REQUIRE(task);
  let_it_ask(x, c);
  x.step(
    start, c,
    snapshot_chunk{slot{5000}, paxtor::index{5000}, three(), 0, 5, blob{std::string{"image"}}});
  auto out = x.take_output();
  REQUIRE(out.install);
  REQUIRE(out.writes.size() == 1);
  x.snapshot_made(task->upto, blob{"late"});
  CHECK(x.take_output().writes.empty());
  // While the installed one is being written the log behind it grows, and no other is begun.
  teach(x, 12);
  CHECK_FALSE(x.take_output().want_snapshot);
  x.persisted(out.writes[0].id);
  out = x.take_output();
  REQUIRE(out.want_snapshot);
  CHECK(out.want_snapshot->base->upto == slot{5000});
  CHECK(out.want_snapshot->since.size() == 12);
}

TEST_CASE("a snapshot is urgent once the log has twice its usual length") {
  limits bounds;
  bounds.snapshot_entries = 10;
  for (const auto entries : {19U, 20U}) {
    auto x = make(a, bounds);
    teach(x, entries);
    CHECK(x.take_output().want_snapshot.value().urgent == (entries == 20));
  }
}

TEST_CASE("a learner far behind takes a snapshot in chunks, over loss and repetition") {
  limits bounds;
  bounds.snapshot_entries = 10;
  bounds.slots_kept = 0;
  bounds.chunk_bytes = 4;
  auto x = make(a, bounds);
  auto y = make(c, bounds);
  teach(x, 10);
  (void)x.take_output();
  x.snapshot_made(slot{10}, blob{"a long image"});
  x.persisted(x.take_output().writes.at(0).id);
  teach(x, 2);
  (void)x.take_output();
  y.step(start, c, observed{at(1, a), slot{12}});
  auto now = start;
  int lost = 0;
  std::optional<write_snapshot> installed;
  strings entries;
  for (int i = 0; i < 60 && y.decided_upto() < slot{12}; ++i) {
    now += milliseconds{25};
    y.tick(now);
    auto asked = y.take_output();
    if (asked.install)
      installed = asked.install;
    for (const auto& what : asked.decided)
      entries.push_back(what.what.data);
    for (const auto& what : asked.send) {
      if (what.to.at(0) == a)
        x.step(now, c, what.what);
    }
    for (const auto& what : x.take_output().send) {
      if (lost++ % 3 == 1)
        continue;
      y.step(now, a, what.what);
      y.step(now, a, what.what);
    }
  }
  const auto out = y.take_output();
  for (const auto& what : out.decided)
    entries.push_back(what.what.data);
  if (out.install)
    installed = out.install;
  REQUIRE(installed);
  CHECK(installed->image == blob{"a long image"});
  CHECK(installed->upto == slot{10});
  CHECK(y.decided_upto() == slot{12});
  CHECK(y.last_index() == paxtor::index{12});
  CHECK(entries.size() == 2);
}

namespace {

/// A voter with a snapshot of 60,000 bytes, a newcomer, and a link between them that takes a second
/// for each chunk.
struct slow_transfer {
  learner source;
  learner newcomer;
  time_point now = start;
  time_point free_at = start;
  std::deque<std::pair<time_point, message>> under_way;
  std::vector<slot> installed;
  std::size_t entries = 0;

  static limits bounds() {
    limits result;
    result.snapshot_entries = 10;
    result.slots_kept = 0;
    result.chunk_bytes = 10'000;
    return result;
  }

  explicit slow_transfer(limits with = bounds()) : source(make(a, with)), newcomer(make(c, with)) {
    make_snapshot();
    newcomer.step(start, c, observed{at(1, a), slot{10}});
  }

  /// Ten more slots are decided, and a snapshot of them is durable.
  void make_snapshot() {
    teach(source, 10);
    const auto task = source.take_output().want_snapshot;
    REQUIRE(task);
    source.snapshot_made(task->upto, blob{std::string(60'000, 'i')});
    source.persisted(source.take_output().writes.at(0).id);
  }

  void tick() {
    now += milliseconds{25};
    source.tick(now);
    newcomer.tick(now);
    for (; !under_way.empty() && under_way.front().first <= now; under_way.pop_front())
      newcomer.step(now, a, under_way.front().second);
    const auto got = newcomer.take_output();
    if (got.install)
      installed.push_back(got.install->upto);
    entries += got.decided.size();
    for (const auto& what : got.send) {
      if (what.to.at(0) == a)
        source.step(now, c, what.what);
    }
    for (const auto& what : source.take_output().send) {
      if (what.to.at(0) != c)
        continue;
      free_at = std::max(free_at, now) + milliseconds{encode(what.what).size() / 10};
      under_way.emplace_back(free_at, what.what);
    }
  }

  /// True if the newcomer has all slots up to `upto` within so many seconds.
  bool reaches(slot upto, int seconds) {
    for (int i = 0; i < seconds * 40 && newcomer.decided_upto() < upto; ++i)
      tick();
    return newcomer.decided_upto() == upto;
  }
};

} // namespace

TEST_CASE("a snapshot gets over a link that needs longer for a chunk than a learner waits") {
  slow_transfer x;
  CHECK(x.reaches(slot{10}, 30));
  CHECK(x.installed == std::vector{slot{10}});
}

TEST_CASE("the log gets over a link that needs longer for an answer than a learner waits") {
  slow_transfer x;
  REQUIRE(x.reaches(slot{10}, 30));
  // A second for ten of them.
  learned_values told{slot{11}, {}, slot{}};
  for (int i = 0; i < 200; ++i)
    told.values.push_back(value(std::string(1000, 'v')));
  x.source.step(x.now, b, told);
  CHECK(x.reaches(slot{210}, 30));
  CHECK(x.entries == 200);
}

TEST_CASE("who fetches a snapshot gets to its end, and on from the log, while others are made") {
  slow_transfer x;
  for (int i = 0; i < 3; ++i) {
    for (int ticks = 0; ticks < 60; ++ticks)
      x.tick();
    REQUIRE(x.installed.empty());
    x.make_snapshot();
  }
  CHECK(x.reaches(slot{40}, 30));
  CHECK(x.installed == std::vector{slot{10}});
  CHECK(x.entries == 30);
  // Then the log is cut as ever.
  CHECK(x.source.log_first() == slot{11});
  CHECK_FALSE(x.reaches(slot{41}, 12));
  CHECK(x.source.log_first() == slot{41});
}

TEST_CASE("who is too slow holds up the log for eight snapshots, not for ever") {
  slow_transfer x;
  CHECK_FALSE(x.reaches(slot{10}, 1));
  for (int i = 0; i < 20; ++i) {
    x.make_snapshot();
    x.tick();
  }
  CHECK(x.source.stored_upto() == slot{210});
  CHECK(x.source.log_first() == slot{131});
}

TEST_CASE("a recovered snapshot is installed first, and what was accepted can be concluded") {
  recovered store = blank(b);
  store.snapshot = write_snapshot{slot{5}, paxtor::index{50}, three(), blob{"image"}};
  store.accepted[slot{6}] = {at(3, a), value("x")};
  learner x{b, store, {}, {}, {}, start};
  const auto first = x.take_output();
  REQUIRE(first.install);
  CHECK(x.voters() == three());
  x.step(start, b, observed{at(3, a), slot{6}});
  const auto out = x.take_output();
  REQUIRE(out.decided.size() == 1);
  CHECK(out.decided[0].at == paxtor::index{51});
}

TEST_CASE("the voters of a slot follow from the log before it") {
  auto x = make(a);
  const configuration next{{{a, "a"}, {d, "d"}, {c, "c"}}};
  x.step(start, a, proposed{at(1, a), slot{1}, change(next)});
  x.step(start, a, accepted{at(1, a), slot{1}});
  x.step(start, d, accepted{at(1, a), slot{1}});
  CHECK(decided(x).empty());
  x.step(start, b, accepted{at(1, a), slot{1}});
  CHECK(decided(x).size() == 1);
  CHECK(x.voters() == next);
  x.step(start, a, proposed{at(1, a), slot{2}, value("x")});
  x.step(start, b, accepted{at(1, a), slot{2}});
  x.step(start, a, accepted{at(1, a), slot{2}});
  CHECK(decided(x).empty());
  x.step(start, d, accepted{at(1, a), slot{2}});
  CHECK(decided(x) == strings{"x"});
}

TEST_CASE("votes that were counted before a configure are none of the new voters") {
  auto x = make(a);
  // The first two of three voters then, and now.
  const configuration next{{{c, "c"}, {d, "d"}, {a, "a"}}};
  x.step(start, a, proposed{at(1, a), slot{1}, change(next)});
  x.step(start, a, proposed{at(1, a), slot{2}, value("x")});
  for (auto slots : {slot{2}, slot{1}})
    for (auto from : {a, b})
      x.step(start, from, accepted{at(1, a), slots});
  CHECK(decided(x).size() == 1);
  CHECK(x.decided_upto() == slot{1});
  x.step(start, d, accepted{at(1, a), slot{2}});
  CHECK(decided(x).empty());
  x.step(start, c, accepted{at(1, a), slot{2}});
  CHECK(decided(x) == strings{"x"});
}

TEST_CASE("absurd, foreign and local messages from peers are dropped") {
  auto x = make(a);
  const std::uint64_t huge = ~std::uint64_t{0};
  x.step(start, b, accepted{at(1, a), slot{huge}});
  x.step(start, b, accepted{at(1, b), slot{1}});
  x.step(start, b, observed{at(1, b), slot{1}});
  x.step(start, b, proposed{at(1, b), slot{1}, value("x")});
  x.step(start, b, accepted_here{at(1, b), slot{1}, value("x")});
  x.step(start, b, learned_values{slot{huge}, {value("x")}, slot{}});
  x.step(start, b, learn{slot{0}});
  x.step(start, b, snapshot_chunk{slot{9}, paxtor::index{9}, three(), 5, 4, blob{"x"}});
  x.step(start, b, snapshot_chunk{slot{9}, paxtor::index{9}, {}, 0, 1, blob{"x"}});
  x.step(start, b, snapshot_chunk{slot{9}, paxtor::index{9}, three(), 0, huge, blob{"x"}});
  x.step(start, b, paxos::truncate{slot{1}});
  CHECK(x.dropped() == 11);
  CHECK(x.decided_upto() == slot{});
  // A decided value that is no batch is empty, not the end of the process.
  x.step(start, b, learned_values{slot{1}, {blob{"\xc1garbage"}, value("x")}, slot{}});
  CHECK(decided(x) == strings{"x"});
  CHECK(x.last_index() == paxtor::index{1});
}

namespace {

/// Two of the four bytes of a snapshot.
snapshot_chunk half_image(std::uint64_t upto, std::uint64_t offset, const std::string& bytes) {
  return {slot{upto}, paxtor::index{upto}, three(), offset, 4, blob{bytes}};
}

} // namespace

TEST_CASE("chunks of two snapshots, or of two peers, are not mixed") {
  auto x = make(a);
  x.resume_fetching(start, b);
  x.resume_fetching(start, c);
  x.step(start, c, half_image(50, 0, "ab"));
  x.step(start, b, half_image(50, 2, "??"));
  x.step(start, b, half_image(60, 0, "??"));
  x.step(start, c, half_image(40, 0, "??"));
  x.step(start, c, half_image(60, 2, "??"));
  REQUIRE_FALSE(x.take_output().install);
  SUBCASE("the rest comes") {
    x.step(start, c, half_image(50, 2, "cd"));
    CHECK(x.take_output().install.value().image.view() == "abcd");
  }
  SUBCASE("the peer has moved on to a newer one") {
    x.step(start, c, half_image(60, 0, "ef"));
    x.step(start, c, half_image(60, 2, "gh"));
    CHECK(x.take_output().install.value().image.view() == "efgh");
  }
}

TEST_CASE("a snapshot whose source falls silent is taken from another peer") {
  auto x = make(a);
  x.resume_fetching(start, c);
  x.step(start, c, half_image(50, 0, "ab"));
  auto now = start;
  while (sent<learn>(x.take_output().send, b).empty()) {
    REQUIRE(now < start + std::chrono::minutes{2});
    x.tick(now += timing{}.heartbeat);
  }
  x.step(now, b, half_image(50, 0, "ef"));
  x.step(now, b, half_image(50, 2, "gh"));
  CHECK(x.take_output().install.value().image.view() == "efgh");
}

TEST_CASE("a snapshot is fetched up to its limit in bytes") {
  for (const auto total : {max_snapshot_bytes, max_snapshot_bytes + 1}) {
    auto x = make(a);
    x.resume_fetching(start, c);
    auto first = half_image(50, 0, "ab");
    first.total = total;
    x.step(start, c, first);
    CHECK(sent<learn_snapshot>(x.take_output().send, c).empty() == (total > max_snapshot_bytes));
  }
}

TEST_CASE("L4: of two snapshots that are being written, only the durable one cuts the log") {
  limits bounds;
  bounds.slots_kept = 0;
  auto x = make(a, bounds);
  x.resume_fetching(start, c);
  for (const std::uint64_t upto : {50, 60}) {
    x.step(start, c, half_image(upto, 0, "ab"));
    x.step(start, c, half_image(upto, 2, "cd"));
  }
  x.persisted(x.take_output().writes.at(0).id);
  const auto cuts = sent<paxos::truncate>(x.take_output().send, a);
  REQUIRE(cuts.size() == 1);
  CHECK(cuts[0].upto == slot{50});
}

TEST_CASE("the bytes of a few entries make a snapshot due") {
  limits bounds;
  bounds.snapshot_bytes = 3 * value("v").size();
  auto x = make(a, bounds);
  for (int snapshots = 0; snapshots < 2; ++snapshots) {
    teach(x, 2);
    CHECK_FALSE(x.take_output().want_snapshot);
    teach(x, 1);
    x.snapshot_made(x.take_output().want_snapshot.value().upto, blob{"image"});
    x.persisted(x.take_output().writes.at(0).id);
  }
}

TEST_CASE("the late value of an older ballot does not replace a newer one") {
  auto x = make(a);
  x.step(start, a, proposed{at(2, a), slot{1}, value("new")});
  x.step(start, a, accepted_here{at(1, b), slot{1}, value("old")});
  x.step(start, b, accepted{at(2, a), slot{1}});
  x.step(start, c, accepted{at(2, a), slot{1}});
  CHECK(decided(x) == strings{"new"});
}

TEST_CASE("phase 1 may find a slot decided that the learner has handed out meanwhile") {
  auto x = make(a);
  teach(x, 1);
  x.step(start, a, already_decided{{{slot{1}, value("v")}, {slot{2}, value("w")}}});
  CHECK(decided(x) == strings{"v", "w"});
}

TEST_CASE("an installed snapshot brings its voters, and keeps the slots behind it") {
  auto x = make(a);
  x.step(start, b, learned_values{slot{50}, {value("covered"), value("behind")}, slot{}});
  x.step(start, a, proposed{at(1, a), slot{52}, value("by the old voters")});
  x.step(start, a, accepted{at(1, a), slot{52}});
  x.step(start, b, accepted{at(1, a), slot{52}});
  const configuration others{{{a, "a"}, {c, "c"}, {d, "d"}}};
  x.resume_fetching(start, c);
  x.step(start, c, snapshot_chunk{slot{50}, paxtor::index{50}, others, 0, 2, blob{"ab"}, slot{50}});
  CHECK(x.voters() == others);
  CHECK(decided(x) == strings{"behind"});
}

TEST_CASE("the own proposer hears that a peer's snapshot has decided its slots") {
  auto x = make(a);
  x.resume_fetching(start, c);
  x.step(start, c, half_image(50, 0, "ab"));
  x.step(start, c, half_image(50, 2, "cd"));
  const auto out = x.take_output();
  const auto news = sent<advanced>(out.send, a).at(0);
  CHECK(news.told_upto == slot{50});
  CHECK(news.taught_upto == slot{50});
  CHECK(sent<learn>(out.send, c).back().from == slot{51});
}

TEST_CASE("who asks for the rest of a snapshot that is gone gets the newest from its start") {
  auto state = blank(a);
  state.snapshot = write_snapshot{slot{60}, paxtor::index{60}, three(), blob{"efgh"}};
  learner x{a, state, three(), {}, {}, start};
  x.step(start, b, learn_snapshot{slot{60}, 5});
  x.step(start, b, learn_snapshot{slot{50}, 2});
  CHECK(sent<snapshot_chunk>(x.take_output().send, b).at(0).bytes.view() == "efgh");
}

TEST_CASE("a leader's word does not decide the late value of another ballot") {
  auto x = make(a);
  x.step(start, a, observed{at(2, c), slot{1}});
  x.step(start, a, accepted_here{at(1, b), slot{1}, value("old")});
  CHECK(decided(x).empty());
}

TEST_CASE("a source that still keeps an older snapshot serves the one that is asked for") {
  snapshot_source source;
  source.publish({slot{50}, paxtor::index{50}, three(), blob{"abcd"}});
  source.publish({slot{60}, paxtor::index{60}, three(), blob{"efgh"}});
  CHECK(source.chunk({slot{50}, 2}, 2).value().bytes.view() == "cd");
  CHECK(source.chunk({slot{60}, 2}, 2).value().bytes.view() == "gh");
}

} // namespace learner_test
