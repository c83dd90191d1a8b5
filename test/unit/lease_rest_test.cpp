#include "test/unit/lessor_fixture.hpp"

namespace paxtor::session::lease_rest_test {

using namespace lessor_fixture;
using namespace std::chrono_literals;

namespace {

/// A leader with an open session and an idle log, and what it proposes.
struct resting_lessor : leading_lessor {
  resting_lessor() {
    lead();
    open();
    keeper.log_is_idle(true);
  }

  static std::string release_bytes(std::uint64_t number) {
    return encode(registry::command{
      registry::owner_exited{{session, seq{number}, seq{1}}, session, local_actor_id{1}, "done"}});
  }

  std::size_t submitted(std::vector<std::string> commands) {
    keeper.step(now, node, submit{std::move(commands), {}});
    return keeper.take_output().proposals.size();
  }

  /// An acquire of key 1 whose owner is new and has time.
  std::size_t patient(std::uint64_t number) {
    keeper.step(now, node, submit{{acquire_bytes(session, number)}, {0}});
    return keeper.take_output().proposals.size();
  }

  /// The registry says that so many hold key 1 or wait for it, as of the `ends`th end.
  void wanted(std::uint64_t owners, std::uint64_t ends) {
    const auto key = registry::key_number(term::from_canonical("1"));
    apply({registry::lock_wanted{key, owners, ends}}, owners - 1);
  }
};

} // namespace

TEST_CASE("I62: a release that nobody waits for goes before the next command, or with the tick") {
  resting_lessor x;
  CHECK(x.submitted({x.release_bytes(1)}) == 0);
  x.keeper.step(x.now, node, submit{{acquire_bytes(session, 2)}});
  auto out = x.keeper.take_output();
  REQUIRE(out.proposals.size() == 2);
  CHECK(out.proposals[0].command == x.release_bytes(1));
  CHECK(out.proposals[1].command == acquire_bytes(session, 2));
  CHECK(x.submitted({x.release_bytes(3)}) == 0);
  CHECK(x.tick_after(25ms).proposals.size() == 1);
  CHECK(x.tick_after(25ms).proposals.empty());
  // A renewal is no reason.
  CHECK(x.submitted({x.release_bytes(4)}) == 0);
  CHECK(x.renew_once(1).proposals.empty());
  CHECK(x.submitted({x.release_bytes(5), x.release_bytes(6)}) == 0);
  CHECK(x.tick_after(25ms).proposals.size() == 3);
}

TEST_CASE("R24: a release gets a receipt at once, and an urgent one does not rest") {
  resting_lessor x;
  x.keeper.step(x.now, node, submit{{x.release_bytes(1)}});
  CHECK(x.keeper.take_output().send.empty());
  x.keeper.step(x.now, node, submit{{x.release_bytes(2), x.release_bytes(3)}, {}, true});
  const auto out = x.keeper.take_output();
  CHECK(out.proposals.empty());
  REQUIRE(out.send.size() == 1);
  const auto& receipt = std::get<answers>(out.send.front().what);
  CHECK(receipt.session == session);
  CHECK(receipt.received == std::vector{seq{2}, seq{3}});
  x.keeper.step(x.now, node, submit{{x.release_bytes(4)}, {}, true, true});
  CHECK(x.keeper.take_output().proposals.size() == 4);
}

TEST_CASE("I62: no release rests if anybody waits, the log works, or many rest") {
  resting_lessor x;
  x.apply({}, 1);
  CHECK(x.submitted({x.release_bytes(1)}) == 1);
  x.apply({}, 0);
  CHECK(x.submitted({x.release_bytes(2)}) == 0);
  // An acquire that was under way begins to wait: for this very one, perhaps.
  x.apply({}, 1);
  CHECK(x.keeper.take_output().proposals.size() == 1);
  x.apply({}, 0);
  CHECK(x.submitted({acquire_bytes(session, 3), x.release_bytes(4)}) == 2);
  x.keeper.log_is_idle(false);
  CHECK(x.submitted({x.release_bytes(5)}) == 1);
  x.keeper.log_is_idle(true);
  std::vector<std::string> many;
  for (std::uint64_t i = 0; i < proposal_queue::max_delayed; ++i)
    many.push_back(x.release_bytes(6 + i));
  CHECK(x.submitted(many) == 0);
  CHECK(x.submitted({x.release_bytes(1000)}) == proposal_queue::max_delayed + 1);
}

TEST_CASE("I62: who asks, asks after the release that came before") {
  resting_lessor x;
  CHECK(x.submitted({x.release_bytes(1)}) == 0);
  x.keeper.step(x.now, node, read{7, registry::query_counts{}});
  auto out = x.keeper.take_output();
  CHECK(out.proposals.size() == 1);
  // Only once that has its slot: what is confirmed now counts it in.
  CHECK(out.confirms.empty());
  CHECK(x.keeper.take_output().confirms.size() == 1);
}

TEST_CASE("I62: a deposed leader sends on who waits for the answer to a release") {
  resting_lessor x;
  CHECK(x.submitted({x.release_bytes(1)}) == 0);
  x.keeper.leadership_changed(x.now, {false, {9, voter_id{3}}, voter_id{3}});
  auto out = x.keeper.take_output();
  REQUIRE(out.proposals.size() == 1);
  x.keeper.refused(out.proposals[0]);
  auto hints = all<not_leading>(x.keeper.take_output());
  REQUIRE(hints.size() == 1);
  CHECK(hints[0].leader == voter_id{3});
}

TEST_CASE(
  "I62: an acquire that can only be queued goes before the next command, or with the tick") {
  resting_lessor x;
  // Whether the key is free is not known.
  CHECK(x.patient(1) == 1);
  x.wanted(3, 0);
  x.keeper.log_is_idle(false);
  CHECK(x.patient(2) == 0);
  CHECK(x.patient(3) == 0);
  x.keeper.step(x.now, node, submit{{x.release_bytes(4)}, {}});
  auto out = x.keeper.take_output();
  REQUIRE(out.proposals.size() == 3);
  CHECK(out.proposals[0].command == acquire_bytes(session, 2));
  CHECK(out.proposals[1].command == acquire_bytes(session, 3));
  CHECK(out.proposals[2].command == x.release_bytes(4));
  CHECK(x.patient(5) == 0);
  // Others have begun to wait meanwhile: that sends off releases alone.
  x.apply({}, 2);
  CHECK(x.keeper.take_output().proposals.empty());
  CHECK(x.tick_after(25ms).proposals.size() == 1);
  // Who holds something, or has no time, is not patient.
  CHECK(x.submitted({acquire_bytes(session, 6)}) == 1);
  CHECK(x.patient(7) == 0);
  x.keeper.step(x.now, node, read{7, registry::query_counts{}});
  CHECK(x.keeper.take_output().proposals.size() == 1);
}

TEST_CASE("R18: the report of a start that nobody waits for goes with the next command or query") {
  resting_lessor x;
  const auto report = [&x](std::uint64_t number, std::vector<std::uint32_t> patient) {
    const registry::command started = registry::started{
      {session, seq{number}, seq{1}}, term::from_canonical("1"), token{1}, local_actor_id{1}};
    x.keeper.step(x.now, node, submit{{encode(started)}, std::move(patient)});
    return x.keeper.take_output().proposals.size();
  };
  CHECK(report(1, {}) == 1);
  CHECK(report(2, {0}) == 0);
  CHECK(x.submitted({acquire_bytes(session, 3)}) == 2);
  CHECK(report(4, {0}) == 0);
  x.keeper.step(x.now, node, read{7, registry::query_counts{}});
  CHECK(x.keeper.take_output().proposals.size() == 1);
  CHECK(report(5, {0}) == 0);
  CHECK(x.tick_after(25ms).proposals.size() == 1);
}

TEST_CASE("I62: a shared acquire does not rest, because it may fit beside the holders") {
  resting_lessor x;
  x.wanted(3, 0);
  applied_note at_level_2;
  at_level_2.standing.level = registry::shared_locks_level;
  x.keeper.applied(x.now, at_level_2);
  registry::command reader;
  REQUIRE(decode(acquire_bytes(session, 1), reader));
  std::get<registry::acquire>(reader).co_holders = 3;
  x.keeper.step(x.now, node, submit{{encode(reader)}, {0}});
  CHECK(x.keeper.take_output().proposals.size() == 1);
  CHECK(x.patient(2) == 0);
}

TEST_CASE("I62: an acquire does not rest if what is under way may free its key") {
  resting_lessor x;
  x.wanted(2, 0);
  CHECK(x.submitted({x.release_bytes(1)}) == 1);
  CHECK(x.patient(2) == 0);
  // Behind this one nobody may be left; it takes along what rests.
  CHECK(x.submitted({x.release_bytes(3)}) == 2);
  CHECK(x.patient(4) == 1);
  // The registry has applied both, and somebody else has come.
  x.wanted(2, 2);
  CHECK(x.patient(5) == 0);
  // An end that never entered the log frees nothing.
  x.keeper.step(x.now, node, submit{{x.release_bytes(6)}, {}});
  for (auto& refused : x.keeper.take_output().proposals)
    x.keeper.refused(refused);
  x.keeper.step(x.now, node, submit{{x.release_bytes(3)}, {}});
  x.keeper.skipped(x.keeper.take_output().proposals.at(0));
  x.wanted(1, 2);
  CHECK(x.patient(7) == 0);
  // The end of a session may take everybody away.
  registry::command closed = registry::close_session{session, registry::end_reason::left, ""};
  CHECK(x.submitted({encode(closed)}) == 2);
  x.wanted(1000, 2);
  CHECK(x.patient(8) == 1);
  // In a new epoch all that is known is void.
  x.wanted(1, std::uint64_t{1} << 40);
  x.lead();
  CHECK(x.patient(9) == 1);
}

TEST_CASE("I62: an acquire does not rest behind the leader's own expire") {
  resting_lessor x;
  x.wanted(2, 0);
  REQUIRE(x.tick_after(1min).proposals.size() == 1);
  CHECK(x.patient(1) == 1);
}

} // namespace paxtor::session::lease_rest_test
