#include "test/sim/feed_checker.hpp"

#include <algorithm>
#include <iterator>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::sim {

namespace {

/// The model's values are no CBOR.
std::string followed_text(const blob& value) {
  return value.empty() ? "null" : R"({"$bytes":")" + to_hex(value.view()) + "\"}";
}

std::string followed_text(const session::outgoing_message& message) {
  nlohmann::json fields{{"id", message.id},
                        {"to", nullptr},
                        {"job", nullptr},
                        {"types", nullptr},
                        {"queued_ms", message.queued_ms},
                        {"error", nullptr}};
  if (message.is_job())
    fields["job"] = message.receiver;
  else
    fields["to"] = nlohmann::json::parse(message.receiver);
  if (!message.types.empty())
    fields["types"] = message.types;
  if (!message.error.empty())
    fields["error"] = message.error;
  return fields.dump();
}

/// What an instance would see if it started with this cell.
followed_cell followed_cell_of(const cell_change& change) {
  const auto& content = change.content;
  const auto value = content.parts.find("value");
  followed_cell cell{change.type, content.extension ? content.extension->tag : "",
                     content.version.value, content.schema,
                     followed_text(value != content.parts.end() ? value->second : blob{})};
  const session::row_table table{content.parts};
  for (const auto& [name, row] : table.all()) {
    if (name.starts_with("out:")) {
      if (const auto message = session::read_message(table, name); message && message->is_waiting())
        cell.messages.emplace(name.substr(4), followed_text(*message));
    } else if (name.starts_with("map:") && !session::map_in_name(name).empty()) {
      if (const auto key = session::key_in_name(name))
        cell.rows[{std::string{session::map_in_name(name)}, key->dump()}] = {
          row.schema, followed_text(row.content)};
    }
  }
  return cell;
}

bool has_followed_data(const cell_change& change) {
  if (change.content.extension && !change.content.extension->tag.empty())
    return true;
  return std::ranges::any_of(change.content.parts, [](const auto& part) {
    return part.first == "value" || part.first.starts_with("map:")
           || part.first.starts_with("out:");
  });
}

/// The names of the model's singletons are strings.
bool is_followed(const registry::feed_filter& filter, const std::string& key,
                 const followed_cell& cell) {
  return (filter.type.empty() || filter.type == cell.type)
         && (filter.key.empty() || filter.key == key) && key.starts_with('"' + filter.prefix);
}

std::string outline_of_followed(const followed_cell* cell) {
  if (cell == nullptr)
    return "nothing";
  auto text = "version " + std::to_string(cell->version) + " of " + cell->type + " with the rows [";
  for (const auto& [name, row] : cell->rows)
    text += " " + name.first + "/" + name.second;
  text += " ] and the messages [";
  for (const auto& [id, message] : cell->messages)
    text += " " + id;
  return text + " ]";
}

} // namespace

void feed_replica::apply(const state_change& change) {
  const auto known = cells.find(change.key);
  followed_cell unknown;
  auto& old = known != cells.end() ? known->second : unknown;
  old.version = change.version;
  switch (change.kind) {
    case change_kind::reset:
      cells.clear();
      versions.clear();
      break;
    case change_kind::singleton:
      if (change.replaces_rows)
        old = {};
      cells[change.key] = {change.type,  change.tag,          change.version,         change.schema,
                           change.value, std::move(old.rows), std::move(old.messages)};
      break;
    case change_kind::erase:
      cells.erase(change.key);
      break;
    case change_kind::row:
      cells[change.key].rows[{change.map, change.row}] = {change.schema, change.value};
      break;
    case change_kind::erase_row:
      old.rows.erase({change.map, change.row});
      break;
    case change_kind::clear:
      std::erase_if(old.rows, [&change](const auto& row) {
        return change.map.empty() || row.first.first == change.map;
      });
      break;
    case change_kind::message:
      cells[change.key].messages[change.row] = change.value;
      break;
    case change_kind::erase_message:
      old.messages.erase(change.row);
      break;
  }
}

void feed_checker::saved(cluster_id cluster, const cell_change& change) {
  if (change.key.first == state_kind::singleton)
    pasts_[cluster][change.key.second.text()][change.at] =
      has_followed_data(change) ? std::make_unique<followed_cell>(followed_cell_of(change))
                                : nullptr;
}

void feed_checker::acknowledged(cluster_id cluster, index version) {
  heard_of_[cluster] = std::max(heard_of_[cluster], version);
}

const followed_cell* feed_checker::after(const cell_past& past, index entry) {
  const auto later = past.upper_bound(entry);
  return later != past.begin() ? std::prev(later)->second.get() : nullptr;
}

bool feed_checker::was_saved(cluster_id cluster, const state_change& change) {
  const auto* cell = after(pasts_[cluster][change.key], index{change.version});
  if (cell == nullptr || cell->version != change.version || cell->type != change.type
      || cell->tag != change.tag)
    return false;
  if (change.kind == change_kind::row) {
    const auto row = cell->rows.find({change.map, change.row});
    return row != cell->rows.end() && row->second.second == change.value;
  }
  if (change.kind == change_kind::message) {
    const auto message = cell->messages.find(change.row);
    return message != cell->messages.end() && message->second == change.value;
  }
  return change.kind != change_kind::singleton || cell->value == change.value;
}

verdict feed_checker::received(cluster_id cluster, const registry::feed_filter& filter,
                               const change_list& page, index oldest, feed_replica& replica) {
  for (const auto& change : page.changes) {
    replica.apply(change);
    if (change.kind == change_kind::reset || change.kind == change_kind::erase)
      continue;
    const auto gets = [&change] {
      return "gets version " + std::to_string(change.version) + " of " + change.key;
    };
    if (!was_saved(cluster, change))
      return wrong("feed of saves", gets() + " with something that was not saved so: " + change.map
                                      + "/" + change.row + " " + change.value.substr(0, 200));
    if (const auto before = std::exchange(replica.versions[change.key], change.version);
        before > change.version)
      return wrong("feed in order", gets() + " after version " + std::to_string(before));
  }
  replica.cursor = page.cursor;
  if (!page.current)
    return {};
  const index entry{page.index};
  if (entry < oldest)
    return wrong("feed in order", "is current at entry " + to_string(entry) + ", but entry "
                                    + to_string(oldest) + " was known before it asked");
  acknowledged(cluster, entry);
  if (const auto text = difference(cluster, filter, entry, replica); !text.empty())
    return wrong("current feed", "is current at entry " + to_string(entry) + ", but " + text);
  return {};
}

std::string feed_checker::difference(cluster_id cluster, const registry::feed_filter& filter,
                                     index entry, const feed_replica& replica) {
  const auto& pasts = pasts_[cluster];
  for (const auto& [key, cell] : replica.cells)
    if (!pasts.contains(key))
      return "has " + key + ", which this cluster never had";
  for (const auto& [key, past] : pasts) {
    const auto* truth = after(past, entry);
    if (truth != nullptr && !is_followed(filter, key, *truth))
      truth = nullptr;
    const auto known = replica.cells.find(key);
    const auto* has = known != replica.cells.end() ? &known->second : nullptr;
    if (has != nullptr && truth != nullptr ? *has != *truth : has != truth)
      return "of " + key + " has " + outline_of_followed(has) + ", not "
             + outline_of_followed(truth);
  }
  return {};
}

} // namespace paxtor::sim
