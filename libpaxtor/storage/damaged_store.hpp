#pragma once

/// \file
/// L5: a voter whose `voter.db` is damaged may have forgotten a promise, so it must never vote
/// again. Its node moves the voter's files into a folder, and comes back as a new voter.

#include <string>
#include <utility>

namespace paxtor::storage {

/// The files of a damaged voter in one data directory. REQUIRES: the caller holds the directory's
/// lock, and no store is open in it, except for `exists` and `remove`.
class damaged_store {
public:
  explicit damaged_store(std::string directory) : directory_(std::move(directory)) {}

  /// It is a data directory itself, which `paxtor store` can read.
  [[nodiscard]] std::string folder() const { return directory_ + "/damaged-voter"; }
  [[nodiscard]] bool exists() const;

  /// Moves the voter's files into the folder, durably. If that exists, it keeps the earlier voter's
  /// files, which have more. Throws db_error.
  void set_aside() const;
  /// Ends a `set_aside` that a crash has interrupted. Call it before a store is opened. Throws
  /// db_error.
  void resume() const;
  /// Call it when the cluster has shown that it can do without these files.
  void remove() const;

private:
  [[nodiscard]] std::string draft() const { return folder() + ".new"; }

  std::string directory_;
};

} // namespace paxtor::storage
