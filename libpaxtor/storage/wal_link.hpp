#pragma once

/// \file
/// A second name for the write-ahead log of an open store.
///
/// A store that was not closed must still have its WAL, because the WAL may hold a promise. Other
/// SQLite clients, such as the sqlite3 shell, copy the WAL into the database and delete it when
/// they exit, even after a mere query. That loses nothing, but it looks like a lost WAL. The hard
/// link survives it, and proves whether the database has everything that the WAL held.

#include <cstdint>
#include <string>

namespace paxtor::storage {

/// The path of the link, `voter.wal-HEX`. `run` is the number of the store's side note, which is
/// new at each start, so a link from an earlier run is never taken for this run's.
[[nodiscard]] std::string wal_link_path(const std::string& database, std::uint64_t run);

/// Links the WAL of `database`, and removes the links of other runs. It ignores errors, such as a
/// file system without hard links: a store that then loses its WAL is refused.
void link_wal(const std::string& database, std::uint64_t run);

/// Removes all links.
void unlink_wal(const std::string& database);

} // namespace paxtor::storage
