#pragma once

/// \file
/// The data directory of `paxtor snapshot restore`.

#include <memory>
#include <mutex>
#include <string>

#include "actors/config/data_dir.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "libpaxtor/storage/seeded_store.hpp"
#include "tools/cli/signals.hpp"

namespace paxtor::tools {

/// The directory is made when it is first needed, so a wrong file leaves none. Unless `seed` has
/// succeeded, the cell store is removed at the end, and also before a signal ends the process.
/// REQUIRES: no other thread takes signals.
class restore_target {
public:
  restore_target(std::string path, voter_id voter);
  ~restore_target();
  restore_target(const restore_target&) = delete;
  restore_target& operator=(const restore_target&) = delete;

  /// Throws a `failure` or cell_store_error.
  [[nodiscard]] std::shared_ptr<registry::cell_store> make_cell_store();
  /// Writes the voter's store, which completes the restore. A signal waits for that. Throws a
  /// `failure`.
  void seed(const paxos::write_snapshot& snapshot, const storage::byte_progress& progress,
            cluster_id predecessor = {});

private:
  /// These two REQUIRE `mutex_`.
  void lock_directory();
  void remove_unfinished() const;

  std::string path_;
  voter_id voter_;
  /// Held while files are made, so that none appears behind `remove_unfinished`.
  std::mutex mutex_;
  std::unique_ptr<actors::data_dir> directory_;
  bool seeded_ = false;
  signals signals_;
  impatience on_signal_;
};

} // namespace paxtor::tools
