// D3 and D5 to D7: what voters report of their cell stores, compare, and do to be repaired.

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/session/voter/applier.hpp"
#include "libpaxtor/session/voter/backup.hpp"
#include "libpaxtor/session/voter/durable/state_comparison.hpp"
#include "libpaxtor/session/voter/membership.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "test/support/ground/model_cell_store.hpp"
#include "test/unit/cluster_world.hpp"
#include "test/unit/paxos_help.hpp"

namespace paxtor::session::store_health_test {

using namespace std::chrono_literals;
using paxos::test::a;
using paxos::test::b;
using paxos::test::c;
using paxos::test::sent;
using paxos::test::three;

namespace {

/// The leader `a` of three voters.
struct reported_voters {
  reported_voters() {
    members.voters_are({}, three());
    members.leadership_changed(now, {true, {1, a}, a});
  }

  void report(voter_id from, const store_condition& store, std::uint64_t stored_upto = 0) {
    members.step(now, voter_report{from, "v", {}, {}, slot{stored_upto}, 2, store});
  }

  void wait(duration time) {
    now += time;
    members.tick(now);
  }

  voter_set look() {
    members.step(now, node_id{9}, change_voters{});
    registry::report answer;
    REQUIRE(
      registry::decode(std::get<read_answer>(members.take_output().send.at(0).what).what, answer));
    return std::get<voter_set>(answer);
  }

  time_point now{1h};
  membership members{a, {}, 2};
};

/// A snapshot that has one cell, and all of its cells in its image.
paxos::write_snapshot snapshot_at(std::uint64_t upto, const paxos::configuration& voters) {
  registry::test::cluster_world real{0};
  registry::save cmd{real.from(real.caller), state_kind::lock, term::from_canonical("7")};
  cmd.by_operator = true;
  cmd.parts["value"] = blob{"v"};
  REQUIRE(real.ask(cmd).code == registry::status::ok);
  return {slot{upto}, real.at, voters, real.reg.image()};
}

/// The applier of `a`, which starts with a snapshot up to slot 10.
struct stored_applier {
  explicit stored_applier(bool lost = false, const paxos::configuration& voters = three())
      : state{.self = a,
              .formation = {},
              .promised = {},
              .accepted = {},
              .truncated_upto = {},
              .snapshot = snapshot_at(10, voters),
              .snapshot_lost = lost},
        log{state, voters, {}, {}, now, registrar::max_effect_bytes, cells} {}

  /// Lets `time` pass, and carries out all work on its store.
  void run(duration time) {
    now += time;
    log.tick(now);
    send.clear();
    for (auto out = log.take_output(); !out.empty(); out = log.take_output()) {
      send.insert(send.end(), out.send.begin(), out.send.end());
      told = out.news ? out.news->store : told;
      for (const auto& order : out.read_cells)
        std::ranges::move(read_cells(cells, order).send, std::back_inserter(send));
      if (!out.writes.empty())
        log.persisted(out.writes.back().id);
      if (!out.write_cells)
        continue;
      scrub_steps += std::holds_alternative<scrub_order>(*out.write_cells) ? 1 : 0;
      for (cell_writer writer{cells, *out.write_cells}; !writer.step();) {
      }
      if (!disk_hangs)
        log.cells_written(now);
    }
  }

  void offer(std::uint64_t upto) { offer(snapshot_at(upto, three())); }

  void offer(const paxos::write_snapshot& snapshot) {
    const auto& [last_slot, last, voters, image, since] = snapshot;
    log.step(now, b, paxos::snapshot_chunk{last_slot, last, voters, 0, image.size(), image});
    run(0ms);
  }

  time_point now{1h};
  std::shared_ptr<ground::model_cell_store> store = std::make_shared<ground::model_cell_store>();
  registry::cell_storage cells{store, {.disk_reserve_bytes = 5U << 20U}};
  paxos::recovered state;
  applier log;
  std::vector<paxos::outgoing> send{};
  store_condition told{};
  int scrub_steps = 0;
  bool disk_hangs = false;
};

paxos::compare_state checksum_at(std::uint64_t entry, std::uint64_t checksum) {
  return state_comparison{}.message({index{entry}, checksum});
}

} // namespace

TEST_CASE("D5: a voter reports low room below twice its reserve, and none below it") {
  constexpr std::uint64_t mib = 1U << 20U;
  stored_applier voter;
  const auto with_free = [&voter](std::optional<std::uint64_t> bytes) {
    voter.store->set_free_bytes(bytes);
    voter.run(25ms);
    return voter.told;
  };
  CHECK(with_free(10 * mib) == store_condition{disk_room::enough, 10 * mib});
  CHECK(with_free(10 * mib - 1) == store_condition{disk_room::low, 9 * mib});
  CHECK(with_free(5 * mib).room == disk_room::low);
  CHECK(with_free(5 * mib - 1).room == disk_room::none);
  CHECK(with_free(std::nullopt) == store_condition{});
}

TEST_CASE("D5: the leader goes by the least room of the live voters, and names each one's") {
  reported_voters all;
  all.report(voter_id{77}, {disk_room::none}); // a standby
  all.report(c, {disk_room{3}});
  CHECK(all.members.pressure().room == disk_room::enough);
  all.members.store_is({disk_room::low, 5});
  CHECK(all.members.pressure().room == disk_room::low);
  all.report(b, {disk_room::none, 1, false, copy_status{true, 10, 50}});
  all.report(c, {disk_room::enough, 9, false, copy_status{false, 3, 50}});
  CHECK(all.members.pressure().room == disk_room::none);
  const auto shown = all.look().voters;
  CHECK(shown.at(0).disk_free == 5);
  CHECK(shown.at(1).room == disk_room::none);
  CHECK(shown.at(1).keys_copied == 10);
  CHECK(shown.at(1).keys_to_copy == 50);
  CHECK(shown.at(2).keys_copied == 3);
  CHECK_FALSE(shown.at(2).keys_to_copy);
  all.wait(2s);
  CHECK(all.members.pressure().room == disk_room::low);
  CHECK(all.look().voters.at(1).room == disk_room::enough);
}

TEST_CASE("D3: saves wait for a follower whose merges lag, but not for one whose disk hangs") {
  reported_voters all;
  const auto lags_after = [&all](int seconds, std::uint64_t stored_upto) {
    for (; seconds > 0; --seconds) {
      all.wait(1s);
      all.report(b, {.merges_lag = true}, stored_upto);
    }
    return all.members.pressure().follower_lags;
  };
  all.report(b, {});
  CHECK_FALSE(all.members.pressure().follower_lags);
  CHECK(lags_after(9, 0));
  CHECK_FALSE(lags_after(1, 0));
  CHECK(lags_after(1, 7));
  all.wait(2s);
  CHECK_FALSE(all.members.pressure().follower_lags);
}

TEST_CASE("D6: only a majority that agrees contradicts a voter") {
  const state_comparison::point own{index{9000}, 1};
  state_comparison mine;
  mine.note({index{4096}, 5});
  CHECK(mine.hear(b, checksum_at(4096, 6), three()));
  CHECK_FALSE(mine.contradicted(own, three()));
  CHECK_FALSE(mine.hear(voter_id{77}, checksum_at(4096, 6), three()));
  CHECK_FALSE(mine.hear(c, {blob{"garbage"}}, three()));
  for (const auto& harmless : {checksum_at(4096, 5), checksum_at(4096, 7), checksum_at(4097, 6)}) {
    CHECK(mine.hear(c, harmless, three()));
    CHECK_FALSE(mine.contradicted(own, three()));
  }
  state_comparison ahead;
  for (std::uint64_t i = 1; i <= state_comparison::max_noted; ++i)
    ahead.note({index{i * state_comparison::note_every}, 6});
  CHECK(mine.hear(c, ahead.message({index{999'999}, 0}), three()));
  CHECK(mine.contradicted(own, three()) == index{4096});
  auto changed = three();
  changed.members.back().id = voter_id{77};
  CHECK_FALSE(mine.contradicted(own, changed));
  ahead.note({index{999'000}, 6});
  CHECK(mine.hear(c, ahead.message({index{999'999}, 0}), three()));
  CHECK_FALSE(mine.contradicted(own, three())); // It has forgotten its oldest one.
}

TEST_CASE("D6: voters compare their singletons too, if they tell them") {
  const state_comparison::point own{index{9000}, 1, 5};
  const auto told = [](std::uint64_t singletons) {
    state_comparison other;
    other.note({index{4096}, 1, singletons});
    return other.message({index{9001}, 2, 0});
  };
  state_comparison mine;
  mine.note({index{4096}, 1, 5});
  for (const auto other : {b, c})
    CHECK(mine.hear(other, told(5), three()));
  CHECK_FALSE(mine.contradicted(own, three()));
  for (const auto other : {b, c})
    CHECK(mine.hear(other, told(6), three()));
  CHECK(mine.contradicted(own, three()) == index{4096});
  CHECK_FALSE(mine.hear(c, {told(6).checksums, blob{"garbage"}}, three()));
  CHECK(mine.hear(c, {told(6).checksums}, three())); // as release 0.3.0 does
  CHECK_FALSE(mine.contradicted(own, three()));
  CHECK(mine.hear(c, told(6), three()));
  mine.forget_own();
  CHECK_FALSE(mine.contradicted(own, three()));
}

TEST_CASE("D6: a voter stops if the others have the same cells, and other singletons") {
  stored_applier voter;
  voter.run(0ms);
  const auto own = voter.log.machine().cells_in_memory();
  const state_comparison::point theirs{voter.log.applied(), own.checksum,
                                       own.singletons_checksum + 1};
  for (const auto other : {b, c})
    voter.log.step(voter.now, other, state_comparison{}.message(theirs));
  CHECK_THROWS_WITH_AS(voter.run(5s), doctest::Contains("differs from"), registry::cell_damage);
}

TEST_CASE("D6: a voter tells its checksum, and stops if the others have another") {
  stored_applier voter;
  voter.run(0ms);
  voter.run(5s);
  const auto own = sent<paxos::compare_state>(voter.send, b).at(0);
  CHECK(sent<paxos::compare_state>(voter.send, c).size() == 1);
  for (const auto other : {b, c})
    voter.log.step(voter.now, other, own);
  voter.run(5s);
  for (const auto other : {b, c})
    voter.log.step(voter.now, other, checksum_at(voter.log.applied().value, 0));
  voter.run(4s);
  CHECK_THROWS_WITH_AS(voter.run(1s), doctest::Contains("differs from"), registry::cell_damage);
}

TEST_CASE("D6: a voter notes its checksum at the entries at which the others do") {
  stored_applier voter;
  voter.run(0ms);
  constexpr auto every = state_comparison::note_every;
  const auto noted = (voter.log.applied().value / every + 1) * every;
  for (auto next = slot{11}; voter.log.applied().value <= noted; next = next.next()) {
    const auto noops = paxos::make_batch(std::vector<paxos::entry>(500));
    voter.log.step(voter.now, b, paxos::learned_values{next, {noops}, next});
    voter.run(0ms);
  }
  for (const auto other : {b, c})
    voter.log.step(voter.now, other, checksum_at(noted, 0));
  const auto entry = "entry " + std::to_string(noted);
  CHECK_THROWS_WITH_AS(voter.run(5s), doctest::Contains(entry.c_str()), registry::cell_damage);
}

TEST_CASE("D6: a voter scrubs once an hour, unless it is the only voter") {
  stored_applier voter;
  voter.run(0ms);
  CHECK(voter.scrub_steps == 1);
  voter.run(59min);
  CHECK(voter.scrub_steps == 1);
  voter.run(1min);
  CHECK(voter.scrub_steps == 2);
  CHECK(can_be_repaired(voter.state));

  stored_applier alone{false, {{three().members.front()}}};
  alone.run(0ms);
  CHECK(alone.log.machine().cells_in_memory().stored);
  CHECK(alone.scrub_steps == 0);
  CHECK_FALSE(can_be_repaired(alone.state));
}

TEST_CASE("D7: a repair takes no snapshot that is older than the lost one") {
  stored_applier voter{true};
  for (int turn = 0; turn < 4; ++turn) // It takes a snapshot only from a voter that it has asked.
    voter.run(1s);
  CHECK(voter.log.applied() == index{});
  voter.offer(9);
  REQUIRE(voter.log.applied() == index{});
  registry::cell_request request;
  REQUIRE(decode(sent<paxos::learn_state>(voter.send, b).at(0).request.view(), request));
  const auto lost = snapshot_at(10, three());
  CHECK(request.not_before == lost.last);
  voter.run(25ms);
  CHECK(voter.told.copy.has_value());
  for (int turn = 0; turn < 20 && voter.log.copying(); ++turn)
    voter.run(5s);
  voter.offer(10);
  CHECK(voter.log.applied() == lost.last);
  CHECK(voter.log.get_learner().lost_upto() == slot{});
  CHECK(sent<paxos::truncate>(voter.send, a).size() == 1);
}

TEST_CASE("D7: a repair by the log makes its snapshot when it has reached the lost one") {
  auto state = paxos::test::blank(a);
  state.snapshot = snapshot_at(3, three());
  state.snapshot_lost = true;
  paxos::limits bounds;
  bounds.snapshot_entries = 2;
  const time_point now{1h};
  paxos::learner log{a, state, three(), {}, bounds, now};
  for (std::uint64_t next = 1; next <= 3; ++next) {
    log.step(now, b, paxos::learned_values{slot{next}, {paxos::test::value("x")}, slot{next}});
    const auto out = log.take_output();
    CHECK_FALSE(out.install);
    CHECK(out.want_snapshot.has_value() == (next == 3));
  }
}

TEST_CASE("D2: a merge that ends after a later snapshot was installed brings no cell back") {
  stored_applier voter;
  voter.disk_hangs = true;
  voter.log.step(voter.now, b, paxos::learned_values{slot{11}, {}, slot{20}});
  for (int turn = 0; turn < 4; ++turn)
    voter.run(1s);
  const registry::test::cluster_world without_cells{3};
  voter.offer({slot{20}, without_cells.at, three(), without_cells.reg.image()});
  REQUIRE(voter.log.applied() == without_cells.at);
  voter.log.cells_written(voter.now);
  CHECK_FALSE(
    voter.log.machine().ask(registry::query_state{state_kind::lock, term::from_canonical("7")}));
}

TEST_CASE("D4: a copy ends at a snapshot whose last entry is a change of the voters") {
  stored_applier voter;
  voter.log.step(voter.now, b, paxos::learned_values{slot{11}, {}, slot{20}});
  for (int turn = 0; turn < 4; ++turn)
    voter.run(1s);
  auto snapshot = snapshot_at(20, three());
  const auto last_command = std::exchange(snapshot.last, snapshot.last.next());
  voter.offer(snapshot);
  REQUIRE(voter.log.applied() == snapshot.last);
  const auto last_page = [&](index not_before) {
    const registry::cell_request request{{std::nullopt, {last_command.value + 1}}, not_before, 1};
    voter.log.step(voter.now, c, paxos::learn_state{1, blob{encode(request)}});
    voter.run(0ms);
    registry::cell_page page;
    REQUIRE(decode(sent<paxos::learned_state>(voter.send, c).at(0).page.view(), page));
    return page.kind;
  };
  CHECK(last_page(snapshot.last) == registry::page_kind::last);
  CHECK(last_page(snapshot.last.next()) == registry::page_kind::not_now);
}

TEST_CASE("D4: a backup takes no snapshot from before it began") {
  const auto snapshot = snapshot_at(10, three());
  for (const auto began_at : {snapshot.last, snapshot.last.next()}) {
    backup_download download;
    registry::backup_part part;
    part.decided_last = began_at;
    download.add(part);
    part.snapshot = snapshot.upto;
    part.snapshot_last = snapshot.last;
    part.snapshot_bytes = snapshot.image.size();
    part.chunk = snapshot.image;
    download.add(part);
    CHECK(download.complete() == (began_at == snapshot.last));
  }
}

} // namespace paxtor::session::store_health_test
