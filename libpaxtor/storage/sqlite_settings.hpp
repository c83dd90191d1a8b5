#pragma once

/// \file
/// A voter shares the SQLite library with the program that it runs in, and so shares what that
/// program has set for the whole process.

#include <cstdint>
#include <optional>
#include <string>

struct sqlite3;

namespace paxtor::storage {

/// Names a setting under which no voter can run, and says what to do. Empty if there is none.
/// `cache_bytes` is the cache of its saved state, or none if it has no data directory.
[[nodiscard]] std::string unusable_sqlite_setting(std::optional<std::uint64_t> cache_bytes);

/// Takes the callbacks and limits off a new connection that the program's auto extensions may have
/// set. They are meant for the program's databases, and could refuse or log our statements.
void undo_auto_extensions(sqlite3* db);

} // namespace paxtor::storage
