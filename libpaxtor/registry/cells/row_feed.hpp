#pragma once

/// \file
/// D10: the feed of rows, for the archive. It has the positions and moments of D9, but it filters
/// and interprets nothing: it also has the states of locks, alarms and receipts.

#include <cstddef>

#include "libpaxtor/registry/cells/cell_cache.hpp"
#include "libpaxtor/registry/cells/row_journal.hpp"
#include "libpaxtor/registry/durable/row_page.hpp"

namespace paxtor::registry {

/// The page after `from`, of about `page_bytes`, when the entries up to `last` are applied. It is
/// safe for any position. Throws cell_store_error.
[[nodiscard]] feed_page read_row_feed(cell_cache& cache, row_journal& journal, index last,
                                      const feed_position& from, std::size_t page_bytes);

} // namespace paxtor::registry
