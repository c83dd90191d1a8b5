#pragma once

/// \file
/// Lists, paths and environment variables as people and their tools write them.

#include <string>
#include <string_view>
#include <vector>

namespace paxtor::actors {

/// Splits at commas, semicolons, blanks and line ends.
[[nodiscard]] std::vector<std::string> split_words(std::string_view text);

/// Splits a list of KEY=VALUE. Commas and line ends always separate. Blanks and semicolons separate
/// only between a value and the next KEY=, so "rack=row 3" is one entry.
[[nodiscard]] std::vector<std::string> split_pairs(std::string_view text);

/// Removes the line end that a file from Windows or a YAML block leaves on a value.
[[nodiscard]] std::string without_line_end(std::string_view text);

/// The same for a path, unless a file has exactly that name.
[[nodiscard]] std::string path_without_line_end(const std::string& path);

/// Says why the path cannot be what its writer meant, or returns an empty text. Such a path would
/// silently name a new file. A path that exists is always accepted.
[[nodiscard]] std::string path_fault(const std::string& path);

/// Returns a warning for each environment variable that resembles one of Paxtor's, but is none.
[[nodiscard]] std::vector<std::string> misspelt_variables();

} // namespace paxtor::actors
