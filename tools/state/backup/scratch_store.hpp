#pragma once

/// \file
/// The cell store into which a command unpacks a backup, or copies a damaged store.

#include <memory>

#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::tools {

/// Returns an empty store in the temporary directory, for one thread. Its files have no names, so
/// a process that is killed leaves nothing behind. Throws a `failure` or cell_store_error.
[[nodiscard]] std::shared_ptr<registry::cell_store> make_scratch_store();

} // namespace paxtor::tools
