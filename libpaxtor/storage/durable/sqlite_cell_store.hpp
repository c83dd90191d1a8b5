#pragma once

/// \file
/// A voter's saved state on its disk. docs/internals/storage.md describes the file.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "libpaxtor/storage/store.hpp"

namespace paxtor::storage {

/// The store is empty, and makes no file, until the first write. A file that belongs to another
/// voter id counts as no file, and the first write replaces it. After a write or a sync has failed,
/// all later ones fail too (I51).
///
/// D6: each page is checked before it is used. The checksums are in a second file. If that is
/// missing or in doubt, the constructor reads the whole database first, which takes long.
///
/// REQUIRES: the caller holds the lock of the directory, and no other object writes the file.
class sqlite_cell_store final : public registry::cell_store {
public:
  static constexpr const char* file_name = "state.db";
  static constexpr std::size_t default_cache_bytes = std::size_t{32} << 20U;

  enum class access : std::uint8_t {
    write,
    /// No file is made or changed, and writes throw. It also reads what a killed voter has left.
    read,
    /// As `read`, but only rows are checked, so a damaged page costs only its damaged rows.
    salvage,
    /// D7: as `write`, but it begins with a new file that is `repairing`. The old one stays in the
    /// folder `damaged` until the repair is complete.
    replace,
  };

  /// `cache_bytes` is the size of all of SQLite's page caches together. Throws cell_store_error if
  /// the file is damaged, or has a newer format.
  sqlite_cell_store(const std::string& directory, voter_id owner, access how,
                    std::size_t cache_bytes = default_cache_bytes,
                    const check_progress& progress = {});
  ~sqlite_cell_store() override;

  /// From now on the file belongs to `heir` and to the constructor's `owner`, and to no other id.
  /// That is durable when it returns. It makes no file, and leaves another voter's file alone.
  void add_owner(voter_id heir);

  /// What `note_damage` has left in this directory; empty if nothing.
  [[nodiscard]] static std::string noted_damage(const std::string& directory);

  /// The check of the whole database, unless the constructor has made it. Throws cell_store_error.
  /// REQUIRES: access::read.
  void check_whole(const check_progress& progress);

  /// These two come from memory, except in the moment in which another thread commits.
  [[nodiscard]] registry::store_marks marks() const override;
  [[nodiscard]] registry::row_tally tally(registry::cell_area area) const override;

  [[nodiscard]] std::optional<registry::cell_row> find(std::string_view key) const override;
  [[nodiscard]] std::vector<registry::cell_row>
  scan_keys(registry::cell_area area, std::string_view from,
            const registry::scan_limit& limit) const override;
  [[nodiscard]] std::vector<registry::cell_row>
  scan_changes(const registry::row_position& from, index upto,
               const registry::scan_limit& limit) const override;
  [[nodiscard]] std::vector<registry::row_position> scan_timers(registry::cell_timer timer,
                                                                const registry::row_position& after,
                                                                std::size_t most) const override;

  void write(registry::cell_area area, std::span<const registry::cell_row> rows,
             const registry::store_marks& marks) override;
  void clear(registry::cell_area area, const registry::store_marks& marks) override;
  void promote_staged(const registry::store_marks& marks) override;
  void forget_erased(std::size_t most) override;
  void sync() override;
  bool shrink() override;
  bool check_pages(std::uint64_t first, std::uint64_t count) override;
  [[nodiscard]] std::optional<std::uint64_t> free_bytes() const override;
  void note_damage(const std::string& finding) override;

private:
  struct database;

  std::unique_ptr<database> db_;
};

} // namespace paxtor::storage
