#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test::agent_leave_test {

namespace {

acquire_options strictly() {
  acquire_options result;
  result.kind = registry::ownership::strict;
  return result;
}

/// A strict owner of "s" ends while its node can tell nobody. Returns the session.
session_id end_unheard(world& x) {
  x.join_all();
  x.lock(0, 1, "s", strictly());
  x.settle();
  x.members[0].cut = true;
  x.exit(0, 1);
  return x.at(0).session();
}

} // namespace

TEST_CASE("R14: a node that leaves delays only the locks of the owners that it has to stop") {
  world w{1};
  w.join_all();
  for (const std::uint64_t actor : {1U, 2U}) {
    registry::acquire command{{}, local_actor_id{actor}, {key(std::to_string(actor))}};
    command.delay_ms = 1000;
    w.at(0).submit(w.now, command, {});
  }
  REQUIRE(w.until([&] { return w.notices<granted>(0).size() == 2; }));
  w.exit(0, 1);
  w.at(0).leave(w.now);
  w.exit(0, 2);
  REQUIRE(w.until([&] { return w.machine.open_sessions().empty(); }));
  CHECK(w.machine.ask(registry::query_why{key("1")}).delayed_count == 0);
  CHECK(w.machine.ask(registry::query_why{key("2")}).delayed_count == 1);
}

TEST_CASE("R14: an owner with a strict lock keeps its delays only if its node stops it") {
  world w{1};
  w.join_all();
  const auto take = [&w](std::uint64_t actor, const std::string& name, registry::ownership kind) {
    registry::acquire command{{}, local_actor_id{actor}, {key(name)}};
    command.kind = kind;
    command.delay_ms = 1000;
    const auto id = w.at(0).submit(w.now, command, {});
    REQUIRE(w.until([&] { return w.ended<granted>(0, id).has_value(); }));
  };
  take(1, "bounded", registry::ownership::bounded);
  take(1, "strict", registry::ownership::strict);
  take(2, "other", registry::ownership::strict);
  const auto delayed = [&w](const std::string& name) {
    return w.machine.ask(registry::query_why{key(name)}).delayed_count == 1;
  };
  SUBCASE("the node leaves") {
    w.exit(0, 2);
    w.at(0).leave(w.now);
    w.exit(0, 1);
  }
  SUBCASE("the node loses the cluster") {
    const auto session = w.at(0).session();
    w.members[0].cut = true;
    REQUIRE(w.until([&] { return !w.notices<fence>(0).empty(); }));
    w.expire(session);
    w.exit(0, 1);
    w.exit(0, 2);
    w.members[0].cut = false;
  }
  REQUIRE(w.until([&] { return !w.holder("strict") && !w.holder("other"); }));
  CHECK(delayed("bounded"));
  CHECK(delayed("strict"));
  CHECK_FALSE(delayed("other"));
}

TEST_CASE("R14: a grant that its leaving node has not heard of starts no delay") {
  world w{2};
  w.join_all();
  w.lock(1, 1, "k");
  w.settle();
  registry::acquire waiter{{}, local_actor_id{2}, {key("k")}};
  waiter.delay_ms = 1000;
  w.at(0).submit(w.now, waiter, {});
  REQUIRE(w.until([&] { return w.machine.waiting() == 1; }));
  w.members[0].lose_effects = true;
  w.exit(1, 1);
  w.settle();
  REQUIRE(w.holder("k").value().actor == waiter.actor);
  w.at(0).leave(w.now);
  REQUIRE(w.until([&] { return w.notices<session_left>(0).size() == 1; }));
  CHECK(w.notices<granted>(0).empty());
  CHECK(w.machine.ask(registry::query_why{key("k")}).state == lock_state::free);
}

TEST_CASE("leave: everything is stopped, the session is closed, nothing is left") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "k");
  x.lock(0, 2, "s", strictly());
  x.settle();
  auto waiting = x.lock(0, 3, "k");
  x.settle();
  CHECK_FALSE(x.at(0).all_ended());
  x.at(0).leave(x.now);
  x.settle();
  REQUIRE(x.notices<fence>(0).size() == 1);
  CHECK(x.notices<fence>(0)[0].owners.size() == 2);
  CHECK(x.ended<failed>(0, waiting)->code == errc::not_joined);
  x.run(100ms);
  CHECK(x.notices<session_left>(0).empty());
  CHECK(x.holder("k"));
  x.exit(0, 1);
  x.exit(0, 2);
  x.exit(0, 3);
  REQUIRE(x.until([&] { return x.notices<session_left>(0).size() == 1; }, 500ms));
  CHECK(x.notices<session_left>(0)[0].told);
  CHECK(x.machine.nothing_left());
  CHECK_FALSE(x.at(0).lease().armed);
  auto late = x.lock(0, 9, "k");
  x.settle();
  CHECK(x.ended<failed>(0, late)->code == errc::not_joined);
}

TEST_CASE(
  "leave ends after one ttl though nobody answers, and at once before anything was opened") {
  world x{1};
  x.join_all();
  x.members[0].cut = true;
  x.at(0).leave(x.now);
  x.run(2900ms);
  CHECK(x.notices<session_left>(0).empty());
  x.run(150ms);
  REQUIRE(x.notices<session_left>(0).size() == 1);
  CHECK_FALSE(x.notices<session_left>(0)[0].told);
  auto other = x.add("fresh");
  x.at(other).leave(x.now);
  x.settle();
  CHECK(x.notices<session_left>(other).size() == 1);
}

TEST_CASE("leave: it ends with the last owner if the session has expired meanwhile") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  const auto session = x.at(0).session();
  x.at(0).leave(x.now);
  x.expire(session);
  x.at(0).step(x.now, x.leader, session_over{session});
  x.settle();
  CHECK(x.notices<session_left>(0).empty());
  x.exit(0, 1);
  x.settle();
  CHECK(x.notices<session_left>(0).size() == 1);
}

TEST_CASE("an answer that the session is over stops its owners before the next renewal") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  x.members[0].cut = true;
  x.lock(0, 2, "l");
  x.settle();
  registry::answer refusal;
  refusal.number = seq{2};
  refusal.code = registry::status::no_session;
  x.at(0).step(x.now, x.leader, answers{x.at(0).session(), {refusal}});
  x.settle();
  CHECK(x.notices<fence>(0).size() == 1);
}

TEST_CASE("leave: a strict owner of a session that was lost has to end, too") {
  // F4: the directory's lock, the life in it and the guardian prove the end of all that this node
  // ever owned, so they wait for it.
  world x{1};
  x.join_all();
  x.lock(0, 1, "s", strictly());
  x.settle();
  CHECK(x.notices<granted>(0).size() == 1);
  x.members[0].cut = true;
  x.run(4s);
  CHECK_FALSE(x.at(0).session().valid());
  CHECK(x.at(0).lease().guarded == 0);
  CHECK_FALSE(x.at(0).all_ended());
  SUBCASE("it ends in time, in a cluster that can be told") {
    x.members[0].cut = false;
    x.at(0).leave(x.now);
    x.run(200ms);
    CHECK_FALSE(x.at(0).all_ended());
    CHECK(x.notices<session_left>(0).empty());
    CHECK(x.holder("s"));
    x.exit(0, 1);
    CHECK(x.at(0).all_ended());
    REQUIRE(x.until([&] { return x.notices<session_left>(0).size() == 1; }, 2s));
    CHECK(x.notices<session_left>(0)[0].told);
    CHECK(x.machine.nothing_left());
  }
  SUBCASE("it outlives the patience of a node that leaves") {
    x.members[0].cut = false;
    x.at(0).leave(x.now);
    x.run(3100ms);
    REQUIRE(x.notices<session_left>(0).size() == 1);
    CHECK_FALSE(x.notices<session_left>(0)[0].told);
    CHECK_FALSE(x.at(0).all_ended());
    x.exit(0, 1);
    CHECK(x.at(0).all_ended());
    CHECK(x.holder("s"));
  }
  SUBCASE("nobody can be told that it has ended") {
    x.at(0).leave(x.now);
    x.exit(0, 1);
    CHECK(x.at(0).all_ended());
    x.run(3100ms);
    REQUIRE(x.notices<session_left>(0).size() == 1);
    CHECK_FALSE(x.notices<session_left>(0)[0].told);
  }
}

TEST_CASE(
  "leave: a strict owner's end is told, though its session expires before it was heard of") {
  world x{1};
  const auto session = end_unheard(x);
  x.run(4s);
  SUBCASE("before it leaves") {
    x.expire(session);
    x.at(0).leave(x.now);
  }
  SUBCASE("while it leaves") {
    x.at(0).leave(x.now);
    x.run(200ms);
    x.expire(session);
  }
  REQUIRE(x.holder("s"));
  x.members[0].cut = false;
  REQUIRE(x.until([&] { return !x.notices<session_left>(0).empty(); }, 5s));
  CHECK(x.notices<session_left>(0)[0].told);
  CHECK_FALSE(x.holder("s"));
}

TEST_CASE("leave: the ends of owners are told anew if the session expires while its node leaves") {
  world x{1};
  const auto session = end_unheard(x);
  x.run(450ms);
  REQUIRE(x.at(0).session().valid());
  x.at(0).leave(x.now);
  // S1: the leader has heard nothing for more than a ttl; the node has not given up yet.
  x.run(2700ms);
  x.expire(session);
  SUBCASE("in time") {
    x.members[0].cut = false;
  }
  SUBCASE("nobody hears it: its data directory, or its guardian, has to tell") {}
  REQUIRE(x.until([&] { return !x.notices<session_left>(0).empty(); }, 5s));
  CHECK(x.notices<session_left>(0)[0].told == !x.members[0].cut);
  CHECK(x.holder("s").has_value() == x.members[0].cut);
}

TEST_CASE("leave: a strict lock that was granted to a node in a partition is given back") {
  world x{2};
  x.join_all();
  x.lock(1, 1, "s");
  x.settle();
  x.lock(0, 1, "s", strictly());
  x.settle();
  const auto session = x.at(0).session();
  x.members[0].cut = true;
  x.exit(1, 1);
  x.run(100ms);
  SUBCASE("its session expires before it leaves") {
    x.run(4s);
    x.expire(session);
    x.at(0).leave(x.now);
    x.exit(0, 1);
  }
  SUBCASE("it leaves first") {
    x.at(0).leave(x.now);
    x.exit(0, 1);
    x.run(500ms);
    x.expire(session);
  }
  SUBCASE("it has lost its session, and leaves") {
    x.run(2500ms);
    x.at(0).leave(x.now);
    x.exit(0, 1);
    x.expire(session);
  }
  REQUIRE(x.holder("s"));
  x.members[0].cut = false;
  REQUIRE(x.until([&] { return !x.notices<session_left>(0).empty(); }, 5s));
  CHECK((!x.notices<session_left>(0)[0].told || !x.holder("s")));
}

TEST_CASE("leave: ends that are untold wait for a session though the node's name is taken") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "s", strictly());
  x.settle();
  x.members[0].cut = true;
  x.expiring = true;
  x.run(4s);
  const auto other = x.add("n0");
  REQUIRE(x.until([&] { return x.at(other).session().valid(); }));
  x.members[0].cut = false;
  REQUIRE(x.until([&] {
    for (auto& one : x.notices<session_down>(0))
      if (one.code == errc::name_taken)
        return true;
    return false;
  }));
  x.at(0).leave(x.now);
  x.exit(0, 1);
  x.run(1s);
  // The guardian may not be sent away yet: nobody else knows that it has ended.
  CHECK(x.notices<session_left>(0).empty());
  CHECK(x.holder("s"));
  SUBCASE("the name becomes free in time") {
    x.at(other).leave(x.now);
    REQUIRE(x.until([&] { return x.notices<session_left>(0).size() == 1; }, 2s));
    CHECK(x.notices<session_left>(0)[0].told);
    CHECK_FALSE(x.holder("s"));
  }
  SUBCASE("it does not") {
    x.run(2100ms);
    REQUIRE(x.notices<session_left>(0).size() == 1);
    CHECK_FALSE(x.notices<session_left>(0)[0].told);
    CHECK(x.holder("s"));
  }
}

TEST_CASE("F5: a key whose grant was given back is strict once it is asked for again strictly") {
  world x{1};
  x.join_all();
  x.members[0].lose_answers = true;
  x.members[0].lose_effects = true;
  acquire_options in_time;
  in_time.deadline = x.now + 100ms;
  const auto first = x.lock(0, 1, "k", in_time);
  x.run(3s);
  REQUIRE(x.ended<failed>(0, first));
  CHECK(x.ended<failed>(0, first)->code == errc::timed_out);
  CHECK_FALSE(x.holder("k"));
  x.members[0].lose_answers = false;
  const auto second = x.lock(0, 1, "k", strictly());
  REQUIRE(x.until([&] { return x.ended<granted>(0, second).has_value(); }));
  x.members[0].cut = true;
  x.run(10s);
  // Its session has expired, and nobody else gets it.
  CHECK(x.holder("k"));
  for (const auto& one : x.notices<fence>(0))
    CHECK(one.owners.empty());
}

TEST_CASE("messages that are late, foreign or nonsense change nothing") {
  world x{1};
  x.join_all();
  auto session = x.at(0).session();
  auto before = x.at(0).dropped();
  x.at(0).step(x.now, voter_id{9}, renewed{session_id{7}, 1, x.by});
  x.at(0).step(x.now, voter_id{9}, session_over{session_id{7}});
  x.at(0).step(x.now, voter_id{9}, session_over{session_id{}});
  x.at(0).step(
    x.now, voter_id{9},
    answers{session,
            {registry::answer{seq{500}, registry::status::granted, token{1}, {}, "", "", {}}}});
  x.at(0).step(x.now, voter_id{9}, answers{session_id{}, {registry::answer{}}});
  x.at(0).step(x.now, voter_id{9}, read_answer{12, "{}"});
  x.at(0).step(
    x.now, voter_id{9},
    registry::effects_for{session, node_id{5}, index{900}, index{1}, true, {}, 0, 1, {}});
  x.settle();
  CHECK(x.at(0).dropped() == before + 7);
  CHECK(x.at(0).session() == session);
  CHECK(x.at(0).valid(x.now));
}

} // namespace paxtor::session::agent_test::agent_leave_test
