#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "actors/config/data_dir.hpp"
#include "libpaxtor/storage/seeded_store.hpp"
#include "libpaxtor/storage/sqlite_cell_store.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

/// The data directory of a restore. It is made when it is first needed, so a wrong file leaves
/// none. Its cell store is removed again unless the restore succeeds.
class restore_target {
public:
  explicit restore_target(std::string path) : path_(std::move(path)) {}
  restore_target(const restore_target&) = delete;
  restore_target& operator=(const restore_target&) = delete;

  ~restore_target() {
    std::error_code ignored;
    if (lock_ && !done_)
      for (const char* suffix : {"", "-wal", "-shm"})
        std::filesystem::remove(path_ + "/" + storage::sqlite_cell_store::file_name + suffix,
                                ignored);
  }

  /// Throws a `failure`.
  void lock() {
    if (lock_)
      return;
    auto opened = actors::data_dir::open(path_, "paxtor snapshot restore");
    if (!opened)
      throw failure{opened.error()};
    if (const auto checked = storage::check_no_store(path_); !checked.ok())
      throw failure{checked.why, exit_unavailable};
    lock_ = std::move(*opened);
  }
  void keep() { done_ = true; }

private:
  std::string path_;
  std::unique_ptr<actors::data_dir> lock_;
  bool done_ = false;
};

} // namespace paxtor::tools
