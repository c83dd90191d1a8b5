// The SQLite file of `paxtor state mirror`, without a cluster.

#include "tools/state/mirror/mirror_file.hpp"

#include <array>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/node/durable/feed_cursor.hpp"
#include "test/system/cluster/sql_reader.hpp"
#include "test/system/cluster/support.hpp"
#include "tools/cli/exit_status.hpp"

namespace mirror_file_test {

using namespace paxtor::test;
using paxtor::change_kind;
using paxtor::state_change;
using paxtor::tools::mirror_file;

namespace {

state_change singleton(const std::string& key, const std::string& value = "0") {
  return {change_kind::singleton, key, "cart", "", 7, 1, "", "", value};
}

state_change row(const std::string& key, const std::string& map, const std::string& row_key,
                 const std::string& value = "0") {
  return {change_kind::row, key, "cart", "", 7, 2, map, row_key, value};
}

state_change message(const std::string& key, const std::string& id,
                     const std::string& value = "{}") {
  return {change_kind::message, key, "cart", "", 7, 0, "", id, value};
}

/// The text of the `failure` that `action` throws.
std::string failure_of(const std::function<void()>& action) {
  try {
    action();
  } catch (const paxtor::tools::failure& error) {
    return error.what();
  }
  return "no failure";
}

struct open_mirror {
  open_mirror() { reopen(); }

  /// Drops what is not committed, as a crash does.
  void reopen() {
    file.reset();
    file = std::make_unique<mirror_file>(path, [this] { on_locked(); });
  }

  /// Applies a page whose cursor and index are its number. Returns whether that was committed.
  bool take(std::vector<state_change> changes, bool current = true) {
    ++pages;
    file->apply({std::move(changes), std::to_string(pages), current, pages}, cluster_id,
                std::chrono::floor<milliseconds>(std::chrono::system_clock::now()) - 1h);
    return file->commit_if_allowed();
  }

  static constexpr std::uint64_t cluster_id = 18'000'000'000'000'000'000U;
  const scratch files;
  const std::string path = files.file("mirror.db");
  std::function<void()> on_locked = [] { FAIL("the file is locked"); };
  std::unique_ptr<mirror_file> file;
  const sql_reader sql{path};
  std::uint64_t pages = 0;
};

} // namespace

// Users depend on this. A change needs a new `format`, and must still open the old one.
TEST_CASE_FIXTURE(open_mirror, "mirror file: format 1 stays as it is") {
  CHECK(sql("PRAGMA application_id; PRAGMA user_version; PRAGMA journal_mode")
        == "1350061426\n1\nwal");
  CHECK(sql("SELECT sql FROM sqlite_schema WHERE sql NOT NULL")
        == "CREATE TABLE singletons (key NOT NULL PRIMARY KEY, type TEXT NOT NULL, tag TEXT, "
           "schema INTEGER, version INTEGER NOT NULL, value TEXT NOT NULL)\n"
           "CREATE TABLE map_rows (key NOT NULL, map TEXT NOT NULL, row NOT NULL, schema INTEGER, "
           "value TEXT NOT NULL, PRIMARY KEY (key, map, row))\n"
           "CREATE TABLE messages (key NOT NULL, id TEXT NOT NULL, value TEXT NOT NULL, "
           "PRIMARY KEY (key, id))\n"
           "CREATE TABLE mirror (cursor TEXT, cluster_id TEXT, log_index INTEGER, "
           "current_at_ms INTEGER)\n"
           "CREATE VIEW mirror_lag AS SELECT round((julianday('now') - 2440587.5) * 86400 - "
           "current_at_ms / 1000.0, 3) AS seconds FROM mirror");
  CHECK(sql("SELECT * FROM mirror, mirror_lag") == "NULL|NULL|NULL|NULL|NULL");
  take({});
  file.reset();
  CHECK(sql("SELECT cursor, cluster_id, log_index, seconds BETWEEN 3599 AND 3700 "
            "FROM mirror, mirror_lag")
        == "1|18000000000000000000|1|1");
  const mirror_file fresh{files.file("fresh.db"), on_locked};
  CHECK(std::filesystem::status(files.file("fresh.db")).permissions()
        == std::filesystem::perms{0600});
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: keys are plain SQL values, and never collide") {
  const std::vector<std::pair<std::string, std::string>> forms{
    {R"("alice")", "'alice'"},
    {R"("")", "''"},
    {R"("it's \"é\"\\")", R"('it''s "é"\')"},
    {R"("a")", "'a'"},
    {R"("a\u0000b")", "'a' || char(0) || 'b'"},
    {"42", "42"},
    {R"("42")", "'42'"},
    {"-9223372036854775808", "-9223372036854775808"},
    {R"(["cart",7])", "json_array('cart', 7)"},
    {"[7]", "'[7]'"},
    {R"("[7]")", R"('"[7]"')"},
    {R"("\"[7]\"")", R"('"\"[7]\""')"},
    {"{}", "'{}'"},
    {R"("{}")", R"('"{}"')"},
    {"9223372036854775808", "CAST('9223372036854775808' AS BLOB)"},
    {R"("9223372036854775808")", "'9223372036854775808'"},
    {"42.5", "CAST('42.5' AS BLOB)"},
    {"true", "CAST('true' AS BLOB)"},
    {R"("true")", "'true'"},
    {"null", "CAST('null' AS BLOB)"}};
  for (const auto& [key, literal] : forms)
    take({singleton(key, key), row("1", "m", key, key)});
  for (const auto& [key, literal] : forms) {
    CHECK(sql("SELECT value FROM singletons WHERE key = " + literal) == key);
    CHECK(sql("SELECT value FROM map_rows WHERE row = " + literal) == key);
  }
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: each kind of change touches only what it names") {
  for (const auto* key : {"1", R"("1")"})
    take({singleton(key), row(key, "a", "1"), row(key, "a", "2"), row(key, "b", "1"),
          message(key, "x"), message(key, "y")});
  const auto content = [this](const std::string& key) {
    const auto where = " WHERE key = " + key + ";";
    return sql("SELECT tag, schema, version, value FROM singletons" + where
               + "SELECT map || row || '=' || value FROM map_rows" + where
               + "SELECT id || '=' || value FROM messages" + where);
  };
  const auto after = [&](state_change change) {
    take({std::move(change)});
    return content("1");
  };
  const std::string whole = "NULL|1|7|0\na1=0\na2=0\nb1=0\nx={}\ny={}";
  CHECK(content("1") == whole);
  CHECK(after({change_kind::singleton, "1", "cart", "open", 8, 0, "", "", "5"})
        == "open|NULL|8|5\na1=0\na2=0\nb1=0\nx={}\ny={}");
  CHECK(after(singleton("1")) == whole);
  CHECK(after(row("1", "a", "2", "9")) == "NULL|1|7|0\na1=0\na2=9\nb1=0\nx={}\ny={}");
  CHECK(after(message("1", "y", "[]")) == "NULL|1|7|0\na1=0\na2=9\nb1=0\nx={}\ny=[]");
  CHECK(after({.kind = change_kind::erase_row, .key = "1", .map = "a", .row = "1"})
        == "NULL|1|7|0\na2=9\nb1=0\nx={}\ny=[]");
  CHECK(after({.kind = change_kind::erase_message, .key = "1", .row = "x"})
        == "NULL|1|7|0\na2=9\nb1=0\ny=[]");
  CHECK(after({.kind = change_kind::clear, .key = "1", .map = "a"}) == "NULL|1|7|0\nb1=0\ny=[]");
  CHECK(after({.kind = change_kind::clear, .key = "1"}) == "NULL|1|7|0\ny=[]");
  CHECK(after({change_kind::erase_message, "1", "cart", "", 8}) == "NULL|1|8|0\ny=[]");
  CHECK(after({change_kind::row, "1", "cart", "", 9, 1, "a", "1", "0"})
        == "NULL|1|9|0\na1=0\ny=[]");
  auto replacing = singleton("1");
  replacing.replaces_rows = true;
  take({row("1", "a", "1")});
  CHECK(after(replacing) == "NULL|1|7|0");
  take({row("1", "a", "1"), message("1", "x")});
  CHECK(after({change_kind::erase, "1"}) == "");
  CHECK(content("'1'") == whole);
  take({{change_kind::reset}});
  CHECK(content("'1'") == "");
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: once current, it commits only current pages") {
  const auto shown = [this] {
    return sql("SELECT key, cursor, log_index FROM singletons, mirror");
  };
  CHECK(take({{change_kind::reset}, singleton("1")}, false));
  CHECK(shown() == "1|1|NULL");
  reopen();
  CHECK_FALSE(file->has_been_current());
  CHECK(take({}));
  CHECK_FALSE(file->commit_if_allowed());
  CHECK_FALSE(take({{change_kind::reset}, singleton("2")}, false));
  CHECK(shown() == "1|2|2");
  reopen();
  CHECK(file->cursor() == "2");
  CHECK(file->cluster_id() == cluster_id);
  CHECK_FALSE(take({{change_kind::reset}, singleton("2")}, false));
  CHECK(shown() == "1|2|2");
  CHECK(take({}));
  CHECK(shown() == "2|5|5");
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: it passes a long reader, and waits for a writer") {
  take({singleton("1")});
  CHECK(sql("BEGIN; SELECT count(*) FROM singletons") == "1");
  take({singleton("2")});
  CHECK(sql("SELECT count(*) FROM singletons; COMMIT; SELECT count(*) FROM singletons") == "1\n2");
  CHECK(sql("BEGIN; CREATE INDEX mine ON singletons (value + 1)") == "");
  int pauses = 0;
  on_locked = [&] { CHECK(sql(++pauses == 3 ? "COMMIT" : "") == ""); };
  take({{change_kind::reset}, singleton("3", "8")});
  CHECK(pauses == 3);
  CHECK(sql("SELECT key FROM singletons INDEXED BY mine WHERE value + 1 = 9") == "3");
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: a unique index need only hold in current states") {
  CHECK(
    sql("CREATE UNIQUE INDEX a ON singletons (value); CREATE UNIQUE INDEX b ON map_rows (value);"
        "CREATE UNIQUE INDEX c ON messages (value)")
    == "");
  SUBCASE("the first copy is not committed without a row that waits") {
    CHECK_FALSE(take({singleton("1", "1"), singleton("2", "1")}, false));
    CHECK(take({singleton("1", "2")}));
    CHECK(sql("SELECT key, value FROM singletons ORDER BY key") == "1|2\n2|1");
  }
  SUBCASE("it changes no result") {
    open_mirror plain;
    paxtor::generator random{1};
    const auto pick = [&random] { return std::to_string(1 + 10 * random.below(2)); }; // 1 or 11
    const auto* all =
      "SELECT * FROM singletons ORDER BY 1; SELECT * FROM map_rows ORDER BY 1, 2, 3;"
      "SELECT * FROM messages ORDER BY 1, 2";
    const auto* duplicates = "SELECT 1 FROM singletons GROUP BY value HAVING count(*) > 1;"
                             "SELECT 1 FROM map_rows GROUP BY value HAVING count(*) > 1;"
                             "SELECT 1 FROM messages GROUP BY value HAVING count(*) > 1";
    int compared = 0;
    for (int step = 0; step < 3000; ++step) {
      auto change = row(pick(), pick(), pick(), pick());
      const std::array kinds{change_kind::singleton,     change_kind::row,       change_kind::row,
                             change_kind::message,       change_kind::erase_row, change_kind::clear,
                             change_kind::erase_message, change_kind::erase};
      change.kind = random.chance(2) ? change_kind::reset : kinds.at(random.below(kinds.size()));
      change.version += static_cast<std::uint64_t>(step);
      change.replaces_rows = change.kind == change_kind::singleton && random.chance(30);
      if (change.kind == change_kind::clear && random.chance(30))
        change.map.clear();
      plain.take({change});
      const bool current = plain.sql(duplicates).empty();
      REQUIRE(take({change}, current) == current);
      if (current) {
        REQUIRE(sql(all) == plain.sql(all));
        ++compared;
      }
    }
    CHECK(compared > 500);
    CHECK(compared < 2500);
  }
}

TEST_CASE_FIXTURE(open_mirror,
                  "mirror file: a new file takes nothing from one that is still open") {
  for (int key = 0; key < 50; ++key)
    take({singleton(std::to_string(key), std::string(3000, '1'))});
  // SQLite shares the -shm of one inode within a process, so the reader must be another.
  process reader{{"python3", "-c",
                  "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]);"
                  "print(*db.execute('SELECT count(*) FROM singletons').fetchone(), flush=True);"
                  "sys.stdin.read()",
                  path},
                 {.variables = {}, .pipe_stdin = true}};
  REQUIRE(reader.read_line(in_time) == "50");
  std::string count = "1";
  SUBCASE("removed") {
    file.reset();
    std::filesystem::remove(path);
  }
  SUBCASE("replaced by a copy") {
    CHECK(sql("VACUUM INTO '" + files.file("copy.db") + "'") == "");
    take({{change_kind::reset}});
    file.reset();
    std::filesystem::rename(files.file("copy.db"), path);
    count = "51";
  }
  reopen();
  take({singleton("-1")});
  CHECK(sql_reader{path}("PRAGMA integrity_check; SELECT count(*) FROM singletons")
        == "ok\n" + count);
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: it notices that its -wal or -shm was removed") {
  for (const std::string ending : {"-wal", "-shm"}) {
    take({singleton("1")});
    std::filesystem::remove(path + ending);
    CHECK(contains(failure_of([&] { take({singleton("2")}); }), ending + " was moved or removed"));
    reopen();
    CHECK(sql_reader{path}("SELECT key FROM singletons") == "1");
  }
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: all who may read the file can query it") {
  // Only root may choose any group.
  const gid_t group = ::geteuid() == 0 ? 61003 : ::getegid();
  REQUIRE(::chown(path.c_str(), ::geteuid(), group) == 0);
  REQUIRE(::chmod(path.c_str(), 0640) == 0);
  take({singleton("1")});
  for (const auto* ending : {"-wal", "-shm"}) {
    struct stat about {};
    REQUIRE(::stat((path + ending).c_str(), &about) == 0);
    CHECK(about.st_gid == group);
    CHECK((about.st_mode & ACCESSPERMS) == 0640);
  }
  // At rest it needs no other file, which a reader would have to create.
  CHECK_FALSE(take({singleton("2")}, false));
  file.reset();
  CHECK_FALSE(std::filesystem::exists(path + "-wal"));
  CHECK_FALSE(std::filesystem::exists(path + "-shm"));
  CHECK(sql("BEGIN; SELECT key FROM singletons; PRAGMA journal_mode") == "1\ndelete");
  on_locked = [this] { CHECK(sql("COMMIT") == ""); };
  reopen();
  take({singleton("3")});
  CHECK(sql("SELECT key FROM singletons; PRAGMA journal_mode") == "1\n3\nwal");
  // With a connection open, they must stay.
  file.reset();
  CHECK(std::filesystem::exists(path + "-shm"));
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: a user's change is not called damage") {
  take({singleton("1")});
  SUBCASE("a view for a newer SQLite") {
    CHECK(sql("PRAGMA writable_schema = ON; INSERT INTO sqlite_schema "
              "VALUES ('view', 'mine', 'mine', 0, 'CREATE VIEW mine AS SELECT new syntax here')")
          == "");
    const auto error = failure_of([&] { reopen(); });
    CHECK_MESSAGE(contains(error, "(mine)"), error);
    CHECK(contains(error, "cannot read that view, index, trigger or table of yours: drop it"));
  }
  SUBCASE("an index that another SQLite has computed") {
    CHECK(sql("CREATE INDEX mine ON singletons (value + 1); PRAGMA writable_schema = ON;"
              "UPDATE sqlite_schema SET sql = replace(sql, '+ 1', '+ 2')")
          == "");
    reopen();
    CHECK(contains(failure_of([&] { take({{change_kind::erase, "1"}}); }), "drop or REINDEX it"));
  }
  SUBCASE("an empty table 'mirror'") {
    CHECK(sql("DELETE FROM mirror") == "");
    reopen();
    CHECK_FALSE(paxtor::session::read_cursor(file->cursor(), {}));
    take({{change_kind::reset}, singleton("2")});
    CHECK(sql("SELECT key, cursor FROM singletons, mirror") == "2|2");
  }
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: a refused write says why, and loses nothing") {
  take({singleton("1")});
  SUBCASE("by a unique index") {
    CHECK(sql("CREATE UNIQUE INDEX mine ON singletons (value)") == "");
    CHECK(contains(failure_of([&] {
                     take({singleton("2", "1"), singleton("3")});
                   }),
                   "UNIQUE constraint failed: singletons.value. An index, trigger or other"));
  }
  SUBCASE("by the disk") {
    rlimit before{};
    REQUIRE(::getrlimit(RLIMIT_FSIZE, &before) == 0);
    const rlimit small{1U << 20U, before.rlim_max};
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    ::setrlimit(RLIMIT_FSIZE, &small);
    const auto error = failure_of([&] { take({singleton("2", std::string(2U << 20U, '1'))}); });
    ::setrlimit(RLIMIT_FSIZE, &before);
    (void)std::signal(SIGXFSZ, handler);
    CHECK(contains(error, "The disk is full or failing"));
  }
  reopen();
  CHECK(sql("SELECT key, cursor FROM singletons, mirror") == "1|1");
}

TEST_CASE_FIXTURE(open_mirror, "mirror file: it refuses what is not its own") {
  const auto refusal_of = [](const std::string& other) {
    return failure_of([&] { const mirror_file second{other, [] {}}; });
  };
  CHECK(contains(refusal_of(path), "another 'paxtor state mirror' writes"));
  CHECK(sql_reader{files.file("other.db")}("CREATE TABLE singletons (key)") == "");
  (void)files.write("notes.txt", "milk");
  for (const auto* name : {"other.db", "notes.txt"}) {
    const auto before = files.read(name);
    CHECK(contains(refusal_of(files.file(name)), "is not a mirror"));
    CHECK(files.read(name) == before);
  }
  CHECK(contains(refusal_of(files.file("no/such.db")), "cannot open"));
  CHECK(refusal_of(files.write("empty.db", "")) == "no failure");
  CHECK(sql_reader{files.file("empty.db")}("PRAGMA user_version = 2") == "");
  CHECK(contains(refusal_of(files.file("empty.db")), "has the format 2"));
  std::filesystem::remove(path);
  CHECK(contains(failure_of([&] { take({}); }), "was moved or removed"));
}

} // namespace mirror_file_test
