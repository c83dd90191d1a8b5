// Each session has its own ttl (S8), and a new cluster waits out the longest (B1).

#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/join/hellos.hpp"
#include "libpaxtor/session/join/ttl_guard.hpp"
#include "libpaxtor/session/voter/founding.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/session/voter/session_ttls.hpp"
#include "test/unit/cluster_world.hpp"
#include "test/unit/hello_help.hpp"
#include "test/unit/lessor_fixture.hpp"

namespace paxtor::session::session_ttl_test {

using namespace std::chrono_literals;
using hello_test::mentions;
using lessor_fixture::leading_lessor;

namespace {

registry::open_session opening(std::uint64_t node, std::uint64_t ttl_ms,
                               std::uint64_t max_ttl_ms = 0) {
  return {node_id{node}, 1, "n" + std::to_string(node), {}, {}, {}, 0, {}, ttl_ms, max_ttl_ms};
}

std::vector<std::uint64_t> ttls_in(const blob& image) {
  registry::machine state;
  REQUIRE(state.restore(image));
  CHECK(state.image() == image);
  std::vector<std::uint64_t> result;
  for (const auto& opened : state.open_sessions())
    result.push_back(opened.ttl_ms);
  return result;
}

registry::standing standing_in(const std::optional<blob>& image) {
  registry::machine state;
  REQUIRE(state.restore(image.value_or(blob{})));
  return state.standing();
}

/// The silence after which the leader proposes to expire the fixture's session.
duration silence_until_expired(leading_lessor& leader) {
  const auto since = leader.now;
  while (leader.now - since < 2min && leader.tick_after(5ms).proposals.empty()) {
  }
  return leader.now - since;
}

hello_frame hello_of(char name, duration ttl, bool votes, std::optional<std::uint64_t> level) {
  auto hello = hello_test::hello_from(cluster_id{7}, name, "ab");
  hello.voter = votes ? hello.voter : voter_id{};
  hello.ttl_us = static_cast<std::uint64_t>(ttl.count());
  hello.level = level;
  return hello;
}

/// Empty if the two link. Both sides must agree.
std::string refusal(const hello_frame& one, const hello_frame& other) {
  std::string why;
  std::string why_there;
  CHECK(judge_hello(one, other, why) == judge_hello(other, one, why_there));
  return why;
}

} // namespace

TEST_CASE("S8: the log knows each session's ttl from level 2 on") {
  registry::test::world with_ttl{0};
  registry::test::world without{0};
  for (auto* world : {&with_ttl, &without}) {
    world->begin_epoch(1);
    world->ask(world == &with_ttl ? opening(1, 40'000, 50'000) : opening(1, 0));
    world->apply(registry::set_level{1, world->reg.epoch(), false, 7000});
  }
  // Replay below level 2 skips these fields.
  CHECK(with_ttl.reg.image() == without.reg.image());
  CHECK(registry::version_of_image(with_ttl.reg.image().view()) == 9);

  auto& world = with_ttl;
  world.apply(registry::set_level{2, world.reg.epoch(), false, 40'000});
  world.ask(opening(2, 5000, 6000));
  CHECK(world.reg.standing().ttls.longest_ms == 6000);
  world.ask(opening(3, 0));
  CHECK(ttls_in(world.reg.image()) == std::vector<std::uint64_t>{40'000, 5000, 40'000});
  CHECK(standing_in(world.reg.image()).ttls.shared_ms == 40'000);
}

TEST_CASE("S8: a leader waits for the session's ttl, and not for its own") {
  leading_lessor leader;
  leader.lead();
  duration ttl{};
  SUBCASE("a longer one") {
    ttl = 40s;
    leader.apply({registry::session_opened{session_id{100}, node_id{10}, "n", 40'000}});
  }
  SUBCASE("a shorter one") {
    ttl = 2s;
    leader.apply({registry::session_opened{session_id{100}, node_id{10}, "n", 2000}});
  }
  SUBCASE("the one that all nodes had when the level was raised") {
    ttl = 20s;
    leader.open();
    leader.keeper.applied(
      leader.now, {.upto = slot{9}, .events = {}, .standing = {2, {}, index{9}, {20'000, 20'000}}});
  }
  CHECK(silence_until_expired(leader) == lease_options{}.expire_after(ttl) + 5ms);
}

TEST_CASE("S8: a client node chooses its ttl within the leader's bounds") {
  const lease_options usual{.ttl = 10s};
  CHECK(check_session_ttl(opening(1, 2000), usual).empty());
  CHECK(check_session_ttl(opening(1, 10'000), usual).empty());
  CHECK(check_session_ttl(opening(1, 1999), usual)
        == "this node has a ttl of 1999ms, but the voters allow 2s to 10s: change this node's "
           "--ttl, or restart the voters one by one with --min-ttl 1999ms");
  CHECK(mentions(check_session_ttl(opening(1, 10'001), usual), "--max-ttl 10001ms"));
  const lease_options wide{.ttl = 10s, .min_session_ttl = 1s, .max_session_ttl = 30s};
  CHECK(check_session_ttl(opening(1, 1000), wide).empty());
  CHECK(check_session_ttl(opening(1, 30'000), wide).empty());

  auto voter = opening(1, 60'000);
  voter.labels[registry::votes_label] = "yes";
  CHECK(check_session_ttl(voter, usual).empty());
  auto returning = opening(1, 300);
  returning.nth = 2;
  CHECK(check_session_ttl(returning, usual).empty());
  returning.ttl_ms = 60'001;
  CHECK_FALSE(check_session_ttl(returning, usual).empty());

  leading_lessor leader;
  leader.lead();
  leader.keeper.step(leader.now, node_id{1}, submit{{encode(registry::command{opening(1, 4000)})}});
  const auto out = leader.keeper.take_output();
  CHECK(out.proposals.empty());
  CHECK(lessor_fixture::all<answers>(out).at(0).items.at(0).code == registry::status::conflict);
}

TEST_CASE("B1: a leader writes the longest ttl that it allows into each opening") {
  leading_lessor leader{.keeper = {lessor_fixture::self, {.max_session_ttl = 9s}}};
  leader.lead();
  leader.keeper.step(leader.now, node_id{1},
                     submit{{encode(registry::command{opening(1, 5000, 1)})}});
  CHECK(leader.keeper.take_output().proposals.at(0).command
        == encode(registry::command{opening(1, 5000, 9000)}));
}

TEST_CASE("S8: nodes with different ttls link, but voters only from level 2 on") {
  const auto none = std::nullopt;
  CHECK(refusal(hello_of('a', 3s, true, 2), hello_of('b', 5s, true, none)).empty());
  CHECK(refusal(hello_of('a', 3s, true, 1), hello_of('b', 3s, true, 1)).empty());
  // A client node has no session before the level is raised.
  CHECK(refusal(hello_of('a', 3s, true, 1), hello_of('x', 5s, false, none)).empty());
  CHECK(mentions(refusal(hello_of('a', 3s, true, 1), hello_of('b', 5s, true, 1)), "same --ttl"));
  CHECK_FALSE(refusal(hello_of('a', 3s, true, none), hello_of('b', 5s, true, none)).empty());
}

TEST_CASE("S8: below level 2 a voter does not start with a shorter ttl") {
  const auto stored = memory_for_voting({3000, 1}, 40s);
  CHECK(stored == lease_memory{40'000, 1});
  CHECK(mentions(check_start_ttl(stored, 39'999ms), "Start it with --ttl 40s"));
  CHECK(check_start_ttl(stored, 40s).empty());
  CHECK_FALSE(check_start_ttl({40'000, std::nullopt}, 5s).empty());
  CHECK(check_start_ttl({40'000, 2}, 5s).empty());
  CHECK(check_start_ttl({}, 5s).empty());
}

TEST_CASE("S8: the leader tells each node how far its clock is off") {
  leading_lessor leader;
  leader.lead();
  leader.open();
  leader.keeper.tick(leader.now, 1'000'000);
  leader.now += 20ms;
  const auto offset = [&leader](std::uint64_t node_ms) {
    leader.keeper.step(leader.now, lessor_fixture::node,
                       renew{lessor_fixture::session, 1, {}, node_ms});
    const auto round = leader.keeper.take_output().confirms.at(0);
    return lessor_fixture::all<renewed>(leader.confirm(round)).at(0).clock_offset;
  };
  CHECK(offset(1'060'020) == 60s);
  CHECK(offset(940'020) == -60s);
  CHECK_FALSE(offset(0));
}

TEST_CASE("S8: the registry's clock suits the shortest ttl, and runs for the longest") {
  leading_lessor leader;
  leader.lead();
  leader.apply({registry::session_opened{session_id{100}, node_id{10}, "quick", 600},
                registry::session_opened{session_id{101}, node_id{11}, "slow", 40'000}});
  leader.keeper.applied(leader.now, {.upto = slot{9}, .events = {}, .needs_clock = true});
  CHECK(leader.tick_after(0ms).proposals.empty());
  CHECK(leader.tick_after(99ms).proposals.empty());
  registry::command command;
  REQUIRE(decode(leader.tick_after(1ms).proposals.at(0).command, command));
  CHECK(std::get<registry::advance_clock>(command).elapsed_ms == 100);
  CHECK(std::get<registry::advance_clock>(command).ttl_ms == 40'000);
}

TEST_CASE("B1: a restored cluster waits out the longest ttl of the old one") {
  registry::test::world world{0};
  world.begin_epoch(1);
  world.ask(opening(1, 0));
  world.reg.time_is(5'000'000);
  std::uint64_t longest_ms = 40'000;
  SUBCASE("below level 2, the one in the backup") {}
  SUBCASE("the one that the voters allowed") {
    world.apply(registry::set_level{2, world.reg.epoch(), false, 3000});
    world.ask(opening(2, 3000, longest_ms = 50'000));
  }
  SUBCASE("that of a session from before they allowed less") {
    world.apply(registry::set_level{2, world.reg.epoch(), false, 3000});
    world.ask(opening(2, longest_ms = 30'000, 50'000));
    world.ask(opening(3, 3000, 3000));
  }
  REQUIRE(world.reg.restore(first_image(world.reg.image(), 40'000).value_or(blob{})));
  // The new voters join with their shorter ttl, and the cluster is backed up again.
  world.reg.time_is(6'000'000);
  world.ask(opening(9, 3000, 3000));
  const auto standing = standing_in(first_image(world.reg.image()));
  CHECK(standing.ttls.longest_ms == longest_ms);
  CHECK(standing.restored_time_ms == 5'000'000);

  const lease_options leases;
  founding rule{leases, time_point{}};
  rule.applied(standing);
  const auto end = time_point{} + leases.expire_after(logged_ttl(longest_ms));
  CHECK_FALSE(rule.next(end, 7'000'000, {}));
  CHECK(rule.next(end + 1us, 7'000'000, {}));
}

TEST_CASE("B1: a new cluster waits out the longest ttl that it allows") {
  const lease_options leases{.max_session_ttl = 30s};
  founding rule{leases, time_point{}};
  rule.applied({registry::newest_level, registry::cluster_phase::founded, index{2}});
  CHECK_FALSE(rule.next(time_point{30s}, 1, {}));
  CHECK(rule.next(time_point{31s}, 1, {}));
}

} // namespace paxtor::session::session_ttl_test
