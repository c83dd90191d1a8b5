// What people are told of the log: events, times of day, notes.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/image.hpp"
#include "test/unit/registry_fixture.hpp"

namespace registry_events_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace std::chrono_literals;
using paxtor::registry::test::key;
using paxtor::registry::test::world;

namespace {

constexpr std::uint64_t noon = 1'800'000'000'000;

wall_time at(std::uint64_t ms) {
  return wall_time{std::chrono::milliseconds{ms}};
}

std::vector<std::string> kinds(const outcome& out) {
  constexpr const char* names[] = {"lock_granted",    "lock_freed",    "singleton_started",
                                   "singleton_ended", "node_joined",   "node_ended",
                                   "leader_elected",  "voters_changed"};
  std::vector<std::string> result;
  for (const auto& x : out.told)
    result.push_back(names[static_cast<std::size_t>(x.what.kind)] + (" " + x.what.key));
  return result;
}

/// Some command of node `from`, by whom seldom matters.
command draw(world& w, generator& random, session_id from) {
  const auto actor = 1 + random.below(4);
  if (random.chance(40))
    return owner_exited{w.from(from), from, local_actor_id{actor}, "done"};
  std::vector<std::string> keys{std::string(1, static_cast<char>('a' + random.below(3)))};
  if (random.chance(30))
    keys.push_back("z");
  return w.make_acquire(from, actor, keys,
                        random.chance(20) ? acquire_mode::try_once : acquire_mode::wait);
}

} // namespace

TEST_CASE("nothing is told before a leader has told the time") {
  world w;
  const auto a = w.join("a");
  w.lock(a, 1, {"x"});
  CHECK(w.last.told.empty());
  w.reg.time_is(noon);
  w.exit(a, 1);
  REQUIRE(w.last.told.size() == 1);
  CHECK_FALSE(w.last.told[0].what.lasted);
}

TEST_CASE("who asks for what came after the end of this log hears that something is missing") {
  world w;
  w.reg.time_is(noon);
  w.join("a");
  const auto last = w.last.told.back().what.index;
  const auto ask = [&](std::uint64_t after) {
    return w.reg.ask(query_events{{}, after, 0, 100, 7});
  };
  CHECK(ask(last).missed == 0);
  CHECK(ask(last).next_number == 7);
  // Told by a cluster that is lost.
  CHECK(ask(last + 5000).missed == 1);
  CHECK(ask(last + 5000).next_index == last);
  CHECK(ask(last + 5000).next_number == 0);
}

TEST_CASE("a lock is granted, waited for, handed on and freed, and each is told") {
  world w;
  w.reg.time_is(noon);
  const auto a = w.join("a");
  CHECK(kinds(w.last) == std::vector<std::string>{"node_joined "});
  auto what = w.make_acquire(a, 1, {"x"});
  what.note = "./backup.sh";
  w.ask(what);
  REQUIRE(w.last.told.size() == 1);
  const auto granted = w.last.told[0].what;
  CHECK(granted.kind == event_kind::lock_granted);
  CHECK(granted.who == owner_info{"a", 100, a.value, 1, "./backup.sh"});
  CHECK(granted.at == at(noon));
  CHECK(granted.waited == 0ms);
  CHECK(granted.index == w.at.value);
  CHECK(granted.token == w.at.value);
  w.reg.time_is(noon + 2000);
  w.lock(a, 2, {"x"});
  CHECK(w.last.told.empty());
  const auto why = w.query(query_why{key("x")});
  CHECK(why.holder->note == "./backup.sh");
  CHECK(why.holder->at == at(noon));
  CHECK(why.waiting.at(0).at == at(noon + 2000));
  CHECK(why.waiting.at(0).note.empty());
  w.reg.time_is(noon + 2500);
  w.exit(a, 1);
  REQUIRE(kinds(w.last) == std::vector<std::string>{R"(lock_freed "x")", R"(lock_granted "x")"});
  const auto freed = w.last.told[0].what;
  CHECK(freed.who == granted.who);
  CHECK(freed.token == granted.token);
  CHECK(freed.lasted == 2500ms);
  CHECK(freed.reason == end_reason::exited);
  CHECK(freed.detail == "done");
  CHECK(w.last.told[1].what.waited == 500ms);
  CHECK(w.last.told[1].what.part == 1);
}

TEST_CASE("a node's end is told first, then what it had, with the proof") {
  world w;
  w.reg.time_is(noon);
  w.begin_epoch(2);
  CHECK(kinds(w.last) == std::vector<std::string>{"leader_elected "});
  CHECK(w.last.told[0].voter == voter_id{1});
  const auto a = w.join("a", {"t"});
  const auto b = w.join("b");
  w.lock(a, 1, {"x"});
  w.lock(b, 1, {"x"});
  singleton_spec spec;
  spec.type = "t";
  spec.note = "the till";
  const auto placed = w.ask(resolve{w.from(b), key("n"), spec});
  w.ask(started{w.from(a), key("n"), placed.grant, local_actor_id{7}});
  REQUIRE(kinds(w.last) == std::vector<std::string>{R"(singleton_started "n")"});
  CHECK(w.last.told[0].what.who.note == "the till");
  CHECK(w.query(query_why{key("n")}).singleton->note == "the till");
  w.apply(expire_session{a, ballot{2, voter_id{1}}});
  CHECK(kinds(w.last)
        == std::vector<std::string>{"node_ended ", R"(singleton_ended "n")", R"(lock_freed "x")",
                                    R"(lock_granted "x")"});
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(w.last.told[i].what.reason == end_reason::expired);
    CHECK(w.last.told[i].what.who.node == "a");
    CHECK(w.last.told[i].what.part == i);
  }
}

TEST_CASE("of very many locks some are told, all are counted, and long ones come first") {
  world w;
  w.reg.time_is(noon);
  const auto a = w.join("a");
  std::vector<told_event> all;
  const auto keep = [&] { all.insert(all.end(), w.last.told.begin(), w.last.told.end()); };
  keep();
  constexpr std::uint64_t pairs = 2 * event_recorder::most_grants;
  for (std::uint64_t i = 0; i < pairs; ++i) {
    w.lock(a, 1, {"x"});
    keep();
    w.exit(a, 1);
    keep();
  }
  CHECK(all.size() == 1 + 2 * event_recorder::most_grants);
  // The grant is one too many; its end is not.
  w.lock(a, 2, {"long"});
  CHECK(w.last.told.empty());
  w.reg.time_is(noon + event_recorder::lasting_ms);
  w.exit(a, 2);
  keep();
  REQUIRE(all.back().what.key == R"("long")");
  CHECK(all.back().what.lasted == std::chrono::milliseconds{event_recorder::lasting_ms});
  std::uint64_t number = 0;
  for (const auto& x : all) {
    CHECK(x.number == number + x.dropped + 1);
    number = x.number;
  }
  CHECK(number == 1 + 2 * pairs + 2);
  // Time brings more.
  w.lock(a, 1, {"x"});
  CHECK(w.last.told.size() == 1);
}

TEST_CASE("the time goes on when clocks of leaders differ, and a wrong one does not last") {
  world w;
  const auto a = w.join("a");
  std::uint64_t actor = 0;
  const auto now = [&] {
    ++actor;
    w.lock(a, actor, {"k" + std::to_string(actor)});
    return w.last.told.at(0).what.at;
  };
  w.reg.time_is(noon);
  w.reg.time_is(noon - 5000);
  CHECK(now() == at(noon));
  w.reg.time_is(2 * noon);
  CHECK(now() == at(2 * noon));
  w.reg.time_is(noon + 1);
  CHECK(now() == at(noon + 1));
  w.reg.time_is(~std::uint64_t{0});
  CHECK(now() == at(noon + 1));
}

TEST_CASE("times and notes come back from an image, and it tells on alike") {
  world w;
  w.reg.time_is(noon);
  const auto a = w.join("a", {"t"});
  auto what = w.make_acquire(a, 1, {"x"});
  what.note = "me";
  w.ask(what);
  what = w.make_acquire(a, 2, {"x"});
  what.note = "next";
  w.ask(what);
  singleton_spec spec;
  spec.type = "t";
  spec.note = "one";
  w.ask(resolve{w.from(a), key("n"), spec});
  machine copy;
  REQUIRE(copy.restore(w.reg.image()));
  copy.check_all();
  CHECK(copy.image() == w.reg.image());
  for (const auto* name : {"x", "n"})
    CHECK(copy.ask(query_why{key(name)}) == w.reg.ask(query_why{key(name)}));
  copy.time_is(noon + 3000);
  w.reg.time_is(noon + 3000);
  const owner_exited end{w.from(a), a, local_actor_id{1}, "done"};
  outcome out;
  copy.apply(w.at.next(), end, out);
  w.apply(end);
  REQUIRE(out.told.size() == 2);
  for (std::size_t i = 0; i < 2; ++i) {
    CHECK(out.told[i].what == w.last.told[i].what);
    CHECK(out.told[i].number == w.last.told[i].number);
    CHECK(out.told[i].previous_index == w.last.told[i].previous_index);
  }
  CHECK(out.told[1].what.who.note == "next");
  CHECK(copy.image() == w.reg.image());
}

TEST_CASE("an owner that has nothing leaves no note behind") {
  world w;
  const auto a = w.join("a");
  w.lock(a, 1, {"x"});
  const auto before = w.reg.image().size();
  auto refused = w.make_acquire(a, 2, {"x"}, acquire_mode::try_once);
  refused.note = "somebody";
  CHECK(w.ask(refused).code == status::busy);
  auto granted = w.make_acquire(a, 3, {"y"});
  granted.note = "somebody";
  w.ask(granted);
  w.exit(a, 3);
  CHECK(w.reg.image().size() <= before + 64);
  refused.note.assign(max_note_bytes + 1, 'x');
  refused.from = w.from(a);
  CHECK(w.ask(refused).code == status::invalid);
}

TEST_CASE("I66: with times and notes or without, the same commands do the same") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    world plain;
    world told;
    const auto a = plain.join("a");
    REQUIRE(told.join("a") == a);
    for (int i = 0; i < 100; ++i) {
      if (random.chance(30))
        told.reg.time_is(noon + random.below(1'000'000));
      auto what = draw(plain, random, a);
      plain.apply(what);
      if (auto* lock = std::get_if<acquire>(&what); lock != nullptr && random.chance(50))
        lock->note = "note " + std::to_string(i);
      told.apply(what);
      REQUIRE(plain.last.answers.size() == told.last.answers.size());
      for (std::size_t k = 0; k < plain.last.answers.size(); ++k)
        CHECK(paxtor::encode(plain.last.answers[k].what)
              == paxtor::encode(told.last.answers[k].what));
      REQUIRE(plain.last.effects.size() == told.last.effects.size());
      for (std::size_t k = 0; k < plain.last.effects.size(); ++k)
        CHECK(paxtor::encode(plain.last.effects[k]) == paxtor::encode(told.last.effects[k]));
    }
  }
}

} // namespace registry_events_test
