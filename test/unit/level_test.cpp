// The feature level (V1, V3), and what a new cluster does before its first grant (B1, B2).

#include "libpaxtor/session/join/old_releases.hpp"
#include "libpaxtor/session/voter/founding.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "test/unit/lessor_fixture.hpp"
#include "test/unit/membership_world.hpp"
#include "test/unit/registry_fixture.hpp"

namespace paxtor::session::test::level_test {

namespace {

using registry::cluster_phase;

constexpr voter_id a{1};
constexpr voter_id b{2};
constexpr voter_id c{3};
constexpr auto served = registry::oldest_served_level;
constexpr std::uint64_t noon_ms = 1'800'000'000'000;
constexpr ballot first_epoch{1, a};

change_voters raise() {
  return {1, voter_change::raise_level, {}, {}, {}};
}

registry::standing standing_of(membership_world& cluster) {
  REQUIRE(cluster.until([&] { return cluster.leader().has_value(); }));
  return cluster.at(cluster.leader().value_or(a)).machine().standing();
}

/// The part of voter a that knows the others' levels. The cluster's voters are a, b and c.
struct levels_of_voters {
  levels_of_voters(std::uint64_t own_level, voter_id leader) : rule(a, timing_for(3s), own_level) {
    rule.leadership_changed(now, {leader == a, {1, leader}, leader});
    rule.voters_are({}, {{{a, "a"}, {b, "b"}, {c, "c"}}});
    rule.progress(slot{9}, slot{9}, true);
    rule.level_is(served, true);
  }

  void hear(voter_id id, std::uint64_t level) {
    rule.step(now, voter_report{id, membership_world::name_of(id), membership_world::address(id),
                                slot{9}, slot{9}, level});
  }

  voter_set ask(const change_voters& change) {
    rule.step(now, node_id{500}, change);
    out = rule.take_output();
    registry::report report;
    REQUIRE(registry::decode(std::get<read_answer>(out.send.at(0).what).what, report));
    return std::get<voter_set>(report);
  }

  /// Whether it asks voter b to raise the level within that time.
  bool asks_within(duration time) {
    for (const auto end = now + time; now < end; now += 25ms) {
      rule.tick(now);
      for (const auto& sent : rule.take_output().reports)
        if (const auto* change = std::get_if<change_voters>(&sent.what))
          return sent.voter == b && change->kind == voter_change::raise_level;
    }
    return false;
  }

  time_point now{1h};
  membership rule;
  membership_output out;
};

/// The entry that a leader proposes at `elapsed` after its start, as the index that it asks for.
std::optional<std::uint64_t> base_at(duration elapsed, cluster_phase phase,
                                     founding_options options, std::uint64_t unix_ms = noon_ms) {
  founding rule{lease_options{.founding = options}, time_point{1h}};
  rule.applied({served, phase, index{70}});
  const auto entry = rule.next(time_point{1h} + elapsed, unix_ms, first_epoch);
  index base;
  if (!entry)
    return std::nullopt;
  REQUIRE(entry->kind == paxos::entry_kind::begin);
  REQUIRE(decode(entry->data, base));
  return base.value;
}

} // namespace

TEST_CASE("V1: the level is raised only when every voter applies it") {
  levels_of_voters leader{served + 1, a};
  leader.hear(b, served + 1);
  CHECK(leader.ask(raise()).why.starts_with("no answer from c"));
  leader.hear(c, served);
  const auto refused = leader.ask(raise());
  CHECK(refused.state == change_state::refused);
  CHECK(refused.why.find("newer version of Paxtor on c:") != std::string::npos);
  CHECK_FALSE(leader.out.level);

  leader.hear(c, served + 1);
  CHECK(leader.ask(raise()).state == change_state::waiting);
  CHECK(leader.out.level == served + 1);
  leader.rule.level_is(served + 1, true);
  CHECK(leader.ask(raise()).state == change_state::done);
}

TEST_CASE("V1: a new cluster starts at the lowest level of its founders") {
  for (const auto lowest : {served, registry::newest_level}) {
    levels_of_voters leader{registry::newest_level, a};
    founding rule{lease_options{.ttl = 7s}, leader.now};
    rule.applied({0, cluster_phase::blank, index{1}});
    const auto next = [&] { return rule.next(leader.now, 1, first_epoch, leader.rule.levels()); };
    leader.hear(b, registry::newest_level);
    CHECK_FALSE(next());
    leader.hear(c, lowest);
    const registry::command wanted = registry::set_level{lowest, first_epoch, false, 7000};
    CHECK(next().value_or(paxos::entry{}).data == encode(wanted));
  }
}

TEST_CASE("V1: a new cluster starts without a silent founder, at a level that it applies") {
  const auto starts_at = [](std::uint64_t formed, std::uint64_t reported, std::uint64_t level) {
    const lease_options leases{.ttl = 7s};
    levels_of_voters leader{registry::newest_level, a};
    leader.hear(b, reported);
    founding rule{leases, leader.now, formed};
    rule.applied({0, cluster_phase::blank, index{1}});
    const auto end = leader.now + leases.expire_after();
    CHECK_FALSE(rule.next(end, 1, first_epoch, leader.rule.levels()));
    const auto entry = rule.next(end + 1us, 1, first_epoch, leader.rule.levels());
    const registry::command wanted = registry::set_level{level, first_epoch, false, 7000};
    return entry && entry->data == encode(wanted);
  };
  constexpr auto newest = registry::newest_level;
  CHECK(starts_at(newest, newest, newest));
  CHECK(starts_at(0, newest, served)); // The silent one told no level.
  CHECK(starts_at(newest, served, served));

  membership_world cluster{{}, nullptr, {c}};
  CHECK(cluster.until([&] { return standing_of(cluster).phase == cluster_phase::serving; }));
}

TEST_CASE("V1: a voter's late request for the served level raises it no further") {
  levels_of_voters leader{served + 1, a};
  for (const auto id : {b, c})
    leader.hear(id, served + 1);
  leader.rule.step(leader.now, node_id{500}, {0, voter_change::raise_level, {}, {}, {}});
  CHECK_FALSE(leader.rule.take_output().level);
  CHECK(leader.ask(raise()).state == change_state::waiting);
  CHECK(leader.out.level == served + 1);
}

TEST_CASE("V1: the set_level of a deposed leader has no effect") {
  registry::test::world world{0};
  world.begin_epoch(1);
  world.begin_epoch(2);
  world.apply(registry::set_level{1, first_epoch});
  CHECK(world.reg.standing().level == 0);
  CHECK(world.reg.standing().phase == cluster_phase::blank);
  world.apply(registry::set_level{1, world.reg.epoch()});
  CHECK(world.reg.standing().level == 1);
}

TEST_CASE("V1: a standby below the level does not become a voter") {
  levels_of_voters leader{served + 1, a};
  leader.rule.level_is(served + 1, true);
  for (const auto id : {b, c})
    leader.hear(id, served + 1);
  const change_voters addition{0, voter_change::add, "d", {}, {}};
  leader.hear(voter_id{4}, served);
  const auto answer = leader.ask(addition);
  CHECK(answer.state == change_state::refused);
  CHECK(answer.why.find("too old for feature level 7") != std::string::npos);
  leader.hear(voter_id{4}, served + 1);
  CHECK(leader.ask(addition).state == change_state::waiting);
  CHECK(leader.out.proposal.has_value());
}

TEST_CASE("V3: a leader raises an old level before it admits a session, and then begins") {
  for (std::uint64_t level = 0; level < served; ++level)
    for (const auto phase : {cluster_phase::serving, cluster_phase::legacy, cluster_phase::founded,
                             cluster_phase::restored, cluster_phase::blank}) {
      founding rule{lease_options{.ttl = 7s}, time_point{}};
      rule.applied({level, phase, index{70}});
      CHECK_FALSE(rule.admits_sessions());
      const auto raised = phase == cluster_phase::blank ? registry::newest_level : served;
      const registry::command wanted =
        registry::set_level{raised, first_epoch, phase == cluster_phase::legacy, 7000};
      const auto next = [&rule] { return rule.next(time_point{1h}, noon_ms, first_epoch); };
      CHECK(next().value_or(paxos::entry{}).data == encode(wanted));
      CHECK(rule.take_notices().size() == (phase == cluster_phase::blank ? 0 : 1));
      CHECK_FALSE(next());
      rule.leadership_changed(); // The entry may be lost with its epoch.
      CHECK(next().value_or(paxos::entry{}).data == encode(wanted));
      CHECK_FALSE(rule.admits_sessions());

      rule.applied({served, cluster_phase::restored, index{71}});
      CHECK(rule.admits_sessions());
      CHECK(next().value_or(paxos::entry{}).kind == paxos::entry_kind::begin);
    }
}

TEST_CASE("V3: a renewal waits for the raise of the level") {
  lessor_fixture::leading_lessor leader;
  leader.keeper.admit_sessions(false);
  leader.lead();
  leader.open();
  const auto round = leader.renew_once(1).confirms.at(0);
  CHECK(lessor_fixture::all<renewed>(leader.confirm(round)).empty());
  leader.keeper.admit_sessions(true);
  CHECK(lessor_fixture::all<renewed>(leader.keeper.take_output()).at(0).n == 1);
}

TEST_CASE("V3: a majority is enough to raise an old level, and locks and tokens stay") {
  for (std::uint64_t level = 0; level < served; ++level) {
    CAPTURE(level);
    registry::test::world old{level};
    REQUIRE(old.lock(old.join("n"), 1, {"k"}).code == registry::status::granted);
    membership_world cluster{{}, &old.reg, {c}};
    REQUIRE(cluster.until([&] { return standing_of(cluster).level == served; }));
    const auto& state = cluster.at(cluster.leader().value_or(a)).machine();
    const registry::query_why why{registry::test::key("k")};
    const auto holder = state.ask(why).holder;
    REQUIRE(holder.has_value());
    CHECK(holder.value_or(lock_holder{}).node == "n");
    CHECK(state.standing().phase == cluster_phase::serving);
    CHECK(state.standing().last.value < old.at.value + 10);
  }
}

TEST_CASE("V3: a voter asks a leader that keeps an old level to raise it") {
  levels_of_voters follower{served, b};
  CHECK_FALSE(follower.asks_within(5s));
  follower.rule.level_is(served - 1, false); // It is catching up.
  CHECK_FALSE(follower.asks_within(5s));
  follower.rule.level_is(served - 1, true);
  CHECK_FALSE(follower.asks_within(1s));
  CHECK(follower.asks_within(1s));
  follower.rule.voters_are(slot{9}, {{{b, "b"}, {c, "c"}}}); // A standby has no say.
  CHECK_FALSE(follower.asks_within(5s));
}

TEST_CASE("V3: a leader opens no session for an old node behind a relay") {
  const auto refusal = [](const char* version, std::uint64_t ttl_ms) {
    lessor_fixture::leading_lessor leader;
    leader.lead();
    registry::open_session request;
    request.node = node_id{1};
    request.name = "n";
    request.ttl_ms = ttl_ms;
    if (version != nullptr)
      request.labels.emplace(registry::version_label, version);
    leader.keeper.step(leader.now, caller{.node = request.node, .is_relayed = true},
                       submit{{encode(registry::command{request})}});
    const auto out = leader.keeper.take_output();
    const auto told = lessor_fixture::all<answers>(out);
    CHECK(out.proposals.size() + told.size() == 1);
    return told.empty() ? std::string{} : told.front().items.at(0).detail;
  };
  CHECK(refusal("0.8.0", 3000) == describe_old_release("'n'", "the leader"));
  CHECK_FALSE(refusal(nullptr, 0).empty());
  for (const auto* version : {"0.9.0", "0.10.0", "1.0.0"})
    CHECK(refusal(version, 3000).empty());
}

TEST_CASE("B1: a new cluster waits out a lease, also over a change of its leader") {
  membership_world cluster{founding_options{}};
  cluster.unix_ms = noon_ms;
  REQUIRE(cluster.commit());
  cluster.kill(cluster.leader().value_or(a));
  REQUIRE(cluster.until([&] { return standing_of(cluster).phase == cluster_phase::serving; }));
  CHECK(cluster.now - time_point{1h} > lease_options{}.expire_after());
  CHECK(standing_of(cluster).last.value >= noon_ms * 1000);
}

TEST_CASE("B1: only a new cluster without a predecessor begins at once") {
  const auto lease = lease_options{}.expire_after();
  constexpr founding_options first{.first_start = true};
  CHECK_FALSE(base_at(lease, cluster_phase::founded, {}));
  CHECK(base_at(lease + 1us, cluster_phase::founded, {}));
  CHECK(base_at(0s, cluster_phase::founded, first));
  CHECK_FALSE(base_at(lease, cluster_phase::restored, first));
  CHECK(base_at(lease + 1us, cluster_phase::restored, first));
}

TEST_CASE("B2: tokens start at the time of day, or at the floor") {
  CHECK(base_at(1min, cluster_phase::founded, {}) == noon_ms * 1000);
  CHECK(base_at(1min, cluster_phase::restored, {}) == noon_ms * 1000);
  constexpr founding_options floored{.token_floor = 5000};
  CHECK(base_at(1min, cluster_phase::restored, floored, 1) == 5000);
  CHECK(base_at(1min, cluster_phase::serving, floored) == 5000);
  CHECK_FALSE(base_at(1min, cluster_phase::serving, {.token_floor = 70}));
  CHECK(base_at(1min, cluster_phase::founded, {}, ~std::uint64_t{0}) <= max_token_base);
}

TEST_CASE("B2: tokens that were ahead of the clock grow after a restore, or nothing is granted") {
  constexpr std::uint64_t hour_ms = 3'600'000;
  constexpr auto last = (noon_ms + 100 * hour_ms) * 1000;
  const auto first_token = [&](std::uint64_t saved_ms, std::uint64_t now_ms, std::uint64_t floor) {
    founding rule{lease_options{.founding = {.token_floor = floor}}, time_point{1h}};
    rule.applied({served, cluster_phase::restored, index{last}, {}, saved_ms});
    const auto entry = rule.next(time_point{1h} + 1min, now_ms, first_epoch);
    index base;
    CHECK(rule.needs_floor_above() == (entry ? std::nullopt : std::optional{last}));
    CHECK((!entry || decode(entry->data, base)));
    rule.leadership_changed();
    CHECK_FALSE(rule.needs_floor_above());
    return base.value;
  };
  // The old cluster may have granted a million tokens a second since the backup.
  CHECK(first_token(noon_ms, noon_ms + hour_ms, 0) == last + hour_ms * 1000);
  CHECK(first_token(noon_ms, noon_ms + hour_ms, last + 1) == last + hour_ms * 1000);
  // The backup was saved while the clock was ahead, or tells no time.
  for (const auto saved_ms : {last / 1000, std::uint64_t{0}}) {
    CHECK(first_token(saved_ms, noon_ms, 0) == 0);
    CHECK(first_token(saved_ms, noon_ms, last) == 0);
    CHECK(first_token(saved_ms, noon_ms, last + 500) == last + 500);
    // The clock has passed the backup's last token only since the voter started.
    CHECK(first_token(saved_ms, last / 1000 + 59'000, 0) == 0);
    CHECK(first_token(saved_ms, last / 1000 + 61'000, 0) == last + 61'000'000);
  }
  // Tokens must stay below 2^53.
  CHECK(first_token(1, max_token_base / 1000 - 1, 0) == 0);
}

TEST_CASE("B2: a floor stays good when the entries of the wait pass it") {
  constexpr auto last = noon_ms * 1000;
  founding rule{lease_options{.founding = {.token_floor = last + 1}}, time_point{1h}};
  const auto next_at = [&](duration elapsed, std::uint64_t applied) {
    rule.applied({served, cluster_phase::restored, index{applied}, {}, noon_ms});
    auto entry = rule.next(time_point{1h} + elapsed, noon_ms / 2, first_epoch);
    CHECK_FALSE(rule.needs_floor_above());
    return entry;
  };
  CHECK_FALSE(next_at(0s, last));
  CHECK_FALSE(next_at(1s, last + 10));
  CHECK(next_at(1min, last + 10).value_or(paxos::entry{}).kind == paxos::entry_kind::begin);
}

TEST_CASE("B1: no lock is granted and no singleton starts before the cluster begins") {
  using namespace registry;
  registry::test::world world{0};
  world.begin_epoch(1);
  world.apply(set_level{newest_level, first_epoch});
  SUBCASE("new") {}
  SUBCASE("restored") {
    REQUIRE(world.reg.restore(first_image(world.reg.image()).value_or(blob{})));
  }
  const auto node = world.join("n", {"counter"});
  CHECK(world.lock(node, 1, {"k"}).code == status::queued);
  CHECK(world.lock(node, 2, {"k"}).code == status::queued);
  CHECK(world.lock(node, 3, {"k"}, acquire_mode::try_once).code == status::busy);
  CHECK(world.lock(node, 4, {"l"}, acquire_mode::try_once).code == status::queued);
  world.exit(node, 1);
  CHECK(world.ask(resolve{world.from(node), registry::test::key("s"), {"counter", {}, {}}}).code
        == status::starting);
  CHECK(world.told[node].empty());
  for (const auto& effect : world.reg.sync(node, {}).value_or(effects_for{}).effects)
    CHECK(std::holds_alternative<name_pending>(effect));
  CHECK_FALSE(world.query(query_counts{}).granting);

  // A voter that restarts in between has the same state.
  REQUIRE(world.reg.restore(world.reg.image()));
  outcome begun;
  const paxtor::index base{noon_ms * 1000};
  world.reg.begin_granting(base, begun);
  world.reg.check_all();
  CHECK(world.holder("k") == registry::test::owner_name(node, 2));
  CHECK(world.holder("l") == registry::test::owner_name(node, 4));
  REQUIRE(begun.effects.size() == 1);
  const auto& effects = begun.effects.front().effects;
  REQUIRE(effects.size() == 3);
  CHECK(std::get<lock_granted>(effects.front()).grant.value == base.value);
  CHECK(std::get<start_singleton>(effects.back()).grant.value == base.value);
}

} // namespace paxtor::session::test::level_test
