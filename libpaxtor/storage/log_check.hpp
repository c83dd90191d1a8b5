#pragma once

/// \file
/// SQLite's log of a killed voter, read by itself: SQLite takes it up to the first frame that does
/// not match its checksum, and drops what was committed behind it without a word.

#include <cstdint>
#include <string>

namespace paxtor::storage {

enum class log_state : std::uint8_t {
  /// As a crash may leave it: at most the commit that was under way is torn.
  whole,
  /// There is none, it is empty, or nothing can be read of it.
  missing,
  /// Commits that were synced lie behind a damaged spot. The last two cannot be told from a torn
  /// one.
  damaged
};

/// Reads the whole file. REQUIRES: the log began anew after the last crash, and each commit is
/// synced before the next one is written.
[[nodiscard]] log_state check_log(const std::string& file);

/// True if the log `file` is whole and `database` has the newest version of every page that the log
/// has committed. The database then needs the log no more. REQUIRES: as for check_log.
[[nodiscard]] bool is_checkpointed(const std::string& file, const std::string& database);

} // namespace paxtor::storage
