// F3: owned entries outlive a lost session, or their owners are stopped.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <doctest/doctest.h>

#include "test/unit/agent_world.hpp"

namespace owned_entries_test {

using namespace paxtor;
using namespace paxtor::session;
using namespace paxtor::session::agent_test;
using namespace std::chrono_literals;

namespace {

/// Actor 1 of node 0 owns the entry, with the value 1.
struct entry_world : world {
  entry_world() : world{2} {
    join_all();
    put(0, 1, "1");
    REQUIRE(value() == "1");
  }

  request_id put(std::size_t node, std::uint64_t actor, const std::string& text) {
    const auto id = at(node).submit(now, registry::put{{}, "workers", key("w"), text, actor}, {});
    settle();
    return id;
  }

  /// Empty if there is no entry.
  [[nodiscard]] std::string value() {
    const auto found = machine.ask(registry::query{registry::query_get{"workers", key("w")}});
    const auto& entry = std::get<std::optional<stored_entry>>(found);
    return entry ? entry->value : "";
  }

  void lose_session() {
    const auto lost = at(0).session();
    members[0].cut = true;
    run(4s);
    expire(lost);
  }

  void rejoin() {
    members[0].cut = false;
    join_all();
    run(1s);
  }
};

} // namespace

TEST_CASE("F3: an owned entry comes back in each new session, and ends with its owner") {
  entry_world cluster;
  for (int round = 0; round < 2; ++round) {
    cluster.lose_session();
    REQUIRE(cluster.value().empty());
    cluster.rejoin();
    CHECK(cluster.value() == "1");
  }
  CHECK(cluster.notices<fence>(0).empty());
  CHECK(cluster.notices<replied>(0).size() == 1);
  cluster.exit(0, 1);
  cluster.settle();
  CHECK(cluster.value().empty());
}

TEST_CASE("F3: an owned entry comes back if the session that put it again is lost unanswered") {
  entry_world cluster;
  cluster.lose_session();
  cluster.members[0].cut = false;
  cluster.latency = 20ms;
  REQUIRE(cluster.until([&] { return cluster.value() == "1"; }));
  cluster.lose_session();
  REQUIRE(cluster.value().empty());
  cluster.rejoin();
  CHECK(cluster.value() == "1");
  CHECK(cluster.notices<fence>(0).empty());
}

TEST_CASE("F3: an entry does not come back if its node no longer wants it") {
  entry_world cluster;
  SUBCASE("the owner has ended before the loss") {
    cluster.exit(0, 1);
    cluster.settle();
    cluster.lose_session();
  }
  SUBCASE("the owner has ended after the loss") {
    cluster.lose_session();
    cluster.exit(0, 1);
  }
  SUBCASE("the node has erased it") {
    cluster.at(0).submit(cluster.now, registry::erase_entry{{}, "workers", key("w")}, {});
    cluster.settle();
    cluster.lose_session();
  }
  cluster.rejoin();
  CHECK(cluster.value().empty());
  CHECK(cluster.logged<registry::put>() == 1);
}

TEST_CASE("F3: a node that leaves puts no entry again") {
  entry_world cluster;
  cluster.lose_session();
  cluster.at(0).leave(cluster.now);
  cluster.members[0].cut = false;
  REQUIRE(cluster.until([&] { return !cluster.notices<session_left>(0).empty(); }));
  CHECK(cluster.notices<session_left>(0).front().told);
  CHECK(cluster.logged<registry::put>() == 1);
}

TEST_CASE("F3: an entry comes back although an earlier owner of its key has ended") {
  entry_world cluster;
  cluster.at(0).submit(cluster.now, registry::erase_entry{{}, "workers", key("w")}, {});
  cluster.settle();
  cluster.put(0, 2, "2");
  cluster.exit(0, 1);
  cluster.settle();
  cluster.lose_session();
  cluster.rejoin();
  CHECK(cluster.value() == "2");
}

TEST_CASE("F3: an actor whose put has lost owns no entry") {
  entry_world cluster;
  cluster.put(1, 2, "2");
  cluster.expire(cluster.at(1).session());
  cluster.run(3s);
  REQUIRE(cluster.notices<session_up>(1).size() == 2);
  CHECK(cluster.logged<registry::put>() == 2);
  CHECK(cluster.notices<fence>(1).empty());
}

TEST_CASE("F3: only its owner is told that an entry has the value that it has put") {
  entry_world cluster;
  CHECK(cluster.ended<replied>(0, cluster.put(0, 1, "1")));
  CHECK(cluster.ended<replied>(1, cluster.put(1, 2, "2")));
  for (const std::size_t node : {0U, 1U}) {
    const auto refusal = cluster.ended<failed>(node, cluster.put(node, 3, "1"));
    REQUIRE(refusal);
    CHECK(refusal->code == errc::conflict);
  }
  cluster.exit(0, 1);
  cluster.settle();
  CHECK(cluster.ended<replied>(1, cluster.put(1, 3, "1")));
  CHECK(cluster.value() == "1");
}

TEST_CASE("F3: a put waits until the log has the end of the owner before") {
  entry_world cluster;
  const local_actor_id old_owner{1};
  std::string text = "1";
  auto name = key("w");
  SUBCASE("with the same value") {}
  SUBCASE("with another value") {
    text = "2";
  }
  SUBCASE("with another spelling") {
    name = term::from_canonical(R"("\"w\"")");
  }
  const registry::put next{{}, "workers", name, text, 2};
  REQUIRE(cluster.at(0).claimants_of(next) == std::vector{old_owner});
  cluster.at(0).claimant_terminated(old_owner);
  const auto id = cluster.at(0).submit(cluster.now, next, {});
  cluster.settle();
  // The report is lost once, so a put that only followed it would be first in the log.
  cluster.members[0].cut = true;
  cluster.exit(0, 1);
  cluster.settle();
  cluster.members[0].cut = false;
  cluster.run(2s);
  CHECK(cluster.ended<replied>(0, id));
  CHECK(cluster.value() == text);
  CHECK(cluster.at(0).claimants_of(next) == std::vector{local_actor_id{2}});
}

TEST_CASE("F3: a put that waits for an owner's end survives a lost session") {
  entry_world cluster;
  cluster.at(0).claimant_terminated(local_actor_id{1});
  const auto id = cluster.put(0, 2, "2");
  SUBCASE("the end is heard of before the loss") {
    cluster.members[0].cut = true;
    cluster.exit(0, 1);
    cluster.lose_session();
  }
  SUBCASE("after the loss") {
    cluster.lose_session();
    cluster.exit(0, 1);
  }
  SUBCASE("in the next session") {
    cluster.lose_session();
    cluster.rejoin();
    cluster.exit(0, 1);
  }
  cluster.rejoin();
  CHECK(cluster.ended<replied>(0, id));
  CHECK(cluster.value() == "2");
}

TEST_CASE("F3: a put waits for no owner of another key") {
  entry_world cluster;
  cluster.at(0).claimant_terminated(local_actor_id{1});
  const auto id =
    cluster.at(0).submit(cluster.now, registry::put{{}, "workers", key("v"), "1", 2}, {});
  cluster.settle();
  CHECK(cluster.ended<replied>(0, id));
}

TEST_CASE("F3: an owner whose key was taken meanwhile is stopped") {
  entry_world cluster;
  cluster.lose_session();
  cluster.put(1, 2, "2");
  cluster.rejoin();
  CHECK(cluster.value() == "2");
  const auto orders = cluster.notices<fence>(0);
  REQUIRE(orders.size() == 1);
  CHECK(orders[0].is_for_entry);
  CHECK(orders[0].owners == std::vector{local_actor_id{1}});
}

TEST_CASE("F3: an owner that puts its entry again by itself is not stopped") {
  entry_world cluster;
  cluster.lose_session();
  const auto id = cluster.put(0, 1, "3");
  cluster.rejoin();
  CHECK(cluster.ended<replied>(0, id));
  CHECK(cluster.value() == "1");
  CHECK(cluster.notices<fence>(0).empty());
}

} // namespace owned_entries_test
