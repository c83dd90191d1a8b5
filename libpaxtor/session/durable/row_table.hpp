#pragma once

/// \file
/// The rows of one durable singleton (C12): those of its maps, its named alarms, and its messages.
/// Each is a part of its cell, so a save writes only the rows that have changed.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/registry/durable/cell.hpp"

namespace paxtor::session {

/// Rows have these names, beside those with `registry::map_prefix`.
using registry::clear_mark_prefix;
using registry::inbox_prefix;
using registry::outbox_prefix;
inline constexpr std::string_view tag_row = "tag:";

[[nodiscard]] bool is_row_name(std::string_view part);

/// What a row's part holds.
struct stored_row {
  blob content{};
  /// Of a map's value. 0 for all other rows.
  std::uint64_t schema = 0;
  /// Tells whether it was written before or after a `clear`.
  std::uint64_t generation = 0;
  /// An import has written this message. It is not in `content`, which an export must keep as it
  /// is.
  bool is_imported = false;
  void fields(auto& archive) { archive(content, schema, generation, unless_default{is_imported}); }
};

/// The part of an answer also names its sender, for an erase of the receiver (C17). An instance
/// reads it as a `stored_row`, so that its other rows need no room for that field.
struct stored_answer : stored_row {
  std::string sender{};
  void fields(auto& archive) {
    archive(content, schema, generation, unless_default{is_imported}, unless_default{sender});
  }
};

/// A `clear` must be atomic, but its rows may be too many for one save. So it saves one *mark*,
/// which hides the older rows, and the following saves erase them.
class row_table {
public:
  struct row : stored_row {
    /// What it counts towards the size of the cell.
    std::size_t bytes = 0;
  };
  using row_map = std::map<std::string, row, std::less<>>;

  /// One save erases hidden rows with a `wire_size` of about `sweep_bytes`.
  explicit row_table(const registry::cell_parts& stored,
                     std::size_t sweep_bytes = std::size_t{64} << 10U);

  [[nodiscard]] const row_map& all() const { return live_; }
  [[nodiscard]] const row* find(std::string_view name) const;
  /// The number of rows in a map. REQUIRES: `prefix` is from `prefix_of_map`.
  [[nodiscard]] std::size_t count(std::string_view prefix) const;

  void put(const std::string& name, blob content, std::uint64_t schema = 0);
  void put_answer(const std::string& name, blob content, std::string sender);
  /// False: there was no such row.
  bool erase(const std::string& name);
  /// Erases all rows whose names begin so.
  void clear(std::string_view prefix);

  /// These keep or undo the changes since either was last called. The first returns their names.
  [[nodiscard]] std::vector<std::string> end_turn();
  void undo_turn();
  [[nodiscard]] std::vector<std::string> changed_in_turn() const;
  [[nodiscard]] bool is_new_in_turn(const std::string& name) const;
  /// How much those changes have added to `changed_bytes`.
  [[nodiscard]] std::size_t turn_bytes() const;

  /// What the rows count towards the size of the cell, with the hidden ones.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::size_t hidden_bytes() const { return hidden_bytes_; }
  /// The `wire_size` of the changes that no save has taken.
  [[nodiscard]] std::size_t changed_bytes() const { return changed_bytes_; }
  [[nodiscard]] bool has_hidden() const { return !hidden_.empty(); }
  [[nodiscard]] bool has_changes() const { return !changes_.empty() || has_hidden(); }
  [[nodiscard]] bool has_change(std::string_view name) const { return changes_.contains(name); }
  /// The parts that the next save writes or erases. REQUIRES: the turn has ended.
  [[nodiscard]] registry::cell_parts take_changes();

private:
  /// All that is known about one name. It is not both live and hidden.
  struct slot {
    std::optional<row> live{};
    std::size_t hidden_bytes = 0;
    std::optional<blob> change{};
  };

  [[nodiscard]] slot take_slot(const std::string& name);
  void put_slot(const std::string& name, slot next);
  /// Replaces the slot, so that `undo_turn` can bring it back.
  void change(const std::string& name, slot next);
  void write(const std::string& name, blob content, std::uint64_t schema);
  void hide_older(std::string_view prefix, std::uint64_t generation);
  [[nodiscard]] std::vector<std::string> names_with(std::string_view prefix) const;

  std::size_t sweep_bytes_;
  row_map live_;
  std::map<std::string, std::size_t, std::less<>> hidden_;
  registry::cell_parts changes_;
  std::map<std::string, slot> before_turn_;
  std::map<std::string, std::size_t, std::less<>> counts_;
  std::uint64_t generation_ = 0;
  std::size_t bytes_ = 0;
  std::size_t hidden_bytes_ = 0;
  std::size_t changed_bytes_ = 0;
  std::size_t changed_bytes_before_turn_ = 0;
};

} // namespace paxtor::session
