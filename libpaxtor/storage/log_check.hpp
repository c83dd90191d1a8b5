#pragma once

/// \file
/// SQLite's log of a killed voter, read by itself: SQLite takes it up to the first frame that does
/// not match its checksum, and drops what was committed behind it without a word.

#include <cstdint>
#include <optional>
#include <string>

#include "libpaxtor/storage/sync_mark.hpp"

namespace paxtor::storage {

enum class log_state : std::uint8_t {
  /// It ends with a whole commit.
  whole,
  /// It ends with a part of a commit, which SQLite drops. A crash leaves it so, and nothing shows
  /// that this commit was ever synced.
  torn,
  /// There is none, it is empty, or nothing can be read of it.
  missing,
  /// A commit that was synced is lost. Only the sync mark tells the last one from a torn one.
  damaged
};

/// Reads the whole file. REQUIRES: the log began anew after the last crash, and each commit is
/// synced before the next one is written. Throws db_error if a read fails.
[[nodiscard]] log_state check_log(const std::string& file,
                                  const std::optional<sync_mark>& mark = std::nullopt);

/// True if the log `file` has lost nothing, and `database` has the newest version of every page
/// that the log has committed. The database then needs the log no more. REQUIRES: as for check_log.
[[nodiscard]] bool is_checkpointed(const std::string& file, const std::string& database);

} // namespace paxtor::storage
