#include "libpaxtor/base/json_order.hpp"

#include <map>
#include <string>
#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"

namespace paxtor {

void sort_items(nlohmann::json& array) {
  std::multimap<std::string, nlohmann::json> by_bytes;
  for (auto& item : array) {
    auto bytes = encode_cbor(item);
    by_bytes.emplace(bytes ? bytes.take() : std::string{}, std::move(item));
  }
  array.clear();
  for (auto& [bytes, item] : by_bytes)
    array.push_back(std::move(item));
}

void sort_arrays(nlohmann::json& value) {
  if (!value.is_structured())
    return;
  for (auto& part : value)
    sort_arrays(part);
  if (value.is_array())
    sort_items(value);
}

} // namespace paxtor
