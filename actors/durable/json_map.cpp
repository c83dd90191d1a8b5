// The maps of a durable singleton: their keys and values become rows.

#include <algorithm>
#include <utility>

#include <paxtor/durable_map.hpp>

#include "actors/durable/durable_core.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/session/durable/row_names.hpp"

namespace paxtor::detail {

namespace {

std::string checked_name(const result<std::string>& name) {
  require({name.why()});
  return *name;
}

/// The first name above all that begin with `prefix`. REQUIRES: not all its bytes are 0xff.
std::string end_of_prefix(std::string prefix) {
  prefix.erase(prefix.find_last_not_of('\xff') + 1);
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

actors::value_format format_of_rows(const durable_core& core, const std::string& map,
                                    const row_type& type) {
  return core.format_of(&map, type.round_trip, type.direct);
}

/// Calls `read`, and says which row it was if that throws.
void read_map_row(const actors::value_format& format, const std::string& name,
                  const session::stored_row& row, const auto& read) {
  try {
    read();
  } catch (...) {
    require({"the row " + json_text(session::key_in_name(name).value_or(nullptr)) + " of the map '"
             + *format.map + "' (schema " + std::to_string(row.schema)
             + ") cannot be read by this program: " + actors::text_of_exception()
             + "; correct the program or its upgrade_row function, or erase the row"});
  }
}

/// Reads `stored` into `row`, which is as in `row_type`.
void decode_map_row(const actors::value_format& format, const row_type& type,
                    const session::stored_row& stored, void* row) {
  if (format.decode_directly(stored.content, stored.schema, type.take, row))
    return;
  const auto value = format.decode(stored.content, stored.schema);
  (void)format.find_unknown(value, format.round_trip(value), stored.schema);
  type.from_json(value, row);
}

/// What this build does not know of the row.
session::unknown_data unknown_in_map_row(const actors::value_format& format,
                                         const session::stored_row& row) {
  if (format.direct != nullptr
      && format.decode_directly(row.content, row.schema, format.direct->take_and_drop, nullptr))
    return {};
  const auto value = format.decode(row.content, row.schema);
  return format.find_unknown(value, format.round_trip(value), row.schema);
}

} // namespace

json_map::json_map(durable_core& core, std::string name, const row_type& type)
    : core_(&core), name_(std::move(name)), type_(type) {
  require({session::check_short_name(name_)});
}

void json_map::get(const json& key, void* row) const {
  const auto name = checked_name(session::name_of_row(name_, key));
  const auto format = format_of_rows(*core_, name_, type_);
  if (const auto* stored = core_->rows().table().find(name))
    read_map_row(format, name, *stored, [&] { decode_map_row(format, type_, *stored, row); });
}

bool json_map::contains(const json& key) const {
  return core_->rows().table().find(checked_name(session::name_of_row(name_, key))) != nullptr;
}

void json_map::put(const json& key, const void* value) const {
  const auto format = format_of_rows(*core_, name_, type_);
  const auto refuse = [this](const std::string& why) {
    require({"a row of the map '" + name_ + "' cannot be saved: " + why});
  };
  if (const auto why = format.check_enums(type_.check, value); !why.empty())
    refuse(why);
  auto bytes = format.encode_directly(value, false);
  // What `to_json` throws comes before all other errors.
  const enum_watch enums;
  json tree;
  try {
    if (!bytes)
      tree = type_.to_json(value);
  } catch (const too_deep& error) {
    refuse(error.what());
  }
  if (const auto why = format.check_enums(enums); !why.empty())
    refuse(why);
  const auto name = checked_name(session::name_of_row(name_, key));
  session::unknown_data unknown;
  if (const auto* row = core_->rows().table().find(name))
    read_map_row(format, name, *row, [&] { unknown = unknown_in_map_row(format, *row); });
  if (!bytes || !unknown.empty()) {
    if (bytes)
      tree = type_.to_json(value);
    auto encoded = format.encode(std::move(tree), unknown);
    if (!encoded)
      refuse(encoded.why());
    bytes = encoded.take();
  }
  require(core_->edit_rows().put(name, *bytes, format.write_schema));
  core_->turns().on_row_written();
}

bool json_map::erase(const json& key) const {
  const auto name = checked_name(session::name_of_row(name_, key));
  const bool exists = core_->rows().table().find(name) != nullptr;
  if (exists)
    require(core_->edit_rows().erase(name));
  return exists;
}

void json_map::scan(const scan_options<json>& range, void* row,
                    const std::function<void(const json&)>& visit) const {
  auto low = range.prefix.is_null() ? session::prefix_of_map(name_)
                                    : checked_name(session::prefix_of_keys(name_, range.prefix));
  auto high = end_of_prefix(low);
  if (range.from)
    low = std::max(low, checked_name(session::name_of_row(name_, *range.from)));
  if (range.to)
    high = std::min(high, checked_name(session::name_of_row(name_, *range.to)));
  const auto format = format_of_rows(*core_, name_, type_);
  const auto& all = core_->rows().table().all();
  auto first = all.lower_bound(low);
  auto end = all.lower_bound(std::max(low, high));
  for (auto left = range.limit; left > 0 && first != end; --left) {
    const auto stored = range.reverse ? --end : first++;
    read_map_row(format, stored->first, stored->second, [&] {
      decode_map_row(format, type_, stored->second, row);
      visit(session::key_in_name(stored->first).value_or(nullptr));
    });
  }
}

std::size_t json_map::size() const {
  return core_->rows().table().count(session::prefix_of_map(name_));
}

void json_map::clear() const {
  core_->edit_rows().clear(session::prefix_of_map(name_));
}

} // namespace paxtor::detail
