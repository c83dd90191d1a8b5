// R11: a lock request that fails holds nothing.

#include <chrono>
#include <string>

#include <doctest/doctest.h>

#include "test/unit/agent_world.hpp"

namespace agent_give_back_test {

using namespace paxtor;
using namespace paxtor::session;
using namespace paxtor::session::agent_test;
using namespace std::chrono_literals;

namespace {

constexpr auto beyond_patience = agent_requests::withdraw_patience + 500ms;

/// Two nodes whose leases outlast the patience.
struct slow_world : world {
  slow_world() : world{2, lease_options{10s, 10, 25ms}} { join_all(); }

  request_id lock_briefly(const std::string& name,
                          registry::ownership kind = registry::ownership::bounded) {
    return lock(0, 1, name, {.kind = kind, .deadline = now + 100ms});
  }

  [[nodiscard]] errc error_of(request_id id) const {
    const auto failure = ended<failed>(0, id);
    return failure ? failure->code : errc::none;
  }
};

} // namespace

TEST_CASE("R11: a grant that nobody was told of is given back") {
  slow_world cluster;
  auto kind = registry::ownership::bounded;
  SUBCASE("granted at once") {}
  SUBCASE("granted strictly") {
    kind = registry::ownership::strict;
  }
  SUBCASE("granted after a wait") {
    cluster.lock(1, 7, "k");
    cluster.settle();
  }
  const auto id = cluster.lock_briefly("k", kind);
  cluster.members[0].lose_answers = true;
  cluster.settle();
  cluster.members[0].cut = true;
  cluster.exit(1, 7);
  cluster.run(beyond_patience);
  CHECK(cluster.error_of(id) == errc::timed_out);
  REQUIRE(cluster.holder("k"));
  cluster.members[0].cut = cluster.members[0].lose_answers = false;
  CHECK(cluster.until([&] { return !cluster.holder("k"); }, 5s));
  CHECK(cluster.notices<session_down>(0).empty());
  CHECK(cluster.notices<fence>(0).empty());
}

TEST_CASE("R11: requests that are all past their deadlines fail together") {
  slow_world cluster;
  cluster.members[0].lose_answers = true;
  const auto first = cluster.lock_briefly("j");
  const auto second = cluster.lock_briefly("k");
  cluster.run(beyond_patience);
  CHECK(cluster.error_of(first) == errc::timed_out);
  CHECK(cluster.error_of(second) == errc::timed_out);
  CHECK_FALSE(cluster.holder("j"));
  CHECK_FALSE(cluster.holder("k"));
}

TEST_CASE("R11: an actor that asks again waits until its grant is given back") {
  slow_world cluster;
  cluster.members[0].lose_answers = true;
  const auto first = cluster.lock_briefly("k");
  cluster.run(beyond_patience);
  REQUIRE(cluster.error_of(first) == errc::timed_out);
  // The log could order it before the exit, which would then free a lock that the actor uses.
  const auto second = cluster.lock(0, 1, "k");
  cluster.run(500ms);
  CHECK_FALSE(cluster.holder("k"));
  cluster.members[0].lose_answers = false;
  SUBCASE("in the same session") {}
  SUBCASE("in the next one") {
    cluster.expire(cluster.at(0).session());
  }
  REQUIRE(cluster.until([&] { return cluster.ended<granted>(0, second).has_value(); }));
  cluster.run(3s);
  CHECK(cluster.holder("k") == owner_id{cluster.at(0).session(), local_actor_id{1}});
  cluster.exit(0, 1);
  cluster.settle();
  CHECK_FALSE(cluster.holder("k"));
}

TEST_CASE("R11: an acquire is sent again if the registry takes its actor for ended") {
  slow_world cluster;
  cluster.members[0].cut = true;
  const auto id = cluster.lock(0, 1, "k");
  cluster.settle();
  registry::answer refusal;
  refusal.number = seq{1};
  refusal.code = registry::status::not_owner;
  cluster.at(0).step(cluster.now, cluster.leader, answers{cluster.at(0).session(), {refusal}});
  cluster.members[0].cut = false;
  CHECK(cluster.until([&] { return cluster.ended<granted>(0, id).has_value(); }));
}

TEST_CASE("R11: an actor that has more keeps it, and hears what the log has decided") {
  slow_world cluster;
  std::string kept = "k";
  SUBCASE("the same key") {
    cluster.lock(0, 1, kept);
  }
  SUBCASE("another key") {
    kept = "j";
    cluster.lock(0, 1, kept);
  }
  SUBCASE("an entry") {
    cluster.at(0).submit(cluster.now, registry::put{{}, "b", key("e"), "1", 1}, {});
  }
  SUBCASE("a place in a queue") {
    cluster.lock(1, 7, "q");
    cluster.settle();
    cluster.lock(0, 1, "q");
  }
  cluster.settle();
  cluster.members[0].lose_answers = true;
  const auto id = cluster.lock_briefly("k");
  cluster.run(beyond_patience);
  CHECK(cluster.error_of(id) == errc::none);
  cluster.members[0].lose_answers = false;
  CHECK(cluster.until([&] { return cluster.ended<granted>(0, id).has_value(); }));
  CHECK(cluster.holder(kept));
  CHECK(cluster.logged<registry::owner_exited>() == 0);
}

TEST_CASE("R11: the wait of an actor that has more ends with the lease") {
  slow_world cluster;
  cluster.at(0).submit(cluster.now, registry::put{{}, "b", key("e"), "1", 1}, {});
  cluster.settle();
  cluster.members[0].lose_answers = true;
  const auto id = cluster.lock_briefly("k");
  cluster.settle();
  cluster.members[0].cut = true;
  cluster.run(10s);
  CHECK(cluster.error_of(id) == errc::timed_out);
  cluster.members[0].cut = cluster.members[0].lose_answers = false;
  CHECK(cluster.until([&] { return !cluster.holder("k"); }));
}

} // namespace agent_give_back_test
