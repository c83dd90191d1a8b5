#include "libpaxtor/storage/sqlite_settings.hpp"

#include <limits>

#include <sqlite3.h>

#include "libpaxtor/storage/sqlite_db.hpp"

namespace paxtor::storage {

namespace {

/// Beside the cache of the saved state: the other caches, the WALs' indexes, and the largest rows.
constexpr sqlite3_int64 sqlite_working_mib = 64;

/// SQLite has no call for this. But only in that mode does it deny a connection its mutex.
bool is_in_single_thread_mode() {
  sqlite3* db = nullptr;
  const auto code =
    sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_FULLMUTEX, nullptr);
  const bool lacks_mutex = code == SQLITE_OK && sqlite3_db_mutex(db) == nullptr;
  sqlite3_close(db);
  return lacks_mutex;
}

/// The check of `state.db` builds the expected tables in memory, where no VFS of ours keeps auto
/// extensions out. A table of theirs, or another encoding, would make an intact file look damaged.
bool has_blank_memory_databases() {
  try {
    connection db{connection::in_memory, true};
    db.execute("CREATE TABLE probe(x)");
    auto names = db.use("SELECT name FROM sqlite_schema");
    return names.step() && names.bytes(0) == "probe" && !names.step();
  } catch (const db_error&) {
    return false;
  }
}

} // namespace

std::string unusable_sqlite_setting(std::optional<std::uint64_t> cache_bytes) {
  if (is_in_single_thread_mode())
    return "this program's SQLite is in single-thread mode, but a voter uses it on threads of its "
           "own: choose SQLITE_CONFIG_MULTITHREAD, and do not build it with SQLITE_THREADSAFE=0";
  if (!cache_bytes)
    return {};
  if (sqlite3_vfs_find("unix-excl") == nullptr || sqlite3_vfs_find("unix-none") == nullptr)
    return "this program's SQLite lacks the VFS unix-excl or unix-none, which a voter needs: leave "
           "both registered";
  const auto limit = sqlite3_hard_heap_limit64(-1);
  const auto needed_mib =
    static_cast<sqlite3_int64>(*cache_bytes / (1U << 20U)) + sqlite_working_mib;
  if (limit > 0 && (limit - sqlite3_memory_used()) / (1 << 20) < needed_mib)
    return "this program's SQLite has a hard heap limit that does not leave a voter "
           + std::to_string(needed_mib) + " MiB: raise it, or use a soft heap limit";
  if (!has_blank_memory_databases())
    return "this program's SQLite has an auto extension that changes or refuses each database: let "
           "it skip those in memory, and the files in the data directory";
  return {};
}

void undo_auto_extensions(sqlite3* db) {
  sqlite3_set_authorizer(db, nullptr, nullptr);
  sqlite3_trace_v2(db, 0, nullptr, nullptr);
  sqlite3_progress_handler(db, 0, nullptr, nullptr);
  sqlite3_busy_handler(db, nullptr, nullptr);
  sqlite3_commit_hook(db, nullptr, nullptr);
  sqlite3_rollback_hook(db, nullptr, nullptr);
  sqlite3_update_hook(db, nullptr, nullptr);
  sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0, nullptr);
  // SQLite lowers each to its compiled maximum, which is also its default.
  for (int limit = SQLITE_LIMIT_LENGTH; limit <= SQLITE_LIMIT_TRIGGER_DEPTH; ++limit)
    sqlite3_limit(db, limit, std::numeric_limits<int>::max());
}

} // namespace paxtor::storage
