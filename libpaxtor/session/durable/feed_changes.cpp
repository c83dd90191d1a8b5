#include "libpaxtor/session/durable/feed_changes.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

namespace {

stored_row decode_followed_row(const blob& bytes) {
  stored_row row;
  return paxtor::decode(bytes.view(), row) ? row : stored_row{};
}

bool is_hidden_by(const registry::cell_parts& marks, std::string_view name, const stored_row& row) {
  return !canary("FEED_SHOWS_CLEARED_ROWS") && std::ranges::any_of(marks, [&](const auto& mark) {
    const std::string_view cleared{mark.first};
    return name.starts_with(cleared.substr(std::min(cleared.size(), clear_mark_prefix.size())))
           && row.generation < decode_followed_row(mark.second).generation;
  });
}

bool clears_map(const registry::cell_change& cell, std::string_view map) {
  const auto has_mark = [&cell](std::string_view prefix) {
    const auto mark = cell.rows.find(std::string{clear_mark_prefix}.append(prefix));
    return mark != cell.rows.end() && !mark->second.empty();
  };
  return has_mark(prefix_of_map(map)) || has_mark(registry::map_prefix);
}

std::string describe_waiting(const outgoing_message& message) {
  const auto or_null = [](const std::string& text) {
    return text.empty() ? nlohmann::json{} : nlohmann::json(text);
  };
  nlohmann::json fields{{"id", message.id},
                        {"to", nullptr},
                        {"job", or_null(message.is_job() ? message.receiver : "")},
                        {"types", or_null(message.types)},
                        {"queued_ms", message.queued_ms},
                        {"error", or_null(message.error)}};
  if (const auto receiver = term::parse(message.receiver); receiver && !message.is_job())
    fields["to"] = receiver->to_json();
  return json_text(fields);
}

// These three complete `change`, and return false if users do not see the part.

bool read_mark_change(std::string_view name, const blob& bytes, state_change& change) {
  name.remove_prefix(clear_mark_prefix.size());
  if (bytes.empty() || !name.starts_with(registry::map_prefix) || canary("FEED_MISSES_CLEAR"))
    return false;
  change.kind = change_kind::clear;
  change.map = map_in_name(name);
  return name == registry::map_prefix || !change.map.empty();
}

bool read_message_change(std::string_view name, const blob& bytes, state_change& change) {
  const auto message = message_in(decode_followed_row(bytes).content.view());
  const bool waits = message && message->is_waiting();
  change.kind = waits ? change_kind::message : change_kind::erase_message;
  change.row = name.substr(outbox_prefix.size());
  change.value = waits ? describe_waiting(*message) : "";
  return true;
}

bool read_row_change(std::string_view name, const blob& bytes, const registry::cell_change& cell,
                     state_change& change) {
  const auto key = name.starts_with(registry::map_prefix) ? key_in_name(name) : std::nullopt;
  if (!key || map_in_name(name).empty())
    return false;
  change.kind = change_kind::erase_row;
  change.map = map_in_name(name);
  change.row = json_text(*key);
  if (bytes.empty())
    return !clears_map(cell, change.map);
  const auto row = decode_followed_row(bytes);
  // The reader gets the mark, or else the erasure of this row.
  if (is_hidden_by(cell.marks, name, row))
    return false;
  change.kind = change_kind::row;
  change.schema = row.schema;
  change.value = plain_value_text(row.content.view());
  return true;
}

void append_changes(const registry::cell_change& cell, std::vector<state_change>& out) {
  const bool is_unfinished = cell.schema == registry::unfinished_import_schema;
  if (is_unfinished && cell.tag.starts_with(unseen_import_tag))
    return;
  const state_change blank{change_kind::singleton, cell.key, cell.type,
                           is_unfinished ? "" : cell.tag, cell.version.value};
  const auto before = out.size();
  if (cell.has_value) {
    auto& change = out.emplace_back(blank);
    change.schema = is_unfinished ? 0 : cell.schema;
    change.value = plain_value_text(cell.value.view());
    change.replaces_rows = cell.replaces_rows;
  }
  for (const auto& [name, bytes] : cell.rows) {
    auto change = blank;
    const bool is_shown =
      name.starts_with(clear_mark_prefix) ? read_mark_change(name, bytes, change)
      : name.starts_with(outbox_prefix)   ? read_message_change(name, bytes, change)
                                          : read_row_change(name, bytes, cell, change);
    // The reader has just dropped all rows, so there is nothing more to drop.
    if (is_shown && !(cell.replaces_rows && change.value.empty()))
      out.push_back(std::move(change));
  }
  // Only the version is new. Readers of all releases know this kind, and no message has this id.
  if (out.size() == before)
    out.emplace_back(blank).kind = change_kind::erase_message;
}

} // namespace

std::vector<state_change> changes_of(const registry::feed_page& page) {
  std::vector<state_change> changes;
  changes.reserve(page.changes.size() + 1);
  if (page.reset)
    changes.push_back({change_kind::reset});
  for (const auto& cell : page.changes) {
    if (cell.erased)
      changes.push_back({change_kind::erase, cell.key});
    else
      append_changes(cell, changes);
  }
  return changes;
}

std::string plain_value_text(std::string_view cbor) {
  if (cbor.empty())
    return "null";
  const auto value = decode_cbor(cbor);
  return json_text(value ? to_plain_json(*value) : nlohmann::json{{"$bytes", to_hex(cbor)}});
}

} // namespace paxtor::session
