#pragma once

/// \file
/// D10: remembers which parts each recent edit has changed in a large cell's row. Such a row may
/// have a thousand receipts. If a reader got it whole after each save, a few busy singletons would
/// keep that reader from ever being current.

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/registry/cells/kept_cell.hpp"

namespace paxtor::registry {

/// Other rows are always sent whole. `kept` may lack its parts.
[[nodiscard]] inline bool has_large_row(const kept_cell& kept) {
  return kept.part_bytes - kept.spilled_bytes > 1024;
}

/// It records only while somebody reads the feed of rows from this voter. It is in no image, and no
/// rule of the registry depends on it. Owned by `cells`.
class row_journal {
public:
  /// It forgets the oldest edits to stay below this memory.
  static constexpr std::size_t max_journal_bytes = std::size_t{16} << 20U;

  struct edit {
    /// The stamp that the row had before.
    index before;
    /// None: readers must get the whole row.
    std::optional<std::vector<std::string>> changed_parts;
  };
  using edit_map = std::map<row_position, edit>;

  /// A reader asks after the entry `last`. The journal records from now on, until a whole journal
  /// of edits has passed without a reader.
  void on_read(index last);
  [[nodiscard]] bool is_recording() const { return first_.valid(); }
  /// REQUIRES: it is recording, and the row is large after the edit.
  void add(row_position position, edit change);

  /// It has all edits from this entry on that have left a row large.
  [[nodiscard]] index first() const { return first_; }
  [[nodiscard]] const edit_map& edits() const { return edits_; }

private:
  edit_map edits_;
  std::size_t bytes_ = 0;
  index first_;
  index last_read_;
};

} // namespace paxtor::registry
