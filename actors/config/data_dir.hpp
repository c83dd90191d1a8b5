#pragma once

/// \file
/// A node's data directory: one process at a time holds its lock, and finds there which node was
/// run with it before.
///
/// F4: the lock is free only when the process that held it has ended (the kernel drops it with the
/// last thread), so whoever has it can prove that end. It proves nothing if it may be another lock:
/// on a network file system, in a directory that was copied or restored, or after somebody removed
/// the lock file. Then the lives in it are forgotten without a word to the cluster.
///
/// I41 a life is certified only if this process holds the very lock that the life wrote down:
/// machine, inode, birth, and device, unless the machine was booted since. In a container no other
/// boot is known to be of the same machine.

#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <caf/expected.hpp>

#include "libpaxtor/base/ids.hpp"
#include "net/transport/channel.hpp"

namespace paxtor::actors {

/// Earlier lives that are kept until their end is certified. The oldest go, first of those that
/// never joined.
inline constexpr std::size_t max_lives_kept = 16;

/// One run of a node with this directory.
struct node_life {
  node_id node;
  std::string secret; ///< whose SHA-256 is the seal of its sessions
  std::string name;
  bool joined = true; ///< it may own something
};

/// Safe to use from any thread once it is open. `begin` and the destructor wait for the disk;
/// nothing else does.
class data_dir {
public:
  /// Makes the directory if needed (nobody else may look into it) and takes its lock.
  /// ERRORS: cannot_open: which process has it, or what the system says.
  [[nodiscard]] static caf::expected<std::unique_ptr<data_dir>> open(const std::string& path,
                                                                     const std::string& node_name);
  ~data_dir();
  data_dir(const data_dir&) = delete;
  data_dir& operator=(const data_dir&) = delete;

  /// Whose directory that is: the name of the node that began a life there last; empty: nobody's
  /// yet, or there is none. May be asked while a node uses it.
  [[nodiscard]] static std::string owner_of(const std::string& path);

  /// Lives that have ended, whose end nobody has certified yet.
  [[nodiscard]] std::vector<node_life> ended() const;

  /// Its lock is this machine's word: whoever has it next can prove the end of this process.
  [[nodiscard]] bool proves_ends() const;

  /// Its file system may number the inodes anew at each mount. A voter would then take its own
  /// store for a copy, and refuse it (L5).
  [[nodiscard]] bool may_renumber_inodes() const;

  /// Why lives in it were forgotten, one line; empty: none was.
  [[nodiscard]] const std::string& forgotten() const { return forgotten_; }

  /// This process's own, durable when it returns. ERRORS: cannot_open.
  [[nodiscard]] caf::error begin(node_life life);

  /// This process's life has joined. Written by a thread of its own.
  void joined();

  /// The end of that life is known to the cluster (or it left in good order). Written by a thread
  /// of its own, at the latest before the lock goes: if it never is, that life is certified once
  /// more, which does no harm.
  void forget(node_id node);

  /// The file with the revocation lists that the node has used.
  [[nodiscard]] static std::string revocations_file(const std::string& path) {
    return path + "/revoked.pem";
  }

  /// Replaces that file; an empty `pem` removes it. Written by a thread of its own.
  void save_revocations(std::string pem);

private:
  data_dir(std::string path, int lock) : path_(std::move(path)), lock_(lock) {}

  [[nodiscard]] caf::error load();
  [[nodiscard]] caf::error save();
  /// Atomically and durably.
  [[nodiscard]] caf::error replace(const std::string& file, const std::string& text) const;
  /// The mutex is held.
  void save_soon();
  void run();

  const std::string path_;
  int lock_;
  /// Which lock this is: machine, device, inode, birth.
  std::string identity_;
  /// Held while the disk works, and taken before the other.
  std::mutex disk_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::thread writer_;
  bool unsaved_ = false;
  std::optional<std::string> unsaved_revocations_;
  bool closing_ = false;
  std::vector<node_life> ended_;
  std::vector<node_life> own_;
  std::string forgotten_;
  std::string owner_;
};

/// Keeps every node out of a data directory while somebody looks into it: as long as what it
/// returns is open. Makes and changes nothing; several may look at once. No descriptor: no node has
/// ever used it, so it has no lock.
/// ERRORS: cannot_open: there is no such directory, or which process has it.
[[nodiscard]] caf::expected<net::channel> visit_data_dir(const std::string& path);

} // namespace paxtor::actors
