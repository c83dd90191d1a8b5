#include "libpaxtor/session/durable/row_names.hpp"

#include <cstdint>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/durable/cell.hpp"

namespace paxtor::session {

namespace {

// Each value begins with one of these.
constexpr char negative_key_mark = 'm';
constexpr char natural_key_mark = 'n';
constexpr char string_key_mark = 's';
constexpr char tuple_key_mark = 't';
// In a string, a zero byte is followed by one of these.
constexpr char string_key_ends = 1;
constexpr char string_key_goes_on = 2;

bool append_key_element(std::string& name, const nlohmann::json& element) {
  if (element.is_number_integer()) {
    const bool negative = !element.is_number_unsigned() && element.get<std::int64_t>() < 0;
    name += negative ? negative_key_mark : natural_key_mark;
    for (unsigned shift = 64; shift > 0; shift -= 8)
      name += static_cast<char>(element.get<std::uint64_t>() >> (shift - 8));
    return true;
  }
  if (!element.is_string() || !is_utf8(element.get_ref<const std::string&>()))
    return false;
  name += string_key_mark;
  for (const char byte : element.get_ref<const std::string&>()) {
    name += byte;
    if (byte == '\0')
      name += string_key_goes_on;
  }
  name += {'\0', string_key_ends};
  return true;
}

std::optional<nlohmann::json> take_key_element(std::string_view& rest) {
  const bool negative = rest.starts_with(negative_key_mark);
  if ((negative || rest.starts_with(natural_key_mark)) && rest.size() >= 9) {
    std::uint64_t bits = 0;
    for (const char byte : rest.substr(1, 8))
      bits = bits << 8U | static_cast<unsigned char>(byte);
    rest.remove_prefix(9);
    return negative ? nlohmann::json(static_cast<std::int64_t>(bits)) : nlohmann::json(bits);
  }
  std::string text;
  for (std::size_t at = 1; rest.starts_with(string_key_mark) && at + 1 < rest.size(); ++at) {
    const char byte = rest[at];
    at += byte == '\0' ? 1 : 0;
    if (byte == '\0' && rest[at] == string_key_ends) {
      rest.remove_prefix(at + 1);
      return nlohmann::json(text);
    }
    text += byte;
  }
  return std::nullopt;
}

} // namespace

std::string check_short_name(const std::string& name) {
  if (!name.empty() && name.size() <= max_map_name_bytes && is_utf8(name)
      && !has_control_character(name) && name.find('\0') == std::string::npos)
    return {};
  return "the name '" + printable(shortened(name)) + "' is not 1 to "
         + std::to_string(max_map_name_bytes) + " bytes of UTF-8 without control characters";
}

std::string prefix_of_map(std::string_view map) {
  return std::string{registry::map_prefix}.append(map) + '\0';
}

result<std::string> name_of_row(std::string_view map, const nlohmann::json& key) {
  auto name = prefix_of_map(map);
  const auto front = name.size();
  bool valid = true;
  if (key.is_array()) {
    name += tuple_key_mark;
    for (const auto& element : key)
      valid = valid && append_key_element(name, element);
  } else {
    valid = append_key_element(name, key);
  }
  if (!valid)
    return problem{"a row's key must be UTF-8 text, an integer, or a tuple of these"};
  if (name.size() - front > max_row_key_bytes)
    return problem{"a row's key takes " + std::to_string(name.size() - front)
                   + " bytes, but the limit is " + std::to_string(max_row_key_bytes)};
  return name;
}

result<std::string> prefix_of_keys(std::string_view map, const nlohmann::json& start) {
  auto name = name_of_row(map, start);
  if (name && start.is_string())
    return name->substr(0, name->size() - 2);
  return name;
}

std::string_view map_in_name(std::string_view name) {
  name.remove_prefix(registry::map_prefix.size());
  return name.substr(0, name.find('\0'));
}

std::optional<nlohmann::json> key_in_name(std::string_view name) {
  const auto end_of_map = name.find('\0');
  if (end_of_map == std::string_view::npos)
    return std::nullopt;
  auto rest = name.substr(end_of_map + 1);
  if (!rest.starts_with(tuple_key_mark)) {
    auto element = take_key_element(rest);
    return rest.empty() ? element : std::nullopt;
  }
  auto tuple = nlohmann::json::array();
  for (rest.remove_prefix(1); !rest.empty();) {
    const auto element = take_key_element(rest);
    if (!element)
      return std::nullopt;
    tuple.push_back(*element);
  }
  return tuple;
}

} // namespace paxtor::session
