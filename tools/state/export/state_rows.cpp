#include "tools/state/export/state_rows.hpp"

#include <algorithm>
#include <initializer_list>
#include <set>
#include <utility>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/session/durable/collections.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/state/export/export_fields.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

std::string part_of_row(const blob& content, std::uint64_t schema = 0) {
  return paxtor::encode(session::stored_row{content, schema});
}

std::string text_of_ms(std::uint64_t ms) {
  return to_string(registry::wall_time_of(ms).value_or(wall_time{}));
}

/// None if the row is not one of a user's map.
std::optional<json> describe_map_row(const std::string& name, const session::stored_row& row) {
  if (!name.starts_with(registry::map_prefix) || session::map_in_name(name).empty())
    return std::nullopt;
  const auto row_key = session::key_in_name(name);
  if (!row_key)
    return std::nullopt;
  json fields{{"map", session::map_in_name(name)}, {"row", *row_key}, {"schema", row.schema}};
  const std::string content{row.content.view()};
  if (const auto value = exact_plain_value(content))
    fields["value"] = *value;
  else
    fields["bytes"] = to_hex(content);
  return fields;
}

/// `others` may stand in the line too.
void require_fields(const json& line, std::initializer_list<std::string> needed,
                    std::set<std::string> others = {}) {
  for (const auto& name : needed)
    if (!line.contains(name))
      refuse_line("a line of the kind " + line["kind"].dump() + " needs \"" + name + '"');
  others.insert(needed);
  for (auto field = line.begin(); field != line.end(); ++field)
    if (field.key() != "kind" && field.key() != "key" && !others.contains(field.key()))
      refuse_line("unknown field \"" + field.key() + '"');
}

std::string checked_text(const result<std::string>& text) {
  if (!text)
    refuse_line(text.why());
  return *text;
}

/// Returns the name and the bytes of its part.
std::pair<std::string, std::string> read_map_line(const stored_state& state, const json& line) {
  require_fields(line, {"map", "row", line.contains("bytes") ? "bytes" : "value"}, {"schema"});
  const auto map = string_field("map", line["map"]);
  if (const auto why = session::check_short_name(map); !why.empty())
    refuse_line(why);
  const auto schema = line.value("schema", json(state.schema));
  if (!schema.is_number_unsigned() || schema == 0 || schema > state.schema)
    refuse_line("a row's \"schema\" must be a whole number from 1 to that of its singleton");
  const blob content{line.contains("bytes")
                       ? hex_field("bytes", line["bytes"])
                       : checked_text(encode_cbor(from_plain_json(line["value"])))};
  return {checked_text(session::name_of_row(map, line["row"])), part_of_row(content, schema)};
}

std::pair<std::string, std::string> read_alarm_line(const json& line) {
  require_fields(line, {"alarm", "id", "due"});
  const auto due_ms =
    time_field("due", line["due"]).value_or(wall_time{}).time_since_epoch().count();
  if (due_ms <= 0)
    refuse_line("\"due\" must be a time after the start of 1970");
  return {checked_text(session::name_of_alarm(string_field("alarm", line["alarm"]),
                                              string_field("id", line["id"]))),
          part_of_row(session::content_of_alarm(static_cast<std::uint64_t>(due_ms)))};
}

/// What people read of a message. An import takes only its bytes.
json describe_message(const session::outgoing_message& message) {
  json fields{{"queued", text_of_ms(message.queued_ms)}, {"answered", message.answered}};
  if (message.is_job())
    fields["job"] = message.receiver;
  else if (const auto receiver = term::parse(message.receiver))
    fields["to"] = receiver->to_json();
  return fields;
}

std::pair<std::string, std::string> read_message_line(const stored_state& state, const json& line) {
  require_fields(line, {"bytes"}, {"to", "job", "queued", "answered"});
  const blob content{hex_field("bytes", line["bytes"])};
  const auto message = session::message_in(content.view());
  if (!message)
    refuse_line("these \"bytes\" are no message");
  auto unchanged = line;
  unchanged.update(describe_message(*message));
  // The program of 0.9.0 cannot name the receiver of a refused message.
  if (!line.contains("to"))
    unchanged.erase("to");
  if (unchanged != line)
    refuse_line("a message cannot be edited: keep its line as it was, or remove it");
  return {session::name_of_message(state.parts.size()), part_of_row(content)};
}

} // namespace

// -- writing --------------------------------------------------------------------------------------

std::string row_lines(const stored_state& state) {
  std::string lines;
  const auto key_text = json_line(json::parse(state.key));
  const auto add = [&](const char* kind, const json& fields) {
    lines.append("\n{\"kind\":\"").append(kind).append("\",\"key\":").append(key_text);
    lines.append(",").append(json_line(fields).substr(1));
  };
  const auto add_bytes = [&add](const std::string& name, const std::string& bytes) {
    add("part", {{"hex_name", to_hex(name)}, {"bytes", to_hex(bytes)}});
  };
  const session::row_table rows{registry::cell_of(state).parts};
  for (const auto& [name, row] : rows.all()) {
    if (const auto alarm = session::read_alarm(rows, name)) {
      add("alarm", {{"alarm", alarm->kind}, {"id", alarm->id}, {"due", text_of_ms(alarm->due_ms)}});
    } else if (const auto message = session::read_message(rows, name)) {
      auto fields = describe_message(*message);
      fields["bytes"] = to_hex(std::string{row.content.view()});
      add("message", fields);
    } else if (const auto fields = describe_map_row(name, row)) {
      add("row", *fields);
    } else if (name != session::tag_row && !name.starts_with(session::clear_mark_prefix)) {
      add_bytes(name, part_of_row(row.content, row.schema));
    }
  }
  for (const auto& [name, bytes] : state.parts)
    if (name != registry::value_part && !session::is_row_name(name))
      add_bytes(name, bytes);
  return lines;
}

std::vector<nlohmann::json> rows_of_map(const stored_state& state, const std::string& map) {
  std::vector<json> found;
  std::set<std::string> maps;
  const session::row_table rows{registry::cell_of(state).parts};
  for (const auto& [name, row] : rows.all()) {
    auto fields = describe_map_row(name, row);
    if (fields && *maps.emplace(session::map_in_name(name)).first == map) {
      fields->erase("map");
      found.push_back(std::move(*fields));
    }
  }
  if (found.empty())
    throw failure{state.key + " has no rows in the map '" + map + "'; its maps: "
                    + (maps.empty() ? "none" : join_text({maps.begin(), maps.end()}, ", ")),
                  exit_failure};
  return found;
}

// -- reading --------------------------------------------------------------------------------------

bool is_row_line(const nlohmann::json& line) {
  const auto kind = text_in(line, "kind");
  return kind == "row" || kind == "alarm" || kind == "message" || kind == "part";
}

void add_row_line(stored_state& state, const nlohmann::json& line) {
  const auto owner = term::from_json(line.value("key", json{}));
  if (state.kind != state_kind::singleton || !owner || owner->text() != state.key)
    refuse_line("this line must follow that of its singleton, and have the same \"key\"");
  std::pair<std::string, std::string> part;
  if (line["kind"] == "row") {
    part = read_map_line(state, line);
  } else if (line["kind"] == "alarm") {
    part = read_alarm_line(line);
  } else if (line["kind"] == "message") {
    part = read_message_line(state, line);
  } else {
    require_fields(line, {"hex_name", "bytes"});
    part = {hex_field("hex_name", line["hex_name"]), hex_field("bytes", line["bytes"])};
  }
  if (state.parts.contains(part.first))
    refuse_line("this " + text_in(line, "kind") + " is given twice");
  const auto size = registry::part_size(part.first, part.second.size());
  state.bytes += size;
  if (size > registry::max_cell_bytes
      || state.bytes > registry::max_extended_bytes - 2 * registry::max_cell_bytes)
    refuse_line("the state is too large: a row may have 1 MiB, and a singleton 64 MiB");
  add_part(state, part.first, std::move(part.second));
  state.extended = true;
}

void normalize_rows(stored_state& state) {
  state.extended = state.extended || !state.tag.empty();
  if (!state.extended)
    return;
  session::collections rows{registry::cell_of(state), {}};
  if (const auto refusal = rows.set_tag(state.tag); !refusal.why.empty())
    refuse_line(refusal.why);
  std::erase_if(state.parts, [](const auto& part) { return session::is_row_name(part.first); });
  std::uint64_t messages = 0;
  for (const auto& [name, row] : rows.table().all())
    if (!name.starts_with(session::clear_mark_prefix))
      state.parts.emplace(
        name.starts_with(session::outbox_prefix) ? session::name_of_message(++messages) : name,
        part_of_row(row.content, row.schema));
  state.wake_at = registry::wall_time_of(rows.extension().wake_ms);
  if (messages > 0)
    state.wake_at = std::min(now(), state.wake_at.value_or(wall_time::max()));
}

std::vector<stored_state> pages_of(stored_state state) {
  if (!state.extended)
    return {std::move(state)};
  auto parts = std::exchange(state.parts, {});
  std::vector<stored_state> pages{state};
  for (std::size_t bytes = 0; !parts.empty();) {
    auto part = parts.extract(parts.begin());
    if (bytes >= registry::max_cell_bytes) {
      pages.back().next_part = part.key();
      pages.push_back(state);
      bytes = 0;
    }
    bytes += registry::part_size(part.key(), part.mapped().size());
    pages.back().parts.insert(std::move(part));
  }
  return pages;
}

} // namespace paxtor::tools
