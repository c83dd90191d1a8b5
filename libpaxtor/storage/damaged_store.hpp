#pragma once

/// \file
/// L5: a voter whose `voter.db` is damaged may have forgotten a promise, so it must never vote
/// again. Its node moves the voter's files into a folder, and comes back as a new voter.

#include <string>
#include <utility>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::storage {

/// The files of damaged voters in one data directory. They may be the last copy of a cluster's
/// data. REQUIRES: the caller holds the directory's lock.
class damaged_store {
public:
  explicit damaged_store(std::string directory) : directory_(std::move(directory)) {}

  /// It has a data directory for each damaged voter, named 1, 2 and so on.
  [[nodiscard]] std::string folder() const { return directory_ + "/damaged-voter"; }
  /// Also true if the disk does not tell.
  [[nodiscard]] bool exists() const;

  /// Moves the voter's files into the folder, durably. REQUIRES: no store is open. Throws db_error.
  void set_aside() const;
  /// Ends a `set_aside` that a crash has interrupted. Call it before a store is opened. Throws
  /// db_error.
  void resume() const;
  /// Removes the files that say they are of this cluster, and the folder if that leaves it empty.
  /// REQUIRES: the cluster has a majority without them, and so all that it had decided.
  void remove_those_of(cluster_id cluster) const;

private:
  [[nodiscard]] std::string draft() const { return folder() + "/moving"; }

  std::string directory_;
};

} // namespace paxtor::storage
