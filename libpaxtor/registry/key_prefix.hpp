#pragma once

/// \file
/// What list_options::prefix means: canonical texts that begin with it, and those of arrays whose
/// first part does. Empty: all.

#include <string>
#include <string_view>

namespace paxtor::registry {

/// How the canonical text of a string with this prefix begins.
[[nodiscard]] std::string key_head(const std::string& prefix);

[[nodiscard]] inline bool begins_with(std::string_view key, std::string_view head) {
  return key.starts_with(head) || (key.starts_with('[') && key.substr(1).starts_with(head));
}

} // namespace paxtor::registry
