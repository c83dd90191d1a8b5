#include "actors/durable/value_format.hpp"

#include <cmath>
#include <stdexcept>
#include <utility>

#include "actors/common/mistakes.hpp"
#include "libpaxtor/base/cbor.hpp"

namespace paxtor::actors {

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
  auto written = detail::cbor_writer::write(direct->put, value);
  if (!written)
    return std::nullopt;
  if (omits_default) {
    const auto initial = detail::cbor_writer::write(direct->put_default, nullptr);
    if (!initial || !initial->compares_as_bytes || !written->compares_as_bytes)
      return std::nullopt;
    if (initial->bytes == written->bytes)
      return blob{};
  }
  blob bytes{std::move(written->bytes)};
  // The reader takes whatever the writer has made by itself. Only a field with a tree of its own
  // runs a conversion that may fail, and a value with such a field never compares as bytes.
  if (verifies && !written->compares_as_bytes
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

result<blob> value_format::encode(nlohmann::json value) const {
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
    for (const auto& change : nlohmann::json::diff(round_trip(restored), before)) {
      // NaN differs from itself.
      const auto lost = change.value("value", nlohmann::json{});
      if (!lost.is_number_float() || !std::isnan(lost.get<double>()))
        return "its part " + change.at("path").get<std::string>() + " would be lost in " + schema
               + ": correct `downgrade`, or remove `write_schema` before you use what is new";
    }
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
    return text_of_exception() + "; correct its to_json and from_json, or choose another type";
  }
}

} // namespace paxtor::actors
