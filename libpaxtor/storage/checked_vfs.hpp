#pragma once

/// \file
/// D6: a shim between SQLite and the file system, which checks each page before SQLite sees it.
///
/// A writable database is locked against all other processes, and its WAL's index is in memory, so
/// that no unchecked file decides which page is read. A read-only one takes no locks.

#include <cstdint>
#include <memory>

#include "libpaxtor/storage/page_sums.hpp"

struct sqlite3;

namespace paxtor::storage {

/// The name of the shim, for sqlite3_open_v2. The first call registers it.
[[nodiscard]] const char* checked_vfs();

/// From now on the pages of `db` and of its WAL are checked against `sums`. Until now, the shim has
/// ignored all pragmas, and refused statements that use the file: they come from the program's auto
/// extensions, which SQLite runs on each new connection. REQUIRES: it was opened with the shim.
void attach_sums(sqlite3* db, std::shared_ptr<page_sums> sums);

/// Reads these pages of the database file, whether the WAL hides them or not. Returns whether the
/// file has more. Throws db_error.
bool read_pages(sqlite3* db, std::uint64_t first, std::uint64_t count);

/// Throws the db_error that the shim has met in this thread since the last call, if any. Call it
/// after each call of SQLite: that reports a failed read as corruption, and at times not at all.
void throw_vfs_error();
/// The same without throwing.
void discard_vfs_error();

} // namespace paxtor::storage
