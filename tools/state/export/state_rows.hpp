#pragma once

/// \file
/// The rows of an extended state in an export. Each has a line of its own behind that of its
/// singleton, so that people can filter and edit them. docs/operate/saved-state.md has the format.

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/reports.hpp>

namespace paxtor::tools {

/// The lines for all parts but the value and the tag, each behind a line break.
[[nodiscard]] std::string row_lines(const stored_state& state);
/// The rows of one map, as objects with `row` and `value`. THROWS: a `failure` if there are none.
[[nodiscard]] std::vector<nlohmann::json> rows_of_map(const stored_state& state,
                                                      const std::string& map);

[[nodiscard]] bool is_row_line(const nlohmann::json& line);
/// THROWS: a `failure` that says what is wrong.
void add_row_line(stored_state& state, const nlohmann::json& line);
/// Gives states with equal content equal parts, and sets the members that follow from the parts.
/// The member `tag` becomes a row.
void normalize_rows(stored_state& state);

/// Cuts a state into pages for admin::import_state. There is one at least.
[[nodiscard]] std::vector<stored_state> pages_of(stored_state state);

} // namespace paxtor::tools
