#pragma once

/// \file
/// Drives a `session::backup_download` against the leader of the running cluster.

#include <chrono>

#include "libpaxtor/session/voter/backup.hpp"
#include "libpaxtor/storage/snapshot_file.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/progress.hpp"

namespace paxtor::tools {

/// `patience` applies to each part. Throws a `failure`.
[[nodiscard]] session::backup_download download_backup(client& node,
                                                       std::chrono::milliseconds patience,
                                                       progress_reporter& progress,
                                                       const storage::page_handler& on_page);

} // namespace paxtor::tools
