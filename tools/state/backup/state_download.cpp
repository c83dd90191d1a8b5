#include "tools/state/backup/state_download.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <thread>
#include <utility>

#include "actors/client/call.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/state/backup/part_sizer.hpp"

namespace paxtor::tools {

namespace {

/// Throws a `failure`.
registry::backup_part fetch_backup_part(client& node, const registry::backup_cursor& cursor,
                                        std::chrono::milliseconds patience) {
  const auto request =
    detail::make_call(registry::query{registry::query_counts{0, cursor}}, patience);
  const auto send = [api = node.api(), request](caf::event_based_actor* self) {
    return detail::call_sender::send(api, self, request);
  };
  auto part = await<registry::backup_part>(node.system(), patience + std::chrono::seconds{1}, send);
  if (part)
    return std::move(*part);
  const auto problem = describe(part.error()) + ". Nothing was saved";
  if (code_of(part.error()) == errc::forbidden)
    throw download_forbidden{problem, status_of(part.error())};
  throw failure{problem, status_of(part.error())};
}

} // namespace

session::backup_download download_backup(client& node, std::chrono::milliseconds patience,
                                         progress_reporter& progress,
                                         const downloaded_page_handler& on_page) {
  constexpr unsigned max_restarts = 20;
  constexpr std::chrono::milliseconds restart_pause{200};
  constexpr std::chrono::minutes longest_wait{1};
  part_sizer sizer{session::max_backup_part_bytes};
  session::backup_download download;
  auto served_at = std::chrono::steady_clock::now();
  while (!download.complete()) {
    const auto cursor = download.cursor(sizer.bytes());
    if (download.waits())
      progress.step("waiting for the leader's snapshot");
    else if (cursor.next.valid())
      progress.step("downloading the log", download.slots(),
                    download.slots() + download.slots_missing());
    else if (!cursor.cells)
      progress.step("downloading the snapshot", cursor.offset, download.snapshot_bytes());

    const auto restarts = download.restarts();
    const auto asked_at = std::chrono::steady_clock::now();
    download.add(fetch_backup_part(node, cursor, patience));
    if (!download.waits())
      sizer.on_part(std::chrono::steady_clock::now() - asked_at);
    if (const auto page = download.take_page())
      on_page(*page, download.chases_writes());
    if (download.outrun())
      throw failure{"the saved state changes faster than this command can copy it, so the backup "
                    "would never end. Nothing was saved; try again closer to the voters, on a "
                    "faster disk, or when the cluster writes less",
                    exit_failure};
    if (!download.waits())
      served_at = std::chrono::steady_clock::now();
    else if (asked_at - served_at > std::max<std::chrono::milliseconds>(patience, longest_wait))
      throw failure{"the leader does not finish the snapshot that this backup needs: check its "
                    "disk. Nothing was saved",
                    exit_unavailable};

    if (download.restarts() > max_restarts)
      throw failure{"the download had to start over " + std::to_string(download.restarts())
                      + " times: the leader keeps changing, or the cluster writes faster than this "
                        "link reads. Nothing was saved; try again closer to the voters",
                    exit_failure};
    if (download.restarts() > restarts || download.waits())
      std::this_thread::sleep_for(restart_pause);
  }
  return download;
}

failure damaged_leader(const std::string& finding, const std::string& consequence) {
  return failure{"the leader's copy of the state is damaged: " + finding + ". " + consequence
                   + "; run 'paxtor members move-leader', try again, and see \"Damaged state\" in "
                     "docs/operate/recovery.md",
                 exit_failure};
}

} // namespace paxtor::tools
