#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test::agent_test {

namespace {

acquire_options strictly() {
  acquire_options result;
  result.kind = registry::ownership::strict;
  return result;
}

acquire_options before(time_point deadline) {
  acquire_options result;
  result.deadline = deadline;
  return result;
}

} // namespace

TEST_CASE("a node joins, locks, and its owner's exit frees the key") {
  world x{2};
  x.join_all();
  CHECK(x.notices<session_up>(0).size() == 1);
  CHECK_FALSE(x.at(0).lease().armed);
  auto first = x.lock(0, 1, "k");
  x.settle();
  auto mine = x.ended<granted>(0, first);
  REQUIRE(mine);
  CHECK(mine->actor == local_actor_id{1});
  CHECK(mine->keys == std::vector<term>{key("k")});
  CHECK(x.at(0).lease().armed);
  auto second = x.lock(1, 1, "k");
  x.run(100ms);
  CHECK_FALSE(x.ended<granted>(1, second));
  x.exit(0, 1);
  x.settle();
  auto theirs = x.ended<granted>(1, second);
  REQUIRE(theirs);
  CHECK(theirs->grant > mine->grant);
  CHECK_FALSE(x.at(0).lease().armed);
  x.run(1s);
  CHECK(x.logged<registry::owner_exited>() == 1);
}

TEST_CASE("S4, I19: the lease is bounded by the time of sending, however late the answer is") {
  world x{1};
  x.latency = 400ms;
  x.join_all();
  x.run(3s);
  // Every renewal that was answered by now was sent at least `latency` ago.
  CHECK(x.at(0).lease().lease_end <= x.now - 400ms + 3s);
  CHECK(x.at(0).valid(x.now));
  x.members[0].cut = true;
  auto end = x.at(0).lease().lease_end;
  x.run(1s);
  CHECK(x.at(0).lease().lease_end == end);
}

TEST_CASE("F1: bounded owners are stopped a margin before the lease ends") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "k");
  x.lock(0, 2, "s", strictly());
  x.settle();
  x.run(1s);
  auto end = x.at(0).lease().lease_end;
  x.members[0].cut = true;
  auto margin = lease_options{}.margin();
  REQUIRE(x.until([&] { return !x.notices<fence>(0).empty(); }));
  CHECK(x.now >= end - margin);
  CHECK(x.now <= end - margin + 5ms);
  auto order = x.notices<fence>(0).at(0);
  CHECK(order.owners == std::vector<local_actor_id>{local_actor_id{1}});
  CHECK_FALSE(x.at(0).valid(x.now));
  CHECK(x.notices<session_down>(0).size() == 1);
  // The watchdog stays armed until the owner has ended (F2).
  CHECK(x.at(0).lease().armed);
  CHECK(x.at(0).lease().guarded == 1);
  CHECK(x.at(0).lease().lease_end == end);
  CHECK(x.at(0).least_left() == end - x.now);
  x.exit(0, 1);
  CHECK_FALSE(x.at(0).lease().armed);
}

TEST_CASE("F1: the fence comes before an answer that arrives at the same moment") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto session = x.at(0).session();
  auto at = x.at(0).lease().lease_end - lease_options{}.margin();
  CHECK(x.at(0).valid(at - 1us));
  CHECK_FALSE(x.at(0).valid(at));
  x.at(0).step(at, voter_id{1}, renewed{session, 1'000'000, x.by});
  x.settle();
  CHECK(x.notices<fence>(0).size() == 1);
}

TEST_CASE("I18: a grant that arrives after the fence is told to nobody") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto waiter = x.lock(1, 1, "k");
  x.settle();
  auto session = x.at(1).session();
  x.members[1].cut = true;
  x.run(4s);
  CHECK(x.notices<session_down>(1).size() == 1);
  registry::effects_for late{
    session, node_of(1), index{session.value + 50}, index{session.value}, true, {}, 0, 1, {}};
  late.effects.emplace_back(
    registry::lock_granted{local_actor_id{1}, seq{1}, token{session.value + 50}, {key("k")}});
  x.at(1).step(x.now, voter_id{1}, late);
  registry::answer granted_late;
  granted_late.number = seq{1};
  granted_late.code = registry::status::granted;
  granted_late.grant = token{99};
  x.at(1).step(x.now, voter_id{1}, answers{session, {granted_late}});
  x.settle();
  CHECK_FALSE(x.ended<granted>(1, waiter));
  CHECK_FALSE(x.ended<failed>(1, waiter));
}

TEST_CASE(
  "I21, F3: a new session opens only when the old owners have ended and the old one is closed") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto old = x.at(0).session();
  x.members[0].cut = true;
  x.run(4s);
  x.members[0].cut = false;
  x.run(2s);
  CHECK(x.logged<registry::open_session>() >= 1);
  CHECK(x.machine.is_open(old));
  CHECK(x.holder("k"));
  CHECK_FALSE(x.at(0).session().valid());
  x.exit(0, 1);
  REQUIRE(x.until([&] { return x.at(0).session().valid(); }, 1s));
  CHECK(x.at(0).session() > old);
  CHECK_FALSE(x.machine.is_open(old));
  CHECK_FALSE(x.holder("k"));
  CHECK(x.notices<session_up>(0).size() == 2);
  auto again = x.lock(0, 2, "k");
  x.settle();
  CHECK(x.ended<granted>(0, again));
}

TEST_CASE("R1: lost answers and a new leader give one outcome, once") {
  world x{1};
  x.join_all();
  x.members[0].lose_answers = true;
  std::vector<request_id> ids;
  for (std::uint64_t i = 1; i <= 20; ++i)
    ids.push_back(x.lock(0, i, "k" + std::to_string(i)));
  x.run(300ms);
  x.new_leader(voter_id{2});
  x.run(300ms);
  CHECK(x.notices<granted>(0).empty());
  x.members[0].lose_answers = false;
  x.run(1s);
  for (auto id : ids)
    CHECK(x.ended<granted>(0, id));
  CHECK(x.notices<granted>(0).size() == 20);
  CHECK(x.notices<fence>(0).empty());
}

TEST_CASE("what has no effect yet goes over into the next session, in order") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto waiting = x.lock(1, 5, "k");
  x.settle();
  x.members[1].cut = true;
  auto other = x.lock(1, 6, "free");
  auto put = x.at(1).submit(x.now, registry::put{{}, "b", key("p"), "1", {}}, std::nullopt);
  auto owned = x.at(1).submit(x.now, registry::put{{}, "b", key("o"), "1", 6}, std::nullopt);
  auto question = x.at(1).ask(x.now, registry::query_counts{}, std::nullopt);
  x.run(4s);
  auto old = x.notices<session_down>(1).at(0).session;
  x.members[1].cut = false;
  REQUIRE(x.until([&] { return x.at(1).session().valid(); }));
  CHECK_FALSE(x.machine.is_open(old));
  x.run(200ms);
  CHECK(x.ended<granted>(1, other));
  CHECK(x.ended<replied>(1, question));
  // They had been sent, and nobody had said whether they were done.
  for (const auto id : {put, owned}) {
    REQUIRE(x.ended<failed>(1, id));
    CHECK(x.ended<failed>(1, id)->code == errc::outcome_unknown);
  }
  CHECK_FALSE(x.ended<granted>(1, waiting));
  x.exit(0, 1);
  x.settle();
  REQUIRE(x.ended<granted>(1, waiting));
  CHECK(x.holder("k") == owner_id{x.at(1).session(), local_actor_id{5}});
}

TEST_CASE("an owner that waits and is stopped by the fence is told that its session is lost") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  x.lock(1, 5, "mine");
  auto waiting = x.lock(1, 5, "k");
  x.settle();
  x.members[1].cut = true;
  x.run(4s);
  REQUIRE(x.ended<failed>(1, waiting));
  CHECK(x.ended<failed>(1, waiting)->code == errc::ownership_lost);
  auto more = x.lock(1, 5, "z");
  x.settle();
  CHECK(x.ended<failed>(1, more)->code == errc::ownership_lost);
}

TEST_CASE("a deadline withdraws the wait") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto waiting = x.lock(1, 1, "k", before(x.now + 100ms));
  x.run(90ms);
  CHECK_FALSE(x.ended<failed>(1, waiting));
  x.run(20ms);
  REQUIRE(x.ended<failed>(1, waiting));
  CHECK(x.ended<failed>(1, waiting)->code == errc::timed_out);
  x.exit(0, 1);
  x.settle();
  CHECK_FALSE(x.holder("k"));
}

TEST_CASE("a grant that came before the withdrawal is told") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto waiting = x.lock(1, 1, "k", before(x.now + 100ms));
  x.run(50ms);
  // The grant is decided, and its message is lost.
  x.members[1].lose_effects = true;
  x.exit(0, 1);
  x.settle();
  CHECK(x.holder("k"));
  CHECK_FALSE(x.ended<granted>(1, waiting));
  x.run(60ms);
  CHECK(x.ended<granted>(1, waiting));
  CHECK(x.at(1).lease().armed);
}

TEST_CASE("an answer of another type than the question wants is an error, as is one of no type") {
  world x{1};
  x.join_all();
  for (const auto& told : {registry::encode(cluster_counts{}), std::string{"{}"}}) {
    x.members[0].cut = true; // so that only this answers
    const auto id = x.at(0).ask(x.now, registry::query_members{}, std::nullopt);
    x.at(0).step(x.now, x.leader, read_answer{id.value, told});
    x.settle();
    REQUIRE(x.ended<failed>(0, id));
    CHECK(x.ended<failed>(0, id)->code == errc::invalid);
  }
}

TEST_CASE("a deadline that passes before anything was sent ends the request at once") {
  world x{1};
  x.members[0].cut = true;
  auto early = x.lock(0, 1, "k", before(x.now + 50ms));
  auto put = x.at(0).submit(x.now, registry::put{{}, "b", key("p"), "1", {}}, x.now + 50ms);
  auto question = x.at(0).ask(x.now, registry::query_counts{}, x.now + 50ms);
  x.run(60ms);
  for (auto id : {early, put, question}) {
    REQUIRE(x.ended<failed>(0, id));
    CHECK(x.ended<failed>(0, id)->code == errc::timed_out);
  }
  x.members[0].cut = false;
  x.join_all();
  x.run(100ms);
  CHECK(x.logged<registry::acquire>() == 0);
  auto past = x.lock(0, 1, "k", before(x.now));
  x.settle();
  CHECK(x.ended<failed>(0, past)->code == errc::timed_out);
}

TEST_CASE("a deadline while nobody answers ends after the patience, and holds nothing unheard of") {
  world x{1, lease_options{10s, 10, 25ms}};
  x.join_all();
  x.members[0].cut = true;
  auto id = x.lock(0, 1, "k", before(x.now + 100ms));
  x.run(1s);
  CHECK_FALSE(x.ended<failed>(0, id));
  x.run(2s);
  REQUIRE(x.ended<failed>(0, id));
  CHECK(x.ended<failed>(0, id)->code == errc::timed_out);
  x.members[0].cut = false;
  x.run(3s);
  CHECK_FALSE(x.holder("k"));
}

TEST_CASE("cancel ends what waits, whatever it is") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto waiting = x.lock(1, 1, "k");
  x.settle();
  x.at(1).cancel(x.now, waiting);
  x.at(1).cancel(x.now, waiting);
  x.settle();
  REQUIRE(x.ended<failed>(1, waiting));
  CHECK(x.ended<failed>(1, waiting)->detail == "cancelled");
  x.at(1).cancel(x.now, waiting);
  x.settle();
  CHECK(x.notices<failed>(1).size() == 1);
}

TEST_CASE("cancel_all ends every request of a node that has no cluster") {
  world x{1};
  x.members[0].cut = true;
  const auto first = x.lock(0, 1, "k");
  const auto second = x.lock(0, 2, "l");
  x.at(0).cancel_all(x.now, "replaced");
  x.settle();
  for (const auto id : {first, second}) {
    REQUIRE(x.ended<failed>(0, id));
    CHECK(x.ended<failed>(0, id)->detail == "replaced");
  }
}

TEST_CASE("R4: a lost effect is made up for by a sync") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto waiting = x.lock(1, 1, "k");
  x.settle();
  x.members[1].lose_effects = true;
  x.exit(0, 1);
  x.settle();
  x.members[1].lose_effects = false;
  CHECK_FALSE(x.ended<granted>(1, waiting));
  x.run(600ms);
  CHECK(x.ended<granted>(1, waiting));
}

TEST_CASE("the owner's requests end with it, and an unknown owner's exit is told to nobody") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  auto waiting = x.lock(1, 1, "k");
  x.settle();
  x.exit(1, 1);
  x.settle();
  REQUIRE(x.ended<failed>(1, waiting));
  CHECK(x.ended<failed>(1, waiting)->code == errc::ownership_lost);
  x.exit(1, 77);
  x.exit(0, 1);
  x.run(100ms);
  CHECK(x.logged<registry::owner_exited>() == 2);
  CHECK_FALSE(x.holder("k"));
}

TEST_CASE(
  "F5: a strict owner outlives its session, which must expire, its exit frees the key at last") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "k", strictly());
  x.settle();
  auto old = x.at(0).session();
  x.members[0].cut = true;
  x.run(4s);
  CHECK(x.notices<fence>(0).empty());
  x.members[0].cut = false;
  x.run(1s);
  // It is not closed, and nothing keeps it open.
  CHECK(x.logged<registry::close_session>() == 0);
  CHECK_FALSE(x.at(0).session().valid());
  auto refused = x.lock(0, 1, "z");
  x.settle();
  CHECK(x.ended<failed>(0, refused)->code == errc::ownership_lost);
  x.expire(old);
  REQUIRE(x.until([&] { return x.at(0).session().valid(); }));
  CHECK(x.holder("k") == owner_id{old, local_actor_id{1}});
  auto waiting = x.lock(1, 1, "k");
  x.run(200ms);
  CHECK_FALSE(x.ended<granted>(1, waiting));
  x.exit(0, 1);
  x.run(200ms);
  CHECK(x.ended<granted>(1, waiting));
}

TEST_CASE("deadlock, busy and bad input are refused with their reason") {
  world x{2};
  x.join_all();
  x.lock(0, 1, "a");
  x.lock(1, 1, "b");
  x.settle();
  x.lock(0, 1, "b");
  x.settle();
  auto cycle = x.lock(1, 1, "a");
  acquire_options once;
  once.mode = registry::acquire_mode::try_once;
  auto busy = x.lock(1, 2, "a", once);
  auto bad = ground::acquire(x.at(1), x.now, local_actor_id{3}, {});
  x.settle();
  REQUIRE(x.ended<failed>(1, cycle));
  CHECK(x.ended<failed>(1, cycle)->code == errc::deadlock);
  const auto waits = x.ended<failed>(1, cycle)->cycle.value().waits;
  REQUIRE(waits.size() == 2);
  CHECK(waits[0].node == "n1");
  CHECK(waits[0].key == key("a").text());
  CHECK(x.ended<failed>(1, busy)->code == errc::busy);
  CHECK(x.ended<failed>(1, bad)->code == errc::invalid);
}

TEST_CASE("R1: never more than a window of commands without an answer, the rest waits its turn") {
  world x{1};
  x.join_all();
  x.members[0].lose_answers = true;
  const std::uint64_t count = registry::max_window + 500;
  for (std::uint64_t i = 1; i <= count; ++i)
    x.lock(0, i, "k" + std::to_string(i));
  x.settle();
  CHECK(x.logged<registry::acquire>() == registry::max_window);
  x.members[0].lose_answers = false;
  REQUIRE(x.until([&] { return x.notices<granted>(0).size() == count; }));
}

TEST_CASE("a busy node gathers commands for a bounded time, and an idle one does not") {
  world x{1, {.gather_for = 1ms}};
  x.join_all();
  x.members[0].lose_answers = true;
  std::uint64_t asked = 0;
  const auto ask = [&](std::uint64_t count) {
    for (; count > 0; --count) {
      ++asked;
      x.lock(0, asked, "k" + std::to_string(asked));
    }
    x.settle();
  };
  const auto held_back = [&] { return asked - x.logged<registry::acquire>(); };
  while (asked < lease_options{}.busy_from) {
    ask(1);
    REQUIRE(held_back() == 0);
  }
  ask(1);
  REQUIRE(held_back() == 1);
  SUBCASE("until the time is over, which later commands do not extend") {
    CHECK(x.at(0).next_wake() == x.now + 1ms);
    x.now += 900us;
    ask(1);
    CHECK(held_back() == 2);
    x.now += 100us;
    x.at(0).tick(x.now);
  }
  SUBCASE("until the batch is half of what is on its way") {
    ask(lease_options{}.busy_from / 2 - 1);
  }
  SUBCASE("until a question would overtake them") {
    (void)x.at(0).ask(x.now, registry::query_counts{}, std::nullopt);
  }
  x.settle();
  CHECK(held_back() == 0);
}

TEST_CASE("too many requests are refused, not kept") {
  world x{1};
  x.members[0].cut = true;
  for (std::size_t i = 1; i <= command_queue::max_backlog; ++i)
    ground::acquire(x.at(0), x.now, local_actor_id{i}, {key("k")});
  auto id = x.lock(0, 1, "z");
  x.settle();
  REQUIRE(x.ended<failed>(0, id));
  CHECK(x.ended<failed>(0, id)->code == errc::overloaded);
}

TEST_CASE("a name in use elsewhere is told, and taken over when that node is gone") {
  world x{1};
  x.join_all();
  auto other = x.add("n0");
  x.run(600ms);
  auto down = x.notices<session_down>(other);
  REQUIRE_FALSE(down.empty());
  CHECK(down[0].code == errc::name_taken);
  x.members[0].cut = true;
  x.expire(x.at(0).session());
  CHECK(x.until([&] { return x.at(other).session().valid(); }, 1s));
}

TEST_CASE("S10: a node with a long ttl asks for its name as often as one with the default") {
  world x{1, {.ttl = 60s}};
  x.join_all();
  const auto other = x.add("n0");
  x.run(4 * name_wait::ask_every + 100ms);
  const auto refusals = x.notices<session_down>(other);
  REQUIRE(refusals.size() == 5);
  CHECK(refusals.front().reason.ends_with("(within about 60s, if it has died)"));
  CHECK(refusals.front().name.wait > 3 * 60s);
}

TEST_CASE("a node whose name was in use asks again as soon as its proof of an end is accepted") {
  world x{1};
  x.join_all();
  auto other = x.add("n0");
  x.run(600ms);
  x.members[0].cut = true;
  x.expire(x.at(0).session());
  x.settle();
  REQUIRE_FALSE(x.at(other).session().valid());
  x.at(other).prove_end(
    x.now, {node_of(0), {}, registry::end_reason::store_reopened, "sixteen bytes ok", {}},
    std::nullopt);
  x.settle();
  CHECK(x.at(other).session().valid());
}

TEST_CASE("F4: a proof of another's end needs no session, and is brought until it is answered") {
  world x{1};
  x.members[0].cut = true; // no session yet
  registry::certify_end proof{
    node_id{77}, {}, registry::end_reason::store_reopened, "sixteen bytes ok", "restarted"};
  auto id = x.at(0).prove_end(x.now, proof, std::nullopt);
  auto bad =
    x.at(0).prove_end(x.now, registry::certify_end{node_id{77}, {}, {}, {}, {}}, std::nullopt);
  x.settle();
  REQUIRE(x.ended<failed>(0, bad));
  CHECK(x.ended<failed>(0, bad)->code == errc::invalid);
  x.run(200ms);
  CHECK_FALSE(x.ended<replied>(0, id));
  x.members[0].cut = false;
  REQUIRE(x.until([&] { return x.ended<replied>(0, id).has_value(); }));
  CHECK(std::get<release_report>(*x.ended<replied>(0, id)->what).closed == 0);
  CHECK(x.logged<registry::certify_end>() >= 1);
}

TEST_CASE("a proof that is refused, or not answered in time, says so") {
  world x{2};
  x.join_all();
  registry::certify_end proof{
    node_of(1), x.at(1).session(), registry::end_reason::forced, {}, "ann"};
  auto id = x.at(0).prove_end(x.now, proof, std::nullopt);
  REQUIRE(x.until([&] { return x.ended<failed>(0, id).has_value(); }));
  CHECK(x.ended<failed>(0, id)->detail.find("may still work") != std::string::npos);
  CHECK(x.at(1).valid(x.now));
  x.members[0].cut = true;
  auto late = x.at(0).prove_end(x.now, proof, x.now + 300ms);
  x.run(400ms);
  REQUIRE(x.ended<failed>(0, late));
  CHECK(x.ended<failed>(0, late)->code == errc::timed_out);
}

TEST_CASE("the first acquire of an owner that has time may rest with the leader, no other") {
  world x{1};
  x.join_all();
  x.members[0].sent.clear();
  x.members[0].lose_answers = true;
  x.lock(0, 1, "a");
  x.lock(0, 2, "b", before(x.now + 50ms));
  x.lock(0, 3, "c", before(x.now + 10s));
  x.lock(0, 1, "d");
  acquire_options once;
  once.mode = registry::acquire_mode::try_once;
  x.lock(0, 4, "e", once);
  x.run(400ms);
  std::vector<submit> sent;
  for (auto& [to, what] : x.members[0].sent)
    if (auto* y = std::get_if<submit>(&what))
      sent.push_back(*y);
  REQUIRE(sent.size() > 1);
  CHECK(sent[0].commands.size() == 5);
  CHECK(sent[0].patient == std::vector<std::uint32_t>{0, 2});
  // Sent again it has waited long enough.
  for (std::size_t i = 1; i < sent.size(); ++i)
    CHECK(sent[i].patient.empty());
}

TEST_CASE("a node pauses for an overloaded leader, and then sends everything") {
  world x{1};
  x.join_all();
  x.members[0].cut = true;
  const auto refused = x.lock(0, 1, "a");
  x.settle();
  x.members[0].cut = false;
  x.at(0).step(x.now, x.leader, overloaded{});
  const auto later = x.lock(0, 2, "b");
  const auto question = x.at(0).ask(x.now, registry::query_counts{}, {});
  x.run(5ms);
  CHECK(x.logged<registry::acquire>() == 0);
  CHECK_FALSE(x.ended<replied>(0, question));
  REQUIRE(x.until([&] { return x.ended<granted>(0, later).has_value(); }, 1s));
  CHECK(x.ended<granted>(0, refused));
  CHECK(x.ended<replied>(0, question));
}

TEST_CASE("commands that are too large for one message leave in several") {
  world x{1};
  x.join_all();
  x.members[0].sent.clear();
  const auto large = '"' + std::string(agent_requests::max_submit_bytes / 20, 'x') + '"';
  for (int i = 0; i < 30; ++i)
    x.at(0).submit(x.now, registry::put{{}, "b", key(std::to_string(i)), large, {}}, {});
  x.settle();
  CHECK(x.notices<replied>(0).size() == 30);
  std::vector<std::size_t> sizes;
  for (const auto& [voter, message] : x.members[0].sent)
    if (const auto* batch = std::get_if<submit>(&message))
      sizes.push_back(batch->commands.size());
  CHECK(sizes == std::vector<std::size_t>{19, 11});
}

TEST_CASE("an owner that is being stopped gets no further lock") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "a");
  x.settle();
  x.at(0).step(x.now, x.leader, session_over{x.at(0).session()});
  const auto id =
    x.at(0).submit(x.now, registry::acquire{{}, local_actor_id{1}, {key("b")}, {}, {}}, {});
  x.settle();
  CHECK(x.ended<failed>(0, id).value().code == errc::ownership_lost);
}

TEST_CASE("F4: a strict owner of the open session has not ended") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "a", strictly());
  x.settle();
  CHECK_FALSE(x.at(0).all_ended());
  x.exit(0, 1);
  CHECK(x.at(0).all_ended());
}

TEST_CASE("a late answer to an earlier opening brings no lost session back") {
  world x{1};
  x.join_all();
  registry::answer late;
  late.opened = x.at(0).session();
  x.at(0).step(x.now, x.leader, session_over{late.opened});
  (void)x.at(0).take_output();
  x.at(0).step(x.now, x.leader, answers{{}, {late}});
  CHECK(x.at(0).take_output().send.empty());
}

TEST_CASE("a node hears why it gets no session, or no answer") {
  world x{1};
  x.members[0].cut = true;
  const auto id = x.at(0).ask(x.now, registry::query_counts{}, {});
  x.run(5ms);
  registry::answer refusal;
  refusal.code = registry::status::invalid;
  refusal.detail = "too many sessions";
  x.at(0).step(x.now, x.leader, answers{{}, {refusal}});
  x.at(0).step(x.now, x.leader, read_answer{id.value, {}, "no right"});
  x.settle();
  CHECK(x.notices<session_down>(0).at(0).reason == refusal.detail);
  CHECK(x.ended<failed>(0, id).value().code == errc::forbidden);
}

TEST_CASE("F4: the answer to a proof settles no other") {
  world x{1};
  x.members[0].cut = true;
  const auto prove = [&x](node_id node, session_id of) {
    return x.at(0).prove_end(
      x.now, {node, of, registry::end_reason::process_died, std::string(32, 's'), {}}, {});
  };
  const auto id = prove(node_id{7}, {});
  prove(node_id{8}, {});
  prove(node_id{7}, session_id{5});
  x.at(0).ask(x.now, registry::query_counts{}, {});
  x.at(0).step(x.now, x.leader, certified{node_id{7}, {}, 1, {}});
  x.settle();
  CHECK(x.ended<replied>(0, id));
  CHECK(x.notices<replied>(0).size() == 1);
}

TEST_CASE("a grant names its keys in order, and each once") {
  world x{1};
  x.join_all();
  const auto id =
    ground::acquire(x.at(0), x.now, local_actor_id{1}, {key("b"), key("a"), key("b")});
  x.settle();
  CHECK(x.ended<granted>(0, id).value().keys == std::vector{key("a"), key("b")});
}

TEST_CASE("an owner whose exit reason is very long still frees its key") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "a");
  x.settle();
  x.at(0).owner_exited(x.now, local_actor_id{1}, std::string(registry::max_text_bytes + 1, 'x'));
  x.settle();
  CHECK_FALSE(x.holder("a"));
}

TEST_CASE("R11: a command that has failed before it was sent is never sent") {
  world x{1};
  x.members[0].cut = true;
  x.at(0).submit(x.now, registry::put{{}, "b", key("k"), "1", {}}, x.now + 10ms);
  x.lock(0, 1, "a");
  x.exit(0, 1);
  x.run(20ms);
  REQUIRE(x.notices<failed>(0).size() == 2);
  x.members[0].cut = false;
  x.join_all();
  CHECK(x.logged<registry::put>() == 0);
  CHECK(x.logged<registry::acquire>() == 0);
}

TEST_CASE("a wait that is cancelled before its first answer is withdrawn after it") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "a");
  x.latency = 10ms;
  const auto id = x.lock(0, 2, "a");
  x.settle();
  x.at(0).cancel(x.now, id);
  x.run(50ms);
  CHECK(x.ended<failed>(0, id).value().code == errc::timed_out);
  x.exit(0, 1);
  x.run(50ms);
  CHECK_FALSE(x.holder("a"));
}

TEST_CASE("a driver that sleeps until next_wake misses no renewal, deadline, repeat or fence") {
  world x{1};
  x.join_all();
  auto& node = x.at(0);
  const auto sleep_until = [&](const std::function<bool()>& done) {
    for (x.settle(); !done(); x.settle()) {
      REQUIRE(node.next_wake() < time_point{1h + 1min});
      node.tick(x.now = node.next_wake());
    }
  };
  const auto first = node.session();
  sleep_until([&] { return x.now > time_point{1h + 10s}; });
  REQUIRE(node.session() == first);
  CHECK(x.notices<session_up>(0).size() == 1);
  x.members[0].cut = true;
  const auto cut_at = x.now;
  SUBCASE("a deadline") {
    const auto id = node.ask(x.now, registry::query_counts{}, cut_at + 7ms);
    sleep_until([&] { return x.ended<failed>(0, id).has_value(); });
    CHECK(x.now == cut_at + 7ms);
  }
  SUBCASE("a lost command") {
    x.lock(0, 1, "a");
    x.settle();
    x.members[0].cut = false;
    sleep_until([&] { return x.holder("a").has_value(); });
    CHECK(x.now < cut_at + lease_options{}.renew_every());
  }
  SUBCASE("the fence") {
    const auto due = node.lease().lease_end - lease_options{}.margin();
    sleep_until([&] { return !node.session().valid(); });
    CHECK(x.now == due);
  }
}

TEST_CASE("S8: a node tells its ttl when it opens a session") {
  lease_options leases;
  leases.ttl = 9s;
  world x{1, leases};
  x.join_all();
  CHECK(std::get<registry::open_session>(x.log.at(0)).ttl_ms == 9000);
}

TEST_CASE("a node that leaves stops the strict owner of a lost session, and takes no request") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "a", strictly());
  x.settle();
  const auto lost = x.at(0).session();
  x.members[0].cut = true;
  x.run(lease_options{}.ttl);
  SUBCASE("that session is not over yet") {}
  SUBCASE("the next one is being opened") {
    x.at(0).step(x.now, x.leader, session_over{lost});
  }
  x.at(0).leave(x.now);
  const auto id = x.lock(0, 2, "b");
  x.settle();
  CHECK(x.notices<fence>(0).at(0).owners == std::vector{local_actor_id{1}});
  CHECK(x.ended<failed>(0, id).value().code == errc::not_joined);
}

TEST_CASE("I18: an answer to the lost session grants nothing in the next") {
  world x{1};
  x.join_all();
  const auto lost = x.at(0).session();
  x.expire(lost);
  REQUIRE(x.until([&] { return x.at(0).session() > lost; }));
  x.members[0].cut = true;
  const auto id = x.lock(0, 1, "a");
  x.settle();
  registry::answer late;
  late.number = seq{1};
  late.code = registry::status::granted;
  late.grant = token{3};
  x.at(0).step(x.now, x.leader, answers{lost, {late}});
  x.settle();
  CHECK_FALSE(x.ended<granted>(0, id));
}

TEST_CASE("a node that has left wakes its driver no more") {
  world x{1};
  x.join_all();
  x.at(0).leave(x.now);
  REQUIRE(x.until([&] { return !x.notices<session_left>(0).empty(); }));
  CHECK(x.at(0).next_wake() == time_point::max());
}

} // namespace paxtor::session::agent_test::agent_test
