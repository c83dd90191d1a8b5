// The contract of registry::cell_store, in memory and in SQLite, and the file state.db.

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <fstream>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/registry/cells/map_cell_store.hpp"
#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "libpaxtor/storage/memory_store.hpp"
#include "test/unit/faulty_vfs.hpp"
#include "test/unit/store_help.hpp"

namespace paxtor::registry::test::cell_store_test {

namespace {

namespace fs = std::filesystem;
using paxos::test::folder;
using paxos::test::meddle;
using paxtor::test::faulty_vfs;
using storage::sqlite_cell_store;
using storage::sqlite_store;
using row_list = std::vector<cell_row>;
using position_list = std::vector<row_position>;

constexpr auto for_writing = sqlite_cell_store::access::write;
constexpr auto for_reading = sqlite_cell_store::access::read;
constexpr auto for_salvage = sqlite_cell_store::access::salvage;
constexpr voter_id owner{7};
constexpr auto largest = std::numeric_limits<std::uint64_t>::max();
const scan_limit everything{largest, largest, true};
const scan_limit all_heads{largest, largest, false};

std::string state_file(const folder& directory) {
  return directory.path + "/" + sqlite_cell_store::file_name;
}

cell_row live_row(std::string key, std::uint64_t stamp, std::string parts = "parts") {
  return {std::move(key), index{stamp}, 0, 0, blob{"head"}, blob{std::move(parts)}};
}

cell_row erased_row(std::string key, std::uint64_t stamp) {
  return {std::move(key), index{stamp}};
}

store_marks marks_at(std::uint64_t entry) {
  return {index{entry}, index{entry}};
}

void put(cell_store& store, const cell_row& row) {
  store.write(cell_area::main, row_list{row}, marks_at(row.stamp.value));
}

std::string keys_of(const row_list& rows) {
  std::string keys;
  for (const auto& row : rows)
    keys += row.key;
  return keys;
}

/// The text of the cell_store_error that `call` throws.
std::string error_of(const auto& call) {
  try {
    (void)call();
  } catch (const cell_store_error& error) {
    return error.what();
  }
  return "no error";
}

bool mentions(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

std::map<std::string, std::string> files_in(const folder& directory) {
  std::map<std::string, std::string> files;
  for (const auto& entry : fs::directory_iterator{directory.path}) {
    auto& bytes = files[entry.path().filename().string()];
    bytes.resize(entry.file_size());
    std::ifstream{entry.path(), std::ios::binary}.read(bytes.data(), std::ssize(bytes));
  }
  return files;
}

bool same_content(const cell_store& left, const cell_store& right) {
  const auto same_area = [&](cell_area area) {
    return left.tally(area) == right.tally(area)
           && left.scan_keys(area, "", everything) == right.scan_keys(area, "", everything);
  };
  return left.marks() == right.marks() && same_area(cell_area::main)
         && same_area(cell_area::staged);
}

/// Draws arguments from small ranges, so that they collide, and from the edges of their types.
struct random_calls {
  generator random;

  std::uint64_t number() {
    if (random.chance(90))
      return random.below(30);
    return (random.chance(50) ? largest : largest / 2 + 2) - random.below(3);
  }

  std::string key() {
    constexpr std::string_view letters{"\0ab\x80\xff", 5};
    std::string text(random.below(4), ' ');
    for (auto& letter : text)
      letter = letters[random.below(letters.size())];
    return text;
  }

  blob bytes(std::uint64_t least) {
    const auto size = random.between(least, random.chance(10) ? 9000 : 20);
    return blob{std::string(size, static_cast<char>(random.next()))};
  }

  cell_area area() { return random.chance(70) ? cell_area::main : cell_area::staged; }

  cell_row row() {
    if (random.chance(25))
      return {key(), index{number()}};
    const auto timer = [&] { return random.chance(50) ? number() : 0; };
    return {key(), index{number()}, timer(), timer(), bytes(1), bytes(0)};
  }

  /// Makes the same change in both stores.
  void change(cell_store& model, cell_store& store) {
    store_marks marks{index{number()}, index{number()}, index{number()}};
    if (random.chance(30))
      marks.copy = {random.chance(50), index{number()}, {key(), {number(), key()}}, {}, number()};
    row_list rows(random.below(12));
    std::generate(rows.begin(), rows.end(), [&] { return row(); });
    const auto target_area = area();
    const auto most = random.below(5);
    const auto kind = random.below(100);
    for (auto* target : {&model, &store}) {
      if (kind < 78)
        target->write(target_area, rows, marks);
      else if (kind < 90)
        target->forget_erased(most);
      else if (kind < 92)
        target->clear(target_area, marks);
      else if (kind < 95)
        target->promote_staged(marks);
      else
        target->shrink();
    }
  }

  void compare_reads(const cell_store& model, const cell_store& store) {
    const row_position from{number(), key()};
    const scan_limit limit{random.below(20), random.below(random.chance(50) ? 100 : 30000),
                           random.chance(50)};
    const index upto{number()};
    const auto target = area();
    REQUIRE(store.marks() == model.marks());
    REQUIRE(store.tally(target) == model.tally(target));
    REQUIRE(store.find(from.key) == model.find(from.key));
    REQUIRE(store.scan_keys(target, from.key, limit) == model.scan_keys(target, from.key, limit));
    REQUIRE(store.scan_changes(from, upto, limit) == model.scan_changes(from, upto, limit));
    for (const auto timer : {cell_timer::alarm, cell_timer::expiry})
      REQUIRE(store.scan_timers(timer, from, limit.rows)
              == model.scan_timers(timer, from, limit.rows));
  }
};

void check_literal_contract(cell_store& store) {
  CHECK(store.marks() == store_marks{});
  CHECK_FALSE(store.find("a"));
  auto first = live_row("a", 5);
  first.alarm_ms = 200;
  auto second = live_row("b", 3);
  second.alarm_ms = 100;
  second.expiry_ms = 300;
  store.write(cell_area::main, row_list{second, erased_row("d", 2), first, erased_row("c", 5)},
              marks_at(5));
  store.write(cell_area::staged, row_list{live_row("s", 9)}, marks_at(6));
  CHECK(store.marks() == marks_at(6));
  CHECK(store.tally(cell_area::main)
        == row_tally{2, 2, checksum_term("a", index{5}) + checksum_term("b", index{3})});
  CHECK(store.find("a") == first);
  CHECK(store.find("c") == erased_row("c", 5));
  CHECK_FALSE(store.find("s"));

  CHECK(keys_of(store.scan_keys(cell_area::main, "b", everything)) == "bcd");
  CHECK(keys_of(store.scan_keys(cell_area::main, "", {0, 0, true})) == "a");
  CHECK(keys_of(store.scan_keys(cell_area::main, "", {3, 100, true})) == "abc");
  CHECK(keys_of(store.scan_keys(cell_area::main, "", {9, 10, true})) == "a");
  CHECK(keys_of(store.scan_keys(cell_area::main, "", {9, 10, false})) == "ab");
  CHECK(store.scan_keys(cell_area::main, "", all_heads).at(0).parts.empty());
  CHECK(keys_of(store.scan_changes({}, index{largest}, everything)) == "dbac");
  CHECK(keys_of(store.scan_changes({3, "b"}, index{4}, everything)) == "b");
  CHECK(keys_of(store.scan_changes({5, "b"}, index{5}, everything)) == "c");
  CHECK(store.scan_timers(cell_timer::alarm, {}, 9) == position_list{{100, "b"}, {200, "a"}});
  CHECK(store.scan_timers(cell_timer::alarm, {100, "b"}, 9) == position_list{{200, "a"}});
  CHECK(store.scan_timers(cell_timer::expiry, {}, 9) == position_list{{300, "b"}});
  CHECK(store.scan_timers(cell_timer::expiry, {}, 0).empty());

  store.forget_erased(1);
  CHECK(store.marks().horizon == index{2});
  CHECK(keys_of(store.scan_keys(cell_area::main, "", everything)) == "abc");
  store.promote_staged(marks_at(9));
  CHECK(keys_of(store.scan_changes({}, index{9}, everything)) == "s");
  CHECK(store.scan_timers(cell_timer::alarm, {}, 9).empty());
  CHECK(store.tally(cell_area::staged) == row_tally{});
  store.clear(cell_area::main, marks_at(10));
  CHECK_FALSE(store.find("s"));
  CHECK(store.marks() == marks_at(10));
}

} // namespace

TEST_CASE("cell store: each kind gives the expected rows") {
  map_cell_store in_map;
  check_literal_contract(in_map);
  const folder directory;
  sqlite_cell_store on_disk{directory.path, owner, for_writing};
  check_literal_contract(on_disk);
  storage::memory_store voter{owner};
  check_literal_contract(*voter.cells(0));
  CHECK(voter.cells(0)->marks() == marks_at(10));
}

TEST_CASE("cell store: SQLite answers random calls as the map does, also after reopening") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    CAPTURE(seed);
    random_calls calls{generator{seed}};
    const folder directory;
    map_cell_store model;
    for (int opening = 0; opening < 6; ++opening) {
      sqlite_cell_store store{directory.path, owner, for_writing, 0};
      REQUIRE(same_content(model, store));
      for (int step = 0; step < 100; ++step) {
        calls.compare_reads(model, store);
        calls.change(model, store);
      }
    }
    map_cell_store copy;
    copy.assign(model);
    CHECK(same_content(copy, sqlite_cell_store{directory.path, owner, for_reading}));
  }
}

TEST_CASE("cell store: the first write makes the files, and only their user may read them") {
  const folder directory;
  {
    sqlite_cell_store store{directory.path, owner, for_writing};
    store.forget_erased(1);
    store.add_owner(voter_id{8});
    store.sync();
    CHECK_FALSE(store.shrink());
    CHECK(fs::is_empty(directory.path));
    std::ofstream{state_file(directory) + ".new"} << "left by a crash";
    put(store, live_row("a", 1));
    for (const auto& entry : fs::directory_iterator{directory.path})
      CHECK(entry.status().permissions() == (fs::perms::owner_read | fs::perms::owner_write));
  }
  CHECK(files_in(directory).size() == 2); // state.db and state.sums
}

TEST_CASE("cell store: a damaged row is reported with its file and key") {
  const folder directory;
  {
    sqlite_cell_store store{directory.path, owner, for_writing};
    put(store, live_row("a\n", 1));
    put(store, live_row("b", 2));
  }
  for (const std::string damage : {"parts = x'00'", "head = x''", "stamp = stamp + 1", "alarm = 1",
                                   "expiry = 1", "head_sum = 0", "parts_sum = 0"}) {
    CAPTURE(damage);
    const folder copy;
    fs::copy(directory.path, copy.path);
    meddle(state_file(copy), "UPDATE cells SET " + damage + " WHERE id = 1");
    const sqlite_cell_store store{copy.path, owner, for_salvage};
    const auto error = error_of([&] { return store.find("a\n"); });
    CHECK(error.starts_with(state_file(copy)));
    CHECK(mentions(error, "'a\\x0"));
    CHECK(mentions(error, "\"Damaged state\" in docs/operate/recovery.md"));
    CHECK(error_of([&] { return store.scan_keys(cell_area::main, "", everything); }) == error);
    CHECK(error_of([&] { return store.scan_changes({}, index{9}, all_heads); })
          == (damage.starts_with("parts") ? "no error" : error));
    CHECK(store.find("b") == live_row("b", 2));
  }
}

TEST_CASE("D6: a key that is damaged in the index never reads as a key without state") {
  const folder directory;
  const auto key_of = [](int number) { return "key-" + std::to_string(1000 + number); };
  constexpr int keys = 600;
  {
    sqlite_cell_store store{directory.path, owner, for_writing};
    row_list rows;
    rows.reserve(keys);
    for (int i = 0; i < keys; ++i)
      rows.push_back(live_row(key_of(i), 1));
    store.write(cell_area::main, rows, marks_at(1));
  }
  const auto whole = files_in(directory).at(sqlite_cell_store::file_name);
  generator random{1};
  int refused = 0;
  for (int round = 0; round < 12; ++round) {
    // The table and two indexes have each key.
    const auto victim = key_of(static_cast<int>(random.below(keys)));
    for (auto at = whole.find(victim); at != std::string::npos; at = whole.find(victim, at + 1)) {
      const folder copy;
      auto bytes = whole;
      bytes[at + random.below(victim.size())] = round % 2 == 0 ? '!' : '~';
      std::ofstream{state_file(copy), std::ios::binary} << bytes;
      const sqlite_cell_store store{copy.path, owner, for_salvage};
      for (int i = 0; i < keys; ++i) {
        const auto expected = live_row(key_of(i), 1);
        const auto by_scan = [&] { return store.scan_keys(cell_area::main, key_of(i), {1, 1}); };
        for (const auto& error : {error_of([&] { REQUIRE(store.find(key_of(i)) == expected); }),
                                  error_of([&] { REQUIRE(by_scan() == row_list{expected}); })})
          refused += mentions(error, "Damaged state") ? 1 : 0;
      }
    }
  }
  CHECK(refused >= 24);
}

TEST_CASE("D7: a repair keeps the damaged file until the new one has merged a snapshot") {
  const folder directory;
  const auto kept = directory.path + "/damaged";
  const auto replace = [&directory] {
    const sqlite_cell_store store{directory.path, owner, sqlite_cell_store::access::replace};
    CHECK(store.scan_keys(cell_area::main, "", everything).empty());
    CHECK(sqlite_cell_store::noted_damage(directory.path).empty());
  };
  {
    sqlite_cell_store store{directory.path, owner, for_writing};
    put(store, live_row("a", 1));
    sqlite_cell_store{directory.path, owner, for_reading}.note_damage("by a tool");
    CHECK(sqlite_cell_store::noted_damage(directory.path).empty());
    store.note_damage("a is wrong");
  }
  CHECK(sqlite_cell_store::noted_damage(directory.path) == "a is wrong");
  replace();
  replace(); // The second time does not overwrite the original.
  CHECK(sqlite_cell_store{kept, owner, for_reading}.find("a") == live_row("a", 1));
  sqlite_cell_store store{directory.path, owner, for_writing};
  CHECK(store.marks() == store_marks{.repairing = true});
  store.sync();
  CHECK(fs::exists(kept));
  store.promote_staged(marks_at(2));
  CHECK(fs::exists(kept));
  store.sync();
  CHECK_FALSE(fs::exists(kept));
  CHECK(store.free_bytes().value_or(0) > 0);
}

TEST_CASE("cell store: a damaged file and a newer format are refused, and stay as they are") {
  const folder directory;
  sqlite_cell_store{directory.path, owner, for_writing}.clear(cell_area::main, {});
  std::string advice = "Damaged state";
  SUBCASE("newer") {
    meddle(state_file(directory), "PRAGMA user_version=2");
    advice = "has format 2";
  }
  SUBCASE("summary") {
    meddle(state_file(directory), "UPDATE summary SET sum = 1");
  }
  SUBCASE("another program's") {
    meddle(state_file(directory), "PRAGMA application_id=1");
  }
  SUBCASE("cut off") {
    fs::resize_file(state_file(directory), 0);
  }
  SUBCASE("no database") {
    std::ofstream{state_file(directory)} << std::string(5000, 'x');
  }
  const auto before = files_in(directory);
  for (const auto how : {for_writing, for_reading}) {
    const auto error = error_of([&] { sqlite_cell_store{directory.path, owner, how}; });
    CHECK(error.starts_with(state_file(directory)));
    CHECK(mentions(error, advice));
  }
  CHECK(files_in(directory) == before);
}

TEST_CASE("cell store: another voter's file counts as empty, and the first write replaces it") {
  const folder directory;
  const auto keys_for = [&](std::uint64_t id) {
    const sqlite_cell_store store{directory.path, voter_id{id}, for_writing};
    return keys_of(store.scan_keys(cell_area::main, "", everything));
  };
  {
    sqlite_cell_store store{directory.path, owner, for_writing};
    put(store, live_row("a", 1));
  }
  sqlite_cell_store{directory.path, voter_id{8}, for_writing}.add_owner(voter_id{9});
  CHECK(keys_for(8) + keys_for(9) + "|" + keys_for(7) == "|a");
  // The voter stays 7 if force-new-cluster is interrupted, however often.
  sqlite_cell_store{directory.path, owner, for_writing}.add_owner(voter_id{8});
  sqlite_cell_store{directory.path, owner, for_writing}.add_owner(voter_id{9});
  CHECK(keys_for(8) + "|" + keys_for(7) + keys_for(9) == "|aa");
  sqlite_cell_store{directory.path, voter_id{9}, for_writing}.add_owner(voter_id{10});
  CHECK(keys_for(7) + "|" + keys_for(9) + keys_for(10) == "|aa");
  {
    sqlite_cell_store store{directory.path, voter_id{11}, for_writing};
    CHECK(same_content(store, map_cell_store{}));
    put(store, live_row("b", 2));
  }
  CHECK(keys_for(10) + "|" + keys_for(11) == "|b");
}

TEST_CASE("cell store: a voter's store keeps its saved state when it gets a new id") {
  const folder directory;
  {
    sqlite_store voter{directory.path, owner};
    CHECK_THROWS_AS((void)voter.cells(0), cell_store_error);
    REQUIRE(voter.load().outcome.ok());
    CHECK(voter.cells(0) == voter.cells(1));
    put(*voter.cells(0), live_row("a", 1));
  }
  {
    sqlite_store voter{directory.path, voter_id{1}, sqlite_store::access::adopt};
    paxos::recovered state;
    state.self = voter_id{8};
    REQUIRE(voter.replace(state).ok());
  }
  for (const auto how : {sqlite_store::access::read, sqlite_store::access::salvage}) {
    sqlite_store voter{directory.path, voter_id{1}, how};
    REQUIRE(voter.load().state.self == voter_id{8});
    CHECK(voter.cells(0)->find("a") == live_row("a", 1));
    CHECK_THROWS_AS(put(*voter.cells(0), live_row("b", 2)), cell_store_error);
  }
}

TEST_CASE("cell store: read-only access reads a killed voter's WAL, and changes no file") {
  const folder killed;
  CHECK_FALSE(sqlite_cell_store{killed.path, owner, for_reading}.find("a"));
  CHECK(fs::is_empty(killed.path));
  {
    const folder running;
    sqlite_cell_store store{running.path, owner, for_writing};
    put(store, live_row("a", 1));
    fs::copy(running.path, killed.path);
  }
  const auto before = files_in(killed);
  REQUIRE_FALSE(before.at("state.db-wal").empty());
  {
    sqlite_cell_store store{killed.path, owner, for_reading};
    CHECK(mentions(error_of([&] { put(store, live_row("b", 2)); }), "read-only"));
    CHECK_THROWS_AS(store.add_owner(voter_id{8}), cell_store_error);
    CHECK(store.find("a") == live_row("a", 1));
    CHECK(store.marks() == marks_at(1));
  }
  CHECK(files_in(killed) == before);
  {
    sqlite_cell_store store{killed.path, voter_id{8}, for_writing};
    put(store, live_row("b", 2));
    CHECK(keys_of(store.scan_keys(cell_area::main, "", everything)) == "b");
  }
}

TEST_CASE("cell store: readers see whole writes, and do not let the WAL grow") {
  const folder directory;
  sqlite_cell_store store{directory.path, owner, for_writing};
  std::atomic<bool> done = false;
  std::atomic<int> faults = 0;
  const auto read_until_done = [&] {
    while (!done) {
      const auto error = error_of([&] {
        const auto before = store.marks().merged;
        const auto rows = store.scan_keys(cell_area::main, "", everything);
        const auto stamp = rows.empty() ? index{} : rows.front().stamp;
        if (stamp < before || stamp > store.marks().merged
            || (!rows.empty() && (rows.size() != 2 || rows.back().stamp != stamp)))
          ++faults;
      });
      faults += error == "no error" ? 0 : 1;
    }
  };
  std::vector<std::thread> readers(5);
  for (auto& reader : readers)
    reader = std::thread{read_until_done};
  std::uintmax_t wal_bytes = 0;
  const auto error = error_of([&] {
    // This writes 100 MB.
    for (std::uint64_t stamp = 1; stamp <= 250; ++stamp) {
      const std::string parts(200'000, static_cast<char>(stamp));
      const row_list rows{live_row("a", stamp, parts), live_row("b", stamp, parts)};
      if (stamp % 20 == 0) {
        store.write(cell_area::staged, rows, marks_at(stamp - 1));
        store.promote_staged(marks_at(stamp));
      } else {
        store.write(cell_area::main, rows, marks_at(stamp));
      }
      wal_bytes = std::max(wal_bytes, fs::file_size(state_file(directory) + "-wal"));
    }
  });
  done = true;
  for (auto& reader : readers)
    reader.join();
  CHECK(error == "no error");
  CHECK(faults == 0);
  CHECK(wal_bytes < 40'000'000);
}

TEST_CASE("cell store: a read does not wait for a write that hangs on the disk") {
  const folder directory;
  faulty_vfs disk;
  sqlite_cell_store store{directory.path, owner, for_writing};
  put(store, live_row("a", 1));
  std::optional<cell_row> found;
  store_marks marks;
  disk.cut_at(1, [&] {
    std::thread{[&] {
      found = store.find("a");
      marks = store.marks();
    }}.join();
  });
  put(store, live_row("a", 2));
  CHECK(found == live_row("a", 1));
  CHECK(marks == marks_at(1));
}

TEST_CASE("cell store: shrink returns the space of erased rows") {
  for (const std::size_t size : {500U, 500'000U}) {
    CAPTURE(size);
    const folder directory;
    sqlite_cell_store store{directory.path, owner, for_writing};
    const auto used_bytes = [&] {
      return fs::file_size(state_file(directory)) + fs::file_size(state_file(directory) + "-wal");
    };
    row_list rows;
    for (std::size_t i = 0; i < 6'000'000 / size; ++i)
      rows.push_back(live_row(std::to_string(i), 1, std::string(size, 'x')));
    store.write(cell_area::main, rows, marks_at(1));
    put(store, live_row("kept", 2));
    CHECK(used_bytes() > 6'000'000);
    for (auto& row : rows)
      row = erased_row(row.key, 3);
    store.write(cell_area::main, rows, marks_at(3));
    while (store.shrink()) {
    }
    CHECK(used_bytes() < 2'000'000);
    store.forget_erased(largest);
    while (store.shrink()) {
    }
    CHECK(used_bytes() < 125'000);
    CHECK(store.find("kept") == live_row("kept", 2));
  }
}

TEST_CASE("cell store: after a failed write or sync, all later ones fail") {
  for (const auto fault :
       {faulty_vfs::fault::sync, faulty_vfs::fault::write, faulty_vfs::fault::full}) {
    const folder directory;
    faulty_vfs disk;
    sqlite_cell_store store{directory.path, owner, for_writing};
    put(store, live_row("a", 1));
    disk.fail(fault);
    const auto error = error_of([&] {
      put(store, live_row("a", 2));
      store.sync();
    });
    CHECK(error.starts_with(state_file(directory)));
    disk.fail(faulty_vfs::fault::none);
    CHECK(error_of([&] { store.sync(); }) == error);
    CHECK(error_of([&] { put(store, live_row("a", 3)); }) == error);
    CHECK(store.marks().merged == store.find("a").value().stamp);
  }
}

TEST_CASE("cell store: a power cut keeps a prefix of the writes, with all that were synced") {
  int cuts_with_loss = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    random_calls calls{generator{seed}};
    const folder after_cut;
    // The last synced state, and all later ones.
    std::vector<std::unique_ptr<map_cell_store>> states;
    {
      const folder directory;
      faulty_vfs disk;
      sqlite_cell_store store{directory.path, owner, for_writing};
      store.clear(cell_area::main, {});
      states.push_back(std::make_unique<map_cell_store>());
      bool cut = false;
      disk.cut_at(calls.random.below(1500), [&] {
        disk.power_cut(after_cut.path, calls.random);
        cut = true;
      });
      while (!cut) {
        auto next = std::make_unique<map_cell_store>();
        next->assign(*states.back());
        calls.change(*next, store);
        states.push_back(std::move(next));
        if (calls.random.chance(30)) {
          store.sync();
          if (!cut)
            states.erase(states.begin(), states.end() - 1);
        }
      }
    }
    for (const auto how : {for_reading, for_writing}) {
      const sqlite_cell_store store{after_cut.path, owner, how};
      CHECK(std::any_of(states.begin(), states.end(),
                        [&](const auto& state) { return same_content(*state, store); }));
      cuts_with_loss += same_content(*states.back(), store) ? 0 : 1;
    }
  }
  CHECK(cuts_with_loss > 0);
}

TEST_CASE("cell store: a scan by a label returns only the rows that have it now") {
  const folder directory;
  sqlite_cell_store file{directory.path, owner, for_writing};
  map_cell_store model;
  for (cell_store* store : std::initializer_list<cell_store*>{&file, &model}) {
    const auto save = [store](const char* key, const char* type, const cell_extension& extension) {
      kept_cell kept;
      kept.type = type;
      kept.content.extension = extension;
      put(*store, row_of(state_kind::singleton, term::from_canonical(key), index{1}, &kept));
    };
    const auto scan = [store](const row_labels& filter, const char* from = "") {
      return keys_of(store->scan_keys(cell_area::main, from, {9, largest, false, filter}));
    };
    for (const char* key : {"4", "3", "2", "1"})
      save(key, "order", {0, "open", "stuck"});
    save("2", "event", {0, "open"});
    save("3", "order", {});
    put(*store, erased_row("s4", 2));
    CHECK(scan({.type = "order"}) == "s1s3");
    CHECK(scan({.type = "order"}, "s2") == "s3");
    CHECK(scan({.tag = "open"}) == "s1s2");
    CHECK(scan({.warning = true}) == "s1");
  }
}

} // namespace paxtor::registry::test::cell_store_test
