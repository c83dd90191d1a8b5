#pragma once

/// \file
/// The cells in an image of level 2 (D1). They stand at its front, so that a merge reads them
/// without loading a registry.

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/registry/durable/cell_row.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

/// Sums over all cells, wherever they are kept.
struct cell_totals {
  /// How many cells there are of each type and schema. Those of locks have neither.
  using format_counts = std::map<std::pair<std::string, std::uint64_t>, std::uint64_t>;

  std::uint64_t cells = 0;
  /// What counts towards the quota.
  std::uint64_t bytes = 0;
  std::uint64_t alarms = 0;
  /// As in `row_tally`.
  std::uint64_t checksum = 0;
  format_counts formats{};
  /// D8: with those of erased cells that are not removed yet.
  std::uint64_t part_rows = 0;
  /// As in `kept_cell`.
  std::uint64_t near_limit = 0;
  std::uint64_t stuck = 0;

  [[nodiscard]] std::uint64_t rows() const { return cells + part_rows; }
  bool operator==(const cell_totals&) const = default;
};

struct cell_section {
  /// The image's last entry.
  index last;
  /// The image has only the cells that changed after this entry, and needs a store for the others.
  /// Not valid(): it has all cells.
  index stored_upto;
  cell_totals totals;
  /// In the order of their keys.
  std::vector<cell_row> rows;
};

/// Writes the section: `save_section_front`, `save_section_row` for each row in the order of the
/// keys, and `save_section_end`.
void save_section_front(image_writer& out, index stored_upto, const cell_totals& totals);
void save_section_row(image_writer& out, const cell_row& row);
void save_section_end(image_writer& out);

/// Does not look into the rows. If the bytes are malformed, `in` fails.
[[nodiscard]] cell_section load_section(image_reader& in, index last, bool with_rows);

} // namespace paxtor::registry
