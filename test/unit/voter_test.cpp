#include <doctest/doctest.h>

#include <chrono>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/session/client/agent.hpp"
#include "test/support/ground/acquire.hpp"
#include "test/support/ground/voter.hpp"
#include "test/unit/membership_world.hpp"
#include "test/unit/paxos_help.hpp"

namespace paxtor::session::voter_test {

using namespace std::chrono_literals;

namespace {

using cluster = test::membership_world;

std::vector<term> key(const char* text) {
  return {term::from_canonical('"' + std::string{text} + '"')};
}

/// An only voter that leads, and knows one session. It has no learner, so nothing is decided.
struct undecided_leader {
  explicit undecided_leader(const paxos::limits& bounds = {})
      : side(paxos::test::blank(self), {{{self, "a"}}}, timing_for(3s), bounds, {}, generator{1},
             now) {
    paxos::acceptor acceptor{paxos::test::blank(self), {}};
    for (int ticks = 0; ticks < 100 && !side.state().leading; ++ticks) {
      side.tick(now += 25ms, 0);
      for (const auto& sent : side.take_output().send)
        acceptor.step(self, sent.what);
      for (const auto& write : acceptor.take_output().writes)
        acceptor.persisted(write.id);
      for (const auto& sent : acceptor.take_output().send)
        side.step(now, self, sent.what);
    }
    REQUIRE(side.state().leading);
    opened.session = session_id{5};
    opened.node = node_id{100};
    side.applied(now, {applied_note{{}, {opened}}});
    (void)side.take_output();
  }

  std::string acquire(const std::string& name) {
    registry::acquire command;
    command.from = {opened.session, seq{++commands}, seq{1}};
    command.actor = local_actor_id{1};
    command.keys = key(name.c_str());
    return encode(registry::command{command});
  }

  void send(const node_message& message) {
    side.step(now, node_frame{cluster_id{7}, opened.node, {}, message});
  }

  voter_id self{1};
  time_point now{1h};
  leader_side side;
  registry::session_opened opened;
  std::uint64_t commands = 0;
};

} // namespace

TEST_CASE("a follower relays a request once, and answers also one that was relayed to it") {
  paxos::recovered state;
  state.self = voter_id{1};
  const voter_id leader{2};
  paxos::configuration voters;
  voters.members = {{state.self, "a"}, {leader, "b"}, {voter_id{3}, "c"}};
  const time_point now{1h};
  leader_side follower{state, voters, timing_for(3s), {}, {}, generator{1}, now};
  follower.step(now, state.self, paxos::observed{ballot{1, leader}, {}});
  (void)follower.take_output();
  for (const auto relay : {voter_id{}, voter_id{3}}) {
    follower.step(now, node_frame{cluster_id{7}, node_id{100}, relay, renew{}});
    const auto out = follower.take_output();
    CHECK(out.relays.size() == (relay.valid() ? 0 : 1));
    REQUIRE(out.to_nodes.size() == 1);
    CHECK(std::get<not_leading>(out.to_nodes.front().what).leader == leader);
  }
}

TEST_CASE("a leader tells its applier the short commands that it proposes, with their slot") {
  undecided_leader x;
  const submit request{
    {x.acquire("a"), x.acquire(std::string(proposed_command::max_bytes, 'b')), x.acquire("c")}, {}};
  x.send(request);
  const auto news = x.side.take_output().news;
  REQUIRE(news.size() == 1);
  REQUIRE(news.front().proposed);
  std::vector<std::string> told;
  for (const auto& proposed : *news.front().proposed) {
    CHECK(proposed.where == slot{2}); // The first one has the epoch.
    CHECK(encode(proposed.command) == proposed.bytes);
    told.push_back(proposed.bytes);
  }
  CHECK(told == std::vector{request.commands.front(), request.commands.back()});
  // F8: the long one is pending too, so its copy takes no slot.
  x.send(request);
  (void)x.side.take_output();
  CHECK(x.side.get_proposer().last_slot() == slot{2});
}

TEST_CASE("a leader whose queue was full proposes a certificate that is brought again") {
  undecided_leader x{{.entries_waiting = 1}};
  const certify proof{
    {node_id{9}, {}, registry::end_reason::process_died, "sixteen bytes ok", "signal 9"}};
  x.send(submit{{x.acquire("a")}, {}});
  x.send(proof);
  (void)x.side.take_output();
  REQUIRE(x.side.refused() == 1);
  x.send(proof);
  (void)x.side.take_output();
  CHECK(x.side.get_proposer().last_slot() == slot{3});
}

TEST_CASE("a voter alone serves a node") {
  cluster x{1, 1};
  REQUIRE(x.until([&] { return x.node(0).session().valid(); }));
  ground::acquire(x.node(0), x.now, local_actor_id{1}, key("k"));
  x.settle();
  REQUIRE(x.grants(0).size() == 1);
  x.node(0).leave(x.now);
  x.node(0).owner_exited(x.now, local_actor_id{1}, "done");
  REQUIRE(x.until([&] { return x.heard<session_left>(0).size() == 1; }));
  CHECK(x.at(voter_id{1}).machine().nothing_left());
}

TEST_CASE("three voters: locks pass from node to node, and sessions stay open") {
  cluster x{3, 3};
  REQUIRE(x.until([&] {
    return x.node(0).session().valid() && x.node(1).session().valid()
           && x.node(2).session().valid();
  }));
  for (std::size_t i = 0; i < 3; ++i) {
    ground::acquire(x.node(i), x.now, local_actor_id{1}, key("k"));
    x.settle();
  }
  CHECK(x.grants(0).size() == 1);
  x.run(10s);
  CHECK(x.grants(1).empty());
  x.node(0).owner_exited(x.now, local_actor_id{1}, "done");
  REQUIRE(x.until([&] { return x.grants(1).size() == 1; }));
  x.node(1).owner_exited(x.now, local_actor_id{1}, "done");
  REQUIRE(x.until([&] { return x.grants(2).size() == 1; }));
  CHECK(x.grants(0)[0].grant < x.grants(1)[0].grant);
  CHECK(x.grants(1)[0].grant < x.grants(2)[0].grant);
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(x.heard<session_down>(i).empty());
}

TEST_CASE("the leader is killed: locks are granted again within 1 s, and nobody is fenced") {
  cluster x{3, 2};
  REQUIRE(x.until([&] { return x.node(0).session().valid() && x.node(1).session().valid(); }));
  ground::acquire(x.node(0), x.now, local_actor_id{1}, key("k"));
  x.settle();
  REQUIRE(x.grants(0).size() == 1);
  x.kill(*x.leader());
  auto since = x.now;
  ground::acquire(x.node(1), x.now, local_actor_id{1}, key("other"));
  REQUIRE(x.until([&] { return x.grants(1).size() == 1; }));
  CHECK(x.now - since <= 1s);
  x.run(5s);
  for (std::size_t i = 0; i < 2; ++i) {
    CHECK(x.heard<fence>(i).empty());
    CHECK(x.heard<session_down>(i).empty());
  }
}

TEST_CASE("a silent node's locks pass on after its lease, and it was fenced before") {
  cluster x{3, 2};
  REQUIRE(x.until([&] { return x.node(0).session().valid() && x.node(1).session().valid(); }));
  ground::acquire(x.node(0), x.now, local_actor_id{1}, key("k"));
  x.settle();
  ground::acquire(x.node(1), x.now, local_actor_id{1}, key("k"));
  x.settle();
  auto since = x.now;
  x.cut[cluster::id_of(0)] = true;
  REQUIRE(x.until([&] { return !x.heard<fence>(0).empty(); }));
  CHECK(x.grants(1).empty());
  auto end = x.node(0).lease().lease_end;
  REQUIRE(x.until([&] { return x.grants(1).size() == 1; }));
  CHECK(x.now > end);
  CHECK(x.now - since <= 3500ms);
  // It comes back with a new session once its owner has ended.
  x.node(0).owner_exited(x.now, local_actor_id{1}, "killed");
  x.cut[cluster::id_of(0)] = false;
  REQUIRE(x.until([&] { return x.node(0).session().valid(); }));
  CHECK(x.heard<session_up>(0).size() == 2);
}

TEST_CASE("all voters tell the same events, with the leader's time and name") {
  cluster x{3, 1};
  REQUIRE(x.until([&] { return x.node(0).session().valid(); }));
  const auto first = *x.leader();
  x.run(10s);
  ground::acquire(x.node(0), x.now, local_actor_id{1}, key("k"));
  const auto granted_at = x.wall();
  x.settle();
  x.run(3s);
  x.kill(first);
  x.node(0).owner_exited(x.now, local_actor_id{1}, "done");
  REQUIRE(
    x.until([&] { return x.leader() && !x.at(*x.leader()).machine().holder_of(key("k")[0]); }));
  const auto next = *x.leader();
  x.run(200ms);
  const auto told = x.events(next);
  REQUIRE(told.size() == 5);
  CHECK(told[0].kind == event_kind::leader_elected);
  CHECK(told[0].who.node == cluster::name_of(first));
  CHECK(told[0].at > wall_time{1h});
  CHECK(told[1].kind == event_kind::node_joined);
  CHECK(told[2].kind == event_kind::lock_granted);
  // The clock is told with each tick.
  CHECK(*told[2].at - granted_at <= 5ms);
  CHECK(granted_at - *told[2].at <= 5ms);
  CHECK(told[3].kind == event_kind::leader_elected);
  CHECK(told[3].who.node == cluster::name_of(next));
  CHECK(*told[3].at - granted_at >= 3s);
  CHECK(told[4].kind == event_kind::lock_freed);
  CHECK(told[4].lasted >= 3s);
  for (std::uint64_t id = 1; id <= 3; ++id)
    if (voter_id{id} != first)
      CHECK(x.events(voter_id{id}) == told);
}

TEST_CASE("a voter that was restarted on its store catches up to the same registry") {
  cluster x{3, 1};
  REQUIRE(x.until([&] { return x.node(0).session().valid(); }));
  auto leader = *x.leader();
  voter_id other{leader == voter_id{1} ? 2U : 1U};
  x.kill(other);
  for (std::uint64_t i = 1; i <= 50; ++i) {
    ground::acquire(x.node(0), x.now, local_actor_id{i}, {term::from_canonical(std::to_string(i))});
    x.run(5ms);
  }
  REQUIRE(x.until([&] { return x.grants(0).size() == 50; }));
  x.start(other, cluster::name_of(other));
  REQUIRE(x.until(
    [&] { return x.at(other).machine().image() == x.at(*x.leader()).machine().image(); }));
  x.at(other).machine().check_all();
}

TEST_CASE("questions are answered through the leader, with what it knows of silence") {
  cluster x{3, 1};
  REQUIRE(x.until([&] { return x.node(0).session().valid(); }));
  auto id = x.node(0).ask(x.now, registry::query_members{}, std::nullopt);
  member_list told;
  REQUIRE(x.until([&] {
    for (auto& y : x.heard<completion>(0))
      if (auto* z = std::get_if<replied>(&y); z != nullptr && z->id == id)
        told = std::get<member_list>(*z->what);
    return !told.members.empty();
  }));
  CHECK(told.members[0].node == "n0");
  CHECK(told.members[0].silent);
}

} // namespace paxtor::session::voter_test
