#include "tools/state/import/repair_save.hpp"

#include <algorithm>
#include <cmath>
#include <set>
#include <string_view>
#include <utility>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/message_order.hpp"

namespace paxtor::tools {

namespace {

result<registry::cell_parts> repaired_rows(const registry::cell& before,
                                           const registry::cell& after) {
  session::row_table rows{before.parts};
  const session::row_table wanted{after.parts};
  // An import numbers the messages anew, so they are compared by their content.
  std::multiset<std::string_view> messages;
  for (const auto& [name, row] : wanted.all()) {
    if (name.starts_with(registry::outbox_prefix))
      messages.insert(row.content.view());
    else if (const auto* old = rows.find(name); old == nullptr || old->schema != row.schema
                                                || old->content.view() != row.content.view())
      rows.put(name, row.content, row.schema);
  }
  for (const auto& [name, bytes] : before.parts) {
    const auto* old = rows.find(name);
    if (old == nullptr || name.starts_with(registry::clear_mark_prefix))
      continue;
    if (name.starts_with(registry::outbox_prefix) ? messages.extract(old->content.view()).empty()
                                                  : wanted.find(name) == nullptr)
      rows.erase(name);
  }
  if (!messages.empty())
    return problem{"the filter has added a message, but it can only keep or remove one"};
  (void)rows.end_turn();
  return rows.take_changes();
}

/// Returns how many numbers it has replaced.
std::size_t copy_number_forms(const nlohmann::json& before, nlohmann::json& after) {
  std::size_t count = 0;
  if (before.is_object() && after.is_object()) {
    for (auto field = after.begin(); field != after.end(); ++field)
      if (before.contains(field.key()))
        count += copy_number_forms(before.at(field.key()), *field);
  } else if (before.is_array() && after.is_array()) {
    for (std::size_t i = 0; i < std::min(before.size(), after.size()); ++i)
      count += copy_number_forms(before[i], after[i]);
  } else if (before.is_number() && after.is_number()
             && before.is_number_float() != after.is_number_float()
             && before.get<double>() == after.get<double>()
             // No tool writes a smaller integer as a float by itself.
             && (before.is_number_float() || std::abs(before.get<double>()) >= 1e15)) {
    after = before;
    count = 1;
  }
  return count;
}

/// Both are CBOR.
std::string with_number_forms(std::string_view before, std::string_view after) {
  if (before == after)
    return std::string{after};
  const auto old_value = decode_cbor(before);
  const auto new_value = decode_cbor(after);
  if (old_value && new_value)
    if (auto value = *new_value; copy_number_forms(*old_value, value) > 0)
      if (const auto bytes = encode_cbor(value))
        return *bytes;
  return std::string{after};
}

} // namespace

result<registry::save> repair_save(const stored_state& before, const stored_state& after) {
  if (after.kind != before.kind || after.key != before.key || after.type != before.type)
    return problem{R"(the filter must keep "kind", "key" and "type")"};
  if (after.parts.empty() && !after.alarm && !after.tidy_at)
    return problem{"the filter has left nothing of the state: use 'paxtor state erase'"};
  const auto old_cell = registry::cell_of(before);
  const auto new_cell = registry::cell_of(after);
  const auto rows = repaired_rows(old_cell, new_cell);
  if (!rows)
    return problem{rows.why()};
  auto command = session::save_without_change(after);
  command.if_version = before.version;
  command.parts = *rows;
  for (const auto& [name, bytes] : before.parts)
    if (!session::is_row_name(name) && !after.parts.contains(name))
      command.parts[name] = blob{};
  for (const auto& [name, bytes] : after.parts)
    if (const auto old = before.parts.find(name);
        !session::is_row_name(name) && (old == before.parts.end() || old->second != bytes))
      command.parts[name] = blob{bytes};
  command.spec = blob{after.spec};
  if (after.stopped != before.stopped)
    command.stopped = after.stopped;
  // Rows that a `clear` hides may be left, so only the next instance ends the extension.
  if (before.extended && !command.extension)
    command.extension.emplace();
  if (command.extension && !before.stuck.empty() && !session::messages_of(after).empty())
    command.extension->stuck = before.stuck;
  std::size_t size = 0;
  for (const auto& [name, bytes] : command.parts)
    size += registry::wire_size(name, bytes.size());
  if (size > registry::max_save_bytes)
    return problem{"the filter has changed " + std::to_string(size >> 10U)
                   + " KiB, but one save takes " + std::to_string(registry::max_save_bytes >> 10U)
                   + " KiB: repair a part of the rows at a time"};
  return command;
}

bool is_only_tidied(const state_difference& difference) {
  return std::ranges::all_of(difference.items, [](const difference_item& item) {
    return item.part == "answer" && !item.after;
  });
}

void restore_number_forms(const stored_state& before, stored_state& after) {
  const session::row_table old_rows{registry::cell_of(before).parts};
  for (auto& [name, bytes] : after.parts) {
    const auto* old = name.starts_with(registry::map_prefix) ? old_rows.find(name) : nullptr;
    if (session::stored_row row; old != nullptr && paxtor::decode(bytes, row)) {
      row.content = blob{with_number_forms(old->content.view(), row.content.view())};
      bytes = paxtor::encode(row);
    } else if (name == registry::value_part && before.parts.contains(name)) {
      bytes = with_number_forms(before.parts.at(name), bytes);
    }
  }
}

} // namespace paxtor::tools
