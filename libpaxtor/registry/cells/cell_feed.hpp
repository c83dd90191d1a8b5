#pragma once

/// \file
/// D9: the feed of changes. It is the copy of D4, continued into the cells that are not merged yet.
/// A reader that has nothing first gets all singletons by key. Then it gets the rows that have
/// changed since, by stamp. The reader keeps its position and the cluster keeps nothing for it, so
/// a slow reader costs no memory and delays no save. Stamps are the same on all voters, so any of
/// them can continue a feed.

#include <cstddef>

#include "libpaxtor/registry/cells/cell_cache.hpp"
#include "libpaxtor/registry/cells/recent_erasures.hpp"
#include "libpaxtor/registry/cells/recent_saves.hpp"
#include "libpaxtor/registry/durable/feed_messages.hpp"

namespace paxtor::registry {

/// The cells of a registry that has applied the entries up to `last`.
struct feed_source {
  cell_cache& cells;
  const recent_erasures& erasures;
  const recent_saves& saves;
  index last;
};

/// The page after `from`, of about `page_bytes`. It is safe for any position and filter.
/// `keeps_shortcuts` is as in `query_changes`. Throws cell_store_error.
[[nodiscard]] feed_page read_feed(const feed_source& source, const feed_filter& filter,
                                  const feed_position& from, std::size_t page_bytes,
                                  bool keeps_shortcuts);

} // namespace paxtor::registry
