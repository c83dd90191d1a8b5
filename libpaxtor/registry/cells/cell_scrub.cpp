#include "libpaxtor/registry/cells/cell_scrub.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::registry {

void cell_scrub::step(const cell_storage& cells) {
  const std::uint64_t pages = std::max<std::size_t>(cells.limits.batch_rows / 4, 1);
  if (next_key_.empty() && !canary("PAGES_NOT_SCRUBBED")
      && cells.store->check_pages(next_page_, pages)) {
    next_page_ += pages;
    return;
  }
  // Rows with neighbouring keys lie all over the file, so each one may cost a read of the disk.
  const scan_limit limit{std::max<std::size_t>(cells.limits.batch_rows / 8, 1),
                         cells.limits.batch_bytes};
  const auto rows = cells.store->scan_keys(cell_area::main, next_key_, limit);
  for (const auto& row : rows) {
    if (row.erased())
      continue;
    ++seen_.cells;
    seen_.checksum += checksum_term(row.key, row.stamp);
  }
  if (limit.reached_by(rows)) {
    next_key_ = rows.back().key + '\0';
    return;
  }
  const auto seen = std::exchange(*this, {}).seen_;
  const auto expected = cells.store->tally(cell_area::main);
  if ((seen.cells != expected.cells || seen.checksum != expected.checksum)
      && !canary("LOST_ROWS_UNNOTICED"))
    throw cell_damage{"saved state is missing or out of date on this voter's disk: it has "
                      + std::to_string(seen.cells) + " keys, and should have "
                      + std::to_string(expected.cells)};
}

std::size_t cell_scrub::passed_among(std::span<const cell_row> rows) const {
  const auto first_ahead = std::ranges::lower_bound(rows, next_key_, {}, &cell_row::key);
  return static_cast<std::size_t>(first_ahead - rows.begin());
}

void cell_scrub::on_written(const row_tally& before, const row_tally& after) {
  seen_.cells += after.cells - before.cells;
  seen_.checksum += after.checksum - before.checksum;
}

} // namespace paxtor::registry
