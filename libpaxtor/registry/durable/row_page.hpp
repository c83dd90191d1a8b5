#pragma once

/// \file
/// D10: the pages of the feed of rows, which has all saved state as the voters store it. They
/// travel inside the messages of D9, so that a node of any release can relay them.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/registry/durable/feed_messages.hpp"

namespace paxtor::registry {

/// As `feed_filter::key`, this asks for the feed of rows. It is no JSON, so no singleton has it.
inline constexpr std::string_view all_rows_key = "@rows";

/// The present content of a cell's row, or of a part row.
struct row_change {
  /// As in `cell_row`.
  std::string key{};
  /// The head of a cell's row, or the bytes of a part row. Empty: the row is erased.
  blob bytes{};
  /// The parts in a cell's row.
  cell_parts parts{};
  /// The reader keeps the other parts that it has. An empty one of `parts` is erased.
  bool is_partial = false;

  void fields(auto& archive) { archive(key, bytes, parts, is_partial); }
};

struct row_page {
  /// The reader applies them in this order.
  std::vector<row_change> rows{};
  /// Set in a copy: `rows` are sorted, and no other row exists from this key to before `copy_end`.
  std::optional<std::string> copy_begin{};
  std::string copy_end{};
  /// As in `cell_totals`. A reader that is current checks itself with them.
  std::uint64_t cells = 0;
  std::uint64_t bytes = 0;

  void fields(auto& archive) { archive(rows, copy_begin, copy_end, cells, bytes); }
};

/// The one change of a `feed_page` that carries these rows.
[[nodiscard]] cell_change wrap_rows(const row_page& rows);
/// None: the leader does not know the feed of rows.
[[nodiscard]] std::optional<row_page> unwrap_rows(const feed_page& page);

} // namespace paxtor::registry
