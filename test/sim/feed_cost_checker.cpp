#include "test/sim/feed_cost_checker.hpp"

#include <algorithm>
#include <string>
#include <string_view>

namespace paxtor::sim {

namespace {

/// A part may come with its spill, with its row, and again if a page ends within its save.
constexpr std::size_t allowed_deliveries = 3;
/// D8: no cell with fewer bytes beside its value spills, and each with larger maps has.
constexpr std::size_t spill_threshold = 8192;

std::size_t cost_of_part(const blob& bytes) {
  return bytes.size() > 1024 ? bytes.size() : 0;
}

std::size_t cost_of_parts(const registry::cell_parts& parts) {
  std::size_t sum = 0;
  for (const auto& [name, bytes] : parts)
    sum += cost_of_part(bytes);
  return sum;
}

std::size_t bytes_beside_value(const registry::cell_parts& parts, std::string_view prefix) {
  std::size_t sum = 0;
  for (const auto& [name, bytes] : parts)
    if (name != "value" && name.starts_with(prefix))
      sum += registry::part_size(name, bytes.size());
  return sum;
}

bool has_clear_mark(const cell_change& cell) {
  return bytes_beside_value(cell.content.parts, "cleared:") != 0;
}

/// The feed may send all of the cell if it is replaced, or if its spill may begin or end.
bool may_cost_whole_cell(const cell_change& before, const cell_change& after) {
  const auto& old_parts = before.content.parts;
  const auto& new_parts = after.content.parts;
  const bool may_spill =
    bytes_beside_value(old_parts, "map:") <= spill_threshold
    && bytes_beside_value(old_parts, "") + bytes_beside_value(after.written, "") > spill_threshold;
  const bool has_no_rows =
    bytes_beside_value(new_parts, "map:") + bytes_beside_value(new_parts, "out:") == 0;
  return after.by_operator || before.type != after.type || may_spill || has_no_rows
         || has_clear_mark(before) || has_clear_mark(after);
}

std::size_t cost_of_save(const cell_change& before, const cell_change& after) {
  if (may_cost_whole_cell(before, after))
    return cost_of_parts(after.content.parts);
  const auto tag_of = [](const cell_change& cell) {
    return cell.content.extension ? cell.content.extension->tag : "";
  };
  const bool has_new_label =
    tag_of(before) != tag_of(after) || before.content.schema != after.content.schema;
  std::size_t sum = 0;
  for (const auto& [name, bytes] : after.content.parts) {
    const auto old = before.content.parts.find(name);
    const bool is_written = name == "value" ? has_new_label : after.written.contains(name);
    if (is_written || old == before.content.parts.end() || old->second != bytes)
      sum += cost_of_part(bytes);
  }
  return sum;
}

} // namespace

void feed_cost_checker::saved(cluster_id cluster, const cell_change& change) {
  if (change.key.first != state_kind::singleton)
    return;
  auto& log = clusters_[cluster];
  auto& latest = log.latest[change.key.second];
  log.saves[change.at] += cost_of_save(latest, change);
  latest = change;
}

verdict feed_cost_checker::received(cluster_id cluster, const registry::feed_filter& filter,
                                    const registry::feed_page& page, account& reader) {
  auto& log = clusters_[cluster];
  for (const auto& change : page.changes)
    reader.bytes += cost_of_part(change.value) + cost_of_parts(change.rows);
  std::size_t written = 0;
  for (auto save = log.saves.upper_bound(reader.since); save != log.saves.end(); ++save)
    written += save->second;
  // A stop or a start moves the row of a cell, which comes whole while it has a mark.
  for (const auto& [key, cell] : log.latest)
    written += has_clear_mark(cell) ? cost_of_parts(cell.content.parts) : 0;
  if (reader.since.valid() && !page.reset && reader.bytes > allowed_deliveries * written)
    return wrong("feed keeps up", "has got " + std::to_string(reader.bytes)
                                    + " bytes since it was current at entry "
                                    + to_string(reader.since) + ", but saves have changed only "
                                    + std::to_string(written));
  // The follower of one key gets a changed value with each page that reaches the key's row.
  if (page.current)
    reader = {page.next.since};
  else if (page.reset || !filter.key.empty())
    reader = {};
  return {};
}

} // namespace paxtor::sim
