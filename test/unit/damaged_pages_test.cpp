// D6: no result of a voter's stores rests on a damaged page, and a failed read is no damage.

#include <doctest/doctest.h>

#include <chrono>
#include <fstream>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/cells/cell_scrub.hpp"
#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/registry/cells/map_cell_store.hpp"
#include "libpaxtor/storage/damaged_store.hpp"
#include "libpaxtor/storage/durable/cell_tables.hpp"
#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "libpaxtor/storage/file_bytes.hpp"
#include "libpaxtor/storage/sqlite_inspect.hpp"
#include "test/unit/failing_calls.hpp"
#include "test/unit/faulty_vfs.hpp"
#include "test/unit/store_help.hpp"

namespace paxtor::registry::test::damaged_pages_test {

namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using paxos::test::folder;
using paxos::test::meddle;
using paxtor::test::faulty_vfs;
using storage::sqlite_cell_store;
using storage::sqlite_store;
using access = sqlite_cell_store::access;

constexpr voter_id owner{7};
constexpr std::size_t page = 4096;
constexpr int keys = 300;
constexpr auto largest = std::numeric_limits<std::size_t>::max();

std::string bytes_of(const std::string& path) {
  return storage::read_file_bytes(path).value_or("");
}

void overwrite(const std::string& path, std::size_t offset, const std::string& bytes) {
  std::fstream{path, std::ios::binary | std::ios::in | std::ios::out}.seekp(
    static_cast<std::streamoff>(offset))
    << bytes;
}

void flip_bit(const std::string& path, std::size_t offset, std::uint64_t bit = 0) {
  overwrite(path, offset, {static_cast<char>(bytes_of(path).at(offset) ^ (1 << bit))});
}

void swap_pages(const std::string& path, std::size_t first_offset, std::size_t second_offset) {
  const auto bytes = bytes_of(path);
  overwrite(path, first_offset, bytes.substr(second_offset, page));
  overwrite(path, second_offset, bytes.substr(first_offset, page));
}

/// Flips a bit, zeroes a page, or swaps two pages, within the first `size` bytes.
void damage(const std::string& path, std::size_t size, generator& random) {
  const auto first = random.below(size / page) * page;
  const auto second = random.below(size / page) * page;
  const auto kind = random.below(4);
  if (kind == 0) {
    overwrite(path, first, std::string(page, '\0'));
  } else if (kind == 1) {
    swap_pages(path, first, second);
  } else { // The first bytes of a page say how many rows it has.
    flip_bit(path, first + random.below(kind == 2 ? 12 : page), random.below(8));
  }
}

/// Each row is in all indexes. Some have overflow pages.
cell_row row_number(int number, std::uint64_t stamp) {
  kept_cell kept;
  kept.type = "account";
  kept.content.alarm_ms = kept.content.tidy_ms = 1000 + stamp + static_cast<unsigned>(number);
  kept.content.extension = cell_extension{0, "open", "stuck"};
  auto row = row_of(state_kind::singleton, term::from_canonical(std::to_string(1000 + number)),
                    index{stamp}, &kept);
  row.parts = blob{std::string(number % 50 == 0 ? 9000 : 40, static_cast<char>(stamp))};
  return row;
}

void write_rows(cell_store& store, std::uint64_t stamp, int first = 0, int end = keys) {
  std::vector<cell_row> rows;
  for (auto number = first; number < end; ++number)
    rows.push_back(row_number(number, stamp));
  store.write(cell_area::main, rows, {index{stamp}, index{stamp}});
}

/// All that a store answers, through each of its indexes.
std::string answers_of(const cell_store& store) {
  const scan_limit all{largest, largest};
  auto text = paxtor::encode(store.marks()) + paxtor::encode(store.tally(cell_area::main));
  for (const auto& filter : {row_labels{}, row_labels{.type = "account"}, row_labels{.tag = "open"},
                             row_labels{.warning = true}})
    text += paxtor::encode(store.scan_keys(cell_area::main, "", {largest, largest, true, filter}));
  text += paxtor::encode(store.scan_changes({}, index{largest}, all));
  for (const auto timer : {cell_timer::alarm, cell_timer::expiry})
    text += paxtor::encode(store.scan_timers(timer, {}, largest));
  return text;
}

/// A data directory, and how the starts of its store have gone.
struct disk : folder {
  std::string db = path + "/state.db";
  std::string wal = db + "-wal";
  std::string sums = path + "/state.sums";
  std::string note = path + "/state.recheck";
  /// The last `start` has checked the whole file.
  bool checked = false;

  std::shared_ptr<sqlite_cell_store> start(access how = access::write) {
    checked = false;
    return std::make_shared<sqlite_cell_store>(path, owner, how, 0,
                                               [this](auto...) { checked = true; });
  }

  /// Becomes what the owner of `running` leaves if it is killed now.
  void copy_of(const disk& running) const {
    fs::copy(running.path, path,
             fs::copy_options::overwrite_existing | fs::copy_options::recursive);
  }

  /// Starts the store as often as a service manager would. None: it was found damaged.
  std::optional<std::string> answers() {
    for (int starts = 0; starts < 2; ++starts) {
      try {
        return answers_of(*start());
      } catch (const cell_damage&) {
        return std::nullopt;
      } catch (const cell_store_error& error) {
        REQUIRE_MESSAGE(fs::exists(note), std::string{error.what()});
      }
    }
    FAIL("the second start has neither accepted the file, nor refused it");
    return std::nullopt;
  }
};

/// Commits as release 0.3.0 does, which knows neither the sums nor the link to them.
void write_as_old_release(const disk& files, const cell_row& row, bool killed) {
  storage::cell_tables tables{files.db, true, 0};
  tables.db().keep_log(killed);
  storage::transaction all{tables.db()};
  auto summary = tables.summary();
  tables.put_row(cell_area::main, row, summary);
  summary.link = {};
  tables.put_summary(summary);
  all.commit();
}

std::string error_of(const auto& call) {
  try {
    (void)call();
  } catch (const cell_damage& error) {
    return std::string{"damage: "} + error.what();
  } catch (const cell_store_error& error) {
    return error.what();
  }
  return "no error";
}

} // namespace

TEST_CASE("D6: random damage of a stopped store gives the right answers, or none") {
  disk whole;
  write_rows(*whole.start(), 1);
  const auto expected = whole.answers();
  REQUIRE(expected);
  for (const bool has_sums : {true, false}) {
    int refused = 0;
    for (std::uint64_t seed = 1; seed <= 150; ++seed) {
      CAPTURE(has_sums);
      CAPTURE(seed);
      generator random{seed};
      disk files;
      files.copy_of(whole);
      if (!has_sums)
        fs::remove(files.sums);
      damage(files.db, fs::file_size(files.db), random);
      const auto found = files.answers();
      REQUIRE((!found || found == expected));
      refused += found ? 0 : 1;
    }
    CHECK(refused > 75);
  }
}

TEST_CASE("D6: random damage of a running store gives the right answers, or none") {
  int refused = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    disk files;
    map_cell_store model;
    write_rows(*files.start(), 1);
    auto store = files.start();
    write_rows(*store, 2, 0, keys / 3);
    write_rows(model, 1);
    write_rows(model, 2, 0, keys / 3);
    const auto& victim = seed % 2 == 0 ? files.db : files.wal;
    damage(victim, fs::file_size(victim), random);
    // A write must not make the damage its own, nor must the checkpoint of an orderly stop.
    const auto error = error_of([&] {
      write_rows(*store, 3, keys / 2, keys / 2 + 5);
      write_rows(model, 3, keys / 2, keys / 2 + 5);
      REQUIRE((answers_of(*store) == answers_of(model)));
    });
    CHECK_FALSE(error.starts_with("damage"));
    refused += error == "no error" ? 0 : 1;
    store.reset();
    // A WAL that is damaged loses its end, and the snapshot in voter.db then shows what is missing.
    if (const auto found = files.answers()) {
      map_cell_store reached;
      const auto stamp = files.start()->marks().merged.value;
      write_rows(reached, 1);
      if (stamp >= 2)
        write_rows(reached, 2, 0, keys / 3);
      if (stamp >= 3)
        write_rows(reached, 3, keys / 2, keys / 2 + 5);
      REQUIRE((found == answers_of(reached)));
    }
  }
  CHECK(refused > 40);
}

TEST_CASE("D6: a start checks the whole file only if its checksums are in doubt") {
  disk files;
  write_rows(*files.start(), 1);
  auto expected = files.answers();
  CHECK_FALSE(files.checked);
  SUBCASE("they are missing") {
    fs::remove(files.sums);
  }
  SUBCASE("their header is damaged") {
    flip_bit(files.sums, 9);
  }
  SUBCASE("they are cut off") {
    fs::resize_file(files.sums, page + 8);
  }
  SUBCASE("they are zeros") {
    overwrite(files.sums, page, std::string(page, '\0'));
  }
  SUBCASE("one is damaged") {
    flip_bit(files.sums, page + 4 * (fs::file_size(files.db) / page - 1));
  }
  SUBCASE("they are old") {
    const auto old = bytes_of(files.sums);
    write_rows(*files.start(), 2);
    expected = files.answers();
    overwrite(files.sums, 0, old);
  }
  SUBCASE("release 0.3.0 has written the file") {
    bool killed = false;
    SUBCASE("and was stopped") {}
    SUBCASE("and was killed") {
      killed = true;
    }
    write_as_old_release(files, row_number(3, 9), killed);
    expected = answers_of(*files.start(access::salvage));
  }
  SUBCASE("another program has made a checkpoint") {
    disk running;
    running.copy_of(files);
    const auto store = running.start();
    write_rows(*store, 2);
    expected = answers_of(*store);
    files.copy_of(running);
    meddle(files.db, "SELECT count(*) FROM cells");
    CHECK(files.start() != nullptr);
    CHECK(files.checked);
    fs::remove(files.sums);
  }
  CHECK((files.answers() == expected));
  CHECK(files.checked);
  CHECK_FALSE(fs::exists(files.note));
  CHECK((files.answers() == expected));
  CHECK_FALSE(files.checked);
}

TEST_CASE("D6: a kill at any write keeps the checksums valid") {
  disk before;
  write_rows(*before.start(), 1);
  int kills_in_checkpoint = 0;
  for (std::uint64_t writes = 0;; writes += 7) {
    CAPTURE(writes);
    disk killed;
    {
      disk running;
      running.copy_of(before);
      faulty_vfs system;
      system.cut_at(writes, [&] { killed.copy_of(running); });
      write_rows(*running.start(), 2);
    }
    if (fs::is_empty(killed.path))
      break;
    kills_in_checkpoint += bytes_of(killed.db) != bytes_of(before.db) ? 1 : 0;
    killed.start(access::read)->check_whole({});
    const cell_storage cells{killed.start()};
    CHECK_FALSE(killed.checked);
    map_cell_store model;
    write_rows(model, cells.store->marks().merged.value);
    CHECK((answers_of(*cells.store) == answers_of(model)));
    cell_scrub scrub;
    do
      scrub.step(cells);
    while (!scrub.at_start());
  }
  CHECK(kills_in_checkpoint > 3);
}

TEST_CASE("D6: files that are whole, but do not belong together, are refused at the start") {
  disk old;
  write_rows(*old.start(), 1);
  disk running;
  running.copy_of(old);
  write_rows(*running.start(), 2);
  const auto store = running.start();
  write_rows(*store, 3, 0, 1);
  disk files;
  files.copy_of(running);
  const auto put_back = [](const std::string& from, const std::string& to) {
    fs::copy_file(from, to, fs::copy_options::overwrite_existing);
  };
  SUBCASE("an old database under a newer WAL") {
    put_back(old.db, files.db);
  }
  SUBCASE("with its old checksums") {
    put_back(old.db, files.db);
    put_back(old.sums, files.sums);
  }
  SUBCASE("a WAL that has lost what the database has from it") {
    write_rows(*store, 4, keys - 1, keys);
    disk stopped;
    stopped.copy_of(running);
    CHECK(stopped.start() != nullptr);
    put_back(stopped.db, files.db);
    put_back(stopped.sums, files.sums);
  }
  for (const auto how : {access::read, access::write})
    CHECK(error_of([&] { return files.start(how); }).starts_with("damage: " + files.db));
}

TEST_CASE("D6: what another program has changed is never served") {
  disk whole;
  write_rows(*whole.start(), 1);
  for (const auto* sql :
       {"DELETE FROM cells WHERE id = 200", "UPDATE cells SET tag = NULL WHERE id = 200",
        "UPDATE cells SET type = x'00' WHERE id = 200", "UPDATE cells SET warning = 2",
        "DROP INDEX by_alarm_1", "ALTER TABLE cells RENAME COLUMN head TO heap"}) {
    const std::string change{sql};
    CAPTURE(change);
    disk files;
    files.copy_of(whole);
    meddle(files.db, change);
    CHECK_FALSE(files.answers());
  }
}

TEST_CASE("D6: the check of a whole file covers staged rows, and an index with a row too many") {
  disk files;
  write_rows(*files.start(), 1);
  files.start()->write(cell_area::staged, std::vector{row_number(1, 2)}, {});
  meddle(files.db, "ANALYZE");
  fs::remove(files.sums);
  REQUIRE(files.answers());
  fs::remove(files.sums);
  SUBCASE("staged") {
    meddle(files.db, "DELETE FROM staged");
  }
  SUBCASE("index") {
    const auto rewrite = [&files](const std::string& from, const std::string& to) {
      meddle(files.db, "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = replace(sql, '"
                         + from + "', '" + to + "')");
    };
    rewrite("length(head) = 0", "id = 77");
    meddle(files.db, "REINDEX");
    rewrite("id = 77", "length(head) = 0");
    CHECK(error_of([&] { return files.start(); }).find("an index has other rows")
          != std::string::npos);
  }
  CHECK_FALSE(files.answers());
}

TEST_CASE("D6: the checksums are synced before and after a checkpoint, and fit only that far") {
  const folder directory;
  const auto path = directory.path + "/sums";
  storage::page_sums sums;
  sums.keep_in(path, {5, 0});
  sums.on_written(storage::page_file::database, 0, std::string(page, 'a'));
  sums.end_checkpoint();
  sums.on_committed();
  CHECK(paxtor::test::with_failing_call(1,
                                        [&] {
                                          sums.begin_checkpoint();
                                          sums.begin_checkpoint();
                                          CHECK_THROWS_AS(sums.end_checkpoint(), storage::db_error);
                                        })
        == "fdatasync");
  CHECK(storage::page_sums{}.load(path, {6, 4}));
  CHECK(storage::page_sums{}.load(path, {7, 2}));
  CHECK_FALSE(storage::page_sums{}.load(path, {5, 4}));
  CHECK_FALSE(storage::page_sums{}.load(path, {6, 5}));
}

TEST_CASE("D6: after a failed check, the undamaged pages still serve a voter that is alone") {
  disk files;
  write_rows(*files.start(), 1);
  flip_bit(files.db, bytes_of(files.db).rfind(std::string(3000, '\1')));
  REQUIRE_FALSE(files.answers());
  const auto store = files.start();
  CHECK(store->find(row_number(1, 1).key) == row_number(1, 1));
  CHECK(error_of([&] { return answers_of(*store); }).find("does not match its checksum")
        != std::string::npos);
}

TEST_CASE("D6: without checksums, damage costs a voter that is alone only the damaged rows") {
  disk whole;
  write_rows(*whole.start(), 1);
  write_as_old_release(whole, row_number(3, 1), false);
  fs::remove(whole.sums);
  const auto lost_rows = [](const cell_store& store) {
    int lost = 0;
    for (int number = 0; number < keys; ++number) {
      const auto row = row_number(number, 1);
      const auto error = error_of([&] {
        REQUIRE(store.find(row.key) == row);
        return true;
      });
      lost += error == "no error" ? 0 : 1;
    }
    return lost;
  };
  SUBCASE("in a value") {
    flip_bit(whole.db, bytes_of(whole.db).rfind(std::string(3000, '\1')));
    REQUIRE(error_of([&] { return whole.start(); }).starts_with("damage"));
    CHECK(lost_rows(*whole.start()) == 1);
    CHECK_THROWS_AS(whole.start(access::read)->check_whole({}), cell_damage);
  }
  SUBCASE("anywhere") {
    int served = 0;
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
      CAPTURE(seed);
      generator random{seed};
      disk files;
      files.copy_of(whole);
      damage(files.db, fs::file_size(files.db), random);
      std::shared_ptr<sqlite_cell_store> store;
      const auto start = [&] { return store = files.start(); };
      if (error_of(start) == "no error" || error_of(start) != "no error")
        continue;
      ++served;
      CHECK(lost_rows(*store) > 0);
      CHECK(error_of([&] { return answers_of(*store); }).starts_with("damage"));
    }
    CHECK(served > 5);
  }
}

TEST_CASE("D6: a scrub reads the pages that no row leads to") {
  disk files;
  write_rows(*files.start(), 1);
  const auto pages = fs::file_size(files.db) / page;
  for (auto number = pages - 1; number >= 4; --number) {
    CAPTURE(number);
    disk copy;
    copy.copy_of(files);
    const cell_storage cells{copy.start(), {.batch_rows = 32}};
    flip_bit(copy.db, number * page + 2000);
    cell_scrub scrub;
    const auto error = error_of([&] {
      do
        scrub.step(cells);
      while (!scrub.at_start());
    });
    CHECK(error.starts_with(copy.db + ": page " + std::to_string(number + 1) + " does not match"));
  }
}

TEST_CASE("D6: a failed read names its cause, and is no damage") {
  disk files;
  write_rows(*files.start(), 1);
  const auto expected = files.answers();
  faulty_vfs system;
  auto store = files.start();
  system.fail(faulty_vfs::fault::read, 0, 1);
  CHECK((answers_of(*store) == expected));
  REQUIRE(system.failed());

  system.fail(faulty_vfs::fault::read);
  const auto error = error_of([&] { return answers_of(*store); });
  CHECK(error.starts_with(files.db + ": cannot be read: Input/output error (errno 5)"));
  store.reset();
  system.fail(faulty_vfs::fault::none);
  CHECK((files.answers() == expected));
  CHECK(files.checked);
}

TEST_CASE("D6: a file that no start can read for five minutes is damaged") {
  disk files;
  write_rows(*files.start(), 1);
  fs::remove(files.sums);
  faulty_vfs system;
  const auto start = [&](std::uint64_t good_reads) {
    system.fail(faulty_vfs::fault::read, good_reads);
    return error_of([&] { return files.start(); });
  };
  // A note of a run that was long ago says nothing about the starts.
  std::ofstream{files.note}.close();
  fs::last_write_time(files.note, fs::last_write_time(files.note) - 1h);
  // Some of these fail in SQLite's own check, which reports that as a finding.
  for (std::uint64_t good_reads = 0; good_reads < 120; good_reads += 12)
    CHECK(start(good_reads).starts_with(files.db + ": cannot be read"));
  const auto first_failure = fs::last_write_time(files.note);
  fs::last_write_time(files.note, first_failure - 4min);
  CHECK(start(10).starts_with(files.db + ": cannot be read"));
  fs::last_write_time(files.note, fs::last_write_time(files.note) - 1min);
  CHECK(start(10).starts_with("damage: "));
}

TEST_CASE("the checksums of pages stay as this format has them") {
  const folder directory;
  const auto path = directory.path + "/sums";
  storage::page_sums sums;
  sums.keep_in(path, {5, 2});
  std::string bytes(page, 'a');
  bytes.back() = 'b';
  sums.on_written(storage::page_file::database, 1, bytes);
  sums.end_checkpoint();
  const auto file = bytes_of(path);
  CHECK(to_hex(file.substr(0, 40))
        == "0100000000000000"
           "0400000000000000"
           "0500000000000000"
           "0200000000000000"
           "15cb56e8ab329063");
  CHECK(to_hex(file.substr(page, 8)) == "010000008a68a834");
}

// -- voter.db -------------------------------------------------------------------------------------

namespace {

using paxos::test::one;
using paxos::test::same;
using paxos::test::value;

void fill(sqlite_store& store) {
  REQUIRE(store.load().outcome.ok());
  std::vector<paxos::write> writes{one(1, paxos::write_promise{{3, voter_id{1}}})};
  for (std::uint64_t i = 1; i <= 200; ++i)
    writes.push_back(one(1 + i, value(i, 3, std::string(i % 50 == 0 ? 9000 : 200, 'x'))));
  REQUIRE(store.append(writes).ok());
}

} // namespace

TEST_CASE("L5: random damage of voter.db loses no promise and no value unnoticed") {
  int refused = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    const folder directory;
    paxos::recovered expected;
    {
      sqlite_store store{directory.path, owner};
      fill(store);
      expected = store.load().state;
    }
    if (seed == 1) // Nothing looks for a fact of this name.
      flip_bit(directory.file(), bytes_of(directory.file()).find("promise") + 6);
    else if (seed == 2)
      flip_bit(directory.file(), bytes_of(directory.file()).find("round INTEGER"));
    else
      damage(directory.file(), fs::file_size(directory.file()), random);
    const auto inspected = storage::inspect(directory.path);
    sqlite_store store{directory.path, voter_id{999}};
    const auto found = store.load();
    REQUIRE_MESSAGE((found.outcome.ok() ? same(found.state, expected) : !store.damage().empty()),
                    found.outcome.why);
    CHECK(found.outcome.ok() == (inspected.why.empty() && inspected.damages.empty()));
    refused += found.outcome.ok() ? 0 : 1;
  }
  CHECK(refused > 100);
}

TEST_CASE("L5: tables of voter.db that have swapped their first pages are damage") {
  // The facts, the accepted values, the snapshots, of which there is none, and the marker file.
  for (std::size_t first = 1; first <= 4; ++first)
    for (auto second = first + 1; second <= 4; ++second) {
      CAPTURE(first);
      CAPTURE(second);
      const folder directory;
      {
        sqlite_store store{directory.path, owner};
        fill(store);
      }
      swap_pages(directory.file(), first * page, second * page);
      CHECK_FALSE(sqlite_store(directory.path, voter_id{999}).damage().empty());
    }
}

TEST_CASE("L5: only damage lets a node give up its voter") {
  const folder directory;
  const folder killed;
  auto running = std::make_unique<sqlite_store>(directory.path, owner);
  fill(*running);
  fs::copy(directory.path, killed.path);
  const auto is_damaged = [](const folder& store_folder) {
    sqlite_store store{store_folder.path, voter_id{999}};
    REQUIRE_FALSE(store.load().outcome.ok());
    return !store.damage().empty();
  };
  SUBCASE("a copy") {
    CHECK_FALSE(is_damaged(killed));
  }
  SUBCASE("a WAL that may be put back") {
    fs::remove(killed.file() + "-wal");
    CHECK_FALSE(is_damaged(killed));
    // As a checkpoint that was interrupted may leave it.
    flip_bit(killed.file(), 39);
    CHECK_FALSE(is_damaged(killed));
  }
  SUBCASE("a WAL whose read fails") {
    fs::remove(killed.file() + "-wal");
    fs::create_directory(killed.file() + "-wal");
    CHECK_FALSE(is_damaged(killed));
    CHECK(paxos::test::problem(killed.path).find("cannot be read") != std::string::npos);
  }
  SUBCASE("a database whose read fails") {
    running.reset();
    faulty_vfs system;
    for (std::uint64_t good_reads = 0; good_reads < 12; ++good_reads) {
      system.fail(faulty_vfs::fault::read, good_reads);
      CHECK_FALSE(is_damaged(directory));
    }
  }
  SUBCASE("a damaged header of the WAL") {
    flip_bit(killed.file() + "-wal", 17);
    CHECK(is_damaged(killed));
  }
  SUBCASE("a damaged commit") {
    flip_bit(killed.file() + "-wal", 20'000);
    CHECK(is_damaged(killed));
  }
}

TEST_CASE("L5: a checkpoint of voter.db takes no damaged page from the WAL") {
  const folder directory;
  sqlite_store store{directory.path, owner};
  fill(store);
  const auto wal = directory.file() + "-wal";
  flip_bit(wal, bytes_of(wal).find(std::string(3000, 'x')));
  std::string why;
  for (std::uint64_t i = 1000; i < 1010 && why.empty(); ++i)
    why = store.append({one(i, value(i, 3, std::string(1'000'000, 'y')))}).why;
  CHECK(why.find("does not match its checksum") != std::string::npos);
}

TEST_CASE("L5: damaged voters' files move together, and go only when their cluster works") {
  const folder directory;
  const storage::damaged_store damaged{directory.path};
  const auto start = [&](std::uint64_t fresh) {
    damaged.resume();
    sqlite_store store{directory.path, voter_id{fresh}};
    const auto self = store.load().state.self;
    const paxos::write_formation formed{cluster_id{fresh}, paxos::test::stored_voters, true};
    REQUIRE(store.append({one(1, formed)}).ok());
    write_rows(*store.cells(0), fresh, 0, 1);
    return self.value;
  };
  const auto voter_in = [&](const char* number) {
    sqlite_store store{damaged.folder() + number, voter_id{999}};
    const auto self = store.load().state.self.value;
    CHECK(store.cells(0)->marks().merged.value == self);
    return self;
  };
  std::ofstream{directory.path + "/state.jsonl"} << "an operator's export";
  CHECK(start(7) == 7);
  CHECK_FALSE(damaged.exists());
  SUBCASE("at once") {
    damaged.set_aside();
  }
  SUBCASE("with a crash in between") {
    fs::create_directories(damaged.folder() + "/moving");
    fs::rename(directory.path + "/state.db", damaged.folder() + "/moving/state.db");
  }
  CHECK(start(8) == 8);
  damaged.set_aside();
  CHECK(start(9) == 9);
  damaged.remove_those_of(cluster_id{9});
  CHECK(voter_in("/1") == 7);
  CHECK(voter_in("/2") == 8);
  damaged.remove_those_of(cluster_id{7});
  CHECK_FALSE(fs::exists(damaged.folder() + "/1"));
  CHECK(voter_in("/2") == 8);
  damaged.remove_those_of(cluster_id{8});
  CHECK_FALSE(damaged.exists());
  CHECK(fs::exists(directory.path + "/state.jsonl"));
}

} // namespace paxtor::registry::test::damaged_pages_test
