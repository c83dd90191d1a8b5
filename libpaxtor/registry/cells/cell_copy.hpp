#pragma once

/// \file
/// D4: both ends of a copy of a store's rows, to a voter that catches up or into a backup. The
/// sender keeps nothing for it, and goes on merging. A blank receiver first takes all rows by key.
/// Then it takes the rows that have changed since, by stamp, until they fit a snapshot.
/// Stamps are the same on all voters, so any of them can continue a copy.

#include <cstddef>

#include "libpaxtor/registry/cells/cell_section.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::registry {

/// The sender's end. It may run beside a merge. Throws cell_store_error.
[[nodiscard]] cell_page serve_cells(const cell_store& store, const cell_request& request,
                                    const cell_limits& limits);

/// Whether `serve_cells` could have made this page. One from a peer or a file must pass.
[[nodiscard]] bool is_valid_page(const cell_page& page);

/// The progress after this page. REQUIRES: it is valid, and answers the cursor of `before`.
[[nodiscard]] copy_progress advance_copy(copy_progress before, const cell_page& page);

/// Whether the copied rows are right for every cell that the image lacks.
[[nodiscard]] bool copy_covers(const copy_progress& copy, const cell_section& image);

/// The staged copy of a store if it is still of use, or else the start of a new one.
[[nodiscard]] copy_progress copy_of(const store_marks& marks);

/// The receiver's end: stages the rows, and does not sync. It ignores a page that does not continue
/// `copy_of` the store. REQUIRES: the page is valid. Throws cell_store_error.
void stage_page(cell_store& store, const cell_page& page);

} // namespace paxtor::registry
