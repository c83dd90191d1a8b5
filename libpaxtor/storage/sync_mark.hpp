#pragma once

/// \file
/// The file `voter.synced`, which says how far the write-ahead log was synced.
///
/// SQLite drops a last commit that does not match its checksum, because a crash may have torn it.
/// But if the commit was synced and damaged later, the voter has told others of it, and must not
/// vote without it. The mark tells the two apart. It is written after each sync and never synced
/// itself, so it survives a killed process. After a loss of power it may be behind, but it is never
/// ahead.

#include <cstdint>
#include <optional>
#include <string>

namespace paxtor::storage {

struct sync_mark {
  /// The 8 bytes by which SQLite tells one use of the log file from the next.
  std::string salts;
  /// The frames up to the end of the last commit that was synced.
  std::uint32_t frames = 0;
};

/// Returns nullopt if there is no mark beside `database`, or it is damaged.
[[nodiscard]] std::optional<sync_mark> read_sync_mark(const std::string& database);

void remove_sync_mark(const std::string& database);

/// Keeps the mark of one open database. It ignores errors: the mark is then behind.
class sync_mark_writer {
public:
  /// REQUIRES: the log of `database` exists.
  explicit sync_mark_writer(const std::string& database);
  ~sync_mark_writer();
  sync_mark_writer(const sync_mark_writer&) = delete;
  sync_mark_writer(sync_mark_writer&&) = delete;
  sync_mark_writer& operator=(const sync_mark_writer&) = delete;
  sync_mark_writer& operator=(sync_mark_writer&&) = delete;

  /// Call it after a commit is synced, and before anybody is told of it.
  void synced(std::uint32_t frames) const;

private:
  int log_;
  int mark_;
};

} // namespace paxtor::storage
