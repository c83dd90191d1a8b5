#pragma once

/// \file
/// The fields that all lines of an export share. A function that reads one gets its name for the
/// error, and throws a `failure` if the field is wrong.

#include <optional>
#include <string>

#include <nlohmann/json.hpp>

#include <paxtor/reports.hpp>

namespace paxtor::tools {

/// Returns the value as plain JSON, if that gives the same bytes back.
[[nodiscard]] std::optional<nlohmann::json> exact_plain_value(const std::string& bytes);

[[noreturn]] void refuse_line(const std::string& why);
[[nodiscard]] std::string string_field(const std::string& name, const nlohmann::json& field);
[[nodiscard]] std::string hex_field(const std::string& name, const nlohmann::json& field);
/// Reads what `to_string(wall_time)` writes, also without the milliseconds.
[[nodiscard]] std::optional<wall_time> time_field(const std::string& name,
                                                  const nlohmann::json& field);
void add_part(stored_state& state, const std::string& name, std::string bytes);

} // namespace paxtor::tools
