// Each call to the file system fails once, in each operation on a store or a backup. The operation
// must report the failure, and must lose nothing.

#include <doctest/doctest.h>

#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/storage/seeded_store.hpp"
#include "libpaxtor/storage/side_note.hpp"
#include "libpaxtor/storage/snapshot_file.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"
#include "test/unit/failing_calls.hpp"
#include "test/unit/faulty_vfs.hpp"
#include "test/unit/store_help.hpp"

namespace paxtor::paxos::test::storage_calls_test {

using paxtor::test::faulty_vfs;
using paxtor::test::file_size_limit;
using paxtor::test::with_failing_call;
using calls = std::vector<std::string>;

namespace {

constexpr voter_id self{7};

bool says(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

/// The error must name the file and the cause.
void check_error(const std::string& error, const std::string& call, const std::string& path) {
  CAPTURE(error);
  CHECK(says(error, path));
  CHECK(says(error, call == "statx" ? "identity" : "Input/output error"));
}

void write_round(const folder& dir, std::uint64_t round) {
  sqlite_store store{dir.path, self};
  REQUIRE(store.append({one(1, write_promise{{round, voter_id{1}}})}).ok());
}

/// Opens the store as a node does.
recovered reopen(const folder& dir) {
  sqlite_store store{dir.path, self};
  auto found = store.load();
  REQUIRE_MESSAGE(found.outcome.ok(), found.outcome.why);
  return std::move(found.state);
}

storage::snapshot_file backup_of(std::string image) {
  return storage::make_snapshot_file({"shop", cluster_id{7}, 3000, 1000, slot{40}, index{90}},
                                     blob{std::move(image)});
}

/// Returns the image in the folder's only file.
std::string only_backup(const folder& dir) {
  CHECK(std::distance(fs::directory_iterator{dir.path}, fs::directory_iterator{}) == 1);
  const auto file = storage::read_snapshot_file(dir.path + "/backup");
  REQUIRE_MESSAGE(file, file.why());
  return std::string{file->image.view()};
}

const write_snapshot seed{slot{40}, index{90}, {}, blob{std::string{"an image"}}};

/// After a failed restore there is no store or a whole one, and a second restore can follow.
void check_restored(const folder& dir, bool succeeded) {
  if (!succeeded && !fs::exists(dir.file()))
    REQUIRE(storage::create_seeded_store(dir.path, self, seed).ok());
  CHECK(encode(reopen(dir).seed) == encode(seed));
}

} // namespace

TEST_CASE("failing calls: a store does not open, and is whole afterwards") {
  for (const bool removed : {false, true}) {
    calls tolerated;
    for (int before = 0;; ++before) {
      const folder dir;
      write_round(dir, 3);
      // Its marker file stays, and the next store must remove it.
      if (removed)
        fs::remove(dir.file());
      std::optional<sqlite_store> store;
      const auto call = with_failing_call(before, [&] { store.emplace(dir.path, self); });
      if (call.empty())
        break;
      INFO("call ", before, ": ", call, ", removed: ", removed);
      const auto error = store->load().outcome.why;
      if (error.empty())
        tolerated.push_back(call);
      else
        check_error(error, call, dir.path);
      store.reset();
      CHECK(reopen(dir).promised.round == (removed ? 0 : 3));
    }
    // The call that sets the database's mode, the two of the sync mark, and the sync of the WAL's
    // second name.
    CHECK(tolerated == calls{"open", "open", "open", "open", "fsync"});
  }
}

TEST_CASE("failing calls: a store that cannot close in good order opens again") {
  int before = 0;
  for (;; ++before) {
    const folder dir;
    std::optional<sqlite_store> store{std::in_place, dir.path, self};
    REQUIRE(store->append({one(1, write_promise{{3, voter_id{1}}})}).ok());
    const auto call = with_failing_call(before, [&] { store.reset(); });
    if (call.empty())
      break;
    INFO("call ", before, ": ", call);
    CHECK(reopen(dir).promised.round == 3);
  }
  CHECK(before > 5);
}

TEST_CASE("failing calls: a marker file is not written in part, nor looked for in vain") {
  const folder dir;
  std::string error;
  try {
    const file_size_limit limit{5};
    (void)storage::side_note{dir.file()}.prepare({});
  } catch (const storage::db_error& failure) {
    error = failure.what();
  }
  CHECK(says(error, "No space left"));
  CHECK_THROWS_AS((void)storage::side_note{dir.path + "/none/voter.db"}.check({}),
                  storage::db_error);
}

TEST_CASE("failing calls: a store that cannot be replaced says so, and takes nothing more") {
  recovered state;
  state.self = voter_id{8};
  state.promised = {9, voter_id{1}};
  int before = 0;
  for (;; ++before) {
    const folder dir;
    write_round(dir, 3);
    sqlite_store store{dir.path, self, sqlite_store::access::adopt};
    std::string error;
    const auto call = with_failing_call(before, [&] { error = store.replace(state).why; });
    if (call.empty())
      break;
    INFO("call ", before, ": ", call);
    check_error(error, call, dir.path);
    CHECK(store.replace(state).why == error);
  }
  CHECK(before > 5);

  const folder dir;
  write_round(dir, 3);
  {
    faulty_vfs disk;
    sqlite_store store{dir.path, self, sqlite_store::access::adopt};
    disk.fail(faulty_vfs::fault::write);
    CHECK(says(store.replace(state).why, "the disk refused"));
  }
  CHECK(reopen(dir).promised.round == 3);
  sqlite_store missing{dir.path + "/none", self, sqlite_store::access::adopt};
  CHECK(says(missing.replace(state).why, "does the directory exist"));
}

TEST_CASE("failing calls: a backup that is not durable is an error, and the earlier one stays") {
  calls failed;
  for (int before = 0;; ++before) {
    const folder dir;
    const auto path = dir.path + "/backup";
    REQUIRE(storage::write_snapshot_file(path, backup_of("old")).ok());
    const auto descriptors = [] {
      return std::distance(fs::directory_iterator{"/proc/self/fd"}, fs::directory_iterator{});
    };
    const auto open_before = descriptors();
    std::string error;
    const auto call = with_failing_call(
      before, [&] { error = storage::write_snapshot_file(path, backup_of("new")).why; });
    if (call.empty())
      break;
    INFO("call ", before, ": ", call);
    // A file system without O_TMPFILE refuses the first `open`, and that is no error.
    const bool tolerated = call == "open" && std::ranges::count(failed, "open") == 0;
    if (tolerated)
      CHECK(error.empty());
    else
      check_error(error, call, path);
    CHECK(descriptors() == open_before);
    CHECK(only_backup(dir)
          == (tolerated || std::ranges::count(failed, "rename") > 0 ? "new" : "old"));
    failed.push_back(call);
  }
  // The file is synced before the rename, and its directory after it.
  CHECK(failed == calls{"fopen", "open", "fdopen", "fsync", "rename", "open", "fsync"});
}

TEST_CASE("failing calls: an unfinished backup has no name, also without O_TMPFILE") {
  for (const int calls_before : {0, 100}) {
    const folder dir;
    int looks = 0;
    const auto look = [&](auto, auto) {
      ++looks;
      CHECK(fs::is_empty(dir.path));
    };
    const auto large = backup_of(std::string(1'500'000, 'x'));
    const auto call = with_failing_call(calls_before, [&] {
      CHECK(storage::write_snapshot_file(dir.path + "/backup", large, look).ok());
    });
    CHECK(call == (calls_before == 0 ? "open" : ""));
    CHECK(looks == 2);
    CHECK((only_backup(dir) == large.image.view()));
  }
}

TEST_CASE("failing calls: without O_TMPFILE, the copy of a backup is synced before its rename") {
  const folder dir;
  calls made;
  const paxtor::test::call_hook hook{[&made](std::string_view call) {
    made.emplace_back(call);
    return call == "open" && std::ranges::count(made, "open") == 1;
  }};
  REQUIRE(storage::write_snapshot_file(dir.path + "/backup", backup_of("new")).ok());
  const calls ending{"mkostemp", "fsync", "rename", "open", "fsync"};
  CHECK_FALSE(std::ranges::search(made, ending).empty());
}

TEST_CASE("failing calls: a backup on a disk that fills leaves the earlier one") {
  const auto large = backup_of(std::string(1'500'000, 'x'));
  for (const std::uint64_t room : {0U, 50U, 5000U, 1'100'000U, 1'500'000U}) {
    CAPTURE(room);
    const folder dir;
    const auto path = dir.path + "/backup";
    REQUIRE(storage::write_snapshot_file(path, backup_of("old")).ok());
    const auto error = [&] {
      const file_size_limit limit{room};
      return storage::write_snapshot_file(path, large).why;
    }();
    CHECK(says(error, "cannot write " + path));
    CHECK(only_backup(dir) == "old");
  }
}

TEST_CASE("failing calls: a restore is an error unless its store is durable") {
  int syncs_after_move = 0;
  for (int before = 0;; ++before) {
    const folder dir;
    // What a removed store has left.
    write_round(dir, 3);
    fs::remove(dir.file());
    storage::result outcome;
    const auto call = with_failing_call(
      before, [&] { outcome = storage::create_seeded_store(dir.path, self, seed); });
    if (call.empty())
      break;
    INFO("call ", before, ": ", call, ": ", outcome.why);
    syncs_after_move += call == "fsync" && says(outcome.why, "cannot sync") ? 1 : 0;
    check_restored(dir, outcome.ok());
  }
  // One for the marker file, and one for the database.
  CHECK(syncs_after_move == 2);
}

TEST_CASE("failing calls: a restore on a disk that fails leaves no store that lacks its WAL") {
  int refused = 0;
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(after);
    const folder dir;
    storage::result outcome;
    {
      faulty_vfs disk;
      disk.fail(faulty_vfs::fault::database, after);
      outcome = storage::create_seeded_store(dir.path, self, seed);
      if (!disk.failed())
        break;
    }
    refused += outcome.ok() ? 0 : 1;
    CHECK(outcome.ok() == fs::exists(dir.file()));
    CHECK_FALSE(fs::exists(dir.file() + "-wal"));
    check_restored(dir, outcome.ok());
  }
  CHECK(refused > 3);
}

} // namespace paxtor::paxos::test::storage_calls_test
