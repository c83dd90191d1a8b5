#pragma once

/// \file
/// The part of `paxtor store inspect` that reads state.db.

#include <cstdint>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::tools {

struct state_inspection {
  /// 0: there is no file. A voter makes it at its first snapshot of feature level 2.
  std::uint64_t file_bytes = 0;
  std::uint64_t wal_bytes = 0;
  registry::store_marks marks;
  registry::row_tally rows;
  registry::row_tally staged_rows;
  /// One line each. The check of the rows ends at the first damaged one.
  std::vector<std::string> damages;
};

/// Reads all pages and rows, checks that they fit the snapshot in voter.db, and changes nothing.
/// REQUIRES: no node uses the directory.
[[nodiscard]] state_inspection inspect_state(const std::string& directory, voter_id owner);

/// Tells the user if the node has set a voter aside, whose files may have what this store lacks.
void mention_damaged_voters(const std::string& directory);

} // namespace paxtor::tools
