// The feature level (V1), and what a new cluster does before its first grant (B1, B2).

#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/voter/founding.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "test/unit/membership_world.hpp"
#include "test/unit/registry_fixture.hpp"

namespace paxtor::session::test::level_test {

namespace {

using registry::cluster_phase;

constexpr voter_id a{1};
constexpr voter_id b{2};
constexpr voter_id c{3};
constexpr founding_options old_build{};
constexpr founding_options new_build{.level = registry::newest_level};
constexpr std::uint64_t noon_ms = 1'800'000'000'000;
constexpr ballot first_epoch{1, a};

change_voters raise() {
  return {0, voter_change::raise_level, {}, {}, {}};
}

registry::standing standing_of(membership_world& cluster) {
  REQUIRE(cluster.until([&] { return cluster.leader().has_value(); }));
  return cluster.at(cluster.leader().value_or(a)).machine().standing();
}

void restart(membership_world& cluster, voter_id id, founding_options build) {
  cluster.kill(id);
  cluster.builds[id] = build;
  cluster.start(id, std::string(1, static_cast<char>('a' + id.value - 1)));
  cluster.run(2s);
}

/// Makes `leader` lead, by restarting whoever else does.
void let_lead(membership_world& cluster, voter_id leader) {
  for (int tries = 0; tries < 50 && cluster.leader() != leader; ++tries) {
    const auto other = cluster.leader().value_or(leader);
    restart(cluster, other, cluster.builds[other]);
  }
  REQUIRE(cluster.leader() == leader);
}

/// The entry that a leader proposes at `elapsed` after its start, as the index that it asks for.
std::optional<std::uint64_t> base_at(duration elapsed, cluster_phase phase,
                                     founding_options options, std::uint64_t unix_ms = noon_ms) {
  founding rule{lease_options{.founding = options}, time_point{1h}};
  rule.applied({1, phase, index{70}});
  const auto entry = rule.next(time_point{1h} + elapsed, unix_ms, first_epoch, {1, {}});
  index base;
  if (!entry)
    return std::nullopt;
  REQUIRE(entry->kind == paxos::entry_kind::begin);
  REQUIRE(decode(entry->data, base));
  return base.value;
}

} // namespace

TEST_CASE("V1: the level is raised only when every voter applies it") {
  membership_world cluster;
  REQUIRE(cluster.commit());
  restart(cluster, a, new_build);
  restart(cluster, b, new_build);
  let_lead(cluster, a);
  const auto refused = cluster.change(raise());
  CHECK(refused.state == change_state::refused);
  CHECK(refused.why.find("newer version of Paxtor on c:") != std::string::npos);
  cluster.kill(c);
  cluster.run(40s);
  CHECK(cluster.change(raise()).why.find("no answer from c") != std::string::npos);
  CHECK(standing_of(cluster).level == 0);
  CHECK(registry::version_of_image(cluster.at(a).machine().image().view()) == 8);

  restart(cluster, c, new_build);
  CHECK(cluster.change(raise()).state == change_state::done);
  CHECK(standing_of(cluster).level == registry::newest_level);
  CHECK(standing_of(cluster).ttls.shared_ms == 3000);
  // An upgraded cluster neither pauses nor changes its tokens.
  CHECK(standing_of(cluster).phase == cluster_phase::serving);
  CHECK(standing_of(cluster).last.value < 1000);
  CHECK(registry::version_of_image(cluster.at(a).machine().image().view()) == 14);
}

TEST_CASE("V1: the set_level of a deposed leader has no effect") {
  registry::test::world world;
  world.begin_epoch(1);
  world.begin_epoch(2);
  world.apply(registry::set_level{1, first_epoch});
  CHECK(world.reg.standing().level == 0);
  CHECK(world.reg.standing().phase == cluster_phase::blank);
  world.apply(registry::set_level{1, world.reg.epoch()});
  CHECK(world.reg.standing().level == 1);
}

TEST_CASE("V1: a standby below the level does not become a voter") {
  membership_world cluster{{{a, new_build}, {b, new_build}, {c, new_build}}};
  REQUIRE(cluster.until([&] { return standing_of(cluster).level == registry::newest_level; }));
  cluster.start(voter_id{4}, "d");
  const auto answer = cluster.change({0, voter_change::add, "d", {}, {}});
  CHECK(answer.state == change_state::refused);
  CHECK(answer.why.find("too old for feature level 6") != std::string::npos);
}

TEST_CASE("V1: a new cluster starts at the lowest level of its founders") {
  membership_world cluster{{{a, new_build}, {b, new_build}, {c, old_build}}};
  let_lead(cluster, a);
  REQUIRE(cluster.commit());
  cluster.run(5s);
  CHECK(standing_of(cluster).level == 0);
  CHECK(standing_of(cluster).phase == cluster_phase::serving);
}

TEST_CASE("B1: a new cluster waits out a lease, also over a change of its leader") {
  membership_world cluster{{{a, new_build}, {b, new_build}, {c, new_build}}};
  cluster.unix_ms = noon_ms;
  REQUIRE(cluster.commit());
  cluster.kill(cluster.leader().value_or(a));
  REQUIRE(cluster.until([&] { return standing_of(cluster).phase == cluster_phase::serving; }));
  CHECK(cluster.now - time_point{1h} > lease_options{}.expire_after());
  CHECK(standing_of(cluster).last.value >= noon_ms * 1000);
}

TEST_CASE("B1: only a new cluster without a predecessor begins at once") {
  const auto lease = lease_options{}.expire_after();
  constexpr founding_options first{.level = 1, .first_start = true};
  CHECK_FALSE(base_at(lease, cluster_phase::founded, new_build));
  CHECK(base_at(lease + 1us, cluster_phase::founded, new_build));
  CHECK(base_at(0s, cluster_phase::founded, first));
  CHECK_FALSE(base_at(lease, cluster_phase::restored, first));
  CHECK(base_at(lease + 1us, cluster_phase::restored, first));
}

TEST_CASE("B2: tokens start at the time of day, or at the floor") {
  CHECK(base_at(1min, cluster_phase::founded, new_build) == noon_ms * 1000);
  CHECK(base_at(1min, cluster_phase::restored, new_build) == noon_ms * 1000);
  constexpr founding_options floored{.level = 1, .token_floor = 5000};
  CHECK(base_at(1min, cluster_phase::restored, floored, 1) == 5000);
  CHECK(base_at(1min, cluster_phase::serving, floored) == 5000);
  CHECK_FALSE(base_at(1min, cluster_phase::serving, {.level = 1, .token_floor = 70}));
  CHECK(base_at(1min, cluster_phase::founded, new_build, ~std::uint64_t{0}) <= max_token_base);
}

TEST_CASE("B2: tokens that were ahead of the clock grow after a restore, or nothing is granted") {
  constexpr std::uint64_t hour_ms = 3'600'000;
  constexpr auto last = (noon_ms + 100 * hour_ms) * 1000;
  const auto first_token = [&](std::uint64_t saved_ms, std::uint64_t now_ms, std::uint64_t floor) {
    founding rule{lease_options{.founding = {.level = 2, .token_floor = floor}}, time_point{1h}};
    rule.applied({2, cluster_phase::restored, index{last}, {}, saved_ms});
    const auto entry = rule.next(time_point{1h} + 1min, now_ms, first_epoch, {2, {}});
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

TEST_CASE("B1: no lock is granted and no singleton starts before the cluster begins") {
  using namespace registry;
  registry::test::world world;
  world.begin_epoch(1);
  world.apply(set_level{1, first_epoch});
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
