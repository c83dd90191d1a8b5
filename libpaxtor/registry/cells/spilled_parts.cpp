#include "libpaxtor/registry/cells/spilled_parts.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::registry {

namespace {

constexpr char part_row_mark = 'p';
/// The mark, and the number of the spill.
constexpr std::size_t part_key_front = 9;
/// The memory of an unmerged part row beside its key and bytes.
constexpr std::size_t part_entry_overhead = 320;

} // namespace

std::string part_row_key(index spill, std::string_view name) {
  std::string key(1, part_row_mark);
  for (unsigned shift = 64; shift > 0; shift -= 8)
    key += static_cast<char>(spill.value >> (shift - 8));
  return key.append(name);
}

bool is_part_row(std::string_view key) {
  return key.starts_with(part_row_mark);
}

std::string_view name_of_part(const cell_row& row) {
  return std::string_view{row.key}.substr(part_key_front);
}

std::size_t size_of_part(const cell_row& row) {
  std::size_t size = 0;
  const auto head = row.head.view();
  std::from_chars(head.data(), head.data() + head.size(), size);
  return size;
}

row_labels part_row_labels() {
  return {.type = std::string(1, part_row_mark)};
}

bool is_valid_part_row(const cell_row& row) {
  return row.key.size() >= part_key_front && row.key.size() <= part_key_front + max_text_bytes
         && row.stamp.valid() && row.alarm_ms == 0 && row.expiry_ms == 0
         && row.parts.size() <= max_cell_bytes
         && row.head.view() == (row.parts.empty() ? "" : std::to_string(row.parts.size()));
}

std::string owner_row_key(index spill) {
  return part_row_key({}, part_row_key(spill, {}).substr(1));
}

bool is_owner_row(std::string_view key) {
  return key.starts_with(part_row_key({}, {}));
}

index spill_of_row(std::string_view key) {
  std::uint64_t number = 0;
  for (const char byte : key.substr(is_owner_row(key) ? part_key_front : 1, part_key_front - 1))
    number = number << 8U | static_cast<unsigned char>(byte);
  return index{number};
}

cell_row spilled_parts::find(const cell_store* store, const std::string& key,
                             bool with_parts) const {
  if (const auto known = unmerged_.find(key); known != unmerged_.end())
    return known->second.row;
  if (store != nullptr)
    if (auto rows = store->scan_keys(cell_area::main, key, {1, 1, with_parts});
        !rows.empty() && rows.front().key == key)
      return std::move(rows.front());
  return {key, {}};
}

void spilled_parts::scan(const cell_store* store, const cell_limits& limits,
                         std::string_view prefix, std::string from, bool with_parts,
                         const visitor& visit) const {
  auto next = unmerged_.lower_bound(from);
  // Visits the unmerged rows up to `key`, and returns false if the visitor has had enough.
  const auto visit_unmerged = [&](const std::string* key) {
    for (; next != unmerged_.end() && next->first.starts_with(prefix)
           && (key == nullptr || next->first <= *key);
         ++next)
      if (!next->second.row.erased() && !visit(next->second.row))
        return false;
    return true;
  };
  scan_limit limit{1, limits.batch_bytes, with_parts, part_row_labels()};
  for (bool more = store != nullptr; more;) {
    limit.rows = std::min(limit.rows * 16, limits.batch_rows);
    const auto rows = store->scan_keys(cell_area::main, from, limit);
    more = limit.reached_by(rows) && rows.back().key.starts_with(prefix);
    for (const auto& row : rows) {
      if (!row.key.starts_with(prefix))
        break;
      const bool hidden = is_unmerged(row.key) && !canary("OLD_PARTS_RETURN");
      if (!visit_unmerged(&row.key) || (!hidden && !visit(row)))
        return;
      from = row.key + '\0';
    }
  }
  visit_unmerged(nullptr);
}

void spilled_parts::for_each_unmerged(const std::function<void(const cell_row&)>& visit) const {
  for (const auto& [key, held] : unmerged_)
    visit(held.row);
}

std::vector<const cell_row*> spilled_parts::unmerged_with(const std::string& prefix) const {
  std::vector<const cell_row*> rows;
  for (auto next = unmerged_.lower_bound(prefix);
       next != unmerged_.end() && next->first.starts_with(prefix); ++next)
    rows.push_back(&next->second.row);
  return rows;
}

void spilled_parts::replace(const cell_row& before, index stamp, const blob& bytes, bool merges,
                            cell_totals& totals) {
  if (!before.erased()) {
    --totals.part_rows;
    totals.checksum -= checksum_term(before.key, before.stamp);
  }
  if (const auto old = unmerged_.extract(before.key)) {
    bytes_ -= old.mapped().bytes;
    by_stamp_.erase(old.mapped().place);
  }
  if (!bytes.empty()) {
    ++totals.part_rows;
    totals.checksum += checksum_term(before.key, stamp);
    keep({before.key, stamp, 0, 0, blob{std::to_string(bytes.size())}, bytes}, bytes.size());
  } else if (merges) {
    keep({before.key, stamp}, size_of_part(before));
  }
}

void spilled_parts::load(const cell_row& row) {
  // Copies, so that the row does not keep its whole image alive.
  keep({row.key, row.stamp, 0, 0, blob::copy_of(row.head.view()), blob::copy_of(row.parts.view())},
       row.parts.size());
}

void spilled_parts::on_loaded() {
  by_stamp_.sort([](const auto* one, const auto* other) { return one->stamp < other->stamp; });
}

void spilled_parts::keep(cell_row row, std::size_t counted_bytes) {
  auto key = row.key;
  counted_bytes += part_entry_overhead + 2 * key.size();
  bytes_ += counted_bytes;
  const auto [held, is_new] =
    unmerged_.emplace(std::move(key), entry{std::move(row), counted_bytes});
  if (is_new)
    held->second.place = by_stamp_.insert(by_stamp_.end(), &held->second.row);
}

void spilled_parts::on_merged(index upto) {
  std::erase_if(unmerged_, [&](const auto& held) {
    const bool merged = held.second.row.stamp <= upto;
    bytes_ -= merged ? held.second.bytes : 0;
    if (merged)
      by_stamp_.erase(held.second.place);
    return merged;
  });
}

} // namespace paxtor::registry
