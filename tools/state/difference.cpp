#include "tools/state/difference.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <string_view>
#include <utility>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_names.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

constexpr std::array<std::string_view, 14> order_of_parts{
  "type", "schema", "tag",  "stopped",         "value",  "alarm",   "message",
  "job",  "row",    "part", "idempotency_key", "answer", "tidy_at", "spec"};

json bytes_as_json(std::string_view bytes) {
  return {{"$bytes", to_hex(std::string{bytes})}};
}

json cbor_as_json(std::string_view bytes) {
  const auto value = decode_cbor(bytes);
  return value ? to_plain_json(*value) : bytes_as_json(bytes);
}

json time_as_json(std::uint64_t ms) {
  return to_string(
    registry::wall_time_of(std::min(ms, registry::latest_alarm_ms)).value_or(wall_time{}));
}

json message_as_json(const session::outgoing_message& message) {
  json fields{{"queued", time_as_json(message.queued_ms)}, {"status", "waiting"}};
  if (!message.is_waiting())
    fields["status"] = message.answered || message.answer ? "answered" : "withdrawn";
  else if (message.is_refused)
    fields["status"] = "refused";
  if (!message.types.empty())
    fields["types"] = message.types;
  if (!message.error.empty())
    fields["error"] = message.error;
  return fields;
}

/// The parts of one state, without the rows that a `clear` hides.
class compared_parts {
public:
  struct stored {
    std::string_view name;
    std::string_view bytes;
    std::uint64_t schema = 0;
  };
  struct described {
    const char* part;
    json name;
    json content;
  };

  /// REQUIRES: `state` outlives this.
  explicit compared_parts(const stored_state& state) : rows_(registry::cell_of(state).parts) {
    for (const auto& [name, bytes] : state.parts)
      if (!session::is_row_name(name))
        by_identity_.emplace(name, stored{name, bytes});
    for (const auto& [name, row] : rows_.all()) {
      if (name == session::tag_row || name.starts_with(session::clear_mark_prefix))
        continue;
      // An import numbers the messages anew, so only their ids tell them apart.
      const auto message = session::read_message(rows_, name);
      by_identity_.emplace(message && !message->id.empty() ? "out:id " + message->id : name,
                           stored{name, row.content.view(), row.schema});
    }
  }

  [[nodiscard]] const std::map<std::string, stored>& all() const { return by_identity_; }

  [[nodiscard]] described describe(const stored& part) const {
    const std::string name{part.name};
    const auto behind = [&name](std::string_view prefix) {
      return to_plain_json(json(name.substr(prefix.size())));
    };
    if (name == registry::value_part)
      return {"value", nullptr, cbor_as_json(part.bytes)};
    if (const auto alarm = session::read_alarm(rows_, name))
      return {"alarm", json::array({alarm->kind, alarm->id}), time_as_json(alarm->due_ms)};
    if (const auto message = session::read_message(rows_, name)) {
      if (message->is_job())
        return {"job", message->receiver, message_as_json(*message)};
      const auto receiver = term::parse(message->receiver);
      return {"message", receiver ? receiver->to_json() : json(message->receiver),
              message_as_json(*message)};
    }
    if (name.starts_with(registry::map_prefix))
      if (const auto row_key = session::key_in_name(name))
        return {"row", json::array({session::map_in_name(name), *row_key}),
                cbor_as_json(part.bytes)};
    if (name.starts_with(registry::receipt_prefix))
      return {"idempotency_key", behind(registry::receipt_prefix), bytes_as_json(part.bytes)};
    if (name.starts_with(registry::inbox_prefix))
      return {"answer", behind(registry::inbox_prefix), bytes_as_json(part.bytes)};
    return {"part", behind(""), bytes_as_json(part.bytes)};
  }

private:
  session::row_table rows_;
  std::map<std::string, stored> by_identity_;
};

/// Adds an item for each innermost place that differs. `place` has no `before` and no `after`.
void compare_json(std::vector<difference_item>& items, const difference_item& place,
                  const json* before, const json* after) {
  const auto descend = [&](const std::string& step, const json* from, const json* to) {
    auto inner = place;
    inner.path += (json::json_pointer{} / step).to_string();
    compare_json(items, inner, from, to);
  };
  const bool has_both = before != nullptr && after != nullptr;
  if (has_both && before->is_object() && after->is_object()) {
    for (auto field = before->begin(); field != before->end(); ++field)
      descend(field.key(), &*field,
              after->contains(field.key()) ? &after->at(field.key()) : nullptr);
    for (auto field = after->begin(); field != after->end(); ++field)
      if (!before->contains(field.key()))
        descend(field.key(), nullptr, &*field);
  } else if (has_both && before->is_array() && after->is_array()) {
    for (std::size_t i = 0; i < std::max(before->size(), after->size()); ++i)
      descend(std::to_string(i), i < before->size() ? &before->at(i) : nullptr,
              i < after->size() ? &after->at(i) : nullptr);
  } else if (!has_both || json_text(*before) != json_text(*after)) { // As text, 1.0 is not 1.
    auto& item = items.emplace_back(place);
    if (before != nullptr)
      item.before.emplace(*before);
    if (after != nullptr)
      item.after.emplace(*after);
  }
}

/// Without the fields that have their default.
json compared_fields(const stored_state& state) {
  auto fields = json::object();
  if (!state.type.empty())
    fields["type"] = state.type;
  if (state.schema != 0)
    fields["schema"] = state.schema;
  if (!state.tag.empty())
    fields["tag"] = state.tag;
  if (state.stopped)
    fields["stopped"] = true;
  if (state.alarm)
    fields["alarm"] = to_string(*state.alarm);
  if (state.tidy_at)
    fields["tidy_at"] = to_string(*state.tidy_at);
  if (!state.spec.empty())
    fields["spec"] = to_hex(state.spec);
  return fields;
}

void compare_parts(std::vector<difference_item>& items, const compared_parts& before,
                   const compared_parts& after) {
  for (const auto& [identity, old_part] : before.all()) {
    const auto found = after.all().find(identity);
    const auto* new_part = found == after.all().end() ? nullptr : &found->second;
    if (new_part != nullptr && new_part->bytes == old_part.bytes
        && new_part->schema == old_part.schema)
      continue;
    auto from = before.describe(old_part);
    const difference_item place{from.part, from.name, {}, {}, {}};
    if (new_part == nullptr) {
      compare_json(items, place, &from.content, nullptr);
      continue;
    }
    auto to = after.describe(*new_part);
    if (old_part.bytes != new_part->bytes && json_text(from.content) == json_text(to.content)) {
      from.content = bytes_as_json(old_part.bytes);
      to.content = bytes_as_json(new_part->bytes);
    }
    compare_json(items, place, &from.content, &to.content);
    const json old_schema = old_part.schema;
    const json new_schema = new_part->schema;
    compare_json(items, {"schema", from.name, {}, {}, {}}, &old_schema, &new_schema);
  }
  for (const auto& [identity, new_part] : after.all()) {
    if (before.all().contains(identity))
      continue;
    const auto to = after.describe(new_part);
    compare_json(items, {to.part, to.name, {}, {}, {}}, nullptr, &to.content);
  }
}

/// A long text is cut to a piece that has the byte at `focus`.
std::string excerpt_of(std::string_view text, std::size_t focus = 0) {
  constexpr std::size_t max_bytes = 100;
  const auto character_at = [text](std::size_t at) { return whole_characters(text, at).size(); };
  const auto from = focus < max_bytes * 3 / 4 ? 0 : character_at(focus - (max_bytes / 4));
  const auto to = character_at(std::min(text.size(), from + max_bytes));
  return (from > 0 ? "..." : "") + printable(text.substr(from, to - from))
         + (to < text.size() ? "..." : "");
}

std::string line_of_item(const difference_item& item) {
  auto line = item.part == "message" ? "message to" : item.part;
  if (!item.name.is_null())
    line += " " + excerpt_of(json_text(item.name));
  if (!item.path.empty())
    line += " " + excerpt_of(item.path);
  const auto before = item.before ? json_text(*item.before) : "(none)";
  const auto after = item.after ? json_text(*item.after) : "(none)";
  const auto focus =
    static_cast<std::size_t>(std::ranges::mismatch(before, after).in1 - before.begin());
  return line + ": " + excerpt_of(before, focus) + " -> " + excerpt_of(after, focus);
}

/// As in "2 added, 1 removed".
std::string count_items(std::span<const difference_item> items) {
  std::map<std::string, std::size_t> counts;
  for (const auto& item : items)
    ++counts[!item.before ? "added" : item.after ? "changed" : "removed"];
  std::vector<std::string> texts;
  texts.reserve(counts.size());
  for (const auto& [verb, count] : counts)
    texts.push_back(std::to_string(count) + " " + verb);
  return join_text(texts, ", ");
}

} // namespace

state_difference difference_of(const stored_state* before, const stored_state* after) {
  using enum state_difference::kind;
  const stored_state none;
  const auto& from = before != nullptr ? *before : none;
  const auto& to = after != nullptr ? *after : none;
  state_difference difference;
  auto& items = difference.items;
  const auto old_fields = compared_fields(from);
  const auto new_fields = compared_fields(to);
  compare_json(items, {}, &old_fields, &new_fields);
  for (auto& item : items)
    item.part = std::exchange(item.path, {}).substr(1);
  compare_parts(items, compared_parts{from}, compared_parts{to});
  std::ranges::stable_sort(items, {}, [](const difference_item& item) {
    return std::ranges::find(order_of_parts, item.part);
  });
  if ((before == nullptr) != (after == nullptr))
    difference.change = before == nullptr ? created : erased;
  else if (!items.empty())
    difference.change = changed;
  return difference;
}

const char* name_of_change(state_difference::kind change) {
  constexpr std::array names{"unchanged", "created", "changed", "erased"};
  return names.at(static_cast<std::size_t>(change));
}

std::vector<std::string> difference_lines(const state_difference& difference,
                                          std::size_t max_per_part) {
  std::vector<std::string> lines;
  for (std::span rest{difference.items}; !rest.empty();) {
    const auto& first = rest.front();
    const auto end =
      std::ranges::find_if(rest, [&first](const auto& item) { return item.part != first.part; });
    const auto group = rest.first(static_cast<std::size_t>(end - rest.begin()));
    rest = rest.subspan(group.size());
    // These come and go with alarms and idempotency keys, which have their own lines.
    if (!lines.empty()
        && (first.part == "tidy_at" || (first.part == "spec" && (!first.before || !first.after))))
      continue;
    if (first.part == "idempotency_key") {
      lines.push_back("idempotency keys: " + count_items(group));
    } else if (first.part == "answer") {
      lines.push_back("answers to durable messages: " + count_items(group));
    } else {
      for (const auto& item : group.first(std::min(group.size(), max_per_part)))
        lines.push_back(line_of_item(item));
      if (group.size() > max_per_part)
        lines.push_back(first.part + ": also " + count_items(group.subspan(max_per_part)));
    }
  }
  return lines;
}

nlohmann::json difference_json(const state_difference& difference) {
  auto items = json::array();
  for (const auto& item : difference.items) {
    json fields{{"part", item.part}};
    if (!item.name.is_null())
      fields["name"] = item.name;
    if (!item.path.empty())
      fields["path"] = item.path;
    if (item.before)
      fields["before"] = *item.before;
    if (item.after)
      fields["after"] = *item.after;
    items.push_back(std::move(fields));
  }
  return items;
}

} // namespace paxtor::tools
