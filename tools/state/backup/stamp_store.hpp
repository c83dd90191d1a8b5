#pragma once

/// \file
/// A cell store that keeps only the keys and stamps of its rows, in a temporary database. That is
/// all that a merge needs to check itself (D2), so a backup can be checked without unpacking it.

#include <memory>

#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::tools {

/// The store serves `stage_page` and `merge_cells` for a copy of all rows, on one thread. Reading a
/// row throws cell_store_error. Its functions throw a `failure` if the disk refuses.
[[nodiscard]] std::shared_ptr<registry::cell_store> make_stamp_store();

} // namespace paxtor::tools
