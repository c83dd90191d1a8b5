#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test::agent_leader_test {

TEST_CASE("a lease that comes with less than its margin left is not taken, and costs no session") {
  const lease_options leases;
  world x{1, leases};
  x.latency = leases.ttl - leases.margin() / 2;
  x.run(3 * leases.ttl);
  CHECK(x.notices<session_up>(0).empty());
  x.latency = duration{0};
  x.join_all();
  CHECK(x.notices<session_down>(0).empty());
}

TEST_CASE("a leader's death fences nobody, and its successor is found quickly") {
  world x{3};
  x.join_all();
  x.lock(0, 1, "a");
  x.settle();
  auto leader = x.leader;
  x.leading = false;
  for (std::size_t i = 0; i < 3; ++i)
    x.at(i).link_down(x.now, leader);
  auto waiting = x.lock(1, 1, "b");
  x.run(500ms);
  x.new_leader(voter_id{2});
  x.leading = true;
  auto since = x.now;
  REQUIRE(x.until([&] { return x.ended<granted>(1, waiting).has_value(); }));
  CHECK(x.now - since <= 200ms);
  x.run(3s);
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(x.notices<fence>(i).empty());
}

TEST_CASE("S7: an announcement gives no lease, and the node turns to the new leader at once") {
  world x{1};
  x.join_all();
  x.run(100ms);
  auto& node = x.at(0);
  const auto lease_end = node.lease().lease_end;
  const auto dropped = node.dropped();
  (void)ground::acquire(node, x.now, local_actor_id{1}, {key("k")});
  REQUIRE(node.take_output().send.size() == 1); // It is lost with the old leader.
  const voter_id successor{1 + (x.leader.value % 3)};
  node.link_up(x.now, successor);
  const renewed announcement{node.session(), 0, ballot{1000, successor}};
  node.step(x.now, successor, announcement);
  CHECK(node.leader() == successor);
  CHECK(node.lease().lease_end == lease_end);
  CHECK(node.dropped() == dropped);
  const auto sent = node.take_output().send;
  REQUIRE(sent.size() == 2);
  CHECK(std::holds_alternative<renew>(sent[0].what));
  CHECK(std::holds_alternative<submit>(sent[1].what));
  CHECK(sent[1].voter == successor);
  // A repeated announcement, and a late one of an earlier leader, change nothing.
  node.step(x.now, successor, announcement);
  node.step(x.now, x.leader, renewed{node.session(), 0, ballot{999, x.leader}});
  CHECK(node.leader() == successor);
  CHECK(node.take_output().send.empty());
}

TEST_CASE("leaders that live shorter than the time between renewals fence nobody") {
  lease_options leases;
  leases.ttl = 15s;
  world x{1, leases};
  x.join_all();
  x.lock(0, 1, "k");
  x.settle();
  const auto session = x.at(0).session();
  for (auto voter : x.voters)
    x.at(0).link_up(x.now, voter);
  for (std::uint64_t death = 0; death < 30; ++death) {
    x.leading = false;
    x.at(0).link_down(x.now, x.leader);
    // Renewals go to voters that refuse them.
    x.run(200ms);
    x.at(0).link_up(x.now, x.leader);
    x.new_leader(voter_id{1 + (x.leader.value % 3)});
    x.leading = true;
    // It shows itself by an effect, before a voter is asked again who leads.
    x.at(0).step(x.now, x.leader,
                 registry::effects_for{
                   session, node_of(0), index{session.value}, index{0}, false, {}, 0, 1, {}});
    REQUIRE(x.at(0).leader() == x.leader);
    x.run(20ms);
    CHECK(x.at(0).lease().lease_end >= x.now - 20ms + leases.ttl);
    x.run(leases.renew_every() / 2);
  }
  CHECK(x.notices<fence>(0).empty());
  CHECK(x.at(0).session() == session);
  CHECK(x.at(0).least_left() > leases.ttl - leases.renew_every());
  CHECK(x.at(0).least_left() < leases.ttl - leases.renew_every() / 2);
}

TEST_CASE("R1: a put whose session is lost brings no erased entry back") {
  world x{2};
  x.join_all();
  x.members[1].lose_answers = true;
  const auto put = x.at(1).submit(x.now, registry::put{{}, "b", key("k"), "1", {}}, std::nullopt);
  x.settle();
  x.members[1].cut = true;
  const auto entry = [&] { return x.machine.ask(registry::query_get{"b", key("k")}); };
  REQUIRE(entry());
  (void)x.at(0).submit(x.now, registry::erase_entry{{}, "b", key("k")}, std::nullopt);
  x.run(4s);
  REQUIRE_FALSE(entry());
  x.members[1].cut = x.members[1].lose_answers = false;
  REQUIRE(x.until([&] { return x.at(1).session().valid(); }));
  x.run(200ms);
  CHECK_FALSE(entry());
  REQUIRE(x.ended<failed>(1, put));
  CHECK(x.ended<failed>(1, put)->code == errc::outcome_unknown);
}

TEST_CASE("an owned entry is put anew if the one that was found has gone before the answer came") {
  world x{2};
  x.join_all();
  const auto first = x.at(0).submit(x.now, registry::put{{}, "b", key("k"), "1", 1}, std::nullopt);
  x.settle();
  REQUIRE(x.ended<replied>(0, first));
  x.members[1].lose_answers = true;
  const auto second = x.at(1).submit(x.now, registry::put{{}, "b", key("k"), "2", 6}, std::nullopt);
  x.settle();
  x.exit(0, 1);
  x.members[1].lose_answers = false;
  REQUIRE(x.until([&] { return x.ended<replied>(1, second).has_value(); }));
  CHECK(std::get<registry::put::reply>(*x.ended<replied>(1, second)->what)->value == "2");
}

} // namespace paxtor::session::agent_test::agent_leader_test
