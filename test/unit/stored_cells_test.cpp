// Cells in a store (D1, D2, D4): registries with tiny caches do what one without a store does.

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/cells/cell_copy.hpp"
#include "libpaxtor/registry/cells/cell_merge.hpp"
#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/session/voter/durable/cell_jobs.hpp"
#include "test/support/ground/model_cell_store.hpp"
#include "test/unit/cell_replica.hpp"
#include "test/unit/cluster_world.hpp"

namespace stored_cells_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;

namespace {

constexpr std::uint64_t noon = 1'800'000'000'000;

/// Some of them spell one id, so that the search for other spellings reads the store too (R23).
term numbered_key(std::uint64_t number) {
  const std::vector<std::string> spellings{R"([1,"2",3,4])", "7", R"(["1",2,3,"4"])", R"("7")",
                                           R"("[1,2,\"3\",4]")"};
  return key(number % 4 == 3 ? spellings.at(number / 4) : "k" + std::to_string(number));
}

/// A log of random commands, made with a registry that has no store.
struct history : recorded_log {
  explicit history(generator& source) : random(source) {
    real.hosts["h"] = real
                        .ask(open_session{node_id{7},
                                          1,
                                          "h",
                                          {},
                                          {"job", schema_tag("job", 1), extended_cells_tag},
                                          {},
                                          0,
                                          sha256(cluster_world::secret())})
                        .opened;
    first_image = real.reg.image();
    first = real.at;
  }

  void log(const command& next) {
    commands.push_back(next);
    told.push_back(told_by(real.apply(next)));
  }

  save draw_save(const term& name) {
    save cmd{.from = {}, .key = name, .replace = random.chance(30), .schema = 1};
    for (const char* part : {"value", "once:a", "once:b"})
      if (random.chance(50))
        cmd.parts[part] = blob{std::string(random.chance(5) ? 20'000 : random.below(9), 'v')};
    cmd.alarm_ms = random.chance(40) ? now_ms + random.below(50) : 0;
    cmd.tidy_ms = random.chance(40) ? now_ms + random.below(50) : 0;
    if (random.chance(50))
      return cmd;
    cmd.extension = {random.chance(30) ? now_ms + random.below(50) : 0,
                     random.chance(50) ? "open" : "", random.chance(30) ? "stuck" : ""};
    for (auto left = random.below(5); left > 0; --left)
      cmd.parts["map:" + std::to_string(random.below(6))] =
        blob{std::string(random.below(3) * 4100, static_cast<char>(random.next()))};
    return cmd;
  }

  void add_entry() {
    const auto host = real.hosts.at("h");
    const auto name = numbered_key(random.below(keys));
    const auto record = real.query(query_name{name});
    const token grant{record ? record->token : 0};
    const auto pick = random.below(100);
    if (pick < 12) {
      now_ms += random.below(10);
      log(reap{random.between(1, 3), now_ms, now_ms});
    } else if (pick < 30) {
      const auto action = random.chance(70) ? control_action::erase : control_action::stop;
      log(control{real.from(real.caller), name, action, {}});
    } else if (pick < 40) {
      save cmd{real.from(real.caller), state_kind::lock, name, {}, {}, true};
      cmd.parts["value"] = blob{std::string(random.below(3), 'l')};
      log(cmd);
    } else if (!record) {
      log(resolve{real.from(real.caller), name, job()});
    } else if (record->actor == 0) {
      log(started{real.from(host), name, grant, local_actor_id{1}});
    } else if (pick < 75) {
      auto cmd = draw_save(name);
      cmd.from = real.from(host);
      cmd.grant = grant;
      log(cmd);
    } else {
      log(singleton_exited{real.from(host), name, grant, false, "idle"});
    }
  }

  generator& random;
  std::uint64_t keys = random.between(2, 20);
  std::uint64_t now_ms = noon;
  cluster_world real{0};
};

void check_same_answers(const machine& stored, const machine& plain, generator& random) {
  REQUIRE(stored.image() == plain.image());
  stored.check_all();
  const auto kind = random.chance(70) ? state_kind::singleton : state_kind::lock;
  const auto name = numbered_key(random.below(20));
  for (const query& question :
       {query{query_counts{}}, query{query_state{kind, name}}, query{query_why{name}}})
    REQUIRE(encode(stored.ask(question)) == encode(plain.ask(question)));
  const row_labels wanted{random.chance(30) ? "job" : "", random.chance(20) ? "open" : "",
                          random.chance(20)};
  // A page may end early at erased rows, so only whole lists are equal.
  const auto list = [with_parts = random.chance(50), prefix = random.chance(50) ? "k1" : "",
                     limit = random.between(1, 5), kind, &wanted](const machine& from) {
    state_list all;
    query_states page{kind, with_parts, prefix, {}, limit, wanted};
    do {
      const auto found = from.ask(page);
      all.states.insert(all.states.end(), found.states.begin(), found.states.end());
      page.after = found.next;
    } while (!page.after.empty());
    return encode(report{all});
  };
  REQUIRE(list(stored) == list(plain));
  // The leader must hear of each time at which something is due.
  for (const auto next : {&machine::next_wake_ms, &machine::next_receipt_expiry_ms})
    if ((plain.*next)() != 0)
      REQUIRE(((stored.*next)() != 0 && (stored.*next)() <= (plain.*next)()));
}

/// Two voters follow the log. A third one is mostly behind, and copies from them. Returns how often
/// it has installed a snapshot that needs a store.
unsigned run_history(std::uint64_t seed) {
  generator random{seed};
  history log{random};
  std::deque<cell_replica> voters;
  for (int i = 0; i < 3; ++i)
    voters.emplace_back(log, random, 4);
  unsigned installed = 0;
  for (int step = 0; step < 500; ++step) {
    log.add_entry();
    for (std::size_t i = 0; i < voters.size(); ++i) {
      auto& voter = voters[i];
      const bool lags = i == 2 && step % 125 < 120;
      while (!lags && voter.apply_next(log)) {
      }
      if (!lags && random.chance(10))
        check_same_answers(voter.state, log.real.reg, random);
      for (auto turns = random.below(4); turns > 0 && (voter.merge || random.chance(20)); --turns)
        voter.work();
      if (random.chance(2)) {
        voter.store->crash(random);
        *voter.scrub = {};
        voter.restart();
      }
    }
    auto& laggard = voters.back();
    for (auto turns = step % 125 < 40 ? 0 : random.below(4); turns > 0; --turns)
      if (laggard.catch_up(voters[random.below(2)], random))
        installed += needs_cell_store(laggard.snapshot) ? 1 : 0;
  }
  CHECK(voters.front().scrubs > 0);
  return installed;
}

/// A registry whose store has merged `count` sleeping singletons.
struct merged_world {
  explicit merged_world(int count) {
    cluster_world real{0};
    for (int i = 0; i < count; ++i) {
      save cmd{real.from(real.caller), state_kind::singleton, key(std::to_string(i)), {}, {}, true};
      cmd.parts["value"] = blob{std::string(1000, 'v')};
      cmd.type = "job";
      cmd.schema = 1;
      real.at = real.at.next();
      real.reg.apply(real.at, cmd, real.last);
    }
    image = real.reg.image();
    merge_cells(cells, section_of(image));
    REQUIRE(state.restore(image));
  }

  cell_storage cells{std::make_shared<map_cell_store>(), {.cache_bytes = 20'000}};
  blob image;
  machine state{cells};
};

} // namespace

TEST_CASE("D1: registries with tiny caches, crashes and copies equal one without a store") {
  unsigned installed = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    installed += run_history(seed);
  }
  CHECK(installed > 100);
}

TEST_CASE("D1: a restart reads no stored cell, and reading all of them fills only the cache") {
  merged_world world{500};
  CHECK(world.state.cells_in_memory().reads == 0);
  CHECK(world.state.snapshot_image().size() < 300);
  CHECK(world.state.ask(query_counts{}).states == 500);
  for (int i = 0; i < 500; ++i)
    REQUIRE(world.state.ask(query_state{state_kind::singleton, key(std::to_string(i))}));
  CHECK(world.state.cells_in_memory().cached_bytes <= 20'000);
  CHECK(world.state.cells_in_memory().unmerged_bytes == 0);
  CHECK_FALSE(machine{}.restore(world.state.snapshot_image()));
}

TEST_CASE("D2: a merge notices a row that is lost, stale or foreign") {
  const merged_world world{5};
  auto& store = *world.cells.store;
  auto row = store.find(row_key(state_kind::singleton, "3")).value_or(cell_row{});
  SUBCASE("lost") {
    row = {row.key, row.stamp};
  }
  SUBCASE("stale") {
    row.stamp = paxtor::index{1};
  }
  SUBCASE("foreign") {
    row.key += "0";
  }
  store.write(cell_area::main, {&row, 1}, store.marks());
  CHECK_THROWS_AS(merge_cells(world.cells, section_of(world.image)), cell_damage);
}

TEST_CASE("D6: a scrub notices a row that the disk has lost, or has kept in an older version") {
  /// Its tally is not told.
  struct lying_store : map_cell_store {
    std::vector<cell_row> scan_keys(cell_area area, std::string_view from,
                                    const scan_limit& limit) const override {
      return seen.scan_keys(area, from, limit);
    }
    map_cell_store seen;
  };
  const merged_world world{50};
  const auto store = std::make_shared<lying_store>();
  store->assign(dynamic_cast<const map_cell_store&>(*world.cells.store));
  store->seen.assign(*store);
  cell_scrub scrub;
  const auto whole_scrub = [&] {
    int steps = 0;
    do {
      scrub.step({store, {.batch_rows = 64}});
      ++steps;
    } while (!scrub.at_start());
    return steps;
  };
  CHECK(whole_scrub() == 7);
  auto row = store->find(row_key(state_kind::singleton, "3")).value_or(cell_row{});
  SUBCASE("lost") {
    row = {row.key, row.stamp};
  }
  SUBCASE("older") {
    row.stamp = paxtor::index{1};
  }
  store->seen.write(cell_area::main, {&row, 1}, {});
  CHECK_THROWS_WITH_AS(whole_scrub(), doctest::Contains("should have 50"), cell_damage);
}

TEST_CASE("D4: a page that is reported as staged survives a power cut") {
  const merged_world world{3};
  const auto page = serve_cells(*world.cells.store, {copy_progress{}.cursor, {}, 100'000}, {});
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const auto store = std::make_shared<ground::model_cell_store>();
    paxtor::session::cell_writer writer{{store, {}}, paxtor::session::stage_order{page}};
    for (bool done = false; !done;)
      done = writer.step();
    generator random{seed};
    store->crash(random);
    REQUIRE(copy_of(store->marks()).rows == 3);
  }
}

TEST_CASE("D4: a voter that has copied all rows sends no changes from before its copy") {
  const merged_world world{3};
  const cell_storage blank{std::make_shared<map_cell_store>()};
  const auto image = section_of(world.state.snapshot_image());
  while (fit_of(blank.store->marks(), image) == store_fit::unfit)
    stage_page(*blank.store, serve_cells(*world.cells.store,
                                         {copy_of(blank.store->marks()).cursor, {}, 100'000}, {}));
  merge_cells(blank, image);
  CHECK(serve_cells(*blank.store, {{std::nullopt, {1}}, {}, 100'000}, {}).kind
        == page_kind::too_old);
}

TEST_CASE("D4: a page that no voter would send is refused") {
  const merged_world world{3};
  auto page = serve_cells(*world.cells.store, {copy_progress{}.cursor, {}, 100'000}, {});
  REQUIRE(page.rows.size() == 3);
  REQUIRE(is_valid_page(page));
  SUBCASE("rows out of order") {
    std::swap(page.rows.front(), page.rows.back());
  }
  SUBCASE("a stamp beyond its sender's") {
    page.rows.back().stamp = page.reach.next();
  }
  SUBCASE("an alarm that its cell lacks") {
    page.rows.back().alarm_ms = noon;
  }
  SUBCASE("parts that are cut") {
    page.rows.back().parts = blob{std::string{page.rows.back().parts.view().substr(1)}};
  }
  SUBCASE("more, and no row") {
    page.kind = page_kind::more;
    page.rows.clear();
  }
  CHECK_FALSE(is_valid_page(page));
}

TEST_CASE("C7: a new cluster begins with a quota of 8 GiB") {
  CHECK(world{}.query(query_counts{}).state_quota == 8'589'934'592);
}

TEST_CASE("the counts and the image have the time of the last backup") {
  cluster_world cluster{0};
  cluster.reg.time_is(5'000'000);
  CHECK_FALSE(cluster.query(query_counts{}).last_backup.has_value());
  const record_backup first{cluster.from(cluster.caller)};
  CHECK(cluster.ask(first).code == status::ok);
  // A repeat is no new backup.
  cluster.reg.time_is(6'000'000);
  CHECK(cluster.ask(first).code == status::ok);
  machine restored;
  REQUIRE(restored.restore(cluster.reg.image()));
  const auto recorded = restored.ask(query_counts{}).last_backup.value_or(wall_time{});
  CHECK(recorded.time_since_epoch().count() == 5'000'000);
}

} // namespace stored_cells_test
