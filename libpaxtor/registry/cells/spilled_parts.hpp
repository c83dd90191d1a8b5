#pragma once

/// \file
/// D8: most parts of a large cell are *spilled*: each has a row of its own in the store. So a
/// change of one part costs the same however large its cell is.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/registry/cells/cell_section.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::registry {

/// `spill` is the log entry that spilled the first part of the cell. A cell that is erased and made
/// again has another one, so the old rows can be removed at leisure.
[[nodiscard]] std::string part_row_key(index spill, std::string_view name);
[[nodiscard]] bool is_part_row(std::string_view key);
/// These two REQUIRE a valid part row. The size is known without `row.parts`, and is 0 if erased.
[[nodiscard]] std::string_view name_of_part(const cell_row& row);
[[nodiscard]] std::size_t size_of_part(const cell_row& row);
/// All part rows that are not erased have these, so a scan skips the erased ones at no cost.
[[nodiscard]] row_labels part_row_labels();
[[nodiscard]] bool is_valid_part_row(const cell_row& row);

/// D9: a part row does not tell whose it is. So each spill has one more, its *owner row*, whose
/// bytes are the canonical key of the singleton. That row sorts before all parts of all spills.
[[nodiscard]] std::string owner_row_key(index spill);
/// These two REQUIRE a valid part row.
[[nodiscard]] bool is_owner_row(std::string_view key);
[[nodiscard]] index spill_of_row(std::string_view key);

/// Keeps the part rows that changed after the last merge. They hide the store's rows, as unmerged
/// cells do (D1). It caches no others, because a running singleton has its own copy.
///
/// Each `store` is null while no row is stored.
class spilled_parts {
public:
  /// Returns whether to go on.
  using visitor = std::function<bool(const cell_row& row)>;

  /// Without `with_parts`, it may lack its `parts`. An erased row if there is none.
  [[nodiscard]] cell_row find(const cell_store* store, const std::string& key,
                              bool with_parts = false) const;
  [[nodiscard]] bool is_unmerged(const std::string& key) const { return unmerged_.contains(key); }
  /// Visits the rows from the key `from` on that begin with `prefix`, but no erased ones.
  void scan(const cell_store* store, const cell_limits& limits, std::string_view prefix,
            std::string from, bool with_parts, const visitor& visit) const;
  void for_each_unmerged(const std::function<void(const cell_row&)>& visit) const;
  /// The unmerged rows whose keys begin so, erased ones too.
  [[nodiscard]] std::vector<const cell_row*> unmerged_with(const std::string& prefix) const;
  /// The unmerged rows, in the order of their stamps.
  [[nodiscard]] const std::list<const cell_row*>& by_stamp() const { return by_stamp_; }

  /// Replaces `before`, which is from `find` or `scan`. Empty `bytes` erase it. Without `merges`,
  /// that leaves nothing.
  void replace(const cell_row& before, index stamp, const blob& bytes, bool merges,
               cell_totals& totals);
  /// Adds a row of an image. `on_loaded` must follow the last one.
  void load(const cell_row& row);
  void on_loaded();
  void on_merged(index upto);

  /// Their memory, and the former size of the erased ones.
  [[nodiscard]] std::size_t unmerged_bytes() const { return bytes_; }

private:
  struct entry {
    cell_row row;
    std::size_t bytes = 0;
    std::list<const cell_row*>::iterator place{};
  };

  void keep(cell_row row, std::size_t counted_bytes);

  std::map<std::string, entry, std::less<>> unmerged_;
  std::list<const cell_row*> by_stamp_;
  std::size_t bytes_ = 0;
};

} // namespace paxtor::registry
