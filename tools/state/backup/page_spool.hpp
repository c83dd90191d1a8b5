#pragma once

/// \file
/// Keeps the pages of a backup that a slow reader must not hold up.

#include <cstdint>

#include "libpaxtor/storage/snapshot_file.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"
#include "tools/cli/progress.hpp"

namespace paxtor::tools {

/// A temporary database. Every function throws a `failure` if the disk refuses.
class page_spool {
public:
  page_spool();

  void add(const registry::cell_page& page);
  /// Visits the pages in the order of `add`.
  void for_each(progress_reporter& progress, const storage::page_handler& visit);

private:
  storage::connection db_{storage::connection::in_memory, true};
  std::uint64_t bytes_ = 0;
};

} // namespace paxtor::tools
