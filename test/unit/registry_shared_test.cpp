// R12, R14: semaphores, shared locks and lock delays in the registry.

#include <algorithm>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/deadlock.hpp"
#include "test/unit/cluster_world.hpp"

namespace paxtor::registry::test::shared_locks {

using slot_list = std::vector<std::uint32_t>;

struct sharing_world : cluster_world {
  sharing_world() : cluster_world(2) {}

  session_id a = hosts.at("h1");
  session_id b = hosts.at("h2");

  acquire make(session_id session, std::uint64_t actor, std::uint32_t holders,
               std::vector<std::string> keys = {"k"}) {
    auto command = make_acquire(session, actor, std::move(keys));
    command.co_holders = holders - 1;
    return command;
  }

  status take(session_id session, std::uint64_t actor, std::uint32_t holders,
              std::vector<std::string> keys = {"k"}) {
    return ask(make(session, actor, holders, std::move(keys))).code;
  }

  status take_delayed(std::uint64_t actor, std::uint32_t holders, ownership kind = {}) {
    auto command = make(a, actor, holders);
    command.delay_ms = 1000;
    command.kind = kind;
    return ask(command).code;
  }

  status try_once(session_id session, std::uint64_t actor, std::uint32_t holders) {
    auto command = make(session, actor, holders);
    command.mode = acquire_mode::try_once;
    return ask(command).code;
  }

  /// "ACTOR@SLOT" for each holder, the oldest first.
  [[nodiscard]] std::string seated(const std::string& name = "k") const {
    check_image();
    std::string text;
    for (const auto& one : query(query_why{key(name)}).holders())
      text +=
        (text.empty() ? "" : " ") + std::to_string(one.actor) + "@" + std::to_string(one.slot);
    return text;
  }
};

TEST_CASE("R12: a semaphore admits its number, and hands a freed slot to the first waiter") {
  sharing_world w;
  for (std::uint64_t actor = 1; actor <= 5; ++actor)
    CHECK(w.take(w.a, actor, 3) == (actor <= 3 ? status::granted : status::queued));
  CHECK(w.seated() == "1@0 2@1 3@2");
  w.exit(w.a, 2);
  CHECK(w.seated() == "1@0 3@2 4@1");
  CHECK(w.query(query_counts{}).locks == 3);
  CHECK(w.query(query_history{key("k")}).owners.size() == 3);
}

TEST_CASE("R12: the smallest number rules while its owner holds") {
  sharing_world w;
  w.take(w.a, 1, 2);
  for (std::uint64_t actor = 2; actor <= 5; ++actor)
    w.take(w.b, actor, 3);
  CHECK(w.seated() == "1@0 2@1");
  w.exit(w.a, 1);
  CHECK(w.seated() == "2@1 3@0 4@2");
}

TEST_CASE("R12: a waiting writer holds back later readers until it has ended or withdrawn") {
  sharing_world w;
  w.take(w.a, 1, shared);
  const auto writer = w.make(w.b, 2, 1);
  CHECK(w.ask(writer).code == status::queued);
  CHECK(w.try_once(w.a, 3, shared) == status::busy);
  w.take(w.a, 3, shared);
  w.take(w.a, 4, shared);
  SUBCASE("it gets its turn") {
    w.exit(w.a, 1);
    CHECK(w.seated() == "2@0");
    w.exit(w.b, 2);
    CHECK(w.seated() == "3@0 4@1");
  }
  SUBCASE("it gives up") {
    w.ask(withdraw{w.from(w.b), writer.actor, writer.from.number});
    CHECK(w.seated() == "1@0 3@1 4@2");
  }
}

TEST_CASE("R12: one entry grants only so many readers, and reap goes on") {
  sharing_world w;
  w.apply(reap{2});
  w.take(w.a, 9, 1);
  for (std::uint64_t actor = 1; actor <= 5; ++actor)
    w.take(w.b, actor, shared);
  w.exit(w.a, 9);
  CHECK(w.seated() == "1@0 2@1");
  REQUIRE(w.reg.restore(w.reg.image()));
  w.reap_all();
  CHECK(w.seated() == "1@0 2@1 3@2 4@3 5@4");
}

TEST_CASE("R12: an upgrade is refused, and any other second request is reentrant") {
  sharing_world w;
  const auto first = w.ask(w.make(w.a, 1, 2));
  CHECK(w.ask(w.make(w.a, 1, shared)).grant == first.grant);
  CHECK(w.take(w.a, 1, 1) == status::invalid);
  w.take(w.a, 2, 2);
  CHECK(w.take(w.a, 3, 3) == status::queued);
  CHECK(w.take(w.a, 3, 2) == status::invalid);
  w.take(w.b, 1, 1, {"own"});
  CHECK(w.take(w.b, 1, shared, {"own"}) == status::granted);
  CHECK(w.take(w.b, 2, shared, {"own"}) == status::queued);
}

TEST_CASE("R12: each way of telling a grant has the slot of each key") {
  sharing_world w;
  w.take(w.a, 1, 2, {"l"});
  w.take(w.a, 2, 2, {"l"});
  const auto both = w.make(w.b, 3, 2, {"k", "l"});
  CHECK(w.ask(both).code == status::queued);
  w.exit(w.a, 2);
  const slot_list slots{0, 1};
  CHECK(w.told_of<lock_granted>(w.b).at(0).slots == slots);
  CHECK(std::get<lock_granted>(w.reg.sync(w.b, {})->effects.at(0)).slots == slots);
  CHECK(w.ask(both).slots == slots);
  const withdraw late{w.from(w.b), both.actor, both.from.number};
  CHECK(w.ask(late).slots == slots);
  CHECK(w.ask(late).slots == slots);
}

TEST_CASE("R3: a cycle through any shared holder is refused") {
  sharing_world w;
  w.take(w.a, 1, shared);
  w.take(w.a, 2, shared);
  w.take(w.b, 3, 1, {"x"});
  CHECK(w.take(w.b, 3, 1) == status::queued);
  const auto refused = w.ask(w.make(w.a, 2, shared, {"x"}));
  REQUIRE(refused.code == status::deadlock);
  const auto waits = decode_cycle(refused.detail).value().waits;
  CHECK(waits.at(0).shares);
  CHECK_FALSE(waits.at(1).shares);
}

TEST_CASE("R3: a cycle through the last of many readers is refused") {
  sharing_world w;
  for (std::uint64_t actor = 1; actor <= 20; ++actor)
    w.take(w.a, actor, shared);
  w.take(w.b, 1, 1, {"x"});
  CHECK(w.take(w.a, 20, 1, {"x"}) == status::queued);
  CHECK(w.take(w.b, 1, 1) == status::deadlock);
}

TEST_CASE("R12: try_once does not take the slot that a waiter for several keys needs") {
  sharing_world w;
  w.take(w.a, 1, 2);
  w.take(w.a, 2, 1, {"x"});
  CHECK(w.take(w.b, 3, 2, {"k", "x"}) == status::queued);
  CHECK(w.try_once(w.b, 4, 2) == status::busy);
  w.exit(w.a, 2);
  CHECK(w.seated() == "1@0 3@1");
}

TEST_CASE("R13: the grant and the end of a shared holder each count as a change of its key") {
  sharing_world w;
  w.take(w.a, 1, 2);
  w.reg.track_holders(true);
  const std::vector changed{key_number(key("k"))};
  w.take(w.a, 2, 2);
  CHECK(w.reg.take_changed_locks() == changed);
  w.exit(w.a, 1);
  CHECK(w.reg.take_changed_locks() == changed);
}

TEST_CASE("R12: silence frees only the bounded seats") {
  sharing_world w;
  auto strict = w.make(w.a, 1, 2);
  strict.kind = ownership::strict;
  w.ask(strict);
  w.take(w.a, 2, 2);
  w.take(w.b, 3, 2);
  w.take(w.b, 4, 2);
  w.expire("h1");
  CHECK(w.seated() == "1@0 3@1");
  w.die("h1", killed);
  CHECK(w.seated() == "3@1 4@0");
}

TEST_CASE("R12: a forced release that knows no shared keys frees no shared holder") {
  sharing_world w;
  for (auto command : {w.make(w.a, 1, 1, {"own"}), w.make(w.a, 2, 2), w.make(w.b, 3, 1, {"x"})}) {
    command.kind = ownership::strict;
    w.ask(command);
  }
  w.expire("h1");
  w.expire("h2");
  certify_end release{w.nodes.at("h1"), w.a, end_reason::forced, {}, "by ann"};
  const auto refused = w.apply(release);
  CHECK(std::get<end_certified>(refused.events.back()).problem.find("--node") != std::string::npos);
  CHECK(w.seated() == "2@0");
  w.apply(certify_end{w.nodes.at("h2"), w.b, end_reason::forced, {}, "by ann"});
  CHECK(w.seated("x").empty());
  release.knows_shared_keys = true;
  w.apply(release);
  CHECK(w.seated().empty());
}

TEST_CASE("R12: nobody changes the state of a lock that has shared holders") {
  sharing_world w;
  w.take(w.a, 1, 2);
  save command{.from = w.from(w.a), .kind = state_kind::lock, .key = key("k")};
  command.own_by(local_actor_id{1});
  CHECK(w.ask(command).code == status::not_owner);
  command.from = w.from(w.a);
  command.actor = {};
  command.by_operator = true;
  CHECK(w.ask(command).code == status::busy);
}

TEST_CASE("R12: a list has a shared key once, and finds it by any holder's node") {
  sharing_world w;
  for (std::uint64_t actor = 1; actor <= 12; ++actor)
    w.take(actor < 12 ? w.a : w.b, actor, shared);
  const auto page = w.query(query_locks{.node = "h2"});
  REQUIRE(page.locks.size() == 1);
  CHECK(page.locks[0].holder.value().actor == 1);
  CHECK(page.locks[0].shared_by.size() == 10);
  CHECK(page.locks[0].shared_count == 12);
  CHECK(w.query(query_locks{}) == page);
  CHECK(w.query(query_locks{.node = "caller"}).locks.empty());
}

TEST_CASE("R12: sharing has a limit") {
  sharing_world w;
  CHECK(w.take(w.a, 1, shared + 1) == status::invalid);
}

TEST_CASE("R14: a dead owner keeps its slot for its delay, from the next step of the clock") {
  for (const std::uint32_t holders : {1U, 2U}) {
    sharing_world w;
    w.take_delayed(1, holders);
    w.die("h1", killed);
    const auto why = w.query(query_why{key("k")});
    CHECK(why.state == lock_state::reserved);
    CHECK(why.delay_left.value().count() == 1000);
    CHECK(w.try_once(w.b, 2, 1) == status::busy);
    w.take(w.b, 2, holders);
    w.take(w.b, 3, holders);
    w.pass(1000);
    w.apply(advance_clock{ballot{}, 5000, ttl_ms}); // Of an old leader.
    w.reap_all();
    CHECK(w.seated() == (holders == 1 ? "" : "2@1"));
    w.pass(500);
    CHECK(w.seated() == (holders == 1 ? "2@0" : "2@1 3@0"));
    CHECK_FALSE(w.reg.needs_clock());
  }
}

TEST_CASE("R14: an end that its node reports causes no delay") {
  sharing_world w;
  w.take_delayed(1, 1);
  w.exit(w.a, 1);
  CHECK(w.take(w.b, 2, 1) == status::granted);
}

TEST_CASE("R14: the delay of a strict lock begins with the proof, and outlives all sessions") {
  sharing_world w;
  w.take_delayed(1, 1, ownership::strict);
  w.expire("h1");
  CHECK_FALSE(w.reg.needs_clock());
  w.apply(close_session{w.caller, end_reason::left, {}});
  w.die("h2", killed);
  w.die("h1", killed);
  CHECK(w.query(query_locks{}).locks.at(0).delayed_count == 1);
  w.pass(1500);
  CHECK(w.reg.nothing_left());
}

TEST_CASE("R14: a lock that waits for reap keeps its delay, and try_once does not wait for it") {
  sharing_world w;
  w.apply(reap{1});
  w.take(w.a, 1, 1, {"a", "b", "c"});
  w.take_delayed(2, 1);
  w.apply(expire_session{w.a, w.reg.epoch()});
  const auto next = w.ask(open_session{w.nodes.at("h1"), 2, "h1", {}, {}, {}, 0, {}}).opened;
  CHECK(w.ask(owner_exited{w.from(next), w.a, local_actor_id{2}, {}}).code == status::ok);
  CHECK(w.try_once(w.b, 3, 1) == status::busy);
  w.reap_all();
  CHECK(w.query(query_why{key("k")}).delayed_count == 1);
}

TEST_CASE("R14: an owner has the longest delay that it has asked for, also after a wait") {
  sharing_world w;
  w.take(w.b, 1, 1);
  CHECK(w.take_delayed(2, 1) == status::queued);
  REQUIRE(w.reg.restore(w.reg.image()));
  w.exit(w.b, 1);
  auto again = w.make(w.a, 2, 1);
  again.delay_ms = 10;
  CHECK(w.ask(again).code == status::granted);
  w.die("h1", killed);
  CHECK(w.query(query_why{key("k")}).delay_left.value().count() == 1000);
}

TEST_CASE("R14: try_once does not wait for delayed slots while another end is reaped") {
  sharing_world w;
  w.take_delayed(1, 2);
  w.take_delayed(2, 2);
  w.die("h1", killed);
  w.apply(reap{1});
  w.take(w.b, 1, 1, {"a", "b", "c"});
  w.exit(w.b, 1);
  REQUIRE(w.reg.has_to_reap());
  CHECK(w.try_once(w.b, 3, 2) == status::busy);
}

TEST_CASE("R14: why counts the delay into the release, and names the dead node after it") {
  sharing_world w;
  w.take_delayed(1, 1);
  w.take(w.b, 2, 1);
  silences silent;
  silent[w.a].release_due_in = std::chrono::milliseconds{200};
  const auto why = w.reg.ask(query_why{key("k")}, silent);
  CHECK(why.holder.value().release_due_in.value().count() == 1200);
  w.die("h1", killed);
  REQUIRE(w.reg.restore(w.reg.image()));
  w.pass(1500);
  CHECK(w.query(query_why{key("k")}).holder.value().taken_from.value().node == "h1");
}

TEST_CASE("R14: why names no dead node if the delays of two end in one entry") {
  sharing_world w;
  w.take_delayed(1, 1);
  auto other = w.make(w.b, 1, 1, {"l"});
  other.delay_ms = 1000;
  w.ask(other);
  w.take(w.caller, 2, 1);
  w.die("h1", killed);
  w.die("h2", killed);
  w.pass(1500);
  CHECK_FALSE(w.query(query_why{key("k")}).holder.value().taken_from);
}

// Unlike the simulator's actors, these owners have several requests open, and mix both kinds.
TEST_CASE("R12: random commands keep the invariants, and a restored copy decides alike") {
  generator random{7};
  for (int round = 0; round < 20; ++round) {
    sharing_world w;
    const auto step = [&w](const command& next) {
      machine copy;
      REQUIRE(copy.restore(w.reg.image()));
      w.apply(next);
      outcome unused;
      copy.apply(w.at, next, unused);
      REQUIRE(copy.image() == w.reg.image());
    };
    for (int i = 0; i < 120; ++i) {
      const auto session = random.chance(50) ? w.a : w.b;
      const auto actor = random.between(1, 4);
      if (i == 80) {
        step(expire_session{w.a, w.reg.epoch()});
      } else if (random.chance(15)) {
        step(reap{random.between(1, 2)});
      } else if (i > 80 && random.chance(20)) {
        step(advance_clock{w.reg.epoch(), 400, ttl_ms});
      } else if (random.chance(20)) {
        step(owner_exited{w.from(session), session, local_actor_id{actor}, {}});
      } else if (random.chance(15)) {
        const auto from = w.from(session);
        step(withdraw{from, local_actor_id{actor}, seq{from.number.value - random.between(1, 3)}});
      } else {
        std::vector<std::string> keys{"k", "l", "m", "n"};
        std::erase_if(keys, [&random](const auto&) { return random.chance(60); });
        auto next = w.make(session, actor, static_cast<std::uint32_t>(random.between(1, 5)), keys);
        next.kind = random.chance(40) ? ownership::strict : ownership::bounded;
        next.delay_ms = 300 * random.below(3);
        step(next);
      }
    }
    w.apply(close_session{w.caller, end_reason::left, {}});
    w.die("h1", killed);
    w.die("h2", killed);
    w.pass(1500);
    CHECK(w.reg.nothing_left());
  }
}

TEST_CASE("R12: try_once waits for the reaping only if that frees a seat") {
  sharing_world w;
  w.apply(reap{1});
  w.take(w.a, 1, 1, {"a", "b", "c"});
  auto expected = status::busy;
  w.take(w.b, 1, 2);
  SUBCASE("the other holder has ended") {
    w.take(w.a, 2, 2);
    expected = status::queued;
  }
  SUBCASE("so has a waiter") {
    w.take(w.a, 2, 2);
    w.take(w.a, 3, 2);
    expected = status::queued;
  }
  SUBCASE("it has ended with a delay") {
    w.take_delayed(2, 2);
  }
  SUBCASE("it lives") {
    w.take(w.b, 2, 2);
  }
  SUBCASE("it lives, and the caller waits already") {
    w.take(w.b, 2, 2);
    w.take(w.b, 9, 3);
  }
  w.apply(expire_session{w.a, w.reg.epoch()});
  CHECK(w.try_once(w.b, 9, 3) == expected);
  w.reap_all();
  CHECK((w.seated() == "1@0 9@1") == (expected == status::queued));
}

TEST_CASE("R12: a withdrawal that comes too late hears the slots of old and new keys") {
  sharing_world w;
  w.take(w.b, 1, 2, {"k"});
  w.take(w.a, 1, 2, {"k"});
  const auto both = w.make(w.a, 1, 2, {"k", "l"});
  CHECK(w.ask(both).slots == slot_list{1, 0});
  CHECK(w.ask(withdraw{w.from(w.a), both.actor, both.from.number}).slots == slot_list{1, 0});
}

TEST_CASE("R14: a delay that has begun ends at the same time after a snapshot") {
  sharing_world w;
  w.take_delayed(1, 1);
  w.take(w.b, 2, 1);
  w.die("h1", killed);
  w.pass(1000);
  REQUIRE(w.reg.restore(w.reg.image()));
  CHECK(w.seated().empty());
  w.pass(500);
  CHECK(w.seated() == "2@0");
}

TEST_CASE("R12: a waiter that takes its seat by a second request lets the next one in") {
  sharing_world w;
  w.take(w.a, 1, 1, {"x"});
  w.take(w.a, 2, 2, {"k", "x"});
  REQUIRE(w.take(w.a, 3, 2) == status::queued);
  CHECK(w.take(w.a, 2, 2) == status::granted);
  CHECK(w.seated() == "2@0 3@1");
}

TEST_CASE("R12: a reader whose session has ended gets no seat before it is reaped") {
  sharing_world w;
  w.apply(reap{2});
  w.take(w.a, 9, 1, {"a", "b", "c"});
  w.take(w.b, 1, 1);
  w.take(w.b, 2, shared);
  w.take(w.a, 10, shared);
  w.take(w.b, 3, shared);
  w.apply(expire_session{w.a, w.reg.epoch()});
  w.exit(w.b, 1);
  w.reap_all();
  CHECK(w.seated() == "2@0 3@1");
}

} // namespace paxtor::registry::test::shared_locks
