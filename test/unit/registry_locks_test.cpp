#include "libpaxtor/registry/locks/locks.hpp"
#include "libpaxtor/registry/sessions.hpp"
#include "test/unit/registry_fixture.hpp"

namespace registry_locks_test {

using namespace paxtor;
using namespace paxtor::registry;
using paxtor::registry::test::key;
using paxtor::registry::test::owner_name;
using paxtor::registry::test::world;

TEST_CASE("a lock is granted with its entry's index as token, queued in order, inherited") {
  world w;
  auto a = w.join("a");
  auto b = w.join("b");
  auto first = w.lock(a, 1, {"apple"});
  CHECK(first.code == status::granted);
  CHECK(first.grant.value == w.at.value);
  auto second = w.lock(b, 1, {"apple"});
  CHECK(second.code == status::queued);
  auto third = w.lock(a, 2, {"apple"});
  CHECK(third.code == status::queued);
  CHECK(w.holder("apple") == owner_name(a, 1));
  CHECK(w.exit(a, 1).code == status::ok);
  CHECK(w.holder("apple") == owner_name(b, 1));
  auto told = w.told_of<lock_granted>(b);
  REQUIRE(told.size() == 1);
  CHECK(told[0].grant.value == w.at.value);
  CHECK(told[0].grant > first.grant);
  CHECK(told[0].keys == std::vector{key("apple")});
  w.exit(b, 1);
  CHECK(w.holder("apple") == owner_name(a, 2));
  w.exit(a, 2);
  CHECK(w.holder("apple").empty());
  w.ask(close_session{a, end_reason::left, ""});
  w.ask(close_session{b, end_reason::left, ""});
  CHECK(w.reg.nothing_left());
}

TEST_CASE("the lessor hears how many must end before a contended key can be free") {
  world w;
  auto a = w.join("a");
  w.begin_epoch(5);
  const auto wanted = [&] {
    REQUIRE(w.last.events.size() == 1);
    return std::get<lock_wanted>(w.last.events.front());
  };
  w.lock(a, 1, {"k"});
  CHECK(w.last.events.empty());
  w.lock(a, 2, {"k"});
  CHECK(wanted().key == key_number(key("k")));
  CHECK(wanted().owners == 2);
  CHECK(wanted().ends == 0);
  w.exit(a, 1);
  w.lock(a, 3, {"k"});
  CHECK(wanted().owners == 2);
  CHECK(wanted().ends == 1);
  // Free, and kept for who waits for another key as well: one end is enough.
  w.lock(a, 4, {"k", "l"});
  CHECK(w.last.events.empty());
  w.lock(a, 5, {"l"});
  CHECK(wanted().key == key_number(key("l")));
  CHECK(wanted().owners == 2);
  w.begin_epoch(6);
  w.lock(a, 6, {"l"});
  CHECK(wanted().ends == 0);
}

TEST_CASE("a lock is reentrant for its owner, with the token it got it under") {
  world w;
  auto a = w.join("a");
  auto first = w.lock(a, 1, {"k"});
  auto again = w.lock(a, 1, {"k"});
  CHECK(again.code == status::granted);
  CHECK(again.grant == first.grant);
  // Own and new keys: the new one has the new token, which is the highest.
  auto mixed = w.lock(a, 1, {"k", "l"});
  CHECK(mixed.code == status::granted);
  CHECK(mixed.grant.value == w.at.value);
  CHECK(w.reg.holder_of(key("k"))->grant == first.grant);
  CHECK(w.reg.holder_of(key("l"))->grant == mixed.grant);
  w.exit(a, 1);
  CHECK(w.holder("k").empty());
  CHECK(w.holder("l").empty());
}

TEST_CASE("F5: what its owner asks for strictly is strict from then on") {
  world w;
  const auto a = w.join("a");
  const auto b = w.join("b");
  const auto strictly = [&](std::uint64_t actor, const std::string& name) {
    return w.lock(a, actor, {name}, acquire_mode::wait, ownership::strict).code;
  };
  w.lock(a, 1, {"k"});
  w.lock(a, 1, {"l"});
  CHECK(strictly(1, "k") == status::granted);
  // Never the other way round.
  CHECK(w.lock(a, 1, {"k"}).code == status::granted);
  // Also behind a wait: for `l`, which it holds, and for `m`.
  w.lock(a, 2, {"m"});
  CHECK(w.lock(a, 1, {"l", "m"}, acquire_mode::wait, ownership::strict).code == status::queued);
  w.exit(a, 2);
  w.lock(a, 1, {"n"});
  w.begin_epoch(2);
  w.apply(expire_session{a, w.reg.epoch()});
  for (const auto* name : {"k", "l", "m"})
    CHECK(w.holder(name) == owner_name(a, 1));
  CHECK(w.holder("n").empty());
  CHECK(w.lock(b, 1, {"k"}).code == status::queued);
}

TEST_CASE("try_once takes what is free and queues for nothing") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"k"});
  CHECK(w.lock(a, 2, {"k"}, acquire_mode::try_once).code == status::busy);
  CHECK(w.lock(a, 2, {"j", "k"}, acquire_mode::try_once).code == status::busy);
  CHECK(w.holder("j").empty());
  w.lock(a, 3, {"k", "m"});
  // m is free, but somebody is first in line for it: no barging.
  CHECK(w.lock(a, 4, {"m"}, acquire_mode::try_once).code == status::busy);
  CHECK(w.lock(a, 4, {"n"}, acquire_mode::try_once).code == status::granted);
}

TEST_CASE("several keys are taken at once or not at all") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"x"});
  w.lock(a, 2, {"y"});
  auto both = w.lock(a, 3, {"w", "x", "y"});
  CHECK(both.code == status::queued);
  CHECK(w.holder("w").empty());
  // Queued for w behind actor 3, although w is free.
  CHECK(w.lock(a, 4, {"w"}).code == status::queued);
  w.exit(a, 1);
  CHECK(w.holder("x").empty());
  w.exit(a, 2);
  CHECK(w.holder("w") == owner_name(a, 3));
  CHECK(w.holder("x") == owner_name(a, 3));
  CHECK(w.holder("y") == owner_name(a, 3));
  auto told = w.told_of<lock_granted>(a);
  REQUIRE(told.size() == 1);
  CHECK(told[0].keys.size() == 3);
  w.exit(a, 3);
  CHECK(w.holder("w") == owner_name(a, 4));
}

TEST_CASE("a withdrawn wait lets the next ones pass") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"x"});
  auto wide = w.make_acquire(a, 2, {"w", "x"});
  CHECK(w.ask(wide).code == status::queued);
  CHECK(w.lock(a, 3, {"w"}).code == status::queued);
  CHECK(w.ask(withdraw{w.from(a), local_actor_id{2}, wide.from.number}).code == status::withdrawn);
  CHECK(w.holder("w") == owner_name(a, 3));
  // Withdrawing what was granted first tells so.
  auto late = w.make_acquire(a, 4, {"w"});
  w.ask(late);
  w.exit(a, 3);
  auto reply = w.ask(withdraw{w.from(a), local_actor_id{4}, late.from.number});
  CHECK(reply.code == status::granted);
  CHECK(reply.grant == w.reg.holder_of(key("w"))->grant);
}

TEST_CASE("a waiting owner that ends leaves the queue") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"x"});
  w.lock(a, 2, {"x"});
  w.lock(a, 3, {"x"});
  w.exit(a, 2);
  w.exit(a, 1);
  CHECK(w.holder("x") == owner_name(a, 3));
}

TEST_CASE("an owner that asks twice has one place, and one grant serves both") {
  world w;
  auto a = w.join("a");
  auto b = w.join("b");
  w.lock(a, 1, {"k"});
  auto one = w.make_acquire(b, 1, {"k"});
  CHECK(w.ask(one).code == status::queued);
  CHECK(w.lock(a, 2, {"k"}).code == status::queued);
  // Not a deadlock, though actor 2 of a waits in between.
  auto two = w.make_acquire(b, 1, {"k"});
  auto reply = w.ask(two);
  CHECK(reply.code == status::queued);
  w.exit(a, 1);
  auto told = w.told_of<lock_granted>(b);
  REQUIRE(told.size() == 2);
  CHECK(told[0].of == one.from.number);
  CHECK(told[1].of == two.from.number);
  CHECK(told[0].grant == told[1].grant);
  // A sync tells both again.
  auto sync = w.reg.sync(b, paxtor::index{b.value});
  REQUIRE(sync);
  CHECK(sync->effects.size() == 2);
  w.exit(b, 1);
  CHECK(w.holder("k") == owner_name(a, 2));
}

TEST_CASE("the first in line may take the free key of its own wider wait") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"y"});
  auto wide = w.make_acquire(a, 2, {"x", "y"});
  CHECK(w.ask(wide).code == status::queued);
  auto narrow = w.lock(a, 2, {"x"});
  CHECK(narrow.code == status::granted);
  CHECK(w.holder("x") == owner_name(a, 2));
  w.exit(a, 1);
  CHECK(w.holder("y") == owner_name(a, 2));
  auto told = w.told_of<lock_granted>(a);
  REQUIRE(told.size() == 1);
  CHECK(told[0].of == wide.from.number);
  CHECK(told[0].keys.size() == 2);
}

TEST_CASE("no owner waits for more than its bound") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"k"});
  for (std::size_t i = 0; i < 256; ++i)
    CHECK(w.lock(a, 2, {"k"}).code == status::queued);
  auto reply = w.lock(a, 2, {"k"});
  CHECK(reply.code == status::invalid);
  CHECK(reply.detail.find("its limit of pending lock requests") != std::string::npos);
  w.exit(a, 1);
  CHECK(w.told_of<lock_granted>(a).size() == 256);
}

namespace {

/// The table alone, which fills much faster than a `world` with its audits.
struct bare_locks {
  status lock(std::uint64_t session, std::uint64_t actor, const std::vector<term>& keys) {
    at = at.next();
    const owner_id who{session_id{session}, local_actor_id{actor}};
    return table.acquire(at, who, seq{at.value}, keys, acquire_mode::wait, {}, grants).code;
  }

  void exit(std::uint64_t session, std::uint64_t actor) {
    std::vector<seq> dropped;
    at = at.next();
    table.end_owner(at, {session_id{session}, local_actor_id{actor}}, false, dropped, grants);
  }

  sessions nodes;
  event_recorder events{nodes};
  locks table{events};
  paxtor::index at;
  std::vector<grant_note> grants;
};

} // namespace

TEST_CASE("no node waits for more than its bound") {
  bare_locks w;
  const std::vector wanted{key("k")};
  w.lock(1, 1, wanted);
  for (std::uint64_t i = 0; i < max_waits_per_session; ++i)
    w.lock(2, 2 + i / max_waits_per_owner, wanted);
  REQUIRE(w.table.waiting() == max_waits_per_session);
  CHECK(w.lock(2, 1, wanted) == status::invalid);
  CHECK(w.lock(2, 1, {key("free")}) == status::granted);
  CHECK(w.lock(3, 1, wanted) == status::queued);
  w.exit(2, 2);
  CHECK(w.lock(2, 1, wanted) == status::queued);
}

TEST_CASE("no node holds more keys than its bound") {
  bare_locks w;
  w.lock(1, 1, {key("held")});
  // One request stands for many, because so many locks would take seconds and a gigabyte.
  std::vector<term> keys;
  keys.reserve(max_keys_per_session);
  for (std::uint64_t i = 0; i < max_keys_per_session; ++i)
    keys.push_back(term::from_canonical(std::to_string(1'000'000 + i)));
  CHECK(w.lock(1, 2, keys) == status::invalid);
  CHECK(w.table.held() == 1);
}

TEST_CASE("the keys of all locks may fill their limit in bytes, and no more") {
  bare_locks w;
  const auto longest = [](std::size_t number) {
    auto text = '"' + std::to_string(number);
    text.resize(max_term_bytes, 'x');
    text.back() = '"';
    return term::from_canonical(std::move(text));
  };
  constexpr auto count = max_key_bytes / max_term_bytes;
  for (std::size_t i = 1; i <= count; ++i)
    w.lock(1, i, {longest(i)});
  REQUIRE(w.table.held() == count);
  CHECK(w.lock(2, 1, {longest(0)}) == status::invalid);
  CHECK(w.lock(2, 1, {longest(0), longest(1)}) == status::invalid);
  CHECK(w.lock(2, 1, {longest(1)}) == status::queued);
  w.exit(1, 2);
  CHECK(w.lock(2, 2, {longest(0)}) == status::granted);
}

TEST_CASE("R3: a cycle is found behind a long queue that has no part in it") {
  world w;
  auto a = w.join("a");
  for (std::uint64_t actor = 10; actor < 40; ++actor)
    w.lock(a, actor, {"crowded"});
  w.lock(a, 1, {"own"});
  w.lock(a, 1, {"unwanted"});
  w.lock(a, 2, {"wanted"});
  SUBCASE("the holder waits for the caller's key") {
    w.lock(a, 3, {"own"});
    w.lock(a, 2, {"own"});
  }
  SUBCASE("the holder stands behind the caller") {
    w.lock(a, 3, {"third"});
    w.lock(a, 1, {"third"});
    w.lock(a, 2, {"third"});
  }
  SUBCASE("a waiter also waits for the caller's key") {
    w.lock(a, 3, {"own", "wanted"});
  }
  CHECK(w.lock(a, 1, {"crowded", "wanted"}).code == status::deadlock);
}

TEST_CASE("R13: the grant to a waiter counts as a change of each of its keys") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"x"});
  w.lock(a, 2, {"x", "y"});
  w.reg.track_holders(true);
  w.exit(a, 1);
  CHECK(std::ranges::count(w.reg.take_changed_locks(), key_number(key("y"))) == 1);
}

TEST_CASE("an owner holds the tokens of all its grants, and no other") {
  bare_locks w;
  w.lock(1, 1, {key("x")});
  w.lock(1, 2, {key("y")});
  w.lock(1, 1, {key("z")});
  for (const std::uint64_t grant : {1, 2, 3})
    CHECK(w.table.holds({session_id{1}, local_actor_id{1}}, token{grant}) == (grant != 2));
}

} // namespace registry_locks_test
