// F5: a strict holder hears what has become of the request that its lost session has left open.

#include <chrono>
#include <optional>
#include <vector>

#include <doctest/doctest.h>

#include "test/unit/agent_world.hpp"

namespace lost_acquires_test {

using namespace paxtor;
using namespace paxtor::session;
using namespace paxtor::session::agent_test;
using namespace std::chrono_literals;

namespace {

constexpr local_actor_id strict_holder{1};

/// Actor 1 of node 0 holds "first" strictly, and actor 2 of node 1 holds "taken".
struct holder_world : world {
  holder_world() : world{2} {
    join_all();
    expiring = true;
    ask({key("first")});
    lock(1, 2, "taken");
    settle();
  }

  request_id ask(const std::vector<term>& keys, std::optional<time_point> deadline = {}) {
    return ground::acquire(at(0), now, strict_holder, keys,
                           {.kind = registry::ownership::strict, .deadline = deadline});
  }

  void lose_session() {
    members[0].cut = true;
    run(10s);
  }

  void rejoin() {
    members[0].cut = members[0].lose_answers = false;
    join_all();
    run(1s);
  }
};

} // namespace

TEST_CASE("F5: a strict holder is told of a grant that its lost session has not heard of") {
  holder_world cluster;
  request_id id;
  SUBCASE("granted at once, with a deadline") {
    cluster.members[0].lose_answers = true;
    id = cluster.ask({key("first"), key("second")}, cluster.now + 100ms);
    cluster.settle();
  }
  SUBCASE("granted after a wait") {
    id = cluster.ask({key("second"), key("taken")});
    cluster.settle();
    cluster.members[0].cut = true;
    cluster.exit(1, 2);
    cluster.settle();
  }
  cluster.lose_session();
  CHECK_FALSE(cluster.ended<failed>(0, id));
  cluster.rejoin();
  const auto grant = cluster.ended<granted>(0, id);
  REQUIRE(grant);
  CHECK(grant->keys.size() == 2);
  CHECK(grant->grant == cluster.machine.holder_of(key("second"))->grant);
  cluster.exit(0, strict_holder.value);
  cluster.settle();
  CHECK_FALSE(cluster.holder("second"));
}

TEST_CASE("F5: a strict holder whose request fails after a lost session has got nothing") {
  holder_world cluster;
  const auto id = cluster.ask({key("first"), key("taken")});
  cluster.settle();
  cluster.lose_session();
  cluster.exit(1, 2);
  cluster.rejoin();
  const auto refusal = cluster.ended<failed>(0, id);
  REQUIRE(refusal);
  CHECK(refusal->code == errc::ownership_lost);
  CHECK_FALSE(cluster.holder("taken"));
  CHECK(cluster.holder("first"));
}

TEST_CASE("F5: a strict holder's open request ends without the cluster if it must") {
  holder_world cluster;
  const auto id = cluster.ask({key("taken")});
  cluster.settle();
  cluster.lose_session();
  auto code = errc::ownership_lost;
  SUBCASE("the holder ends") {
    cluster.exit(0, strict_holder.value);
  }
  SUBCASE("the node leaves") {
    cluster.at(0).leave(cluster.now);
    code = errc::not_joined;
  }
  SUBCASE("the cluster is replaced") {
    cluster.at(0).cancel_all(cluster.now, "replaced");
    code = errc::outcome_unknown;
  }
  cluster.settle();
  const auto refusal = cluster.ended<failed>(0, id);
  REQUIRE(refusal);
  CHECK(refusal->code == code);
}

TEST_CASE("F5: a strict holder's bounded request fails as soon as the session is lost") {
  holder_world cluster;
  const auto id = cluster.lock(0, strict_holder.value, "taken");
  cluster.settle();
  cluster.lose_session();
  CHECK(cluster.ended<failed>(0, id));
}

} // namespace lost_acquires_test
