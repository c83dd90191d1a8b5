#include <doctest/doctest.h>

#include <chrono>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "test/sim/model_promise.hpp"
#include "test/unit/lessor_fixture.hpp"

namespace paxtor::session::lessor_test {

using namespace lessor_fixture;
using namespace std::chrono_literals;

namespace {

std::vector<registry::expire_session> expires(const service_output& out) {
  std::vector<registry::expire_session> result;
  for (auto& x : out.proposals) {
    registry::command what;
    REQUIRE(decode(x.command, what));
    if (auto* y = std::get_if<registry::expire_session>(&what))
      result.push_back(*y);
  }
  return result;
}

} // namespace

TEST_CASE("S1: a confirmation that was under way before the renewal does not count") {
  leading_lessor x;
  x.lead();
  x.open();
  auto first = x.renew_once(1);
  REQUIRE(first.confirms.size() == 1);
  CHECK(first.send.empty());
  auto second = x.renew_once(2);
  REQUIRE(second.confirms.size() == 1);
  CHECK(second.confirms[0] != first.confirms[0]);
  auto answered = all<renewed>(x.confirm(first.confirms[0]));
  REQUIRE(answered.size() == 1);
  CHECK(answered[0].n == 1);
  CHECK(answered[0].by == x.at);
  answered = all<renewed>(x.confirm(second.confirms[0]));
  REQUIRE(answered.size() == 1);
  CHECK(answered[0].n == 2);
  CHECK(x.confirm(second.confirms[0]).send.empty());
}

TEST_CASE("renewals and questions of one turn share one confirmation") {
  leading_lessor x;
  x.lead();
  x.open();
  x.open(session_id{101}, node_id{11});
  x.keeper.step(x.now, node, renew{session, 1, index{}});
  x.keeper.step(x.now, node_id{11}, renew{session_id{101}, 1, index{}});
  x.keeper.step(x.now, node, read{7, registry::query_members{}});
  auto out = x.keeper.take_output();
  REQUIRE(out.confirms.size() == 1);
  CHECK(out.watermarks.size() == 2);
  out = x.confirm(out.confirms[0], slot{44});
  CHECK(all<renewed>(out).size() == 2);
  REQUIRE(out.reads.size() == 1);
  CHECK(out.reads[0].upto == slot{44});
  CHECK(out.reads[0].id == 7);
  REQUIRE(out.reads[0].silent->size() == 2);
  CHECK(out.reads[0].silent->at(session).release_due_in == lease_options{}.expire_after());
}

TEST_CASE("S2: no renewal is answered before the own epoch is applied") {
  leading_lessor x;
  x.open();
  x.lead(false);
  auto out = x.renew_once(1);
  REQUIRE(out.confirms.size() == 1);
  CHECK(x.confirm(out.confirms[0]).send.empty());
  // Another leader's epoch is no barrier of ours.
  x.apply({registry::epoch_began{ballot{1, voter_id{2}}}});
  CHECK(x.keeper.take_output().send.empty());
  x.apply({registry::epoch_began{x.at}});
  const auto told = all<renewed>(x.keeper.take_output());
  REQUIRE(told.size() == 2);
  CHECK(told[0].n == 0); // S7
  CHECK(told[1].n == 1);
}

TEST_CASE("S2: none while an expire is in flight, and the node hears that it is over") {
  leading_lessor x;
  x.lead();
  x.open();
  auto before = x.renew_once(1);
  auto out = x.tick_after(lease_options{}.expire_after() + 1us);
  REQUIRE(expires(out).size() == 1);
  // Neither one that was confirmed afterwards, nor one that arrives afterwards.
  CHECK(x.confirm(before.confirms.at(0)).send.empty());
  CHECK(x.renew_once(2).confirms.empty());
  x.apply(
    {registry::session_closed{session, node, registry::end_reason::expired, {}, {}, 0, 0, 0, 0}});
  CHECK(all<session_over>(x.keeper.take_output()).size() == 1);
  auto late = x.renew_once(3);
  CHECK(all<session_over>(x.confirm(late.confirms.at(0))).size() == 1);
}

TEST_CASE("I17: expire comes after ttl * (1 + rho) + tick of silence and not before") {
  leading_lessor x;
  x.lead();
  x.open();
  auto after = lease_options{}.expire_after();
  CHECK(expires(x.tick_after(after)).empty());
  auto list = expires(x.tick_after(1us));
  REQUIRE(list.size() == 1);
  CHECK(list[0].session == session);
  CHECK(list[0].at == x.at);
  // Once: what the proposer has taken is not lost in this epoch. Were it proposed again and
  // refused, renewals would be answered although the first may be decided yet (S2).
  CHECK(expires(x.tick_after(25ms)).empty());
  CHECK(expires(x.tick_after(3s)).empty());
  const auto out = x.renew_once(1);
  CHECK(out.confirms.empty());
}

TEST_CASE("S11: the own node gets a whole lease after the end of its promise") {
  const auto promise = std::make_shared<paxtor::sim::model_promise>();
  promise->self = node;
  promise->promise();
  lease_options options;
  options.alone = promise;
  leading_lessor x{leader_service{self, options}};
  x.lead();
  x.open();
  CHECK(expires(x.tick_after(1h)).empty());
  // The next tick has read its time before a pause, and the promise ends after that pause.
  promise->withdraw(x.now + 1h);
  CHECK(expires(x.tick_after(0s)).empty());
  CHECK(expires(x.tick_after(1h)).empty());
  CHECK(expires(x.tick_after(options.expire_after())).empty());
  CHECK(expires(x.tick_after(1us)).size() == 1);
}

TEST_CASE("S1: each renewal starts the clock anew from its arrival") {
  leading_lessor x;
  x.lead();
  x.open();
  for (std::uint64_t n = 1; n < 10; ++n) {
    CHECK(expires(x.tick_after(2s)).empty());
    x.renew_once(n);
  }
  CHECK(expires(x.tick_after(lease_options{}.expire_after())).empty());
  CHECK(expires(x.tick_after(1us)).size() == 1);
}

TEST_CASE("S1: a new leader's clock starts when its phase 1 ends, for every session") {
  leading_lessor x;
  x.open();
  x.now += 1h;
  x.lead();
  CHECK(expires(x.tick_after(lease_options{}.expire_after())).empty());
  CHECK(expires(x.tick_after(1us)).size() == 1);
  // A new epoch of the same voter starts anew, too: what was in flight is void there (S3).
  x.lead(false);
  CHECK(expires(x.tick_after(1h)).empty());
  x.lead();
  CHECK(expires(x.tick_after(1us)).empty());
  auto out = x.renew_once(1);
  CHECK(all<renewed>(x.confirm(out.confirms.at(0))).size() == 1);
}

TEST_CASE("an expire that the proposer refused is not in flight") {
  leading_lessor x;
  x.lead();
  x.open();
  auto out = x.tick_after(4s);
  REQUIRE(out.proposals.size() == 1);
  x.keeper.refused(out.proposals[0]);
  out = x.renew_once(1);
  CHECK(all<renewed>(x.confirm(out.confirms.at(0))).size() == 1);
  CHECK(expires(x.tick_after(1s)).empty());
}

TEST_CASE("who does not lead says who does, and lost leadership voids what waits") {
  leading_lessor x;
  x.keeper.leadership_changed(x.now, {false, {4, voter_id{2}}, voter_id{2}});
  auto hints = all<not_leading>(x.renew_once(1));
  REQUIRE(hints.size() == 1);
  CHECK(hints[0].leader == voter_id{2});
  CHECK(hints[0].at.round == 4);
  x.at.round = 5;
  x.lead();
  x.open();
  auto out = x.renew_once(2);
  x.keeper.leadership_changed(x.now, {false, {9, voter_id{3}}, voter_id{3}});
  hints = all<not_leading>(x.keeper.take_output());
  REQUIRE(hints.size() == 1);
  CHECK(hints[0].leader == voter_id{3});
  x.at.round = 10;
  x.lead();
  (void)x.keeper.take_output(); // S7: the announcement.
  CHECK(x.confirm(out.confirms.at(0)).send.empty());
}

TEST_CASE("a session that is unknown is over only when all that was confirmed is applied") {
  leading_lessor x;
  x.lead();
  auto out = x.renew_once(1);
  CHECK(x.confirm(out.confirms.at(0), slot{x.slots + 1}).send.empty());
  x.open();
  CHECK(all<renewed>(x.keeper.take_output()).size() == 1);
  out = x.renew_once(1, session_id{999});
  CHECK(all<session_over>(x.confirm(out.confirms.at(0), slot{x.slots})).size() == 1);
}

namespace {

registry::certify_end proof_of(node_id dead, const std::string& secret = "sixteen bytes ok") {
  return {dead, {}, registry::end_reason::process_died, secret, "signal 9"};
}

} // namespace

TEST_CASE("F4: a proof is proposed once, whoever brings it, and all who asked hear the verdict") {
  leading_lessor x;
  x.lead();
  auto proof = proof_of(node);
  auto bring = [&](node_id from, const registry::certify_end& what) {
    x.keeper.step(x.now, from, certify{what});
    return x.keeper.take_output();
  };
  auto out = bring(node_id{50}, proof);
  REQUIRE(out.proposals.size() == 1);
  registry::command proposed;
  REQUIRE(decode(out.proposals[0].command, proposed));
  CHECK(std::get<registry::certify_end>(proposed).node == node);
  CHECK(bring(node_id{50}, proof).proposals.empty());
  CHECK(bring(node_id{51}, proof).proposals.empty());
  // A forged one is not the same, and holds up nobody.
  CHECK(bring(node_id{66}, proof_of(node, "a guess, 16 bytes")).proposals.size() == 1);
  x.apply({registry::end_certified{proof, 1, {}}});
  out = x.keeper.take_output();
  REQUIRE(out.send.size() == 2);
  for (auto& told : out.send) {
    CHECK((told.node == node_id{50} || told.node == node_id{51}));
    auto& verdict = std::get<certified>(told.what);
    CHECK(verdict.node == node);
    CHECK(verdict.closed == 1);
    CHECK(verdict.problem.empty());
  }
  x.apply({registry::end_certified{proof_of(node, "a guess, 16 bytes"), 0, "no"}});
  auto refusals = all<certified>(x.keeper.take_output());
  REQUIRE(refusals.size() == 1);
  CHECK(refusals[0].problem == "no");
  // Brought again later (its answer was lost): proposed again, and answered again.
  CHECK(bring(node_id{50}, proof).proposals.size() == 1);
}

TEST_CASE("F4: what is no proof is refused at once, and a deposed leader sends askers on") {
  leading_lessor x;
  x.lead();
  auto lie = proof_of(node);
  lie.proof = registry::end_reason::expired;
  x.keeper.step(x.now, node_id{50}, certify{lie});
  auto out = x.keeper.take_output();
  CHECK(out.proposals.empty());
  REQUIRE(all<certified>(out).size() == 1);
  CHECK_FALSE(all<certified>(out)[0].problem.empty());
  // As a command of a session it is not taken: nobody would be answered.
  x.open();
  x.keeper.step(x.now, node, submit{{encode(registry::command{proof_of(node)})}});
  CHECK(x.keeper.take_output().proposals.empty());
  x.keeper.step(x.now, node_id{50}, certify{proof_of(node)});
  (void)x.keeper.take_output();
  x.keeper.leadership_changed(x.now, {false, {9, voter_id{3}}, voter_id{3}});
  out = x.keeper.take_output();
  CHECK(all<not_leading>(out).size() == 1);
  x.keeper.step(x.now, node_id{50}, certify{proof_of(node)});
  CHECK(all<not_leading>(x.keeper.take_output()).size() == 1);
}

TEST_CASE("submit: what is malformed, foreign or reserved is not proposed") {
  leading_lessor x;
  x.lead();
  x.open();
  x.open(session_id{101}, node_id{11});
  auto proposed = [&](std::string bytes) {
    x.keeper.step(x.now, node, submit{{std::move(bytes)}});
    return x.keeper.take_output();
  };
  CHECK(proposed(acquire_bytes(session, 1)).proposals.size() == 1);
  CHECK(proposed("garbage").proposals.empty());
  CHECK(proposed(acquire_bytes(session_id{101}, 1)).proposals.empty());
  CHECK(
    proposed(encode(registry::command{registry::expire_session{session, x.at}})).proposals.empty());
  CHECK(proposed(encode(registry::command{registry::close_session{session_id{101}, {}, ""}}))
          .proposals.empty());
  CHECK(proposed(encode(registry::command{
                   registry::close_session{session, registry::end_reason::left, ""}}))
          .proposals.size()
        == 1);
  CHECK(x.keeper.dropped() == 4);
  registry::open_session open;
  open.node = node_id{12};
  open.name = "x";
  auto out = proposed(encode(registry::command{open}));
  CHECK(out.proposals.empty());
  REQUIRE(all<answers>(out).size() == 1);
  auto bad = proposed(
    encode(registry::command{registry::acquire{{session, seq{5}, seq{1}}, {}, {}, {}, {}}}));
  CHECK(bad.proposals.empty());
  auto told = all<answers>(bad);
  REQUIRE(told.size() == 1);
  CHECK(told[0].session == session);
  CHECK(told[0].items.at(0).number == seq{5});
  CHECK(told[0].items.at(0).code == registry::status::invalid);
}

TEST_CASE("a full proposer makes one `overloaded` of many refusals") {
  leading_lessor x;
  x.lead();
  x.open();
  x.keeper.step(x.now, node, submit{{acquire_bytes(session, 1), acquire_bytes(session, 2)}});
  auto out = x.keeper.take_output();
  REQUIRE(out.proposals.size() == 2);
  for (auto& p : out.proposals)
    x.keeper.refused(p);
  CHECK(all<overloaded>(x.keeper.take_output()).size() == 1);
}

TEST_CASE("F4: a certificate is proposed once, and again if the proposer did not take it") {
  leading_lessor x;
  x.lead();
  const auto proposals = [&] {
    const registry::certify_end proof{
      node_id{77}, {}, registry::end_reason::process_died, std::string(32, 's'), {}};
    x.keeper.step(x.now, node, certify{proof});
    return x.keeper.take_output().proposals;
  };
  const auto first = proposals();
  REQUIRE(first.size() == 1);
  CHECK(proposals().empty());
  x.keeper.refused(first.front());
  CHECK(proposals().size() == 1);
}

TEST_CASE("R9: a leader tells the registry only of the time that has passed in its own epoch") {
  leading_lessor x;
  const auto lead = [&] {
    x.lead();
    x.keeper.applied(x.now, {.upto = slot{++x.slots}, .events = {}, .needs_clock = true});
    return x.tick_after(0ms).proposals;
  };
  REQUIRE(lead().empty());
  x.now += 2s; // Another leader may have counted these.
  CHECK(lead().empty());
  registry::command told;
  REQUIRE(decode(x.tick_after(1s).proposals.at(0).command, told));
  CHECK(std::get<registry::advance_clock>(told).elapsed_ms == 1000);
}

namespace {

/// How many of the proposals are a reap, and whether it says `most`.
std::size_t reaps(const service_output& out, std::uint64_t most = registry::reaped_at_first) {
  std::size_t result = 0;
  for (const auto& x : out.proposals) {
    registry::command what;
    REQUIRE(decode(x.command, what));
    if (const auto* y = std::get_if<registry::reap>(&what))
      result += y->most == most ? 1 : 0;
  }
  return result;
}

} // namespace

TEST_CASE("S5: reaps follow each other without a tick while they grant little") {
  leading_lessor x;
  x.lead();
  const auto after = [&x](registry::reaped done, std::uint64_t wake_ms = 0) {
    applied_note note{slot{++x.slots}, {done}, 0, true};
    note.next_wake_ms = wake_ms;
    x.keeper.applied(x.now, note);
    return x.keeper.take_output();
  };
  for (int i = 0; i < 1000; ++i)
    REQUIRE(reaps(after({true, 0})) == 1);
  // The grants of one tick add up.
  CHECK(reaps(after({true, 249})) == 1);
  CHECK(reaps(after({true, 1})) == 0);
  CHECK(reaps(x.tick_after(25ms)) == 1);
  CHECK(reaps(after({true, 249})) == 1);
  // It has sent start orders, or had nothing to free.
  CHECK(reaps(after({false, 0})) == 0);
  CHECK(reaps(x.tick_after(25ms)) == 1);
  // A tick finds a reap in flight. The next one takes its time along, for an alarm that is due.
  x.keeper.tick(x.now, 5000);
  CHECK(reaps(x.keeper.take_output()) == 0);
  for (const std::uint64_t unix_ms : {5000U, 0U}) {
    const auto out = after({true, 0}, 4000);
    registry::command next;
    REQUIRE(out.proposals.size() == 1);
    REQUIRE(decode(out.proposals.front().command, next));
    CHECK(std::get<registry::reap>(next).unix_ms == unix_ms);
  }
  x.lead(false);
  CHECK(reaps(after({true, 0})) == 0); // S2
}

TEST_CASE("S5: an end that is not done is gone on with, one entry at a time, by whoever leads") {
  leading_lessor x;
  const auto applied = [&](bool to_reap, std::vector<registry::session_event> events = {},
                           std::uint64_t at_once = registry::reaped_at_first) {
    x.keeper.applied(x.now, {slot{++x.slots}, std::move(events), 0, to_reap, at_once});
    // Not at once: the heirs' nodes must keep up.
    CHECK(reaps(x.keeper.take_output()) == 0);
    return x.tick_after(25ms);
  };
  CHECK(reaps(applied(true)) == 0); // It does not lead.
  x.lead(false);
  CHECK(reaps(applied(true)) == 0); // S2
  auto first = applied(true, {registry::epoch_began{x.at}});
  CHECK(reaps(first) == 1);
  CHECK(reaps(applied(true)) == 0);
  CHECK(reaps(x.tick_after(1s)) == 0);
  CHECK(reaps(applied(true, {registry::reaped{}})) == 1);
  // One that never entered the log is proposed again.
  x.keeper.refused(first.proposals.back());
  CHECK(reaps(x.tick_after(25ms)) == 1);
  CHECK(reaps(applied(false, {registry::reaped{}})) == 0);
  CHECK(reaps(x.tick_after(25ms)) == 0);
  // The next leader knows from state, and says how much of an end an entry does.
  CHECK(reaps(applied(true)) == 1);
  x.lead();
  CHECK(reaps(applied(true)) == 1);
  CHECK(reaps(applied(false, {registry::reaped{}}, 7)) == 1);
  // No node may say it.
  x.open();
  (void)x.keeper.take_output();
  x.keeper.step(x.now, node, submit{{encode(registry::command{registry::reap{1}})}});
  CHECK(reaps(x.keeper.take_output(), 1) == 0);
}

TEST_CASE("S11: a voter that has begun to expire its own node promises nothing") {
  for (const bool is_own : {true, false}) {
    const auto promise = std::make_shared<paxtor::sim::model_promise>();
    promise->self = is_own ? node : node_id{11};
    lease_options options;
    options.alone = promise;
    leading_lessor x{leader_service{self, options}};
    x.lead();
    x.open();
    CHECK(expires(x.tick_after(1h)).size() == 1);
    promise->promise();
    CHECK(promise->has_promised() == !is_own);
  }
}

TEST_CASE("S1: a renewal from another node keeps no session alive") {
  leading_lessor x;
  x.lead();
  x.open();
  x.tick_after(lease_options{}.expire_after());
  CHECK(x.renew_once(1, session, node_id{11}).confirms.empty());
  CHECK(expires(x.tick_after(1us)).size() == 1);
}

TEST_CASE("S2: the refusal of an older epoch's expire lets no renewal pass") {
  leading_lessor x;
  x.lead();
  x.open();
  const auto old = x.tick_after(4s).proposals.at(0);
  x.lead();
  REQUIRE(expires(x.tick_after(4s)).size() == 1);
  x.keeper.refused(old);
  CHECK(x.renew_once(1).confirms.empty());
}

TEST_CASE("sessions that are too many for one tick expire in the next") {
  leading_lessor x;
  x.lead();
  for (std::uint64_t i = 0; i <= lessor::max_expires_per_tick; ++i)
    x.open(session_id{100 + i}, node_id{100 + i});
  CHECK(expires(x.tick_after(4s)).size() == lessor::max_expires_per_tick);
  CHECK(expires(x.tick_after(25ms)).size() == 1);
}

TEST_CASE("renewals and reads beyond the bound hear overloaded, until a round is confirmed") {
  leading_lessor x;
  x.lead();
  x.open();
  for (std::uint64_t n = 1; n <= lessor::max_waiting; ++n)
    x.keeper.step(x.now, node, renew{session, n, index{}});
  const auto full = x.keeper.take_output();
  CHECK(all<overloaded>(full).empty());
  CHECK(all<overloaded>(x.renew_once(lessor::max_waiting + 1)).size() == 1);
  x.keeper.step(x.now, node, read{1, registry::query_counts{}});
  CHECK(all<overloaded>(x.keeper.take_output()).size() == 1);
  x.confirm(full.confirms.at(0));
  CHECK(x.renew_once(lessor::max_waiting + 2).confirms.size() == 1);
}

TEST_CASE("S11: the promise keeps no other node's session alive") {
  lease_options options;
  options.alone = std::make_shared<paxtor::sim::model_promise>();
  options.alone->promise();
  leading_lessor x{leader_service{self, options}};
  x.lead();
  x.open();
  CHECK(expires(x.tick_after(4s)).size() == 1);
}

TEST_CASE("a leader that steps down tells all who wait, and answers none of them later") {
  leading_lessor x;
  x.open();
  x.lead(false);
  x.confirm(x.renew_once(1).confirms.at(0));
  x.keeper.step(x.now, node_id{11}, read{1, registry::query_counts{}});
  x.keeper.leadership_changed(x.now, {false, x.at, {}});
  CHECK(all<not_leading>(x.keeper.take_output()).size() == 2);
  x.lead();
  const auto out = x.keeper.take_output();
  REQUIRE(all<renewed>(out).size() == 1);
  CHECK(all<renewed>(out).front().n == 0); // S7: the announcement.
  CHECK(out.confirms.empty());
}

} // namespace paxtor::session::lessor_test
