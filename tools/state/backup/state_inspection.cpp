#include "tools/state/backup/state_inspection.hpp"

#include <filesystem>
#include <functional>
#include <memory>
#include <system_error>
#include <utility>

#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/storage/damaged_store.hpp"
#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/progress.hpp"

namespace paxtor::tools {

namespace {

std::uint64_t file_size_or_zero(const std::string& file) {
  std::error_code missing;
  const auto bytes = std::filesystem::file_size(file, missing);
  return missing ? 0 : bytes;
}

/// Empty if they match, and if voter.db is too damaged to tell.
std::string mismatch_with_snapshot(const std::string& directory,
                                   const registry::cell_storage& cells) {
  storage::sqlite_store store{directory, {}, storage::sqlite_store::access::salvage};
  const auto stored = store.load();
  return stored.outcome.ok() ? session::check_cell_store(stored.state, cells) : std::string{};
}

} // namespace

state_inspection inspect_state(const std::string& directory, voter_id owner) {
  using storage::sqlite_cell_store;
  const auto file = directory + "/" + sqlite_cell_store::file_name;
  state_inspection found;
  found.file_bytes = file_size_or_zero(file);
  found.wal_bytes = file_size_or_zero(file + "-wal");
  if (const auto note = sqlite_cell_store::noted_damage(directory); !note.empty())
    found.damages.push_back("the voter stopped with this finding: " + note);
  progress_reporter progress;
  progress.step("checking the saved state");
  try {
    // A file that fails its checks can still say what it should have.
    const registry::cell_storage cells{
      std::make_shared<sqlite_cell_store>(directory, owner, sqlite_cell_store::access::salvage)};
    found.marks = cells.store->marks();
    found.rows = cells.store->tally(registry::cell_area::main);
    found.staged_rows = cells.store->tally(registry::cell_area::staged);
    if (auto why = mismatch_with_snapshot(directory, cells); !why.empty())
      found.damages.push_back(
        found.marks.repairing ? "the repair of the saved state has not finished" : std::move(why));
    const storage::check_progress report = std::bind_front(&progress_reporter::step, &progress);
    sqlite_cell_store{directory, owner, sqlite_cell_store::access::read,
                      sqlite_cell_store::default_cache_bytes, report}
      .check_whole(report);
  } catch (const registry::cell_store_error& error) {
    found.damages.emplace_back(error.what());
  }
  return found;
}

void mention_damaged_voters(const std::string& directory) {
  std::error_code none;
  for (const auto& voter :
       std::filesystem::directory_iterator{storage::damaged_store{directory}.folder(), none})
    mention(
      "this node has set a damaged voter aside; if that has the data which you need, run this "
      "command on "
      + voter.path().string());
}

} // namespace paxtor::tools
