#include "libpaxtor/registry/cells/map_cell_store.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/registry/cells/kept_cell.hpp"

namespace paxtor::registry {

namespace {

/// The result of a scan while it grows.
struct scanned_rows {
  scan_limit limit;
  std::vector<cell_row> rows{};
  std::size_t bytes = 0;

  /// False: this row has reached a limit.
  bool add(const cell_row& row) {
    if (!limit.filter.empty() && !labels_of(row).matches(limit.filter.narrowest()))
      return true;
    rows.push_back(row);
    if (!limit.with_parts)
      rows.back().parts = {};
    bytes += rows.back().size();
    return rows.size() < limit.rows && bytes < limit.bytes;
  }
};

} // namespace

void map_cell_store::table::insert(const cell_row& row) {
  rows.emplace(row.key, row);
  changes.insert({row.stamp.value, row.key});
  if (row.alarm_ms != 0)
    alarms.insert({row.alarm_ms, row.key});
  if (row.expiry_ms != 0)
    expiries.insert({row.expiry_ms, row.key});
  if (row.erased()) {
    erased.insert({row.stamp.value, row.key});
    ++tally.erased;
  } else {
    ++tally.cells;
    tally.checksum += checksum_term(row.key, row.stamp);
  }
}

void map_cell_store::table::remove(const std::string& key) {
  const auto found = rows.find(key);
  if (found == rows.end())
    return;
  const auto& row = found->second;
  changes.erase({row.stamp.value, row.key});
  alarms.erase({row.alarm_ms, row.key});
  expiries.erase({row.expiry_ms, row.key});
  if (row.erased()) {
    erased.erase({row.stamp.value, row.key});
    --tally.erased;
  } else {
    --tally.cells;
    tally.checksum -= checksum_term(row.key, row.stamp);
  }
  rows.erase(found);
}

void map_cell_store::assign(const map_cell_store& other) {
  main_ = other.main_;
  staged_ = other.staged_;
  marks_ = other.marks_;
}

std::optional<cell_row> map_cell_store::find(std::string_view key) const {
  const auto found = main_.rows.find(key);
  if (found == main_.rows.end())
    return std::nullopt;
  return found->second;
}

std::vector<cell_row> map_cell_store::scan_keys(cell_area area, std::string_view from,
                                                const scan_limit& limit) const {
  const auto& rows = table_of(area).rows;
  scanned_rows found{limit};
  for (auto next = rows.lower_bound(from); next != rows.end(); ++next)
    if (!found.add(next->second))
      break;
  return std::move(found.rows);
}

std::vector<cell_row> map_cell_store::scan_changes(const row_position& from, index upto,
                                                   const scan_limit& limit) const {
  scanned_rows found{limit};
  for (auto next = main_.changes.lower_bound(from); next != main_.changes.end(); ++next)
    if (next->number > upto.value || !found.add(main_.rows.at(next->key)))
      break;
  return std::move(found.rows);
}

std::vector<row_position> map_cell_store::scan_timers(cell_timer timer, const row_position& after,
                                                      std::size_t most) const {
  const auto& times = timer == cell_timer::alarm ? main_.alarms : main_.expiries;
  std::vector<row_position> found;
  for (auto next = times.upper_bound(after); next != times.end() && found.size() < most; ++next)
    found.push_back(*next);
  return found;
}

void map_cell_store::write(cell_area area, std::span<const cell_row> rows,
                           const store_marks& marks) {
  auto& target = table_of(area);
  for (const auto& row : rows) {
    target.remove(row.key);
    target.insert(row);
  }
  marks_ = marks;
}

void map_cell_store::clear(cell_area area, const store_marks& marks) {
  table_of(area) = {};
  marks_ = marks;
}

void map_cell_store::promote_staged(const store_marks& marks) {
  main_ = std::exchange(staged_, {});
  marks_ = marks;
}

void map_cell_store::forget_erased(std::size_t most) {
  for (; most > 0 && !main_.erased.empty(); --most) {
    const row_position oldest = *main_.erased.begin();
    marks_.horizon = std::max(marks_.horizon, index{oldest.number});
    main_.remove(oldest.key);
  }
}

} // namespace paxtor::registry
