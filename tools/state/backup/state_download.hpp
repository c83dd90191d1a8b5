#pragma once

/// \file
/// Drives a `session::backup_download` against the leader of the running cluster.

#include <chrono>
#include <functional>
#include <string>

#include "libpaxtor/session/voter/backup.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/progress.hpp"

namespace paxtor::tools {

/// `chases_writes` is as in `backup_download`.
using downloaded_page_handler = std::function<void(const registry::cell_page&, bool chases_writes)>;

/// Only an operator may download.
struct download_forbidden : failure {
  using failure::failure;
};

/// `patience` applies to each part. `on_page` reports its own progress. Throws a `failure`.
[[nodiscard]] session::backup_download download_backup(client& node,
                                                       std::chrono::milliseconds patience,
                                                       progress_reporter& progress,
                                                       const downloaded_page_handler& on_page);

/// The error for a download that lacks rows. `consequence` is a sentence without its full stop.
[[nodiscard]] failure damaged_leader(const std::string& finding, const std::string& consequence);

} // namespace paxtor::tools
