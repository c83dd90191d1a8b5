#include "libpaxtor/registry/cells/recent_saves.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/cells/spilled_parts.hpp"

namespace paxtor::registry {

namespace {

/// The memory of a cell's history, and of each of its parts, beside the key and the name.
constexpr std::size_t history_overhead = 200;
/// A sweep that erases more other rows is not remembered.
constexpr std::size_t max_rows_beside_sweep = 16;

std::string_view part_in_row(const kept_cell& kept, std::string_view name) {
  const auto part = kept.content.parts.find(name);
  return part != kept.content.parts.end() ? part->second.view() : std::string_view{};
}

std::string_view tag_of_cell(const kept_cell& kept) {
  return kept.content.extension ? std::string_view{kept.content.extension->tag} : "";
}

/// A mark in the cell's row changes the meaning of other parts, so such a row is sent whole.
bool is_sent_in_parts(const kept_cell& kept) {
  const auto& parts = kept.content.parts;
  if (kept.spill.valid())
    return has_large_value(kept);
  if (const auto mark = parts.lower_bound(clear_mark_prefix);
      mark != parts.end() && mark->first.starts_with(clear_mark_prefix))
    return false;
  std::size_t bytes = 0;
  for (const auto prefix : {map_prefix, outbox_prefix})
    for (auto next = parts.lower_bound(prefix);
         next != parts.end() && next->first.starts_with(prefix) && bytes <= max_resent_bytes;
         ++next)
      bytes += is_shown_row(next->first) ? wire_size(next->first, next->second.size()) : 0;
  return bytes > max_resent_bytes || has_large_value(kept);
}

} // namespace

bool is_shown_row(std::string_view name) {
  return is_followed_row(name)
         && !(name.starts_with(map_prefix) && name.substr(map_prefix.size()).starts_with('\0'));
}

bool has_large_value(const kept_cell& kept) {
  return part_in_row(kept, value_part).size() > max_resent_bytes;
}

void recent_saves::start_after(index last) {
  started_after_ = last;
  places_.clear();
  by_last_save_.clear();
  cells_.clear();
  sweeps_.clear();
  bytes_ = 0;
}

std::optional<std::vector<std::string>> recent_saves::changed_parts(const kept_cell& before,
                                                                    const kept_cell& after,
                                                                    const cell_parts& written) {
  if (before.spill != after.spill || before.type != after.type || !is_sent_in_parts(before))
    return std::nullopt;
  std::vector<std::string> names;
  // Readers get the tag and the schema with the value.
  if ((before.content.schema != after.content.schema || tag_of_cell(before) != tag_of_cell(after))
      && !canary("FEED_MISSES_TAG"))
    names.emplace_back(value_part);
  for (const auto& [name, bytes] : written)
    if ((name == value_part || (!after.spill.valid() && is_shown_row(name)))
        && bytes.view() != part_in_row(before, name))
      names.push_back(name);
  return names;
}

void recent_saves::set_part(history_map::value_type& cell, std::string_view name, index stamp) {
  const auto [part, is_new] = cell.second.parts.try_emplace(std::string{name});
  place where{part->second, checksum_term(cell.first, {}), cell.first, part->first, &cell.second};
  if (is_new)
    bytes_ += history_overhead + name.size();
  else
    places_.erase(where);
  where.stamp = part->second = stamp;
  places_.insert(where);
}

void recent_saves::add(const std::string& key, index before, index at,
                       const std::vector<std::string>& changed, const kept_cell& after) {
  if (before >= at || changed.size() >= max_remembered_parts || !is_sent_in_parts(after))
    return forget(key);
  const auto [known, is_new] = cells_.try_emplace(key);
  auto& cell = known->second;
  if (is_new) {
    bytes_ += history_overhead + key.size();
    set_part(*known, whole_row, before);
  }
  by_last_save_.erase({cell.last, known->first});
  cell.last = at;
  by_last_save_.emplace(at, known->first);
  for (const auto& name : changed)
    set_part(*known, name, at);
  if (cell.parts.size() > max_remembered_parts)
    forget(key);
  while (bytes_ > max_remembered_save_bytes)
    forget(by_last_save_.begin()->second);
}

void recent_saves::forget(std::string_view key) {
  const auto known = cells_.find(key);
  if (known == cells_.end())
    return;
  const auto hash = checksum_term(key, {});
  for (const auto& [name, stamp] : known->second.parts) {
    places_.erase({stamp, hash, key, name});
    bytes_ -= history_overhead + name.size();
  }
  by_last_save_.erase({known->second.last, key});
  bytes_ -= history_overhead + key.size();
  cells_.erase(known);
}

auto recent_saves::find(std::string_view key) const -> const history* {
  const auto known = cells_.find(key);
  return known != cells_.end() ? &known->second : nullptr;
}

void recent_saves::add_sweep(index at, const std::vector<const cell_row*>& erased,
                             const std::vector<cell_row>& marks) {
  sweep found;
  for (const auto* row : erased) {
    const auto mark = std::ranges::find_if(marks, [row](const cell_row& one) {
      return name_of_part(*row).starts_with(name_of_part(one).substr(clear_mark_prefix.size()))
             && row->stamp.valid() && (row->stamp < one.stamp || canary("SWEEP_HIDES_ERASES"));
    });
    if (mark != marks.end())
      found.mark = std::max(found.mark, mark->stamp);
    else
      found.others.insert(row->key);
    if (found.others.size() > max_rows_beside_sweep)
      return;
  }
  if (!found.mark.valid())
    return;
  sweeps_.emplace(std::pair{at, spill_of_row(erased.front()->key)}, std::move(found));
  if (sweeps_.size() > max_remembered_sweeps)
    sweeps_.erase(sweeps_.begin());
}

bool recent_saves::was_hidden(const cell_row& erased, index known) const {
  const auto found = sweeps_.find({erased.stamp, spill_of_row(erased.key)});
  return found != sweeps_.end() && !found->second.others.contains(erased.key)
         && (found->second.mark <= known || canary("SWEEP_NEEDS_NO_CLEAR"));
}

} // namespace paxtor::registry
