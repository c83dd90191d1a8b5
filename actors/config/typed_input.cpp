#include "actors/config/typed_input.hpp"

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <system_error>

#include <unistd.h>

#include "actors/config/option_table.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::actors {

namespace {

constexpr std::string_view weak_separators = " \t;";
constexpr std::string_view variable_prefix = "PAXTOR_";

std::vector<std::string> split_at_any(std::string_view text, std::string_view separators) {
  std::string uniform{text};
  std::ranges::replace_if(
    uniform, [separators](char c) { return separators.find(c) != std::string_view::npos; }, ',');
  return split(uniform, ',');
}

/// Whether the text begins with a plain word and '='.
bool begins_with_key(std::string_view text) {
  const auto is_letter = [](unsigned char c) {
    return c >= 0x80 || is_ascii_alphanumeric(static_cast<char>(c));
  };
  const auto* const end = std::ranges::find_if_not(text, [&is_letter](char c) {
    return is_letter(static_cast<unsigned char>(c)) || c == '.' || c == '-' || c == '_' || c == '/';
  });
  return end != text.end() && *end == '=' && is_letter(static_cast<unsigned char>(text.front()));
}

/// The length of the first entry.
std::size_t end_of_pair(std::string_view text) {
  for (auto at = text.find('='); at != std::string_view::npos;) {
    const auto gap = text.find_first_of(weak_separators, at);
    at = text.find_first_not_of(weak_separators, gap);
    if (at != std::string_view::npos && begins_with_key(text.substr(at)))
      return gap;
  }
  return text.size();
}

bool path_exists(const std::string& path) {
  std::error_code ignored;
  // The system would read only up to a NUL.
  return path.find('\0') == std::string::npos && std::filesystem::exists(path, ignored);
}

/// The known name that was probably meant, or an empty text. Names come without their prefix.
std::string intended_variable(const std::string& typed, const std::vector<std::string>& known) {
  constexpr std::size_t shortest_part = 4;
  const auto is_part = [](const std::string& part, const std::string& whole) {
    return part.size() >= shortest_part && (whole.starts_with(part) || whole.ends_with(part));
  };
  if (std::ranges::find(known, typed) != known.end())
    return typed;
  // An abbreviation such as TLS_CERT is closer to other names than to its own.
  for (const auto& name : known) {
    if (is_part(typed, name))
      return name;
  }
  // Stricter than for a flag, since scripts may have variables of their own.
  if (auto close = nearest(typed, known, 4); !close.empty())
    return close;
  for (const auto& name : known) {
    if (is_part(name, typed))
      return name;
  }
  return {};
}

} // namespace

std::vector<std::string> split_words(std::string_view text) {
  return split_at_any(text, " \t;\r\n");
}

std::vector<std::string> split_pairs(std::string_view text) {
  std::vector<std::string> pairs;
  for (const auto& part : split_at_any(text, "\r\n")) {
    for (std::string_view rest = part; !rest.empty();) {
      const auto end = end_of_pair(rest);
      pairs.emplace_back(rest.substr(0, end));
      rest.remove_prefix(std::min(rest.find_first_not_of(weak_separators, end), rest.size()));
    }
  }
  return pairs;
}

std::string without_line_end(std::string_view text) {
  return std::string{text.substr(0, text.find_last_not_of("\r\n") + 1)};
}

std::string path_without_line_end(const std::string& path) {
  const auto bare = without_line_end(path);
  return bare == path || path_exists(path) ? path : bare;
}

std::string path_fault(const std::string& path) {
  if (path.empty() || path_exists(path))
    return {};
  const auto about = "the path '" + printable(path) + "' ";
  if (path.ends_with('\r'))
    return about + "ends with a carriage return: save its file with Unix line ends";
  if (has_control_character(path))
    return about + "has control characters: remove them";
  if (trimmed(path) != path)
    return about + "begins or ends with a space: remove it";
  if (path.starts_with('~'))
    return about + "begins with '~', which no shell has expanded: write the full path";
  if (path.starts_with('$') || path.find("${") != std::string::npos
      || path.find("$(") != std::string::npos)
    return about + "has a variable that was not expanded: write the full path";
  if ((path.front() == '"' || path.front() == '\'') && path.back() == path.front())
    return about + "includes its quotes: remove them";
  return {};
}

std::vector<std::string> misspelt_variables() {
  std::vector<std::string> known{"CONFIG"};
  for (const auto& entry : all_options())
    known.push_back(entry.variable().substr(variable_prefix.size()));
  std::vector<std::string> warnings;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view assignment{*entry};
    const std::string name{assignment.substr(0, assignment.find('='))};
    const auto upper = ascii_upper(name);
    // `paxtor lock` sets these for its command.
    if (!upper.starts_with(variable_prefix) || name == "PAXTOR_TOKEN" || name == "PAXTOR_STATE")
      continue;
    const auto meant = intended_variable(upper.substr(variable_prefix.size()), known);
    if (const auto right = std::string{variable_prefix} + meant; !meant.empty() && right != name) {
      auto& warning = warnings.emplace_back(shortened(name));
      warning += " is no option, and is ignored: did you mean " + right + "?";
    }
  }
  return warnings;
}

} // namespace paxtor::actors
