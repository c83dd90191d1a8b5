// A voter's stores work whatever the program has set in SQLite, or are refused at the first start.

#include "libpaxtor/storage/sqlite_settings.hpp"

#include <fstream>
#include <functional>
#include <iterator>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"
#include "test/unit/store_help.hpp"

namespace paxtor::storage::sqlite_settings_test {

namespace {

namespace fs = std::filesystem;
using paxos::test::folder;

constexpr std::uint64_t mib = std::uint64_t{1} << 20U;
constexpr std::uint64_t cache = 32 * mib;

/// Begins with SQLite shut down, as sqlite3_config needs it, and restores the defaults at its end.
struct program {
  program() {
    // SQLite keeps the mutexes of its first start, and later tests need real ones.
    sqlite3_initialize();
    sqlite3_shutdown();
  }
  ~program() {
    sqlite3_enable_shared_cache(0);
    sqlite3_shutdown(); // It ends the auto extensions, the heap limits, and the choice of a VFS.
    sqlite3_config(SQLITE_CONFIG_SERIALIZED);
    sqlite3_config(SQLITE_CONFIG_MMAP_SIZE, sqlite3_int64{-1}, sqlite3_int64{-1});
  }
  program(const program&) = delete;
  program& operator=(const program&) = delete;
};

void add_auto_extension(std::function<int(sqlite3*)> function) {
  static std::function<int(sqlite3*)> body;
  body = std::move(function);
  const auto entry = +[](sqlite3* db, char**, const sqlite3_api_routines*) { return body(db); };
  REQUIRE(sqlite3_auto_extension(reinterpret_cast<void (*)()>(entry)) == SQLITE_OK);
}

void run_on_each_connection(const char* sql) {
  add_auto_extension([=](sqlite3* db) { return sqlite3_exec(db, sql, nullptr, nullptr, nullptr); });
}

/// Fills both databases of a voter, and starts it again on what kill -9 would leave.
void check_voter_survives_kill() {
  REQUIRE(unusable_sqlite_setting(cache).empty());
  const folder running;
  const std::string bytes(50'000, 'x');
  sqlite_store store{running.path, voter_id{7}};
  REQUIRE(store.load().outcome.ok());
  const auto appended = store.append({paxos::test::one(1, paxos::test::value(1, 1, bytes))});
  REQUIRE_MESSAGE(appended.ok(), appended.why);
  const registry::kept_cell cell;
  auto row = registry::row_of(state_kind::singleton, term::from_canonical("1"), index{1}, &cell);
  row.parts = blob{bytes};
  const auto cells = store.cells(cache);
  cells->write(registry::cell_area::main, {&row, 1}, {index{1}, index{1}});

  // A failed read of a mapped file would be a SIGBUS.
  std::ifstream maps{"/proc/self/maps"};
  const std::string mapped{std::istreambuf_iterator<char>{maps}, {}};
  CHECK(mapped.find(running.file() + "\n") == std::string::npos);

  const folder killed;
  fs::copy(running.path, killed.path);
  REQUIRE(fs::file_size(killed.path + "/state.db-wal") > bytes.size());
  sqlite_store again{killed.path, voter_id{8}, sqlite_store::access::adopt};
  const auto loaded = again.load();
  REQUIRE_MESSAGE(loaded.outcome.ok(), loaded.outcome.why);
  CHECK(loaded.state.accepted.size() == 1);
  CHECK((again.cells(cache)->find(row.key).value().parts.view() == bytes));
}

bool refusal_has(const std::string& text, std::optional<std::uint64_t> cache_bytes = cache) {
  return unusable_sqlite_setting(cache_bytes).find(text) != std::string::npos;
}

} // namespace

TEST_CASE_FIXTURE(program, "the program's SQLite: a voter survives a kill under its settings") {
  SUBCASE("multi-thread mode") {
    REQUIRE(sqlite3_config(SQLITE_CONFIG_MULTITHREAD) == SQLITE_OK);
  }
  SUBCASE("mapped files") {
    constexpr sqlite3_int64 size = 256 * mib;
    REQUIRE(sqlite3_config(SQLITE_CONFIG_MMAP_SIZE, size, size) == SQLITE_OK);
  }
  SUBCASE("another default VFS") {
    sqlite3_vfs_register(sqlite3_vfs_find("unix-dotfile"), 1);
  }
  SUBCASE("heap limits") {
    sqlite3_hard_heap_limit64(100 * mib);
    sqlite3_soft_heap_limit64(1);
  }
  SUBCASE("a pragma that reads the file") {
    run_on_each_connection("PRAGMA cache_size=-8000");
  }
  SUBCASE("pragmas that contradict ours") {
    run_on_each_connection("PRAGMA page_size=512; PRAGMA locking_mode=EXCLUSIVE;"
                           "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF");
  }
  SUBCASE("callbacks and limits that refuse our statements") {
    add_auto_extension([](sqlite3* db) {
      const auto refuse = [](auto...) { return SQLITE_DENY; };
      sqlite3_commit_hook(db, refuse, nullptr);
      sqlite3_progress_handler(db, 1, refuse, nullptr);
      sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 1000);
      return sqlite3_set_authorizer(db, refuse, nullptr);
    });
  }
  SUBCASE("an extension that looks for another one") {
    add_auto_extension([](sqlite3* db) {
      sqlite3_enable_load_extension(db, 1);
      CHECK(sqlite3_load_extension(db, "/no/such/extension", nullptr, nullptr) == SQLITE_ERROR);
      return SQLITE_OK;
    });
  }
  SUBCASE("an extension that goes on after a failed read") {
    add_auto_extension([](sqlite3* db) {
      sqlite3_exec(db, "SELECT * FROM settings", nullptr, nullptr, nullptr);
      return sqlite3_exec(db, "", nullptr, nullptr, nullptr); // This clears the error.
    });
  }
  check_voter_survives_kill();
}

TEST_CASE_FIXTURE(program, "the program's SQLite: its shared cache does not block our readers") {
  sqlite3_enable_shared_cache(1);
  const folder files;
  const auto sums = std::make_shared<page_sums>();
  connection writer{files.file(), true, sums};
  writer.execute("PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 1 AS n");
  connection reader{files.file(), true, sums};
  writer.execute("BEGIN; UPDATE t SET n = 2");
  CHECK(reader.query_number("SELECT n FROM t") == 1);
}

TEST_CASE_FIXTURE(program, "the program's SQLite: its own databases keep their settings") {
  run_on_each_connection("PRAGMA journal_mode=WAL");
  const auto* vfs = sqlite3_vfs_find(nullptr);
  check_voter_survives_kill();
  CHECK(sqlite3_vfs_find(nullptr) == vfs);
  const folder files;
  paxos::test::meddle(files.file(), "CREATE TABLE t(mode CHECK (mode = 'wal'));"
                                    "INSERT INTO t SELECT * FROM pragma_journal_mode");
}

TEST_CASE_FIXTURE(program, "the program's SQLite: an extension that needs our file is refused") {
  const folder files;
  std::vector accesses{sqlite_store::access::make};
  SUBCASE("at the first start") {}
  SUBCASE("and an existing store is not taken for damaged") {
    REQUIRE(sqlite_store{files.path, voter_id{7}}.load().outcome.ok());
    accesses.push_back(sqlite_store::access::read);
  }
  run_on_each_connection("CREATE TABLE IF NOT EXISTS audit(line)");
  for (const auto how : accesses) {
    sqlite_store store{files.path, voter_id{7}, how};
    const auto why = store.load().outcome.why;
    CHECK_MESSAGE(why.find("has an auto extension") != std::string::npos, why);
    CHECK(store.damage().empty());
  }
  sqlite3_reset_auto_extension();
  CHECK(sqlite_store{files.path, voter_id{7}}.load().outcome.ok());
}

TEST_CASE_FIXTURE(program, "the program's SQLite: settings that no voter can run under") {
  SUBCASE("single-thread mode") {
    REQUIRE(sqlite3_config(SQLITE_CONFIG_SINGLETHREAD) == SQLITE_OK);
    CHECK(refusal_has("single-thread mode"));
    CHECK(refusal_has("single-thread mode", std::nullopt));
  }
  SUBCASE("a hard heap limit without room") {
    sqlite3_hard_heap_limit64(95 * mib);
    CHECK(refusal_has("does not leave a voter 96 MiB"));
    CHECK(unusable_sqlite_setting(std::nullopt).empty());
  }
  SUBCASE("an extension that spoils databases in memory") {
    for (const auto* sql :
         {"CREATE TABLE audit(line)", "PRAGMA encoding='UTF-16'", "PRAGMA query_only=ON", "fail"}) {
      run_on_each_connection(sql);
      CHECK_MESSAGE(refusal_has("has an auto extension"), std::string{sql});
    }
  }
  SUBCASE("a VFS that was taken away") {
    sqlite3_vfs_unregister(sqlite3_vfs_find("unix-none"));
    CHECK(refusal_has("lacks the VFS"));
  }
}

} // namespace paxtor::storage::sqlite_settings_test
