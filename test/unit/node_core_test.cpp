// The rules that session::node_core adds to its parts. save_queue_test covers the way of saves.

#include "libpaxtor/session/node/node_core.hpp"

#include "test/sim/model_promise.hpp"
#include "test/unit/node_world.hpp"

namespace paxtor::session::agent_test::node_core_test {

namespace {

constexpr const char* replaced_why = "the voters belong to another cluster";

struct joined_world : node_world {
  explicit joined_world(std::size_t count, std::vector<std::string> types = {})
      : node_world(count, {}, std::move(types)) {
    join_all();
  }

  node_core& node(std::size_t index) { return members[index].core; }

  /// Cuts the node off until it has lost its session, and the leader has expired that.
  void lose_session(std::size_t index) {
    const auto lost = at(index).session();
    members[index].cut = true;
    REQUIRE(until([&] { return !at(index).session().valid(); }));
    settle();
    expire(lost);
  }

  /// Actor 1 of that node takes the key "job" as a strict owner.
  void lock_strictly(std::size_t index) {
    acquire_options strict;
    strict.kind = registry::ownership::strict;
    const auto id = lock(index, 1, "job", strict);
    settle();
    REQUIRE(ended<granted>(index, id));
  }

  /// Returns errc::none if the request has not failed.
  errc error_of(std::size_t index, request_id id) {
    settle();
    const auto outcome = ended<failed>(index, id);
    return outcome ? outcome->code : errc::none;
  }
};

registry::certify_end proof_for(node_id node) {
  return {node, {}, registry::end_reason::store_reopened, std::string(32, 's'), {}};
}

} // namespace

TEST_CASE("I36: the watchdog knows of an owner before the owner knows of its grant") {
  joined_world cluster{1};
  const auto id = cluster.lock(0, 1, "job");
  cluster.settle();
  REQUIRE(cluster.ended<granted>(0, id));
  CHECK(cluster.members[0].guarded_at_notice == 1);
}

TEST_CASE("L5: a node of a replaced cluster fails all requests once its session is lost") {
  joined_world cluster{1};
  cluster.members[0].cut = true;
  cluster.node(0).on_replaced(replaced_why);
  const auto waiting = cluster.lock(0, 1, "job");
  CHECK(cluster.error_of(0, waiting) == errc::none);
  cluster.lose_session(0);
  REQUIRE(cluster.node(0).is_orphaned());
  CHECK(cluster.error_of(0, waiting) == errc::wrong_cluster);
  const auto later = cluster.lock(0, 2, "job");
  REQUIRE(cluster.error_of(0, later) == errc::wrong_cluster);
  CHECK(cluster.ended<failed>(0, later).value_or(failed{}).detail == replaced_why);
}

TEST_CASE("L5: a node continues when its voters return") {
  joined_world cluster{1};
  cluster.lose_session(0);
  cluster.node(0).on_replaced(replaced_why);
  cluster.settle();
  cluster.node(0).on_replaced({});
  const auto id = cluster.lock(0, 1, "job");
  cluster.members[0].cut = false;
  CHECK(cluster.until([&] { return cluster.ended<granted>(0, id).has_value(); }));
}

TEST_CASE("L5: the loss of an earlier session does not count against the present one") {
  joined_world cluster{1};
  cluster.lose_session(0);
  cluster.members[0].cut = false;
  REQUIRE(cluster.until([&] { return cluster.node(0).valid_until(cluster.now).has_value(); }));
  cluster.node(0).on_replaced(replaced_why);
  CHECK_FALSE(cluster.node(0).is_orphaned());
}

TEST_CASE("R8: a host whose messages are stuck loses its lease") {
  joined_world cluster{1, {"counter"}};
  const auto client = cluster.add("client");
  cluster.join_all();
  cluster.node(0).on_io_stalled(true);
  cluster.node(client).on_io_stalled(true);
  cluster.run(2 * lease_options{}.ttl);
  CHECK_FALSE(cluster.node(0).valid_until(cluster.now));
  CHECK(cluster.node(client).valid_until(cluster.now));
  cluster.node(0).on_io_stalled(false);
  CHECK(cluster.until([&] { return cluster.node(0).valid_until(cluster.now).has_value(); }));
}

TEST_CASE("R8: a host whose messages are stuck can still close its session") {
  joined_world cluster{1, {"counter"}};
  cluster.node(0).on_io_stalled(true);
  cluster.node(0).leave(cluster.now);
  REQUIRE(cluster.until([&] { return !cluster.notices<session_left>(0).empty(); }));
  CHECK(cluster.notices<session_left>(0)[0].told);
}

TEST_CASE("F4: a node has ended only when it leaves and its owners are gone") {
  joined_world cluster{1};
  CHECK_FALSE(cluster.node(0).has_ended());
  cluster.lock_strictly(0);
  cluster.node(0).leave(cluster.now);
  CHECK_FALSE(cluster.node(0).has_ended());
  cluster.exit(0, 1);
  CHECK(cluster.node(0).has_ended());
}

TEST_CASE("F4: a forced release frees the key of an expired session, and names its holder") {
  joined_world cluster{2};
  cluster.lock_strictly(1);
  cluster.lose_session(1);
  REQUIRE(cluster.holder("job"));
  const auto id = cluster.node(0).force_release(cluster.now, key("job"), "alice", std::nullopt);
  cluster.settle();
  const auto outcome = cluster.ended<replied>(0, id).value_or(replied{});
  REQUIRE(outcome.what);
  CHECK(std::get<release_report>(*outcome.what).holder.node_id == node_of(1).value);
  CHECK(std::get<registry::certify_end>(cluster.log.back()).detail == "by alice");
  CHECK_FALSE(cluster.holder("job"));
}

TEST_CASE("F4: a forced release that is refused fails under the id that the caller knows") {
  joined_world cluster{2};
  cluster.lock_strictly(1);
  const auto id = cluster.node(0).force_release(cluster.now, key("job"), "alice", std::nullopt);
  CHECK(cluster.error_of(0, id) == errc::invalid);
  CHECK(cluster.holder("job"));
}

TEST_CASE("F4: a forced release of a shared key picks the oldest process of the named node") {
  joined_world cluster{2};
  registry::acquire reader{{}, local_actor_id{1}, {key("job")}};
  reader.kind = registry::ownership::strict;
  reader.co_holders = 1;
  const auto join_readers = [&](std::size_t index) {
    REQUIRE(cluster.until([&] { return cluster.at(index).session().valid(); }));
    const auto id = cluster.at(index).submit(cluster.now, reader, {});
    REQUIRE(cluster.until([&] { return cluster.ended<granted>(index, id).has_value(); }));
  };
  join_readers(1);
  cluster.lose_session(1);
  const auto restarted = cluster.add("n1");
  join_readers(restarted);
  const auto id =
    cluster.node(0).force_release(cluster.now, key("job"), "alice", std::nullopt, {}, "n1");
  CHECK(cluster.error_of(0, id) == errc::none);
  const auto left = cluster.machine.ask(registry::query_why{key("job")}).holders();
  REQUIRE(left.size() == 1);
  CHECK(left[0].node_id == node_of(restarted).value);
}

TEST_CASE("F4: a forced release of a free key sends no proof") {
  joined_world cluster{1};
  const auto id = cluster.node(0).force_release(cluster.now, key("job"), "alice", std::nullopt);
  cluster.settle();
  CHECK(cluster.ended<nothing_to_release>(0, id));
  CHECK(cluster.logged<registry::certify_end>() == 0);
}

TEST_CASE("F4: the proof of an earlier end is settled only by the cluster's answer") {
  joined_world cluster{2};
  auto& node = cluster.node(0);
  SUBCASE("the cluster refuses it") {
    node.prove_earlier_end(cluster.now, proof_for(node_of(1)));
    cluster.settle();
    const auto settled = cluster.notices<proof_settled>(0);
    REQUIRE(settled.size() == 1);
    CHECK(settled[0].node == node_of(1));
    CHECK_FALSE(settled[0].problem.empty());
  }
  SUBCASE("the node leaves first") {
    cluster.members[0].cut = true;
    node.prove_earlier_end(cluster.now, proof_for(node_of(1)));
    node.leave(cluster.now);
    REQUIRE(cluster.until([&] { return !cluster.notices<session_left>(0).empty(); }));
    CHECK(cluster.notices<proof_settled>(0).empty());
  }
  SUBCASE("the cluster is replaced") {
    cluster.lose_session(0);
    node.prove_earlier_end(cluster.now, proof_for(node_of(1)));
    node.on_replaced(replaced_why);
    cluster.settle();
    CHECK(cluster.notices<proof_settled>(0).empty());
  }
  CHECK(cluster.notices<failed>(0).empty());
}

TEST_CASE("node: frames for another node or cluster are refused") {
  joined_world cluster{1};
  const session_over over{cluster.at(0).session()};
  auto& node = cluster.node(0);
  CHECK_FALSE(node.on_frame(cluster.now, {cluster_id{5}, cluster.leader, node_of(0), over}));
  CHECK_FALSE(node.on_frame(cluster.now, {world_cluster, cluster.leader, node_of(1), over}));
  CHECK(node.valid_until(cluster.now));
  CHECK(node.on_frame(cluster.now, {world_cluster, cluster.leader, node_of(0), over}));
  CHECK_FALSE(node.valid_until(cluster.now));
}

TEST_CASE("node: a link that ends takes its voter out of use") {
  joined_world cluster{1};
  const node_id peer{9};
  auto& node = cluster.node(0);
  node.on_link_up(cluster.now, peer, cluster.leader);
  cluster.settle();
  cluster.members[0].sent.clear();
  SUBCASE("the link goes down") {
    node.on_link_down(cluster.now, peer);
  }
  SUBCASE("the peer comes back with another store") {
    node.on_link_up(cluster.now, peer, voter_id{8});
  }
  cluster.lock(0, 1, "job");
  cluster.members[0].cut = true;
  cluster.run(100ms);
  REQUIRE_FALSE(cluster.members[0].sent.empty());
  CHECK(cluster.members[0].sent.front().first != cluster.leader);
}

TEST_CASE("S11: the only voter keeps its lease through a pause, until it waives the promise") {
  lease_options leases;
  leases.alone = std::make_shared<paxtor::sim::model_promise>();
  leases.alone->promise();
  node_world cluster{1, leases, {"counter"}};
  cluster.join_all();
  auto& node = cluster.members[0].core;
  cluster.now += 1h;
  cluster.run(10ms);
  REQUIRE(node.valid_until(cluster.now));
  REQUIRE(cluster.notices<session_down>(0).empty());
  SUBCASE("its messages are stuck") {
    node.on_io_stalled(true);
    cluster.run(leases.ttl);
    CHECK_FALSE(node.valid_until(cluster.now));
  }
  SUBCASE("it leaves") {
    node.leave(cluster.now);
  }
  SUBCASE("its session is over") {
    cluster.at(0).step(cluster.now, cluster.leader, session_over{cluster.at(0).session()});
  }
  CHECK_FALSE(leases.alone->still_promises());
}

} // namespace paxtor::session::agent_test::node_core_test
