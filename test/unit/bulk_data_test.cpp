// F7, F8: slow data is not sent again, and lost data is.

#include <doctest/doctest.h>

#include "libpaxtor/paxos/acceptor.hpp"
#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/paxos/learner.hpp"
#include "libpaxtor/paxos/loss_probe.hpp"
#include "libpaxtor/paxos/proposer.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "test/support/ground/voter.hpp"
#include "test/unit/agent_world.hpp"
#include "test/unit/paxos_help.hpp"

namespace bulk_data_test {

using namespace paxtor;
using namespace paxtor::paxos;
using namespace paxtor::paxos::test;
using namespace std::chrono_literals;
using session::agent_test::key;

namespace {

std::string bulk_text() {
  return '"' + std::string(4 * max_repeated_bytes, 'v') + '"';
}

/// The proposer of `a`, which wins every pre-vote and has every heartbeat confirmed.
struct candidate {
  time_point now = start;
  proposer role{a, three(), {}, {}, {}, {}, generator{1}, start};

  std::vector<outgoing> run(duration time) {
    std::vector<outgoing> all;
    for (const auto end = now + time; now < end;) {
      now += timing{}.tick;
      role.tick(now);
      const auto turn = role.take_output().send;
      for (const auto& request : sent<prevote_request>(turn, b))
        role.step(now, b, prevote_reply{request.next, true, {}});
      for (const auto& beat : sent<heartbeat>(turn, b))
        for (const auto voter : {a, b})
          role.step(now, voter, heartbeat_reply{beat.at, beat.round});
      all.insert(all.end(), turn.begin(), turn.end());
    }
    return all;
  }

  prepare next_prepare() {
    std::vector<prepare> found;
    for (const auto end = now + 2s; found.empty() && now < end;)
      found = sent<prepare>(run(1ms), b);
    return found.at(0);
  }

  void answer(voter_id from, const prepare& request) {
    role.step(now, from, promise{request.at, 0, 1, {}, {}, request.from});
  }
};

/// A voter that leads alone, and a node with an open session.
struct single_voter {
  time_point now = start;
  ground::voter leader;
  node_id node{7};
  session_id opened;

  explicit single_voter(const limits& bounds)
      : leader{blank(a),     {{{a, "a"}}}, {}, bounds, {.founding = {.first_start = true}},
               generator{1}, now} {
    (void)run();
    submit(registry::open_session{node, 1, "n", {}, {}, {}, 0, {}});
    opened = run().at(0).opened;
  }

  /// Runs for a second, and returns the answers to commands.
  std::vector<registry::answer> run() {
    std::vector<registry::answer> answers;
    for (const auto end = now + 1s; now < end; now += 25ms) {
      leader.tick(now, 0);
      const auto out = leader.take_output();
      for (const auto& stored : out.writes)
        leader.persisted(now, stored.id);
      for (const auto& reply : out.to_nodes)
        if (const auto* batch = std::get_if<session::answers>(&reply.what))
          answers.insert(answers.end(), batch->items.begin(), batch->items.end());
    }
    return answers;
  }

  void submit(const registry::command& command) {
    leader.step(now, session::node_frame{{}, node, {}, session::submit{{encode(command)}}});
  }

  void put(std::uint64_t number) {
    submit(registry::put{{opened, seq{number}, seq{1}}, "bucket", key("k"), "1", {}});
  }
};

/// A learner's answer to a question of `b`.
template <class Answer>
Answer answer_of(learner& peer, const message& question) {
  peer.step(start, b, question);
  return sent<Answer>(peer.take_output().send, b).at(0);
}

} // namespace

TEST_CASE("F8: a large accept goes again when a majority has answered a later probe") {
  candidate leader;
  const auto request = leader.next_prepare();
  leader.answer(a, request);
  leader.answer(b, request);
  REQUIRE(leader.role.propose({entry_kind::command, bulk_text()}));
  CHECK(sent<paxos::accept>(leader.run(5s), b).size() == 1);
  const auto probe = leader.next_prepare();
  leader.answer(a, probe);
  CHECK(sent<paxos::accept>(leader.run(5s), b).empty());
  leader.answer(b, probe);
  const auto repeated = leader.run(5s);
  CHECK(sent<paxos::accept>(repeated, b).size() == 1);
  CHECK(sent<paxos::accept>(repeated, c).empty());
}

TEST_CASE("F8: a large promise goes again only if it is lost") {
  auto state = blank(b);
  state.accepted[slot{1}] = {at(0, c), value(bulk_text())};
  acceptor peer{state};
  candidate asker;
  peer.step(a, asker.next_prepare());
  peer.persisted(peer.take_output().writes.at(0).id);
  const auto first = sent<promise>(peer.take_output().send, a).at(0);
  CHECK(first.accepted.size() == 1);
  peer.step(a, asker.next_prepare());
  const auto second = sent<promise>(peer.take_output().send, a).at(0);
  CHECK(second.accepted.empty());

  asker.role.step(asker.now, b, second);
  CHECK(!sent<prepare>(asker.role.take_output().send, b).at(0).repeated);
  asker.role.step(asker.now, b, first);
  asker.role.step(asker.now, b, second);
  CHECK(sent<prepare>(asker.role.take_output().send, b).empty());
}

TEST_CASE("F7: a confirmation waits for the promise, and not for the writes of later accepts") {
  acceptor follower{blank(b)};
  follower.step(a, prepare{at(1, a), slot{1}});
  const auto promise_write = follower.take_output().writes.at(0).id;
  follower.step(a, paxos::accept{at(1, a), slot{1}, value("x"), {}});
  follower.step(a, heartbeat{at(1, a), 1, {}});
  CHECK(sent<heartbeat_reply>(follower.take_output().send, a).empty());
  follower.persisted(promise_write);
  const auto released = follower.take_output().send;
  CHECK(sent<heartbeat_reply>(released, a).size() == 1);
  CHECK(sent<accepted>(released, a).empty());
}

TEST_CASE("F7: a heartbeat overtakes, unless it offers the leader's role, and a probe never does") {
  const auto overtakes = [](const message& content) {
    return session::is_urgent(
      session::encode_frame(session::paxos_frame{cluster_id{1}, a, b, role::acceptor, content}));
  };
  CHECK(overtakes(heartbeat{at(1, a), 1, {}}));
  CHECK(!overtakes(heartbeat{at(1, a), 1, {}, {}, {b}}));
  CHECK(!overtakes(prepare{at(1, a), slot{1}}));
  CHECK(!overtakes(learned_values{}));
}

TEST_CASE("F8: a follower fetches a large slot once, when its leader's link does not bring it") {
  auto now = start;
  learner leader{a, blank(a), three(), {}, {}, start};
  leader.step(now, a, already_decided{{{slot{1}, value(bulk_text())}}});
  learner follower{b, blank(b), three(), {}, {}, start};
  const auto run = [&] {
    for (const auto end = now + 500ms; now < end; now += 25ms) {
      follower.step(now, b, observed{at(1, a), slot{1}});
      follower.tick(now);
    }
    return follower.take_output().send;
  };
  const auto fetches = [&](voter_id peer) {
    return std::ranges::count(sent<learn>(run(), peer), std::uint64_t{0}, &learn::probe);
  };
  follower.tick(now);
  const auto withheld = answer_of<learned_values>(leader, sent<learn>(run(), a).at(0));
  REQUIRE(withheld.values.empty());
  follower.step(now, c, withheld);
  CHECK(fetches(c) == 0);
  follower.step(now, a, withheld);
  CHECK(fetches(a) == 1);
  follower.step(now, a, withheld);
  CHECK(fetches(a) == 0);
  follower.step(now, a, answer_of<learned_values>(leader, learn{slot{1}}));
  CHECK(follower.decided_upto() == slot{1});
}

TEST_CASE("F8: a repeated question for a snapshot gets a small chunk") {
  auto state = blank(a);
  state.snapshot = write_snapshot{slot{9}, paxtor::index{9}, three(), blob{bulk_text()}};
  learner source{a, state, three(), {}, {}, start};
  snapshot_sink sink{a, answer_of<snapshot_chunk>(source, learn{slot{1}})};
  CHECK(answer_of<snapshot_chunk>(source, sink.ask(start)).bytes.size() == bulk_text().size());
  const auto repeated = answer_of<snapshot_chunk>(source, sink.ask(start + 1s));
  CHECK(repeated.bytes.size() == max_repeated_bytes);
  CHECK(sink.add(start + 1s, repeated));
  CHECK(!sink.ask(start + 1s).repeated);
}

TEST_CASE("pipeline: large entries wait for room, and a read waits for them") {
  pipeline slots{at(1, a), {}, {}, {}};
  for (int i = 0; i < 3; ++i)
    REQUIRE(slots.add({entry_kind::command, std::string(max_bytes_in_flight / 2, 'v')}));
  CHECK(slots.cut(start).back().where == slot{3});
  CHECK(slots.bound() == slot{4});
  slots.decided(start, slot{2});
  CHECK(slots.cut(start).at(0).where == slot{4});
}

TEST_CASE("F8: an agent sends a large command again if its answer is lost, and not if it is late") {
  session::agent_test::world cluster{1};
  cluster.join_all();
  std::size_t copies = 1;
  SUBCASE("late") {
    cluster.latency = 900ms;
  }
  SUBCASE("lost") {
    cluster.members[0].lose_answers = true;
    copies = 2;
  }
  const auto id =
    cluster.at(0).submit(cluster.now, registry::put{{}, "bucket", key("k"), bulk_text(), {}}, {});
  cluster.settle();
  cluster.members[0].lose_answers = false;
  CHECK(cluster.until([&] { return cluster.ended<session::replied>(0, id).has_value(); }));
  CHECK(cluster.logged<registry::put>() == copies);
}

TEST_CASE("F8: a probe through one relay does not prove that a command in another is lost") {
  session::agent_test::world cluster{1};
  cluster.join_all();
  auto& node = cluster.at(0);
  auto now = cluster.now;
  node.link_up(now, voter_id{2});
  node.link_up(now, voter_id{3});
  node.link_down(now, cluster.leader);
  // The relays pass on renewals and probes at once, and commands never.
  std::vector<voter_id> copies;
  const auto run = [&](duration time) {
    for (const auto end = now + time; now < end; now += 5ms) {
      node.tick(now);
      for (const auto& [relay, message] : node.take_output().send) {
        node.step(now, relay, session::not_leading{cluster.leader, cluster.by});
        if (const auto* renewal = std::get_if<session::renew>(&message))
          node.step(now, cluster.leader,
                    session::renewed{renewal->session, renewal->n, cluster.by});
        else if (const auto* probe = std::get_if<session::read>(&message))
          node.step(now, cluster.leader, session::read_answer{probe->id, {}});
        else if (std::holds_alternative<session::submit>(message))
          copies.push_back(relay);
      }
    }
  };
  const auto ttl = session::lease_options{}.ttl;
  run(ttl);
  (void)node.submit(now, registry::put{{}, "bucket", key("k"), bulk_text(), {}}, {});
  run(ttl);
  REQUIRE(copies.size() == 1);
  SUBCASE("the link to its relay goes down") {
    node.link_down(now, copies.front());
    run(ttl / 3);
    CHECK(copies.size() > 1);
  }
  SUBCASE("its relay stays silent for two ttls") {
    run(ttl * 9 / 10);
    CHECK(copies.size() == 1);
    run(ttl / 2);
    CHECK(copies.size() == 2);
  }
}

TEST_CASE("F8: a leader proposes no copy of a command before that is applied") {
  single_voter cluster{{}};
  // The second time, the answers of the first may have been lost.
  for (int time = 0; time < 2; ++time) {
    for (const auto number : {1U, 3U, 1U, 2U, 3U, 2U})
      cluster.put(number);
    CHECK(cluster.run().size() == 3);
  }
}

TEST_CASE("F8: a leader proposes the copy of a command that its earlier epoch has lost") {
  limits one_by_one;
  one_by_one.batch_entries = 1;
  one_by_one.slots_in_flight = 1;
  single_voter cluster{one_by_one};
  constexpr std::uint64_t commands = 10;
  for (std::uint64_t number = 1; number <= commands; ++number)
    cluster.put(number);
  // The epoch ends while all but the first command wait for a slot.
  (void)cluster.leader.take_output();
  const auto epoch = cluster.leader.state().at;
  cluster.leader.step(cluster.now,
                      envelope{b, a, role::acceptor, prepare{at(epoch.round + 1, b), slot{1}}});
  CHECK(cluster.run().size() < commands);
  (void)cluster.run();
  REQUIRE(cluster.leader.state().leading);
  REQUIRE(cluster.leader.state().at != epoch);
  cluster.put(commands);
  CHECK(cluster.run().size() == 1);
}

} // namespace bulk_data_test
