#include "tools/state/backup/restore_target.hpp"

#include <filesystem>
#include <system_error>
#include <utility>

#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

restore_target::restore_target(std::string path, voter_id voter)
    : path_(std::move(path)), voter_(voter), on_signal_(signals_, [this] {
        mutex_.lock(); // For good: the process ends next.
        remove_unfinished();
      }) {}

restore_target::~restore_target() {
  const std::lock_guard guard{mutex_};
  remove_unfinished();
}

std::shared_ptr<registry::cell_store> restore_target::make_cell_store() {
  const std::lock_guard guard{mutex_};
  lock_directory();
  auto store = std::make_shared<storage::sqlite_cell_store>(
    path_, voter_, storage::sqlite_cell_store::access::write);
  // The first write makes all of its files.
  store->write(registry::cell_area::main, {}, {});
  return store;
}

void restore_target::seed(const paxos::write_snapshot& snapshot,
                          const storage::byte_progress& progress, cluster_id predecessor) {
  const std::lock_guard guard{mutex_};
  lock_directory();
  if (const auto created =
        storage::create_seeded_store(path_, voter_, snapshot, progress, predecessor);
      !created.ok())
    throw failure{created.why, exit_unavailable};
  seeded_ = true;
}

void restore_target::lock_directory() {
  if (directory_)
    return;
  auto opened = actors::data_dir::open(path_, "paxtor snapshot restore");
  if (!opened)
    throw failure{opened.error()};
  if (const auto checked = storage::check_no_store(path_); !checked.ok())
    throw failure{checked.why, exit_unavailable};
  directory_ = std::move(*opened);
}

void restore_target::remove_unfinished() const {
  if (!directory_ || seeded_)
    return;
  std::error_code ignored;
  for (const char* name :
       {"state.db", "state.db-wal", "state.db-shm", "state.db.new", "state.sums"})
    std::filesystem::remove(path_ + "/" + name, ignored);
}

} // namespace paxtor::tools
