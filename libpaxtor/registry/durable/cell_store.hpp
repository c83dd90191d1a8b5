#pragma once

/// \file
/// Where a voter keeps the cells that are not in its memory. The store only keeps rows in order.
/// The rules that make them a state of the registry are in cells/cell_merge.hpp (D2) and
/// cells/cell_copy.hpp (D4).

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/registry/durable/cell_row.hpp"

namespace paxtor::registry {

/// The disk has refused, or the stored cells cannot be used. The text is one line that says what to
/// do. The voter must stop.
class cell_store_error : public std::runtime_error {
public:
  using std::runtime_error::runtime_error;
};

/// D6: the stored cells are damaged, or are not what the log has made. D7 repairs that.
class cell_damage : public cell_store_error {
public:
  explicit cell_damage(const std::string& finding)
      : cell_store_error(finding + "; see \"Damaged state\" in docs/operate/recovery.md") {}
};

/// How far a copy of another voter's rows has come (D4).
struct copy_progress {
  /// True: the copy replaces all rows. False: it has only the changes after `base`.
  bool whole = true;
  /// The copy has, or will have, every change after this entry.
  index base{};
  copy_cursor cursor{std::string{}, {}};
  /// The highest `store_marks::reach` of its senders.
  index reach{};
  /// Only for showing progress.
  std::uint64_t rows = 0;

  bool operator==(const copy_progress&) const = default;
  void fields(auto& archive) { archive(whole, base, cursor, reach, rows); }
};

/// What the rows of a store stand for. It changes in the same transaction as they do.
struct store_marks {
  /// A cell that no entry after `merged` and up to `reach` has changed is stored as it was at
  /// `merged`. The rows of all other cells mean nothing. Not valid(): no row means anything.
  index merged{};
  index reach{};
  /// Each cell that an entry after this one has erased still has a row.
  index horizon{};
  /// Describes the staged rows.
  std::optional<copy_progress> copy{};
  /// D7: this store replaces a damaged one, and has merged no snapshot yet.
  bool repairing = false;

  bool operator==(const store_marks&) const = default;
  void fields(auto& archive) { archive(merged, reach, horizon, copy, unless_default{repairing}); }
};

/// The store keeps these sums over an area's rows up to date.
struct row_tally {
  std::uint64_t cells = 0;
  std::uint64_t erased = 0;
  /// The sum of `checksum_term` over the rows that are not erased, modulo 2^64.
  std::uint64_t checksum = 0;

  bool operator==(const row_tally&) const = default;
  void fields(auto& archive) { archive(cells, erased, checksum); }
};

/// A copy is staged beside the main rows, so that the voter's old snapshot stays usable until it
/// has a new one.
enum class cell_area : std::uint8_t { main, staged };

enum class cell_timer : std::uint8_t { alarm, expiry };

/// A scan ends with the row that reaches either limit, so it returns one row at least if there is
/// one. Fewer rows and bytes than both limits mean that there are no more.
struct scan_limit {
  std::size_t rows = 0;
  /// The sum of `cell_row::size` of what is returned.
  std::size_t bytes = 0;
  /// False: the rows come without their parts.
  bool with_parts = true;
  /// `scan_keys` returns only the rows that match its `narrowest()`.
  row_labels filter{};

  [[nodiscard]] bool reached_by(std::span<const cell_row> found) const {
    std::size_t sum = 0;
    for (const auto& row : found)
      sum += row.size();
    return found.size() >= rows || sum >= bytes;
  }
};

/// One thread writes. Any threads read meanwhile, and never wait for it. A read sees each write
/// whole or not at all. A crash loses only writes after the last `sync`, and only the latest of
/// them. Every function throws cell_store_error.
class cell_store {
public:
  cell_store() = default;
  cell_store(const cell_store&) = delete;
  cell_store& operator=(const cell_store&) = delete;
  virtual ~cell_store() = default;

  [[nodiscard]] virtual store_marks marks() const = 0;
  [[nodiscard]] virtual row_tally tally(cell_area area) const = 0;

  /// The main row of this key. It may be an erased one.
  [[nodiscard]] virtual std::optional<cell_row> find(std::string_view key) const = 0;
  /// The rows from the key `from` on, erased ones too, in the order of their keys.
  [[nodiscard]] virtual std::vector<cell_row> scan_keys(cell_area area, std::string_view from,
                                                        const scan_limit& limit) const = 0;
  /// The main rows from `from` on whose stamp is not above `upto`, by stamp and then by key.
  [[nodiscard]] virtual std::vector<cell_row> scan_changes(const row_position& from, index upto,
                                                           const scan_limit& limit) const = 0;
  /// The first `most` main rows after `after` that have this timer, by its time and then by key.
  [[nodiscard]] virtual std::vector<row_position>
  scan_timers(cell_timer timer, const row_position& after, std::size_t most) const = 0;

  /// Each row replaces the one with its key.
  virtual void write(cell_area area, std::span<const cell_row> rows, const store_marks& marks) = 0;
  /// Removes all rows of the area.
  virtual void clear(cell_area area, const store_marks& marks) = 0;
  /// The staged rows take the place of all main rows, and none is staged afterwards.
  virtual void promote_staged(const store_marks& marks) = 0;
  /// Removes the `most` erased main rows with the lowest stamps, and raises the horizon to the
  /// highest of these stamps.
  virtual void forget_erased(std::size_t most) = 0;
  /// Makes all writes durable.
  virtual void sync() = 0;
  /// Returns some of the space that erased rows have left to the file system. It takes a short
  /// time. True: there is more to return.
  virtual bool shrink() { return false; }
  /// D6: compares these pages of its file with their checksums. True: there are more. Only the
  /// writing thread may call it.
  virtual bool check_pages(std::uint64_t /*first*/, std::uint64_t /*count*/) { return false; }

  /// The free space of its file system. None: it has none. It never throws.
  [[nodiscard]] virtual std::optional<std::uint64_t> free_bytes() const { return std::nullopt; }
  /// D7: leaves a note for the next start, if the disk allows. Any thread may call it, and it never
  /// throws.
  virtual void note_damage(const std::string& /*finding*/) {}
};

/// A voter may choose these for itself. The simulator makes them tiny.
struct cell_limits {
  /// The memory for cells that the store has too.
  std::size_t cache_bytes = std::size_t{32} << 20U;
  /// A snapshot is due when the cells that the store lacks take so much memory.
  std::size_t unmerged_bytes = std::size_t{8} << 20U;
  /// The most rows and bytes in one transaction, and in one page of a copy.
  std::size_t batch_rows = 2048;
  std::size_t batch_bytes = std::size_t{512} << 10U;
  /// The store remembers so many erased cells. A voter that has missed more copies all rows.
  std::uint64_t erased_rows = 1'000'000;
  /// D5: with less free space no cell may grow, and with less than twice as much none is made.
  std::uint64_t disk_reserve_bytes = 0;
  /// D6: the time between two steps of a scrub, between two scrubs, and between two comparisons.
  std::chrono::milliseconds scrub_step{250};
  std::chrono::milliseconds scrub_pause{std::chrono::hours{1}};
  std::chrono::milliseconds compare_every{5000};
};

/// Without a store, all cells stay in memory and in the image.
struct cell_storage {
  std::shared_ptr<cell_store> store{};
  cell_limits limits{};
};

} // namespace paxtor::registry
