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

/// Calls `use` with the row's value, and what this build does not know of it.
void read_map_row(const actors::value_format& format, const std::string& name,
                  const session::stored_row& row, const auto& use) {
  try {
    auto value = format.decode(row.content, row.schema);
    auto unknown = format.find_unknown(value, format.round_trip(value), row.schema);
    use(value, unknown);
  } catch (...) {
    require({"the row " + json_text(session::key_in_name(name).value_or(nullptr)) + " of the map '"
             + *format.map + "' (schema " + std::to_string(row.schema)
             + ") cannot be read by this program: " + actors::text_of_exception()
             + "; correct the program or its upgrade_row function, or erase the row"});
  }
}

} // namespace

json_map::json_map(durable_core& core, std::string name, round_trip convert)
    : core_(&core), name_(std::move(name)), convert_(convert) {
  require({session::check_short_name(name_)});
  core_->turns().use_rows();
}

auto json_map::get(const json& key) const -> std::optional<json> {
  const auto name = checked_name(session::name_of_row(name_, key));
  std::optional<json> found;
  if (const auto* row = core_->rows().table().find(name))
    read_map_row(core_->format_of(&name_, convert_), name, *row,
                 [&found](json& value, const auto&) { found.emplace(std::move(value)); });
  return found;
}

bool json_map::contains(const json& key) const {
  return core_->rows().table().find(checked_name(session::name_of_row(name_, key))) != nullptr;
}

void json_map::put(const json& key, json value) const {
  const auto name = checked_name(session::name_of_row(name_, key));
  const auto format = core_->format_of(&name_, convert_);
  if (const auto* row = core_->rows().table().find(name))
    read_map_row(format, name, *row,
                 [&value](const json&, session::unknown_data& unknown) { unknown.add_to(value); });
  const auto bytes = format.encode(std::move(value));
  if (!bytes)
    require({"a row of the map '" + name_ + "' cannot be saved: " + bytes.why()});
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

void json_map::scan(const scan_options<json>& range,
                    const std::function<void(const json&, const json&)>& visit) const {
  auto low = range.prefix.is_null() ? session::prefix_of_map(name_)
                                    : checked_name(session::prefix_of_keys(name_, range.prefix));
  auto high = end_of_prefix(low);
  if (range.from)
    low = std::max(low, checked_name(session::name_of_row(name_, *range.from)));
  if (range.to)
    high = std::min(high, checked_name(session::name_of_row(name_, *range.to)));
  const auto format = core_->format_of(&name_, convert_);
  const auto& all = core_->rows().table().all();
  auto first = all.lower_bound(low);
  auto end = all.lower_bound(std::max(low, high));
  for (auto left = range.limit; left > 0 && first != end; --left) {
    const auto row = range.reverse ? --end : first++;
    read_map_row(format, row->first, row->second, [&](const json& value, const auto&) {
      visit(session::key_in_name(row->first).value_or(nullptr), value);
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
