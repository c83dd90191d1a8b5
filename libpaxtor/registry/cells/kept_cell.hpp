#pragma once

/// \file
/// A cell with what the registry knows about it, and its two encodings: in an image below level 2,
/// and as a row.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/registry/durable/cell_row.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

struct kept_cell {
  /// Without the spilled parts.
  cell content;
  std::string type;
  /// The encoded spec of its singleton. It is kept only while there is a wake time.
  blob spec;
  std::uint64_t at = 0; ///< of the last save; as event_recorder::now
  /// The sum of `part_size`.
  std::size_t part_bytes = 0;
  std::size_t receipts = 0;
  /// The shares of `part_bytes` that the value has, and the spilled parts.
  std::size_t value_bytes = 0;
  std::size_t spilled_bytes = 0;
  /// Names its spilled parts (spilled_parts.hpp). Not valid(): it has none.
  index spill;
  /// The table of singletons has its singleton, so no alarm needs to start that. No row has this.
  bool awake = false;
  /// D9: its spill is known to have an owner row, so a save need not look for it. No row has this.
  bool spill_has_owner = false;
  /// An operator has stopped its singleton. Only a message starts it again.
  bool stopped = false;

  /// The earliest time for which its singleton has set an alarm of any kind.
  [[nodiscard]] std::uint64_t first_alarm_ms() const {
    return wake_time(content.alarm_ms, content.extension ? content.extension->wake_ms : 0);
  }
  [[nodiscard]] std::uint64_t wake_ms() const {
    return wake_time(first_alarm_ms(), content.tidy_ms);
  }
  [[nodiscard]] cell_format format() const {
    return {content.schema, content.extension.has_value()};
  }
  [[nodiscard]] std::size_t max_bytes() const {
    return content.extension ? max_extended_bytes : max_cell_bytes;
  }
  [[nodiscard]] bool near_limit() const { return is_near_limit(value_bytes, part_bytes); }
  [[nodiscard]] bool stuck() const {
    return content.extension && !content.extension->stuck.empty();
  }
  [[nodiscard]] row_labels labels() const {
    return {type, content.extension ? content.extension->tag : "", near_limit() || stuck()};
  }
  /// These add a part to the sums, and take it from them. They leave out `spilled_bytes`.
  void count_part(std::string_view name, std::size_t bytes);
  void uncount_part(std::string_view name, std::size_t bytes);
  /// The alarm, and the expiry of the receipts. 0: there is none, or the singleton is stopped.
  [[nodiscard]] std::uint64_t active_alarm_ms() const { return stopped ? 0 : first_alarm_ms(); }
  [[nodiscard]] std::uint64_t active_expiry_ms() const { return stopped ? 0 : content.tidy_ms; }
};

/// What a cell counts towards the quota.
[[nodiscard]] std::size_t quota_size(const term& key, const kept_cell& kept);

/// Whether its type, schema, times and spec fit its kind and each other.
[[nodiscard]] bool is_well_formed(state_kind kind, const kept_cell& kept);
/// I69 for one cell. `with_parts`: its sums are compared with its parts.
[[nodiscard]] bool is_sound(state_kind kind, const kept_cell& kept, bool with_parts);

/// The encoding in image 9.
void save_cell(image_writer& out, const kept_cell& kept);
[[nodiscard]] kept_cell load_cell(image_reader& in);

[[nodiscard]] std::string row_key(state_kind kind, std::string_view key);
/// Both REQUIRE a result of `row_key`.
[[nodiscard]] state_kind kind_of_row(std::string_view key);
[[nodiscard]] term key_of_row(std::string_view key);

/// The `cell_row::head`. Archives store it too, so every later release must read it.
[[nodiscard]] blob head_of(const kept_cell& kept);
/// `kept` is null for a cell that was erased.
[[nodiscard]] cell_row row_of(state_kind kind, const term& key, index stamp, const kept_cell* kept);
/// None if the row is erased or malformed. Without `with_parts`, its parts are not read.
[[nodiscard]] std::optional<kept_cell> cell_of_row(const cell_row& row, bool with_parts);
/// An erased or malformed row has none.
[[nodiscard]] row_labels labels_of(const cell_row& row);
/// Whether `row_of` could have made this. Rows from a peer or a file must pass.
[[nodiscard]] bool is_valid_row(const cell_row& row);

} // namespace paxtor::registry
