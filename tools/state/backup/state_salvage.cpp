#include "tools/state/backup/state_salvage.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/registry/cells/spilled_parts.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

/// Nothing: one of these rows is damaged.
std::optional<std::vector<registry::cell_row>> try_scan(const registry::cell_store& store,
                                                        const registry::row_position& from,
                                                        const registry::scan_limit& limit) {
  try {
    return store.scan_changes(from, store.marks().reach, limit);
  } catch (const registry::cell_damage&) {
    return std::nullopt;
  }
}

registry::row_position position_after(const registry::cell_row& row) {
  return {row.stamp.value, row.key + '\0'};
}

/// Returns a position behind the damaged row at `from`.
registry::row_position skip_damaged_row(const registry::cell_store& store,
                                        const registry::row_position& from) {
  const registry::scan_limit one_head{1, 1, false};
  if (const auto heads = try_scan(store, from, one_head); heads && !heads->empty()) {
    // The export names a state that lacks one of its spilled parts.
    if (!registry::is_part_row(heads->front().key))
      complain("warning: skipped the damaged row of " + heads->front().key.substr(1), 0);
    return position_after(heads->front());
  }
  // Its key is lost too, so search for the next stamp at which a scan works.
  const auto is_past_damage = [&](std::uint64_t stamp) {
    return stamp > store.marks().reach.value || try_scan(store, {stamp}, one_head);
  };
  auto damaged = from.number;
  std::uint64_t step = 1;
  for (; !is_past_damage(damaged + step); step *= 2)
    damaged += step;
  while ((step /= 2) > 0)
    if (!is_past_damage(damaged + step))
      damaged += step;
  return {damaged + 1};
}

} // namespace

// It walks by stamp, because one can search among numbers for the end of a damaged range.
void copy_readable_rows(const registry::cell_store& source, registry::cell_store& target,
                        progress_reporter& progress) {
  constexpr auto area = registry::cell_area::main;
  const registry::cell_limits limits;
  const auto marks = source.marks();
  const auto total = source.tally(area).cells;
  target.write(area, {}, marks);
  std::size_t batch_rows = 1;
  for (registry::row_position next; next.number <= marks.reach.value;) {
    progress.step("copying the readable rows", target.tally(area).cells, total);
    if (const auto rows = try_scan(source, next, {batch_rows, limits.batch_bytes})) {
      if (rows->empty())
        break;
      target.write(area, *rows, marks);
      // A damaged index may lead back to an earlier row.
      const auto after = position_after(rows->back());
      next = next < after ? after : registry::row_position{next.number + 1};
      batch_rows = std::min(2 * batch_rows, limits.batch_rows);
    } else if (batch_rows > 1) {
      batch_rows = 1;
    } else {
      next = skip_damaged_row(source, next);
    }
  }
  if (const auto copied = target.tally(area).cells; copied < total)
    complain("warning: " + std::to_string(total - copied) + " of " + std::to_string(total)
               + " rows cannot be read; another voter's directory may have them",
             0);
}

} // namespace paxtor::tools
