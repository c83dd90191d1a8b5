#pragma once

/// \file
/// A cell as a voter stores it, and the pages in which rows travel to a voter that catches up or
/// to a backup (D4).

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/ids.hpp"

namespace paxtor::registry {

struct cell_row {
  /// One letter for the kind, and the canonical text of the key; or a `part_row_key`. Rows are
  /// ordered by its bytes.
  std::string key;
  /// The log entry that last changed or erased the cell. It is the same on all voters.
  index stamp;
  /// When its alarm rings, and when its receipts expire. 0: never, or the singleton is stopped.
  std::uint64_t alarm_ms = 0;
  std::uint64_t expiry_ms = 0;
  /// All but the parts. Empty: the cell was erased, and the row only tells that to other voters.
  blob head{};
  blob parts{};

  [[nodiscard]] bool erased() const { return head.empty(); }
  [[nodiscard]] std::size_t size() const { return key.size() + head.size() + parts.size(); }
  bool operator==(const cell_row&) const = default;
  void fields(auto& archive) { archive(key, stamp, alarm_ms, expiry_ms, head, parts); }
};

/// A store has an index for each of these, so that a list costs what it returns. They follow from
/// a row's head (`labels_of`). In a filter, a member with its default matches every row.
struct row_labels {
  std::string type{};
  std::string tag{};
  /// The cell is near its limit, or has a stuck message.
  bool warning = false;

  [[nodiscard]] bool empty() const { return type.empty() && tag.empty() && !warning; }
  [[nodiscard]] bool matches(const row_labels& filter) const {
    return (filter.type.empty() || type == filter.type) && (filter.tag.empty() || tag == filter.tag)
           && (warning || !filter.warning);
  }
  /// The filter of the one index that a store uses for this filter.
  [[nodiscard]] row_labels narrowest() const {
    if (warning)
      return {.warning = true};
    return tag.empty() ? row_labels{.type = type} : row_labels{.tag = tag};
  }
  bool operator==(const row_labels&) const = default;
  void fields(auto& archive) { archive(type, tag, warning); }
};

/// A place among rows that are ordered by a stamp or a time, and then by their key.
struct row_position {
  std::uint64_t number = 0;
  std::string key{};

  // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 16 misreads the generated code.
  auto operator<=>(const row_position&) const = default;
  void fields(auto& archive) { archive(number, key); }
};

/// Says which rows a copy needs next.
struct copy_cursor {
  /// Set: all rows from this key on. Unset: the rows from `next_change` on, by their stamps.
  std::optional<std::string> next_key{};
  row_position next_change{};

  bool operator==(const copy_cursor&) const = default;
  void fields(auto& archive) { archive(next_key, next_change); }
};

struct cell_request {
  copy_cursor cursor{};
  /// The sender gives no last page before it has stored a snapshot that covers this entry.
  index not_before{};
  /// The preferred size of the page. A single row may be larger. 0 asks for no rows (F8).
  std::uint64_t max_bytes = 0;

  bool operator==(const cell_request&) const = default;
  void fields(auto& archive) { archive(cursor, not_before, max_bytes); }
};

enum class page_kind : std::uint8_t {
  /// It has no rows. Ask again in a moment.
  not_now,
  /// More rows follow these.
  more,
  /// These are the last rows in the cursor's order, for now.
  last,
  /// The sender has forgotten which cells were erased since the cursor. Copy all rows instead.
  too_old,
};

struct cell_page {
  cell_request asked{};
  page_kind kind = page_kind::not_now;
  std::vector<cell_row> rows{};
  /// The sender's `store_marks`.
  index merged{};
  index reach{};
  /// How many cells the sender has stored. It is only for showing progress.
  std::uint64_t total_rows = 0;

  bool operator==(const cell_page&) const = default;
  void fields(auto& archive) { archive(asked, kind, rows, merged, reach, total_rows); }
};

/// What a row that is not erased adds to the checksum of all cells. Images store such sums, so
/// this function must never change.
[[nodiscard]] inline std::uint64_t checksum_term(std::string_view key, index stamp) {
  std::uint64_t hash = 0xcbf29ce484222325ULL;
  for (const char byte : key)
    hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3ULL;
  hash ^= stamp.value * 0x9e3779b97f4a7c15ULL;
  hash = (hash ^ (hash >> 30U)) * 0xbf58476d1ce4e5b9ULL;
  hash = (hash ^ (hash >> 27U)) * 0x94d049bb133111ebULL;
  return hash ^ (hash >> 31U);
}

} // namespace paxtor::registry
