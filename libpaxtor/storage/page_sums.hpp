#pragma once

/// \file
/// D6: a checksum for each page of a SQLite database and of its WAL. SQLite has none, so a damaged
/// index page would hide rows without an error. The sums are kept apart from the pages. So they
/// also reveal a page that is whole but old, and earlier releases can still use the database.

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/fields.hpp"

namespace paxtor::storage {

inline constexpr std::size_t db_page_bytes = 4096;

/// Pages of the database are numbered from 0 here, and those of the WAL by their frames.
enum class page_file : std::uint8_t { database, wal };

/// Ties a database to its file of sums. The database stores it in each transaction.
struct sums_link {
  /// Counts the transactions. 0: a release that keeps no sums has written the last one.
  std::uint64_t commit = 0;
  /// The version of the file of sums at that time.
  std::uint64_t version = 0;

  bool operator==(const sums_link&) const = default;
  void fields(auto& archive) { archive(commit, version); }
};

/// All connections of one database share it, from any threads. A page that has no sum yet gets that
/// of its first read. So check the whole database once, unless `load` has succeeded.
///
/// SQLite writes the database only in a checkpoint, and keeps those pages in the WAL until it has
/// synced the database. The file of sums is synced at the same moment. So after a crash, only pages
/// that the WAL hides can have wrong sums.
class page_sums {
public:
  page_sums() = default;
  page_sums(const page_sums&) = delete;
  page_sums& operator=(const page_sums&) = delete;
  ~page_sums();

  // -- for the file system shim (checked_vfs.hpp) ------------------------------------------------

  /// False: these bytes are not the ones that this page has had.
  [[nodiscard]] bool check(page_file file, std::uint64_t page, std::string_view bytes);
  [[nodiscard]] bool knows(page_file file, std::uint64_t page) const;
  void on_written(page_file file, std::uint64_t page, std::string_view bytes);
  /// The pages from `first` up to, and not including, `end` have changed in part.
  void forget(page_file file, std::uint64_t first, std::uint64_t end);
  void on_truncated(page_file file, std::uint64_t pages);
  /// Call these before each change of the database, and after each sync. They throw db_error.
  void begin_checkpoint();
  void end_checkpoint();

  // -- for the thread that writes the database ---------------------------------------------------

  /// Takes the sums from `path`. False, and nothing is taken: the file is missing or damaged, does
  /// not fit `link`, or contradicts a page that was read. Throws db_error if it cannot be read.
  [[nodiscard]] bool load(const std::string& path, const sums_link& link);
  /// From now on each checkpoint updates `path`. Without a `load` before, that file begins anew,
  /// and is valid after the next checkpoint. `link` is the database's. Throws db_error.
  void keep_in(const std::string& path, const sums_link& link);
  /// What the next transaction must store. Call `on_committed` when it has.
  [[nodiscard]] sums_link next_link() const { return {commit_ + 1, version_}; }
  void on_committed() { ++commit_; }
  /// True: a checkpoint has not finished, so pages that the WAL hides may differ from their sums.
  [[nodiscard]] bool in_checkpoint() const { return version_ % 2 != 0; }

private:
  using sum_list = std::vector<std::uint32_t>;

  /// These two need the mutex.
  [[nodiscard]] std::uint32_t sum_at(page_file file, std::uint64_t page) const;
  void set_sum(page_file file, std::uint64_t page, std::uint32_t sum);

  void write_at(std::uint64_t offset, std::string_view bytes) const;
  void write_header_and_sync(std::uint64_t pages);

  /// Guards the next two.
  mutable std::mutex mutex_;
  std::array<sum_list, 2> sums_;
  /// The blocks of the database's sums that the file lacks.
  std::set<std::uint64_t> changed_blocks_;

  std::string path_;
  int descriptor_ = -1;
  /// The file has a header, and it says these two.
  bool valid_ = false;
  std::uint64_t stored_pages_ = 0;
  std::uint64_t stored_commit_ = 0;
  /// It rises when a checkpoint begins, and when it ends.
  std::uint64_t version_ = 0;
  std::uint64_t commit_ = 0;
};

} // namespace paxtor::storage
