// A leader is replaced without an election timeout: it hands over (L7), or its death is certified
// (L8). Nodes find the successor at once (S7).

#include <algorithm>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "test/unit/membership_world.hpp"

namespace paxtor::session::succession_test {

using namespace std::chrono_literals;
using test::membership_world;

namespace {

constexpr voter_id a{1};
constexpr voter_id b{2};
constexpr voter_id c{3};

/// One step of the world. Its links take no time, so whatever takes longer has waited for a timer.
constexpr auto at_once = 5ms;

paxos::death_proof proof_of(voter_id id, std::uint64_t life = 1) {
  const node_id node{100 * life + id.value};
  return {node, "the secret of the node " + to_string(node)};
}

paxos::process_seal seal_of(voter_id id, std::uint64_t life = 1) {
  const auto proof = proof_of(id, life);
  return {proof.node, sha256(proof.secret)};
}

std::string name_of(voter_id id) {
  return {static_cast<char>('a' + id.value - 1)};
}

voter_id after(voter_id id) {
  return voter_id{id.value % 3 + 1};
}

struct cluster : membership_world {
  cluster() {
    for (const auto id : {a, b, c})
      at(id).set_seal(seal_of(id));
    run(1s);
    first = *leader();
    second = after(first);
    third = after(second);
  }

  void certify_to(voter_id to, const paxos::death_proof& proof) {
    at(to).step(now, node_id{600},
                certify{{proof.node, {}, registry::end_reason::process_died, proof.secret, "-"}});
  }

  [[nodiscard]] ballot epoch() { return at(*leader()).state().at; }

  /// The first leader, and the voters after it.
  voter_id first;
  voter_id second;
  voter_id third;
};

change_voters move_to(const std::string& name) {
  return {0, voter_change::move_leader, name, {}, {}};
}

paxos::configuration three_voters() {
  return {{{a, "a"}, {b, "b"}, {c, "c"}}};
}

template <class Message>
std::vector<Message> sent(paxos::proposer& proposer) {
  std::vector<Message> result;
  for (const auto& outgoing : proposer.take_output().send)
    if (const auto* message = std::get_if<Message>(&outgoing.what))
      result.push_back(*message);
  return result;
}

/// The proposer of b, which has applied for the role of the leader a.
struct applicant {
  applicant() {
    proposer.step(now, b, paxos::observed{old_ballot, {}});
    proposer.step(now, b, paxos::observed{old_ballot, {}, {}, true});
    REQUIRE(sent<paxos::prevote_request>(proposer).size() == 1);
  }

  void choose() { proposer.step(now, a, paxos::prevote_reply{next, true, old_ballot, true}); }

  ballot old_ballot{1, a};
  ballot next{2, b};
  time_point now{1h};
  paxos::proposer proposer{b, three_voters(), {}, {}, {}, {}, generator{1}, now};
};

} // namespace

TEST_CASE("L7: a leader that retires has a successor at once, and never leads again") {
  cluster x;
  const auto round = x.epoch().round;
  x.at(x.first).retire(x.now);
  x.run(at_once);
  REQUIRE(x.leader());
  const auto successor = *x.leader();
  CHECK(successor != x.first);
  CHECK(x.epoch().round == round + 1);
  CHECK_FALSE(x.at(x.first).get_proposer().hands_over());
  x.kill(successor);
  REQUIRE(x.until([&] { return x.leader().has_value(); }));
  CHECK(*x.leader() != x.first);
}

TEST_CASE("L7: a follower whose disk is behind is not chosen") {
  cluster x;
  // It would be the first to apply.
  const auto slow = std::min(x.second, x.third);
  x.hold_disk(slow);
  REQUIRE(x.commit());
  x.at(x.first).retire(x.now);
  x.run(at_once);
  CHECK(x.leader() == std::max(x.second, x.third));
}

TEST_CASE("L7: if the successor hangs in its first write, the usual election follows") {
  cluster x;
  x.hold_disk(x.second);
  CHECK(x.ask(move_to(name_of(x.second))).state == change_state::waiting);
  x.run(100ms);
  REQUIRE_FALSE(x.leader());
  x.kill(x.second);
  CHECK(x.until([&] { return x.leader().has_value(); }, 1s));
  CHECK(x.commit());
}

TEST_CASE("L7: the leader chooses one applicant only") {
  paxos::succession offer{250ms};
  const time_point now{1h};
  CHECK_FALSE(offer.choose(now, b));
  offer.offer(now, {b, c});
  CHECK_FALSE(offer.choose(now, voter_id{4}));
  CHECK(offer.choose(now, c));
  CHECK_FALSE(offer.choose(now, b));
  CHECK(offer.choose(now + 249ms, c));
  CHECK(offer.offered_to(now) == std::vector{c});
  CHECK_FALSE(offer.choose(now + 250ms, c));
}

TEST_CASE("L7: a choice that comes late unseats nobody") {
  applicant x;
  SUBCASE("in time") {
    x.choose();
    CHECK(sent<paxos::prepare>(x.proposer).size() == 1);
  }
  SUBCASE("after the offer has run out") {
    x.now += paxos::timing{}.election_min;
    x.choose();
    CHECK(sent<paxos::prepare>(x.proposer).empty());
  }
  SUBCASE("after another has taken over") {
    x.proposer.step(x.now, b, paxos::observed{ballot{2, a}, {}});
    x.choose();
    CHECK(sent<paxos::prepare>(x.proposer).empty());
  }
}

TEST_CASE("L7: a follower that lags far behind does not apply") {
  applicant x;
  const slot far{paxos::succession::max_lag + 1};
  x.proposer.step(x.now, b, paxos::observed{x.old_ballot, far, {}, true});
  CHECK(sent<paxos::prevote_request>(x.proposer).empty());
}

TEST_CASE("L7: the last word of its predecessor does not end a successor's epoch") {
  applicant x;
  x.choose();
  const paxos::accepted_value last{x.old_ballot, paxos::make_batch({paxos::entry{}})};
  for (const auto voter : {b, c})
    x.proposer.step(x.now, voter, paxos::promise{x.next, 0, 1, {{slot{1}, last}}, {}, slot{1}});
  REQUIRE(x.proposer.state().leading);
  (void)x.proposer.take_output();
  paxos::advanced news{slot{1}, three_voters(), slot{1}, x.old_ballot};
  bool leads_on = false;
  SUBCASE("its predecessor has told it") {
    leads_on = true;
  }
  SUBCASE("a later leader has") {
    news.told_by = ballot{3, c};
  }
  SUBCASE("another learner has, which may have it from anybody") {
    news.taught_upto = slot{1};
  }
  x.proposer.step(x.now, b, news);
  CHECK(x.proposer.state().leading == leads_on);
}

TEST_CASE("L7: move-leader moves to the voter that it names, or says why not") {
  cluster x;
  for (const auto successor : {x.third, x.second, x.second}) {
    CHECK(x.change(move_to(name_of(successor)), 2 * at_once).state == change_state::done);
    CHECK(x.leader() == successor);
  }
  const auto epoch = x.epoch();
  CHECK(x.ask(move_to("z")).why == "z is not a voter; the voters are a, b, c");
  x.kill(x.third);
  auto down = x.ask(move_to(name_of(x.third)));
  for (int i = 0; i < 50 && down.state == change_state::waiting; ++i) {
    x.run(100ms);
    down = x.ask(move_to(name_of(x.third)));
  }
  CHECK(down.state == change_state::refused);
  CHECK(down.why.starts_with(name_of(x.third) + " does not answer"));
  CHECK(x.epoch() == epoch);
  // The refusal is not held against the next request.
  x.start(x.third, name_of(x.third));
  CHECK(x.change(move_to(name_of(x.third))).state == change_state::done);
}

TEST_CASE("L7: moves in a row do not keep a dead node's session") {
  membership_world world{3, 1};
  world.run(1s);
  const auto move_on = [&] { return world.change(move_to(name_of(after(*world.leader())))); };
  REQUIRE(move_on().state == change_state::done);
  const auto began = world.now;
  REQUIRE(move_on().state == change_state::done);
  CHECK(world.now - began < 1s);

  world.kill_node(0);
  REQUIRE(move_on().state == change_state::done);
  const auto has_session = [&] {
    return world.at(*world.leader()).machine().ask(registry::query_counts{}).sessions > 0;
  };
  REQUIRE(has_session());
  CHECK(world.ask(move_to(name_of(after(*world.leader())))).why.find("until node n0 has renewed")
        != std::string::npos);
  CHECK(move_on().state == change_state::done);
  CHECK_FALSE(has_session());
}

TEST_CASE("L7: without a follower that can take over, the offer runs out and the leader leads on") {
  cluster x;
  x.kill(x.third);
  x.at(x.second).retire(x.now); // It applies for no offer then.
  x.at(x.first).retire(x.now);
  CHECK(x.at(x.first).get_proposer().hands_over());
  CHECK(x.until([&] { return !x.at(x.first).get_proposer().hands_over(); }, 300ms));
  CHECK(x.leader() == x.first);
}

TEST_CASE("L7: a leader hands over before it is removed") {
  cluster x;
  const change_voters removal{0, voter_change::remove, name_of(x.first), {}, {}};
  for (int i = 0; i < 400 && x.ask(removal).state != change_state::done; ++i) {
    x.run(at_once);
    REQUIRE(x.leader());
  }
  CHECK(x.names().size() == 2);
  CHECK(x.leader() != x.first);
}

TEST_CASE("L8: the certificate of the leader elects the voter after it at once") {
  cluster x;
  const auto round = x.epoch().round;
  x.kill(x.first);
  x.certify_to(x.second, proof_of(x.first));
  SUBCASE("the other voter has it too") {
    x.certify_to(x.third, proof_of(x.first));
  }
  SUBCASE("the other voter has it from the candidate") {}
  x.run(at_once);
  CHECK(x.leader() == x.second);
  CHECK(x.epoch().round == round + 1);
}

TEST_CASE("L8: if the preferred voter does not try, the next one does after a tick") {
  cluster x;
  x.kill(x.first);
  x.certify_to(x.third, proof_of(x.first));
  x.run(at_once);
  CHECK_FALSE(x.leader());
  x.run(paxos::timing{}.tick);
  CHECK(x.leader() == x.third);
}

TEST_CASE("L8: a heartbeat that arrives after the certificate does not revive the leader") {
  applicant x;
  const paxos::observed heartbeat{x.old_ballot, {}, seal_of(a)};
  x.proposer.step(x.now, b, heartbeat);
  x.proposer.process_ended(x.now, proof_of(a));
  x.proposer.step(x.now, b, heartbeat);
  x.proposer.step(x.now, c, paxos::prevote_reply{x.next, true, x.old_ballot});
  CHECK(sent<paxos::prepare>(x.proposer).size() == 1);
}

TEST_CASE("L8: forged, late and repeated certificates unseat nobody") {
  cluster x;
  // The first leader dies, comes back in another process, and leads again.
  x.kill(x.first);
  REQUIRE(x.until([&] { return x.leader().has_value(); }));
  x.start(x.first, name_of(x.first));
  x.at(x.first).set_seal(seal_of(x.first, 2));
  REQUIRE(x.change(move_to(name_of(x.first))).state == change_state::done);
  const auto epoch = x.epoch();
  const auto living = proof_of(x.first, 2);
  const std::vector<paxos::death_proof> proofs{proof_of(x.first),
                                               proof_of(x.first),
                                               proof_of(x.second),
                                               {living.node, proof_of(x.first).secret},
                                               {living.node, sha256(living.secret)},
                                               {living.node, {}},
                                               {proof_of(x.second).node, living.secret}};
  for (const auto& proof : proofs) {
    for (const auto voter : {a, b, c})
      x.certify_to(voter, proof);
    x.run(100ms);
    REQUIRE(x.leader());
    CHECK(x.epoch() == epoch);
  }
}

TEST_CASE("L8: all voters agree on the order of the candidates") {
  const auto voters = three_voters();
  CHECK(paxos::rank_after(voters, a, b) == 0);
  CHECK(paxos::rank_after(voters, a, c) == 1);
  CHECK(paxos::rank_after(voters, c, a) == 0);
  CHECK(paxos::rank_after(voters, b, a) == 1);
  // The leader had been removed.
  CHECK(paxos::rank_after(voters, voter_id{9}, a) == 0);
}

TEST_CASE("S7: a new leader announces itself to each session once, after its epoch has begun") {
  const time_point now{1h};
  const ballot epoch{2, a};
  leader_service leader{a, {}};
  leader.leadership_changed(now, {true, epoch, a});
  leader.applied(now, {slot{1}, {registry::session_opened{session_id{5}, node_id{100}, "n"}}});
  CHECK(leader.take_output().send.empty());
  leader.applied(now, {slot{2}, {registry::epoch_began{epoch}}});
  leader.applied(now, {slot{3}, {}});
  const auto told = leader.take_output().send;
  REQUIRE(told.size() == 1);
  CHECK(told.front().node == node_id{100});
  CHECK(encode(told.front().what) == encode(voter_message{renewed{session_id{5}, 0, epoch}}));
}

TEST_CASE("S7: a follower passes a recent request on to the next leader") {
  paxos::recovered state;
  state.self = a;
  time_point now{1h};
  const auto times = timing_for(3s);
  leader_side follower{state, three_voters(), times, {}, {}, generator{1}, now};
  const auto ask = [&](std::uint64_t node, const registry::command& command) {
    follower.step(now, node_frame{cluster_id{7}, node_id{node}, {}, submit{{encode(command)}}});
  };
  ask(100, registry::open_session{});
  now += times.election_min + 1ms;
  ask(101, registry::open_session{});
  ask(102, registry::acquire{});
  CHECK(follower.take_output().relays.empty());
  follower.step(now, a, paxos::observed{ballot{1, b}, {}});
  const auto out = follower.take_output();
  REQUIRE(out.relays.size() == 1);
  CHECK(out.relays.front().leader == b);
  CHECK(out.relays.front().frame.from == node_id{101});
  REQUIRE(out.to_nodes.size() == 1);
  CHECK(std::get<not_leading>(out.to_nodes.front().what).leader == b);
}

} // namespace paxtor::session::succession_test
