#include "libpaxtor/session/durable/row_table.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"

namespace paxtor::session {

namespace {

/// As `prefix_of_map`. Empty if the row belongs to no map.
std::string_view map_of_row(std::string_view name) {
  return name.starts_with(registry::map_prefix) ? name.substr(0, name.find('\0') + 1) : "";
}

} // namespace

bool is_row_name(std::string_view part) {
  return part.starts_with(registry::map_prefix) || part.starts_with(outbox_prefix)
         || part.starts_with(inbox_prefix) || part.starts_with(clear_mark_prefix)
         || part == tag_row;
}

row_table::row_table(const registry::cell_parts& stored, std::size_t sweep_bytes)
    : sweep_bytes_(sweep_bytes) {
  for (const auto& [name, bytes] : stored) {
    if (!is_row_name(name))
      continue;
    // A malformed row has no content, which its reader reports.
    stored_row decoded;
    if (!paxtor::decode(bytes.view(), decoded))
      decoded = {};
    generation_ = std::max(generation_, decoded.generation);
    put_slot(name, {row{std::move(decoded), registry::part_size(name, bytes.size())}});
  }
  for (const auto& mark : names_with(clear_mark_prefix))
    if (const auto* known = find(mark); known != nullptr && !canary("CLEARED_ROWS_RETURN"))
      hide_older(mark.substr(clear_mark_prefix.size()), known->generation);
  before_turn_.clear();
}

auto row_table::find(std::string_view name) const -> const row* {
  const auto known = live_.find(name);
  return known != live_.end() ? &known->second : nullptr;
}

std::size_t row_table::count(std::string_view prefix) const {
  const auto known = counts_.find(prefix);
  return known != counts_.end() ? known->second : 0;
}

std::vector<std::string> row_table::names_with(std::string_view prefix) const {
  std::vector<std::string> names;
  for (auto next = live_.lower_bound(prefix);
       next != live_.end() && next->first.starts_with(prefix); ++next)
    names.push_back(next->first);
  return names;
}

// -- slots ----------------------------------------------------------------------------------------

auto row_table::take_slot(const std::string& name) -> slot {
  slot taken;
  if (auto live = live_.extract(name)) {
    bytes_ -= live.mapped().bytes;
    taken.live = std::move(live.mapped());
    if (const auto counted = counts_.find(map_of_row(name));
        counted != counts_.end() && --counted->second == 0)
      counts_.erase(counted);
  } else if (const auto hidden = hidden_.extract(name)) {
    bytes_ -= taken.hidden_bytes = hidden.mapped();
    hidden_bytes_ -= taken.hidden_bytes;
  }
  if (auto changed = changes_.extract(name)) {
    changed_bytes_ -= registry::wire_size(name, changed.mapped().size());
    taken.change = std::move(changed.mapped());
  }
  return taken;
}

void row_table::put_slot(const std::string& name, slot next) {
  if (next.live) {
    bytes_ += next.live->bytes;
    if (const auto map = map_of_row(name); !map.empty())
      ++counts_[std::string{map}];
    live_.emplace_hint(live_.end(), name, std::move(*next.live));
  } else if (next.hidden_bytes != 0) {
    bytes_ += next.hidden_bytes;
    hidden_bytes_ += next.hidden_bytes;
    hidden_.emplace_hint(hidden_.end(), name, next.hidden_bytes);
  }
  if (next.change) {
    changed_bytes_ += registry::wire_size(name, next.change->size());
    changes_.emplace(name, std::move(*next.change));
  }
}

void row_table::change(const std::string& name, slot next) {
  before_turn_.try_emplace(name, take_slot(name));
  put_slot(name, std::move(next));
}

// -- changes --------------------------------------------------------------------------------------

void row_table::write(const std::string& name, blob content, std::uint64_t schema) {
  stored_row written{std::move(content), schema, generation_};
  const blob part{paxtor::encode(written)};
  change(name, {row{std::move(written), registry::part_size(name, part.size())}, 0, part});
}

void row_table::put(const std::string& name, blob content, std::uint64_t schema) {
  const auto* known = find(name);
  if (known == nullptr || known->content != content || known->schema != schema)
    write(name, std::move(content), schema);
}

void row_table::put_answer(const std::string& name, blob content, std::string sender) {
  stored_row written{std::move(content), 0, generation_};
  const blob part{paxtor::encode(stored_answer{written, std::move(sender)})};
  change(name, {row{std::move(written), registry::part_size(name, part.size())}, 0, part});
}

bool row_table::erase(const std::string& name) {
  const bool exists = live_.contains(name);
  if (exists)
    change(name, {.change = blob{}});
  return exists;
}

void row_table::hide_older(std::string_view prefix, std::uint64_t generation) {
  for (const auto& name : names_with(prefix)) {
    const auto& known = live_.at(name);
    if (known.generation < generation)
      change(name,
             changes_.contains(name) ? slot{.change = blob{}} : slot{.hidden_bytes = known.bytes});
  }
}

void row_table::clear(std::string_view prefix) {
  const auto hidden_before = hidden_.size();
  hide_older(prefix, ++generation_);
  if (hidden_.size() != hidden_before)
    write(std::string{clear_mark_prefix}.append(prefix), {}, 0);
}

// -- turns and saves ------------------------------------------------------------------------------

std::vector<std::string> row_table::end_turn() {
  std::vector<std::string> names;
  while (!before_turn_.empty())
    names.push_back(std::move(before_turn_.extract(before_turn_.begin()).key()));
  changed_bytes_before_turn_ = changed_bytes_;
  return names;
}

void row_table::undo_turn() {
  if (canary("FAILED_TURN_KEEPS_ROWS"))
    return;
  for (auto& [name, before] : std::exchange(before_turn_, {})) {
    (void)take_slot(name);
    put_slot(name, std::move(before));
  }
}

std::vector<std::string> row_table::changed_in_turn() const {
  std::vector<std::string> names;
  names.reserve(before_turn_.size());
  for (const auto& [name, before] : before_turn_)
    names.push_back(name);
  return names;
}

bool row_table::is_new_in_turn(const std::string& name) const {
  const auto before = before_turn_.find(name);
  return before != before_turn_.end() && !before->second.live && live_.contains(name);
}

std::size_t row_table::turn_bytes() const {
  return changed_bytes_ - std::min(changed_bytes_, changed_bytes_before_turn_);
}

registry::cell_parts row_table::take_changes() {
  for (const auto most = changed_bytes_ + sweep_bytes_; has_hidden() && changed_bytes_ < most;)
    change(std::string{hidden_.begin()->first}, {.change = blob{}});
  if (!has_hidden())
    for (const auto& mark : names_with(clear_mark_prefix))
      erase(mark);
  before_turn_.clear();
  changed_bytes_ = changed_bytes_before_turn_ = 0;
  return std::exchange(changes_, {});
}

} // namespace paxtor::session
