#include "actors/durable/value_format.hpp"

#include <cmath>
#include <optional>
#include <stdexcept>
#include <utility>

#include "actors/common/mistakes.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json_order.hpp"

namespace paxtor::actors {

namespace {

constexpr auto conversion_advice = "; correct its to_json and from_json, or choose another type";

/// The path of a part that differs. Two NaNs are equal.
std::optional<std::string> changed_part(const nlohmann::json& before, const nlohmann::json& after) {
  const auto is_nan = [](const nlohmann::json& value) {
    return value.is_number_float() && std::isnan(value.get<double>());
  };
  for (const auto& change : nlohmann::json::diff(after, before)) {
    auto path = change.at("path").get<std::string>();
    if (change.at("op") != "replace" || !is_nan(change.at("value"))
        || !is_nan(after.at(nlohmann::json::json_pointer{path})))
      return path;
  }
  return std::nullopt;
}

} // namespace

void value_format::upgrade(nlohmann::json& value, std::uint64_t from) const {
  if (map == nullptr && options.upgrade)
    options.upgrade(value, from);
  else if (map != nullptr && options.upgrade_row)
    options.upgrade_row(*map, value, from);
}

bool value_format::decode_directly(const blob& bytes, std::uint64_t saved_schema,
                                   detail::cbor_taker take, void* value) const {
  const bool has_upgrade = map == nullptr ? bool{options.upgrade} : bool{options.upgrade_row};
  if (direct == nullptr || saved_schema > options.schema
      || (saved_schema < options.schema && has_upgrade))
    return false;
  return detail::cbor_reader::read(bytes.view(), take, value, detail::cbor_reader::losses::refused);
}

std::optional<blob> value_format::encode_directly(const void* value, bool omits_default) const {
  if (direct == nullptr || write_schema < options.schema)
    return std::nullopt;
  const detail::enum_watch enums;
  auto written = detail::cbor_writer::write(direct->put, value);
  if (!written || !check_enums(enums).empty())
    return std::nullopt;
  if (omits_default) {
    const auto initial = detail::cbor_writer::write(direct->put_default, nullptr);
    if (!initial)
      return std::nullopt;
    if (initial->bytes == written->bytes)
      return blob{};
  }
  blob bytes{std::move(written->bytes)};
  // The reader takes whatever the writer has made by itself. Only a field with a tree of its own
  // runs a conversion that may fail.
  if (verifies && written->has_tree
      && !decode_directly(bytes, options.schema, direct->take_and_drop, nullptr))
    return std::nullopt;
  return bytes;
}

nlohmann::json value_format::decode(const blob& bytes, std::uint64_t saved_schema) const {
  if (saved_schema > options.schema)
    throw std::runtime_error{"it is newer"};
  auto decoded = decode_cbor(bytes.view());
  if (!decoded)
    throw std::runtime_error{decoded.why()};
  auto value = decoded.take();
  if (saved_schema < options.schema)
    upgrade(value, saved_schema);
  return value;
}

session::unknown_data value_format::find_unknown(const nlohmann::json& decoded,
                                                 const nlohmann::json& known,
                                                 std::uint64_t saved_schema) const {
  // An `upgrade` may leave old fields behind, which no release will read again.
  const bool at_any_depth = options.keep_unknown && saved_schema >= write_schema;
  auto unknown = session::unknown_data::find(decoded, known, at_any_depth ? round_trip : nullptr);
  if (!unknown)
    throw std::runtime_error{unknown.why()
                             + " (durable_options::keep_unknown = false accepts that loss)"};
  return unknown.take();
}

result<blob> value_format::encode(nlohmann::json value, session::unknown_data& unknown) const {
  const bool is_saved_as_written = unknown.empty() && write_schema >= options.schema;
  auto encoded = is_saved_as_written ? encode_cbor(std::exchange(value, {})) : encode_cbor(value);
  if (!encoded)
    return problem{encoded.why()};
  blob bytes{encoded.take()};
  if (const auto why = verifies ? compare_with_loaded(bytes) : ""; !why.empty())
    return problem{"it could not be read back: " + why};
  if (is_saved_as_written)
    return bytes;
  unknown.add_to(value);
  return encode_converted(std::move(value));
}

result<blob> value_format::encode_converted(nlohmann::json value) const {
  if (auto why = write_schema < options.schema ? downgrade(value) : ""; !why.empty())
    return problem{std::move(why)};
  auto encoded = encode_cbor(std::move(value));
  if (!encoded)
    return problem{encoded.why()};
  blob bytes{encoded.take()};
  if (const auto why = verifies ? read_back(bytes) : ""; !why.empty())
    return problem{"it could not be read back: " + why};
  return bytes;
}

std::string value_format::check_enums(detail::enum_check check, const void* value) const {
  try {
    if (verifies && check != nullptr)
      check(value);
    return {};
  } catch (...) {
    return "it could not be read back: " + text_of_exception();
  }
}

std::string value_format::check_enums(const detail::enum_watch& enums) const {
  return verifies && !enums.why().empty() ? "it could not be read back: " + enums.why() : "";
}

std::string value_format::downgrade(nlohmann::json& value) const {
  const auto schema = "schema " + std::to_string(write_schema);
  try {
    const auto before = round_trip(value);
    if (map == nullptr && options.downgrade)
      options.downgrade(value, write_schema);
    else if (map != nullptr && options.downgrade_row)
      options.downgrade_row(*map, value, write_schema);
    auto restored = value;
    upgrade(restored, write_schema);
    if (const auto part = changed_part(before, round_trip(restored)))
      return "its part " + *part + " would be lost in " + schema
             + ": correct `downgrade`, or remove `write_schema` before you use what is new";
  } catch (...) {
    return "it cannot be converted to " + schema + " and back: " + text_of_exception();
  }
  return {};
}

std::string value_format::read_back(const blob& bytes) const {
  try {
    const auto value = decode(bytes, write_schema);
    (void)find_unknown(value, round_trip(value), write_schema);
    return {};
  } catch (...) {
    return text_of_exception() + conversion_advice;
  }
}

std::string value_format::compare_with_loaded(const blob& bytes) const {
  try {
    auto saved = decode(bytes, options.schema);
    auto loaded = round_trip(saved);
    if (saved == loaded)
      return {};
    // An unordered container changes its order each time that it is read.
    sort_arrays(saved);
    sort_arrays(loaded);
    const auto part = changed_part(saved, loaded);
    return part ? "its part '" + *part + "' would load as another value" + conversion_advice : "";
  } catch (...) {
    return text_of_exception() + conversion_advice;
  }
}

} // namespace paxtor::actors
