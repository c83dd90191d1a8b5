#pragma once

/// \file
/// Saved values: JSON values as CBOR (RFC 8949). Such a value may also hold bytes, NaN, infinity,
/// and strings that are not UTF-8.

#include <cstddef>
#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor {

/// The deepest nesting of arrays and objects in a saved value. The JSON library recurses.
inline constexpr std::size_t max_state_depth = 100;

/// ERRORS: the value is nested too deeply, or is a discarded one.
[[nodiscard]] result<std::string> encode_cbor(const nlohmann::json& value);
/// The same, and faster than to encode the value and then to free it.
[[nodiscard]] result<std::string> encode_cbor(nlohmann::json&& value);

/// Appends a part of a larger value. False: it has more than `levels` levels, or is discarded.
[[nodiscard]] bool append_cbor(nlohmann::json value, std::size_t levels, std::string& out);
/// Takes one item off `rest`. False: it is cut off, or has more than `levels` levels.
[[nodiscard]] bool skip_cbor(std::string_view& rest, std::size_t levels);

/// Safe for any bytes. ERRORS: they are not what `encode_cbor` writes.
[[nodiscard]] result<nlohmann::json> decode_cbor(std::string_view bytes);

/// Returns a value that JSON text can hold. It writes bytes as {"$bytes":HEX}, a string that is not
/// UTF-8 as {"$string":HEX}, and NaN and infinity as {"$float":"nan"}, "inf" or "-inf".
/// REQUIRES: `value` is within `max_state_depth`.
[[nodiscard]] nlohmann::json to_plain_json(const nlohmann::json& value);

/// The inverse of `to_plain_json`, unless the original itself had an object of one of those forms,
/// bytes with a subtype, or a member name that is not UTF-8. REQUIRES: a bounded depth.
[[nodiscard]] nlohmann::json from_plain_json(const nlohmann::json& plain);

} // namespace paxtor
