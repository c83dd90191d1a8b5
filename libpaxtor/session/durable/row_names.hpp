#pragma once

/// \file
/// The names of the rows of maps. Their bytes are in the order of the keys, where JSON text would
/// put 10 before 9. Cells store them, so the encoding must never change.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::session {

inline constexpr std::size_t max_map_name_bytes = 64;
/// Of an encoded key: a string takes 3 bytes more than its text, and an integer 9.
inline constexpr std::size_t max_row_key_bytes = 512;

/// Empty if a map, a kind of alarm, an answer or a job may have this name.
[[nodiscard]] std::string check_short_name(const std::string& name);

/// All rows of the map begin so. The map without a name has the named alarms.
[[nodiscard]] std::string prefix_of_map(std::string_view map);

/// `key` is a string, an integer, or an array of these. ERRORS: it is not, or is too long.
[[nodiscard]] result<std::string> name_of_row(std::string_view map, const nlohmann::json& key);
/// The rows whose key begins with this string, or with the elements of this array, begin so.
[[nodiscard]] result<std::string> prefix_of_keys(std::string_view map, const nlohmann::json& start);

/// These two are the inverse of `name_of_row`, and are safe for any name with `map_prefix`.
[[nodiscard]] std::string_view map_in_name(std::string_view name);
[[nodiscard]] std::optional<nlohmann::json> key_in_name(std::string_view name);

} // namespace paxtor::session
