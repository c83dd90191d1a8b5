#include "libpaxtor/registry/cells/row_journal.hpp"

#include <utility>

namespace paxtor::registry {

namespace {

std::size_t memory_of_edit(const row_journal::edit_map::value_type& entry) {
  constexpr std::size_t edit_overhead = 160;
  constexpr std::size_t name_overhead = 48;
  auto bytes = edit_overhead + entry.first.key.size();
  if (entry.second.changed_parts)
    for (const auto& name : *entry.second.changed_parts)
      bytes += name_overhead + name.size();
  return bytes;
}

} // namespace

void row_journal::on_read(index last) {
  last_read_ = last;
  if (!is_recording())
    first_ = last.next();
}

void row_journal::add(row_position position, edit change) { // NOLINT(*-value-param): it is moved
  const auto [entry, is_new] = edits_.try_emplace(std::move(position), std::move(change));
  // One log entry seldom edits a row twice.
  if (!is_new) {
    bytes_ -= memory_of_edit(*entry);
    entry->second.changed_parts.reset();
  }
  bytes_ += memory_of_edit(*entry);
  while (bytes_ > max_journal_bytes) {
    first_ = index{edits_.begin()->first.number}.next();
    bytes_ -= memory_of_edit(*edits_.begin());
    edits_.erase(edits_.begin());
  }
  if (first_ > last_read_.next())
    *this = {};
}

} // namespace paxtor::registry
