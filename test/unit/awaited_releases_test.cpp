#include "test/unit/agent_world.hpp"

namespace paxtor::session::awaited_releases_test {

using namespace agent_test;
using registry::ownership;
using owners = std::vector<local_actor_id>;

namespace {

constexpr local_actor_id first{1};
constexpr local_actor_id second{2};

/// A node whose two owners hold a key each. No answer reaches it.
struct two_holders : world {
  explicit two_holders(ownership kind) : world(1) {
    join_all();
    lock(0, first.value, "a", {.kind = kind, .deadline = {}});
    lock(0, second.value, "b", {.kind = kind, .deadline = {}});
    settle();
    members[0].lose_answers = true;
  }

  const submit& last_submit() {
    for (auto sent = members[0].sent.rbegin();; ++sent)
      if (const auto* batch = std::get_if<submit>(&sent->second))
        return *batch;
  }

  void receipt_for_last_command() {
    registry::command last;
    REQUIRE(decode(last_submit().commands.back(), last));
    at(0).step(now, leader, answers{at(0).session(), {}, {registry::origin_of(last)->number}});
  }

  release_news news() { return at(0).take_release_news(); }
};

} // namespace

TEST_CASE("R24: a release returns when the leader has it") {
  two_holders x{ownership::bounded};
  x.at(0).release(x.now, first, ownership::bounded);
  x.settle();
  CHECK(x.news().empty());
  CHECK(x.last_submit().wants_receipt);
  CHECK_FALSE(x.last_submit().is_urgent);
  x.at(0).step(x.now, x.leader, answers{session_id{77}, {}, {seq{3}}});
  CHECK(x.news().empty());
  x.receipt_for_last_command();
  CHECK(x.news().returned == owners{first});
  // A leader of 0.9.0 sends no receipt, but the answer.
  x.members[0].lose_answers = false;
  x.at(0).release(x.now, second, ownership::bounded);
  x.run(2s);
  CHECK(x.news().returned == owners{second});
  CHECK(x.at(0).awaits_releases());
  x.at(0).release(x.now, local_actor_id{9}, ownership::strict);
  CHECK(x.news().stored.size() == 1);
}

TEST_CASE("R24: the release of a strict lock returns when it is decided") {
  two_holders x{ownership::strict};
  x.at(0).release(x.now, first, ownership::strict);
  x.settle();
  CHECK(x.last_submit().is_urgent);
  x.receipt_for_last_command();
  CHECK(x.news().empty());
  x.members[0].lose_answers = false;
  x.run(900ms);
  const auto news = x.news();
  CHECK(news.returned == owners{first});
  CHECK(news.stored == owners{first});
  x.lock(0, 3, "c");
  x.settle();
  CHECK_FALSE(x.last_submit().is_urgent);
}

TEST_CASE("R24: in an outage one release waits for a second, and all arrive later") {
  two_holders x{ownership::strict};
  x.expiring = true;
  x.members[0].cut = true;
  x.at(0).release(x.now, first, ownership::strict);
  x.run(awaited_releases::longest_wait - 10ms);
  CHECK(x.news().empty());
  CHECK(x.at(0).next_wake() <= x.now + 10ms);
  x.run(10ms);
  CHECK(x.news().returned == owners{first});
  CHECK_FALSE(x.at(0).awaits_releases());
  SUBCASE("before the session is lost") {}
  SUBCASE("after it") {
    x.run(10s);
  }
  x.at(0).release(x.now, second, ownership::strict);
  x.run(10s);
  auto news = x.news();
  CHECK(news.returned == owners{second});
  CHECK(news.stored.empty());
  x.members[0].cut = x.members[0].lose_answers = false;
  REQUIRE(x.until([&] { return !x.holder("a") && !x.holder("b"); }));
  news = x.news();
  CHECK(news.returned.empty());
  CHECK(news.stored == owners{first, second});
  CHECK(x.at(0).awaits_releases());
}

TEST_CASE("R24: the loss of the lease ends the wait of a release") {
  two_holders x{ownership::bounded};
  x.members[0].cut = true;
  REQUIRE(x.until([&] { return !x.at(0).valid(x.now + 100ms); }));
  x.at(0).release(x.now, first, ownership::bounded);
  x.run(110ms);
  CHECK(x.news().returned == owners{first});
}

TEST_CASE("R24: releases that return out of order leave no deadline behind") {
  awaited_releases x;
  x.add({}, first, ownership::bounded, true);
  x.add({}, second, ownership::bounded, true);
  x.on_received(second);
  x.on_received(first);
  CHECK_FALSE(x.next_wake());
  x.tick(time_point{} + awaited_releases::longest_wait);
  CHECK_FALSE(x.is_overdue());
}

TEST_CASE("R24: the next session's releases wait again, though one of the last was overdue") {
  awaited_releases x;
  const auto later = time_point{} + awaited_releases::longest_wait;
  x.add({}, first, ownership::bounded, true);
  x.tick(later);
  REQUIRE(x.is_overdue());
  x.on_session_lost();
  x.add(later, second, ownership::bounded, true);
  CHECK(x.take_news().returned == owners{first});
}

TEST_CASE("R25: a strict lock that has outlived its session frees one of its keys") {
  world x{1};
  x.join_all();
  for (const auto* name : {"a", "b"})
    x.lock(0, first.value, name, {.kind = ownership::strict, .deadline = {}});
  x.settle();
  const auto lost = x.at(0).session();
  x.expire(lost);
  REQUIRE(x.until([&] { return x.at(0).session().valid() && x.at(0).session() != lost; }));
  x.at(0).release_keys(x.now, {second, first, {key("a")}}, ownership::strict);
  CHECK(x.at(0).take_release_news().empty());
  REQUIRE(x.until([&] { return !x.holder("a"); }));
  CHECK(x.holder("b") == owner_id{lost, first});
  CHECK(x.at(0).take_release_news().stored == owners{second});
}

TEST_CASE("V1: below level 7, a release of keys returns at once and frees nothing") {
  world x{1, {}, {}, registry::oldest_served_level};
  x.join_all();
  for (const auto* name : {"a", "b"})
    x.lock(0, first.value, name, {.kind = ownership::strict, .deadline = {}});
  x.settle();
  x.at(0).release_keys(x.now, {second, first, {key("a")}}, ownership::strict);
  const auto news = x.at(0).take_release_news();
  CHECK(news.returned == owners{second});
  CHECK(news.stored == owners{second});
  x.settle();
  CHECK(x.logged<registry::owner_exited>() == 0);
  CHECK(x.holder("a"));
}

TEST_CASE("a request that times out tells whether the cluster had queued it") {
  world x{1};
  x.join_all();
  x.lock(0, 1, "k");
  const auto busy = x.lock(0, 2, "k", {.deadline = x.now + 100ms});
  x.run(200ms);
  CHECK(x.ended<failed>(0, busy).value().was_queued);
  x.members[0].cut = true;
  const auto unheard = x.lock(0, 3, "free", {.deadline = x.now + 100ms});
  x.run(5s);
  CHECK_FALSE(x.ended<failed>(0, unheard).value().was_queued);
}

} // namespace paxtor::session::awaited_releases_test
