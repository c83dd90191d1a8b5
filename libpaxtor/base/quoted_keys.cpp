#include "libpaxtor/base/quoted_keys.hpp"

#include <utility>

namespace paxtor {

std::optional<std::string> unquoted_key(std::string_view text) {
  if (text.size() < 2 || !text.starts_with('"') || !text.ends_with('"'))
    return std::nullopt;
  std::string key;
  for (auto rest = text.substr(1, text.size() - 2); !rest.empty(); rest.remove_prefix(1)) {
    if (rest.starts_with("\\\\") || rest.starts_with("\\\""))
      rest.remove_prefix(1);
    else if (rest.starts_with('\\') || rest.starts_with('"'))
      return std::nullopt;
    key += rest.front();
  }
  return key;
}

std::string other_spelling_of_key(std::string_view text) {
  if (auto key = unquoted_key(text))
    return std::move(*key);
  std::string quoted = "\"";
  for (const char letter : text) {
    if (letter == '\\' || letter == '"')
      quoted += '\\';
    quoted += letter;
  }
  return quoted + '"';
}

} // namespace paxtor
