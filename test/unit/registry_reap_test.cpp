// S5: an end that is too large for one entry. Who has ended has nothing from that entry on; what it
// had is given to others by entries that follow.

#include "test/unit/registry_fixture.hpp"

namespace registry_reap_test {

using namespace paxtor;
using namespace paxtor::registry;
using paxtor::registry::test::key;
using paxtor::registry::test::owner_name;
using paxtor::registry::test::world;

namespace {

std::string name(std::uint64_t i) {
  return "k" + std::to_string(i);
}

/// A world where one entry frees three locks or waits at most, and restarts one singleton.
struct small_steps : world {
  small_steps() {
    apply(reap{3});
    a = join("a");
    b = join("b");
  }

  /// Owners 1 to `count` of a session take or want k1 to k`count`.
  void each(session_id who, std::uint64_t count, status expected) {
    for (std::uint64_t i = 1; i <= count; ++i)
      REQUIRE(lock(who, i, {name(i)}).code == expected);
  }

  std::size_t granted() const { return told_of<lock_granted>(b).size(); }

  /// The entries until nothing is left to reap.
  int reap_all() {
    int entries = 0;
    for (; reg.has_to_reap(); ++entries)
      apply(reap{3});
    return entries;
  }

  session_id a;
  session_id b;
};

} // namespace

TEST_CASE("S5: a reap tells the leader whether it has freed something, and what it has granted") {
  small_steps w;
  w.each(w.a, 9, status::granted);
  REQUIRE(w.lock(w.b, 1, {name(8)}).code == status::queued);
  w.ask(close_session{w.a, end_reason::left, ""});
  const auto next = [&w] {
    const auto done = std::get<reaped>(w.apply(reap{3}).events.back());
    return std::pair{done.only_freed, static_cast<int>(done.grants)};
  };
  CHECK(next() == std::pair{true, 0});
  CHECK(next() == std::pair{true, 1});
  CHECK(next() == std::pair{false, 0});
}

TEST_CASE("S5: a large node ends with one entry, and its heirs come with those that follow") {
  small_steps w;
  w.each(w.a, 10, status::granted);
  w.each(w.b, 10, status::queued);
  w.ask(close_session{w.a, end_reason::left, ""});
  const auto end = w.at.value;
  CHECK_FALSE(w.reg.is_open(w.a));
  CHECK(w.granted() == 3);
  CHECK(w.holder("k1") == owner_name(w.b, 1));
  // Nobody has the others, and each is kept for its first waiter.
  CHECK(w.holder("k10").empty());
  auto why = w.query(query_why{key("k10")});
  CHECK(why.state == lock_state::reserved);
  CHECK_FALSE(why.holder);
  CHECK(why.waiting_count == 1);
  CHECK(w.query(query_counts{}).expired_with_strict_locks == 0);
  CHECK(w.ask(close_session{w.a, end_reason::left, ""}).code == status::no_session);
  CHECK(w.reap_all() == 3);
  CHECK(w.granted() == 10);
  CHECK(w.holder("k10") == owner_name(w.b, 10));
  const auto grants = w.told_of<lock_granted>(w.b);
  for (std::size_t i = 1; i < grants.size(); ++i)
    CHECK(grants[i].grant >= grants[i - 1].grant);
  // Its end is told as theirs, whichever entry granted.
  why = w.query(query_why{key("k10")});
  CHECK(why.holder->taken_from->index == end);
  w.ask(close_session{w.b, end_reason::left, ""});
  w.reap_all();
  CHECK(w.reg.nothing_left());
}

TEST_CASE("S5: an end that one entry can do is done by it") {
  small_steps w;
  w.each(w.a, 3, status::granted);
  w.each(w.b, 3, status::queued);
  w.ask(close_session{w.a, end_reason::left, ""});
  CHECK(w.granted() == 3);
  CHECK_FALSE(w.reg.has_to_reap());
}

TEST_CASE("S5: others take what they want while an end is reaped, and wait for the rest") {
  small_steps w;
  const std::vector<std::string> all{"k1", "k2", "k3", "k4", "k5", "k6", "k7"};
  w.lock(w.a, 1, all);
  w.lock(w.b, 1, {"k1"});
  w.exit(w.a, 1);
  REQUIRE(w.reg.has_to_reap());
  CHECK(w.lock(w.b, 2, {"other"}).code == status::granted);
  // The owner has ended: it gets nothing more, though its session lives.
  CHECK(w.lock(w.a, 1, {"another"}).code == status::not_owner);
  CHECK(w.holder("k1").empty());
  // Free, but for the reaping: who only tries is not sent away.
  CHECK(w.lock(w.b, 3, {"k2"}, acquire_mode::try_once).code == status::queued);
  CHECK(w.lock(w.b, 4, {"k2"}, acquire_mode::try_once).code == status::busy);
  CHECK(w.lock(w.b, 4, {"k1", "k3"}, acquire_mode::try_once).code == status::busy);
  CHECK(w.lock(w.b, 5, {"k2"}).code == status::queued);
  w.reap_all();
  CHECK(w.holder("k1") == owner_name(w.b, 1));
  CHECK(w.holder("k2") == owner_name(w.b, 3));
  CHECK(w.holder("k3").empty());
}

TEST_CASE("S5, R2: who has ended is granted nothing, and those behind it are") {
  small_steps w;
  auto c = w.join("c");
  w.lock(c, 1, {"k9"});
  w.each(w.a, 4, status::granted);
  for (std::uint64_t i = 11; i <= 14; ++i)
    w.lock(w.a, i, {"k9"});
  w.lock(w.b, 1, {"k9"});
  CHECK(w.query(query_why{key("k9")}).waiting_count == 5);
  w.ask(close_session{w.a, end_reason::left, ""});
  auto why = w.query(query_why{key("k9")});
  CHECK(why.waiting_count == 1);
  CHECK(why.waiting[0].node == "b");
  CHECK(why.waiting[0].position == 1);
  // Free now, and those who stand first in its queue have ended.
  w.exit(c, 1);
  CHECK(w.holder("k9").empty());
  CHECK(w.query(query_why{key("k9")}).state == lock_state::reserved);
  CHECK(w.lock(c, 2, {"k9"}, acquire_mode::try_once).code == status::busy);
  w.reap_all();
  CHECK(w.holder("k9") == owner_name(w.b, 1));
}

TEST_CASE("S5, F5: silence leaves what is held strictly, a proof in the middle frees that too") {
  small_steps w;
  w.begin_epoch(2);
  for (std::uint64_t i = 1; i <= 8; ++i)
    w.lock(w.a, 1, {name(i)}, acquire_mode::wait,
           i % 2 == 0 ? ownership::strict : ownership::bounded);
  w.apply(expire_session{w.a, ballot{2, voter_id{1}}});
  REQUIRE(w.reg.has_to_reap());
  CHECK(w.holder("k1").empty());
  CHECK(w.holder("k2") == owner_name(w.a, 1));
  const auto ended = w.a;
  SUBCASE("nothing else happens") {
    w.reap_all();
    CHECK(w.holder("k1").empty());
    CHECK(w.holder("k8") == owner_name(ended, 1));
    CHECK(w.query(query_counts{}).locks == 4);
    CHECK(w.query(query_counts{}).expired_with_strict_locks == 1);
  }
  SUBCASE("an operator proves it") {
    w.apply(certify_end{node_id{100}, ended, end_reason::forced, {}, "me"});
    CHECK(w.holder("k8").empty());
    w.reap_all();
    CHECK(w.query(query_counts{}).locks == 0);
  }
  SUBCASE("the node comes back, and tells the end of the owner") {
    open_session again;
    again.node = node_id{100};
    again.nth = 2;
    again.name = "a";
    const auto next = w.ask(again).opened;
    w.seen[next] = w.reg.last_effect(next);
    w.ask(owner_exited{w.from(next), ended, local_actor_id{1}, ""});
    CHECK(w.holder("k8").empty());
    w.reap_all();
    CHECK(w.query(query_counts{}).locks == 0);
  }
}

TEST_CASE("S5, R3: who has ended waits for nobody, so no cycle goes through it") {
  small_steps w;
  w.lock(w.b, 1, {"x"});
  w.each(w.a, 6, status::granted);
  w.lock(w.a, 9, {"k9"});
  w.lock(w.a, 9, {"x"});
  CHECK(w.lock(w.b, 1, {"k9"}).code == status::deadlock);
  w.ask(close_session{w.a, end_reason::left, ""});
  REQUIRE(w.reg.has_to_reap());
  CHECK(w.lock(w.b, 1, {"k9"}).code == status::queued);
  w.reap_all();
  CHECK(w.holder("k9") == owner_name(w.b, 1));
}

/// Reaps all. Each entry does the same to a registry that was made from the image before it.
void reap_beside_a_copy(small_steps& w) {
  for (int entries = 0; w.reg.has_to_reap(); ++entries) {
    REQUIRE(entries < 10);
    machine copy;
    REQUIRE(copy.restore(w.reg.image()));
    outcome out;
    copy.apply(w.at.next(), reap{2}, out);
    w.apply(reap{2});
    CHECK(copy.image() == w.reg.image());
    CHECK(out.effects.size() == w.last.effects.size());
  }
}

TEST_CASE("S5, L4: an image in the middle of an end goes on alike, entry by entry") {
  small_steps w;
  w.begin_epoch(2);
  for (std::uint64_t i = 1; i <= 9; ++i)
    w.lock(w.a, i % 2 + 1, {name(i)}, acquire_mode::wait,
           i % 3 == 0 ? ownership::strict : ownership::bounded);
  w.each(w.b, 9, status::queued);
  w.apply(expire_session{w.a, ballot{2, voter_id{1}}});
  reap_beside_a_copy(w);
  CHECK(w.granted() == 6);
}

/// A session of `w` hosts n1 to n`count`, which all run, and b knows where.
session_id host_many(small_steps& w, std::uint64_t count, std::uint64_t capacity = 0) {
  const auto host = w.join("host", {"t"}, capacity);
  for (std::uint64_t i = 1; i <= count; ++i) {
    const auto what = key("n" + std::to_string(i));
    const auto where = w.ask(resolve{w.from(w.b), what, {"t", {}, {}, {}, {}}});
    REQUIRE(where.code == status::starting);
    w.ask(started{w.from(host), what, where.grant, local_actor_id{i}});
  }
  return host;
}

TEST_CASE("S5: the singletons of a large host live nowhere from its end on, and start in turn") {
  small_steps w;
  const auto host = host_many(w, 8);
  const auto heir = w.join("heir", {"t"});
  const singleton_spec spec{"t", {}, {}, {}, {}};
  w.ask(close_session{host, end_reason::left, ""});
  const auto end = w.at.value;
  CHECK(w.told_of<start_singleton>(heir).size() == 1);
  // n8 is among the last: to everybody it is as one that is being started.
  auto name = w.query(query_name{key("n8")});
  CHECK(name->state == singleton_state::starting);
  CHECK(name->node.empty());
  CHECK(name->session == 0);
  CHECK(w.query(query_why{key("n8")}).singleton == name);
  // A resolve takes it out of turn.
  CHECK(w.ask(resolve{w.from(w.a), key("n8"), spec}).code == status::starting);
  CHECK(w.ask(resolve{w.from(w.a), key("n8"), {"u", {}, {}, {}, {}}}).code
        == status::type_mismatch);
  const auto synced = w.reg.sync(w.b, paxtor::index{0});
  REQUIRE(synced);
  CHECK(registry::test::only_pending(*synced) == 8);
  CHECK(w.query(query_members{}).members.back().singletons == 2);
  // Whoever was their host has no say any more.
  CHECK(w.ask(close_session{host, end_reason::left, ""}).code == status::no_session);
  CHECK(w.reap_all() == 6);
  const auto orders = w.told_of<start_singleton>(heir);
  REQUIRE(orders.size() == 8);
  CHECK(orders[1].name == key("n8"));
  CHECK(orders.back().name == key("n7"));
  CHECK(w.query(query_name{key("n8")})->node == "heir");
  // Its end is told as theirs, whichever entry placed them.
  for (const char* placed : {"n7", "n8"})
    CHECK(w.query(query_name{key(placed)})->taken_from->index == end);
  w.ask(started{w.from(heir), key("n8"), orders[1].grant, local_actor_id{1}});
  CHECK(w.told_of<name_located>(w.a).size() == 1);
  for (auto id : {w.a, w.b, heir})
    w.ask(close_session{id, end_reason::left, ""});
  w.reap_all();
  CHECK(w.reg.nothing_left());
}

TEST_CASE("S5: whose singletons nobody can host hears so in turn, and how their node ended") {
  small_steps w;
  const auto host = host_many(w, 5);
  w.ask(close_session{host, end_reason::left, ""});
  CHECK(w.told_of<name_gone>(w.b).size() == 3);
  w.reap_all();
  const auto gone = w.told_of<name_gone>(w.b);
  REQUIRE(gone.size() == 5);
  CHECK(gone.back().reason == "its node host has left, and no other can host it");
  CHECK(w.query(query_counts{}).names == 0);
}

TEST_CASE("S5: a singleton that moved keeps its room when its host ends before its turn comes") {
  small_steps w;
  const auto host = host_many(w, 5);
  const auto next = w.join("next", {"t"}, 5);
  REQUIRE(w.ask(drain{w.from(w.b), "host", true}).code == status::ok);
  w.reap_all(); // The drain takes two entries.
  w.ask(close_session{host, end_reason::left, ""});
  // Full, though only one has arrived.
  CHECK(w.told_of<start_singleton>(next).size() == 1);
  CHECK(w.ask(resolve{w.from(w.b), key("other"), {"t", {}, {}, {}, {}}}).code == status::no_host);
  SUBCASE("it arrives") {
    w.reap_all();
    CHECK(w.told_of<start_singleton>(next).size() == 5);
  }
  SUBCASE("where it was to go ends too") {
    const auto last = w.join("last", {"t"});
    w.ask(close_session{next, end_reason::left, ""});
    w.reap_all();
    CHECK(w.told_of<start_singleton>(last).size() == 5);
  }
}

TEST_CASE("S5: the entries of a session that has ended are not there, and make room for others") {
  small_steps w;
  for (std::uint64_t i = 1; i <= 7; ++i)
    w.ask(put{w.from(w.a), "b", key(name(i)), "1", 1});
  w.ask(put{w.from(w.a), "b", key("free"), "1", {}});
  w.ask(close_session{w.a, end_reason::left, ""});
  REQUIRE(w.reg.has_to_reap());
  CHECK(w.query(query_counts{}).entries == 5);
  CHECK_FALSE(w.query(query_get{"b", key("k7")}));
  CHECK(w.query(query_entries{"b", "", "", 1}).entries.at(0).key == "\"free\"");
  CHECK(w.query(query_entries{"b", "", "", 10}).entries.size() == 1);
  SUBCASE("erased in turn") {
    CHECK(w.reap_all() == 2);
  }
  SUBCASE("put anew by others before their turn") {
    for (std::uint64_t i = 1; i <= 7; ++i)
      CHECK(w.ask(put{w.from(w.b), "b", key(name(i)), "2", 1}).value == "2");
    // Nothing is left to erase, and so nothing of the session.
    CHECK_FALSE(w.reg.has_to_reap());
    CHECK(w.query(query_entries{"b", "", "", 10}).entries.size() == 8);
  }
  w.ask(close_session{w.b, end_reason::left, ""});
  w.reap_all();
  CHECK(w.reg.nothing_left());
}

TEST_CASE("S5, L4: the entries of an owner that has ended go in turn, and its node lives on") {
  small_steps w;
  const auto host = host_many(w, 3);
  for (std::uint64_t i = 1; i <= 7; ++i)
    w.ask(put{w.from(host), "b", key(name(i)), "1", 1});
  w.ask(put{w.from(host), "b", key("other"), "1", 2});
  w.exit(host, 1);
  REQUIRE(w.reg.has_to_reap());
  CHECK(w.query(query_counts{}).entries == 5);
  CHECK(w.query(query_entries{"b", "", "", 10}).entries.size() == 1);
  CHECK(w.ask(put{w.from(w.b), "b", key(name(7)), "2", {}}).value == "2");
  reap_beside_a_copy(w);
  CHECK(w.query(query_counts{}).entries == 2);
  CHECK(w.query(query_counts{}).names == 3);
  CHECK(w.reg.is_open(host));
}

TEST_CASE("S5, L4: an image amid singletons and entries that are reaped goes on alike") {
  small_steps w;
  const auto host = host_many(w, 11);
  for (std::uint64_t i = 1; i <= 9; ++i) {
    w.lock(host, i, {name(i)});
    w.lock(w.b, i, {name(i)});
    w.ask(put{w.from(host), "b", key(name(i)), "1", i});
  }
  w.join("heir", {"t"}, 6);
  w.ask(close_session{host, end_reason::left, ""});
  reap_beside_a_copy(w);
  CHECK(w.granted() == 9);
  CHECK(w.query(query_counts{}).names == 6);
}

TEST_CASE("I65, L4: the last owner of entries that are to be reaped ends by itself") {
  small_steps w;
  for (std::uint64_t i = 1; i <= 5; ++i)
    w.ask(put{w.from(w.a), "b", key(name(i)), "1", 1});
  // Silence ends the session, and the node tells the end of the owner in its next one.
  w.begin_epoch(1);
  w.apply(expire_session{w.a, w.reg.epoch()});
  REQUIRE(w.reg.has_to_reap());
  open_session again;
  again.node = node_id{100};
  again.nth = 2;
  again.name = "a";
  const auto next = w.ask(again).opened;
  CHECK(w.ask(owner_exited{w.from(next), w.a, local_actor_id{1}, "done"}).code == status::ok);
  CHECK_FALSE(w.reg.has_to_reap());
  w.reg.check_all();
  machine copy;
  REQUIRE(copy.restore(w.reg.image()));
  CHECK(copy.image() == w.reg.image());
}

TEST_CASE("effort: what a small command frees, places and lists is known before") {
  world w;
  auto a = w.join("a", {"t"});
  auto b = w.join("b");
  for (std::uint64_t i = 1; i <= 40; ++i) {
    w.lock(a, 1, {name(i)});
    w.lock(b, i, {name(i)});
    w.ask(put{w.from(a), "b", key(name(i)), "1", 2});
    w.ask(resolve{w.from(b), key(name(i)), {"t", {}, {}, {}, {}}});
  }
  const auto exit = [&](std::uint64_t actor) {
    return owner_exited{w.from(a), a, local_actor_id{actor}, ""};
  };
  CHECK(w.reg.effort(w.make_acquire(a, 9, {"x"})) == 1);
  // It holds something already: 40 wait, and one of them may close a cycle.
  CHECK(w.reg.effort(w.make_acquire(a, 1, {"x"})) == 41);
  CHECK(w.reg.effort(exit(1)) == 41);
  CHECK(w.reg.effort(exit(2)) == 41);
  CHECK(w.reg.effort(exit(3)) == 1);
  CHECK(w.reg.effort(close_session{a, end_reason::left, ""}) == 121);
  CHECK(w.reg.effort(expire_session{b, {}}) == 81);
  CHECK(w.reg.effort(certify_end{node_id{100}, {}, end_reason::process_died, {}, {}}) == 122);
  CHECK(w.reg.effort(drain{w.from(b), "a", true}) == 41);
  CHECK(w.reg.effort(reap{}) == 1);
  w.apply(reap{10});
  // What stayed on other drained nodes may move to it.
  CHECK(w.reg.effort(drain{w.from(b), "a", false}) == 51);
  CHECK(w.reg.effort(close_session{a, end_reason::left, ""}) == 31);
  w.apply(close_session{a, end_reason::left, ""});
  CHECK(w.reg.effort(reap{10}) == 41);
  CHECK(effort(query_members{50}) == 50);
  CHECK(effort(query_why{key("x")}) == max_listed);
  CHECK(effort(query_name{key("x")}) == 1);
  // Keys that nobody else wants are work, too.
  w.lock(b, 99, {"p", "q", "r"});
  CHECK(w.reg.effort(owner_exited{w.from(b), b, local_actor_id{99}, ""}) == 4);
  CHECK(w.reg.effort(withdraw{w.from(b), local_actor_id{99}, seq{1}}) == 4);
}

} // namespace registry_reap_test
