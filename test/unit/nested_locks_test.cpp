#include "libpaxtor/session/client/nested_locks.hpp"

#include <algorithm>
#include <set>

#include "libpaxtor/base/random.hpp"
#include "test/unit/agent_world.hpp"
#include "test/unit/registry_fixture.hpp"

namespace paxtor::session::nested_locks_test {

using registry::ownership;
using registry::status;
using registry::test::key;
using ids = std::vector<local_actor_id>;
using callers = std::vector<std::uint64_t>;

namespace {

ids ids_of(const callers& numbers) {
  ids result;
  for (const auto number : numbers)
    result.emplace_back(number);
  return result;
}

std::vector<owner_id> owners_of(const callers& numbers, session_id session = {}) {
  std::vector<owner_id> result;
  for (const auto actor : ids_of(numbers))
    result.push_back({session, actor});
  return result;
}

registry::acquire request_of(std::uint64_t lock, const std::vector<std::string>& keys) {
  registry::acquire request;
  request.actor = local_actor_id{lock};
  for (const auto& name : keys)
    request.keys.push_back(key(name));
  return request;
}

struct nest : nested_locks {
  /// The first lender is the caller. The cluster grants the rest at once, with the lock's number.
  granted take(registry::acquire request, const callers& lenders) {
    REQUIRE_FALSE(enter({lenders.front(), lenders}, request));
    asked = request;
    const token grant{request.keys.empty() ? 0 : request.actor.value};
    const std::vector<std::uint32_t> slots(request.co_holders != 0 ? request.keys.size() : 0, 3);
    return on_granted({{}, request.actor, grant, request.keys, request.kind, slots});
  }

  errc refusal(registry::acquire request, const callers& lenders, const callers& blocked = {}) {
    const auto refused = enter({99, lenders, blocked}, request);
    if (!refused)
      (void)leave(request.actor);
    return refused ? refused->code : errc::none;
  }

  ids end(std::uint64_t lock) { return leave(local_actor_id{lock}).owners; }

  registry::acquire asked;
};

status lock_inside(registry::test::world& cluster, session_id session, std::uint64_t owner,
                   const std::string& name, const callers& enclosing, session_id lost = {}) {
  auto request = cluster.make_acquire(session, owner, {name});
  request.enclosing = owners_of(enclosing, lost);
  return cluster.ask(request).code;
}

registry::owner_exited key_release(registry::origin from, owner_id lender,
                                   const std::string& name) {
  return {from, lender.session, local_actor_id{9}, {}, false, lender.actor, {key(name)}};
}

} // namespace

TEST_CASE("R25: a key stays held until its last nested lock ends") {
  nest x;
  x.take(request_of(1, {"a", "42"}), {7});
  CHECK(x.take(request_of(2, {"\"42\""}), {7}).grant == token{1});
  CHECK(x.asked.keys.empty());
  const auto mixed = x.take(request_of(3, {"b", "a"}), {8, 7});
  CHECK(x.asked.keys == std::vector{key("b")});
  CHECK(x.asked.enclosing == owners_of({1}));
  CHECK(mixed.grant == token{3});
  CHECK(mixed.keys == std::vector{key("a"), key("b")});
  CHECK(x.owner_of(local_actor_id{3}, key("a")) == local_actor_id{1});
  CHECK(x.owner_of(local_actor_id{3}, key("b")) == local_actor_id{3});
  CHECK(x.end(1).empty());
  CHECK(x.end(2) == ids_of({2}));
  CHECK(x.end(3) == ids_of({1, 3}));
  CHECK(x.empty());
}

TEST_CASE("R25: each key of a lock is freed with its own last user") {
  nest locks;
  locks.take(request_of(1, {"a", "b", "c"}), {7});
  locks.take(request_of(2, {"b", "d"}), {7});
  locks.take(request_of(3, {"c"}), {7});
  const auto first = locks.leave(local_actor_id{1});
  CHECK(first.owners.empty());
  REQUIRE(first.keys.size() == 1);
  CHECK(first.keys[0].lender == local_actor_id{1});
  CHECK(first.keys[0].keys == std::vector{key("a")});
  locks.take(request_of(4, {"a"}), {7});
  CHECK(locks.asked.keys == std::vector{key("a")});
  const auto second = locks.leave(local_actor_id{2});
  CHECK(second.owners == ids_of({2}));
  REQUIRE(second.keys.size() == 1);
  CHECK(second.keys[0].keys == std::vector{key("b")});
  CHECK(second.keys[0].release != first.keys[0].release);
  CHECK(locks.leave(local_actor_id{3}).keys.empty());
}

TEST_CASE("R25: the cluster frees some keys of an owner, without their delay") {
  for (const std::uint32_t co_holders : {0U, 1U}) {
    registry::test::world x;
    const auto a = x.join("a");
    auto outer = x.make_acquire(a, 1, {"y", "z", "42"});
    outer.co_holders = co_holders;
    outer.delay_ms = 5000;
    REQUIRE(x.ask(outer).code == status::granted);
    REQUIRE(x.lock(a, 2, {"42"}).code == status::queued);
    const std::vector keys{key("\"42\""), key("z"), key("other")};
    x.ask(
      registry::owner_exited{x.from(a), a, local_actor_id{9}, {}, false, local_actor_id{1}, keys});
    CHECK(x.holder("42") == registry::test::owner_name(a, 2));
    CHECK(x.lock(a, 3, {"z"}).code == status::granted);
    CHECK(x.lock(a, 4, {"y"}).code == status::queued);
    x.exit(a, 1);
    CHECK(x.holder("y") == registry::test::owner_name(a, 4));
  }
}

TEST_CASE("R25: an owner keeps the keys that its waiting request counts on") {
  registry::test::world x;
  const auto a = x.join("a");
  x.lock(a, 1, {"x", "y"});
  x.lock(a, 2, {"z"});
  REQUIRE(x.lock(a, 1, {"y", "z"}).code == status::queued);
  x.ask(key_release(x.from(a), {a, local_actor_id{1}}, "y"));
  x.exit(a, 2);
  CHECK(x.holder("y") == registry::test::owner_name(a, 1));
  CHECK(x.holder("z") == registry::test::owner_name(a, 1));
}

TEST_CASE("R25: the reaping of a session goes on when the key that it stands at is freed") {
  registry::test::world x;
  x.apply(registry::reap{1});
  registry::open_session opening;
  opening.node = node_id{7};
  opening.name = "a";
  const auto lost = x.ask(opening).opened;
  const auto b = x.join("b");
  x.lock(lost, 1, {"bounded"});
  x.lock(lost, 1, {"kept"}, registry::acquire_mode::wait, ownership::strict);
  // The reaping begins with the latest lock.
  x.lock(lost, 1, {"freed"}, registry::acquire_mode::wait, ownership::strict);
  REQUIRE(x.lock(b, 1, {"freed"}).code == status::queued);
  x.apply(registry::expire_session{lost, x.reg.epoch()});
  ++opening.nth;
  const auto next = x.ask(opening).opened;
  REQUIRE(x.reg.has_to_reap());
  x.ask(key_release(x.from(next), {lost, local_actor_id{1}}, "freed"));
  for (int round = 0; round < 10; ++round)
    x.apply(registry::reap{1});
  CHECK(x.holder("freed") == registry::test::owner_name(b, 1));
  CHECK(x.holder("kept") == registry::test::owner_name(lost, 1));
  CHECK(x.lock(b, 2, {"bounded"}).code == status::granted);
}

TEST_CASE("R25: a release of keys needs a lender, and at most 64 well-formed keys") {
  const session_id session{1};
  const auto good = key_release({session, seq{1}, seq{1}}, {session, local_actor_id{1}}, "k");
  std::string why;
  CHECK(registry::validate(good, why));
  auto bad = good;
  bad.lender = {};
  CHECK_FALSE(registry::validate(bad, why));
  bad = good;
  bad.keys.assign(registry::max_keys_per_acquire + 1, key("k"));
  CHECK_FALSE(registry::validate(bad, why));
  bad.keys = {term::from_canonical("[1")};
  CHECK_FALSE(registry::validate(bad, why));
}

TEST_CASE("R25: two locks that may run side by side do not share a key") {
  nest x;
  x.take(request_of(1, {"a"}), {7});
  x.take(request_of(2, {"a"}), {8, 7});
  CHECK(x.refusal(request_of(3, {"a"}), {9, 7}) == errc::deadlock);
  CHECK(x.refusal(request_of(3, {"a"}), {9, 8, 7}) == errc::none);
  (void)x.end(2);
  CHECK(x.refusal(request_of(3, {"a"}), {9, 7}) == errc::none);
  CHECK(x.refusal(request_of(3, {"a"}), {}, {7}) == errc::deadlock);
  auto stranger = request_of(4, {"a"});
  REQUIRE_FALSE(x.enter({6}, stranger));
  CHECK(stranger.keys.size() == 1);
  CHECK(stranger.enclosing.empty());
}

TEST_CASE("R25: a nested lock gets nothing weaker than it has asked for") {
  nest x;
  auto reader = request_of(1, {"r"});
  reader.co_holders = 9;
  x.take(reader, {7});
  reader.actor = local_actor_id{2};
  CHECK(x.take(reader, {7}).slots == std::vector<std::uint32_t>{3});
  auto inner = request_of(3, {"r"});
  CHECK(x.refusal(inner, {7}) == errc::deadlock);
  inner.mode = registry::acquire_mode::try_once;
  CHECK(x.refusal(inner, {7}) == errc::busy);
  inner.co_holders = 9;
  inner.delay_ms = 1;
  CHECK(x.refusal(inner, {7}) == errc::invalid);
  inner.delay_ms = 0;
  inner.kind = ownership::strict;
  CHECK(x.refusal(inner, {7}) == errc::invalid);

  auto strict = request_of(4, {"s"});
  strict.kind = ownership::strict;
  x.take(strict, {8});
  CHECK(x.take(request_of(5, {"s"}), {8}).kind == ownership::strict);
  CHECK_FALSE(x.is_inside_bounded(local_actor_id{5}));
  CHECK(x.take(request_of(6, {"s", "t"}), {8}).kind == ownership::bounded);
  strict.actor = local_actor_id{7};
  strict.keys = {key("u")};
  CHECK(x.take(strict, {8}).kind == ownership::strict);
  CHECK(x.is_inside_bounded(local_actor_id{7}));
}

TEST_CASE("R25: a request names the latest 64 of its caller's owners") {
  nest x;
  for (std::uint64_t lock = 1; lock <= 100; ++lock)
    x.take(request_of(lock, {"k" + std::to_string(lock)}), {7});
  CHECK(x.asked.enclosing.size() == registry::max_enclosing_owners);
  CHECK(x.asked.enclosing.front().actor == local_actor_id{99});
  CHECK(x.take(request_of(101, {"k1"}), {7}).grant == token{1});
}

TEST_CASE("R25: the cluster decides whether a blocked caller's request or slot is in the way") {
  nest locks;
  auto waiting = request_of(1, {"a"});
  REQUIRE_FALSE(locks.enter({7}, waiting));
  const auto enclosing_of = [&](std::uint64_t caller, const callers& blocked) {
    auto next = request_of(2, {"a"});
    next.co_holders = 3;
    REQUIRE_FALSE(locks.enter({caller, callers{caller}, blocked}, next));
    (void)locks.end(2);
    return next.enclosing;
  };
  CHECK(enclosing_of(8, {7}) == owners_of({1}));
  CHECK(enclosing_of(7, {7}).empty());
  CHECK(enclosing_of(8, {}).empty());
  (void)locks.end(1);
  CHECK(locks.empty());
  auto reading = request_of(3, {"a"});
  reading.co_holders = 3;
  (void)locks.take(reading, {7});
  CHECK(enclosing_of(8, {7}) == owners_of({3}));
  CHECK(locks.refusal(request_of(4, {"a"}), {}, {7}) == errc::deadlock);
}

TEST_CASE("R25: a reader does not wait for the exclusive lock of a blocked caller") {
  nest x;
  x.take(request_of(1, {"a"}), {7});
  auto reader = request_of(2, {"a"});
  reader.co_holders = 3;
  CHECK(x.refusal(reader, {}, {7}) == errc::deadlock);
}

TEST_CASE("R3: the cluster sees a deadlock between nested locks, also from an image") {
  registry::test::world x;
  const auto a = x.join("a");
  const auto b = x.join("b");
  x.lock(a, 1, {"x"});
  x.lock(b, 1, {"y"});
  CHECK(lock_inside(x, a, 9, "x", {1}) == status::deadlock);
  REQUIRE(lock_inside(x, a, 2, "y", {1}) == status::queued);
  REQUIRE(x.reg.restore(x.reg.image()));
  REQUIRE(lock_inside(x, b, 2, "x", {1}) == status::deadlock);
  const auto cycle = registry::decode_cycle(x.last.answers.front().what.detail).value().waits;
  REQUIRE(cycle.size() == 2);
  CHECK(cycle[0].owner == owner_id{b, local_actor_id{1}});
  CHECK(cycle[1].owner == owner_id{a, local_actor_id{1}});
  CHECK(x.lock(b, 1, {"x"}).code == status::deadlock);
  CHECK(x.lock(b, 3, {"x"}).code == status::queued);
  x.exit(a, 2);
  CHECK(lock_inside(x, b, 4, "x", {1}) == status::queued);
}

TEST_CASE("R3: a long cycle is seen that passes through the outermost of several locks") {
  registry::test::world x;
  const auto a = x.join("a");
  // So many that the backward search would end first, if it missed an enclosing owner.
  constexpr std::uint64_t threads = 20;
  for (std::uint64_t own = 1; own <= threads; ++own) {
    x.lock(a, own, {"outer" + std::to_string(own)});
    x.lock(a, 100 + own, {"inner" + std::to_string(own)});
  }
  for (std::uint64_t own = 1; own <= threads; ++own) {
    const auto wanted = "outer" + std::to_string(own % threads + 1);
    CHECK(lock_inside(x, a, 200 + own, wanted, {100 + own, own})
          == (own < threads ? status::queued : status::deadlock));
  }
}

TEST_CASE("R3: a cycle is seen through a strict lock that has outlived its session") {
  registry::test::world x;
  x.apply(registry::reap{1});
  const auto lost = x.join("a");
  const auto b = x.join("b");
  x.lock(lost, 1, {"x"}, registry::acquire_mode::wait, ownership::strict);
  x.lock(lost, 2, {"p", "q", "r"});
  x.lock(b, 1, {"y"});
  x.apply(registry::expire_session{lost, x.reg.epoch()});
  const auto next = x.join("a2");
  REQUIRE(x.reg.has_to_reap());
  CHECK(lock_inside(x, next, 3, "y", {1}, lost) == status::not_owner);
  for (int round = 0; round < 10; ++round)
    x.apply(registry::reap{1});
  REQUIRE(lock_inside(x, next, 3, "y", {1}, lost) == status::queued);
  REQUIRE(x.reg.restore(x.reg.image()));
  CHECK(lock_inside(x, b, 2, "x", {1}) == status::deadlock);
}

TEST_CASE("R3: a node names the lost session of an enclosing strict lock") {
  agent_test::world x{2};
  x.join_all();
  x.lock(0, 1, "x", {.kind = ownership::strict, .deadline = {}});
  x.lock(1, 1, "y");
  x.settle();
  const auto lost = x.at(0).session();
  x.expire(lost);
  REQUIRE(x.until([&] { return x.at(0).session().valid() && x.at(0).session() != lost; }));
  x.lock(1, 1, "x");
  x.settle();
  auto inner = request_of(2, {"y"});
  inner.enclosing = owners_of({1});
  const auto id = x.at(0).submit(x.now, inner, std::nullopt);
  REQUIRE(x.until([&] { return x.ended<failed>(0, id).has_value(); }));
  CHECK(x.ended<failed>(0, id).value().code == errc::deadlock);
}

TEST_CASE("R3: an enclosing owner that has ended closes no cycle while it is reaped") {
  registry::test::world x;
  x.apply(registry::reap{1});
  const auto a = x.join("a");
  x.lock(a, 1, {"x", "y", "z"});
  x.exit(a, 1);
  REQUIRE(x.reg.has_to_reap());
  CHECK(lock_inside(x, a, 2, "y", {1}) == status::queued);
}

TEST_CASE("R3: threads that nest locks at random are refused exactly when they would hang") {
  struct thread {
    callers held;
    std::uint64_t waiter = 0;
    std::string wanted;
  };
  int refusals = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    generator random{seed};
    registry::test::world x;
    const auto session = x.join("a");
    std::vector<thread> threads(5);
    // The holder and the waiters of each key, in their order.
    std::map<std::string, std::vector<std::pair<std::size_t, std::uint64_t>>> lines;
    const auto would_hang = [&](std::size_t asker, std::string wanted) {
      // Those before a waiter wait for the same holder.
      for (; !lines[wanted].empty(); wanted = threads[lines[wanted].front().first].wanted)
        if (lines[wanted].front().first == asker)
          return true;
      return false;
    };
    for (std::uint64_t owner = 1; owner <= 150; ++owner) {
      const auto index = random.below(threads.size());
      auto& own = threads[index];
      if (own.waiter != 0 && random.chance(80))
        continue;
      if (own.waiter == 0 && (own.held.empty() || random.chance(65))) {
        const auto wanted = "k" + std::to_string(random.below(6));
        const auto code = lock_inside(x, session, owner, wanted, own.held);
        REQUIRE((code == status::deadlock) == would_hang(index, wanted));
        refusals += code == status::deadlock ? 1 : 0;
        if (code != status::deadlock) {
          lines[wanted].emplace_back(index, owner);
          own.waiter = owner;
          own.wanted = wanted;
        }
      } else {
        const auto ended = own.waiter != 0 ? own.waiter : own.held[random.below(own.held.size())];
        x.exit(session, ended);
        std::erase(own.held, ended);
        own = {own.held, 0, {}};
        for (auto& [name, line] : lines)
          std::erase(line, std::pair{index, ended});
      }
      for (const auto& [name, line] : lines)
        if (auto* first = line.empty() ? nullptr : &threads[line.front().first];
            first != nullptr && first->waiter == line.front().second) {
          first->held.push_back(std::exchange(first->waiter, 0));
          first->wanted.clear();
        }
    }
  }
  CHECK(refusals > 50);
}

TEST_CASE("V1: below level 7, a nested request is served without its enclosing owners") {
  for (const auto level : {registry::oldest_served_level, registry::newest_level}) {
    agent_test::world x{1, {}, {}, level};
    x.join_all();
    auto request = request_of(2, {"k"});
    request.enclosing = owners_of({1});
    const auto id = x.at(0).submit(x.now, request, std::nullopt);
    x.settle();
    CHECK(x.ended<granted>(0, id));
    CHECK(std::get<registry::acquire>(x.log.back()).enclosing.empty()
          == (level == registry::oldest_served_level));
  }
}

} // namespace paxtor::session::nested_locks_test
