#pragma once

/// \file
/// SQLite's temporary tables, for data that may not fit into memory. Beyond their cache they use a
/// file without a name, so a process that is killed leaves nothing behind.

#include "libpaxtor/storage/sqlite_db.hpp"

namespace paxtor::tools {

/// Prepares `db` for `CREATE TEMP TABLE`. Throws db_error.
void begin_temporary_database(storage::connection& db, int cache_kib);

/// Throws the `failure` for a disk that refuses. `purpose` completes "a directory with room for".
[[noreturn]] void throw_temporary_disk_failure(const char* purpose);

/// Returns `body()`, and turns a db_error into that `failure`.
template <class Body>
auto on_temporary_database(const char* purpose, Body body) {
  try {
    return body();
  } catch (const storage::db_error&) {
    throw_temporary_disk_failure(purpose);
  }
}

} // namespace paxtor::tools
