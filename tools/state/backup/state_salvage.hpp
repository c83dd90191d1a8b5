#pragma once

/// \file
/// `paxtor state export --skip-damaged`: reads past the damage in a cell store.

#include "libpaxtor/registry/durable/cell_store.hpp"
#include "tools/cli/progress.hpp"

namespace paxtor::tools {

/// Copies the marks, and the rows that match their checksums. Warns of the others on stderr.
/// REQUIRES: `target` is empty. Throws cell_store_error if a disk refuses.
void copy_readable_rows(const registry::cell_store& source, registry::cell_store& target,
                        progress_reporter& progress);

} // namespace paxtor::tools
