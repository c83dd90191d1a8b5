#include "libpaxtor/registry/key_prefix.hpp"

#include <nlohmann/json.hpp>

#include "libpaxtor/base/json.hpp"

namespace paxtor::registry {

std::string key_head(const std::string& prefix) {
  if (prefix.empty())
    return {};
  auto result = json_text(prefix);
  result.pop_back(); // the quote behind it
  return result;
}

} // namespace paxtor::registry
