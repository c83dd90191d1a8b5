#include "tools/state/export/export_fields.hpp"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/digest.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

std::optional<nlohmann::json> exact_plain_value(const std::string& bytes) {
  const auto value = decode_cbor(bytes);
  if (!value)
    return std::nullopt;
  auto plain = to_plain_json(*value);
  const auto again = encode_cbor(from_plain_json(plain));
  if (!again || *again != bytes)
    return std::nullopt;
  return std::optional<nlohmann::json>{std::in_place, std::move(plain)};
}

void refuse_line(const std::string& why) {
  throw failure{why, exit_usage};
}

std::string string_field(const std::string& name, const nlohmann::json& field) {
  if (!field.is_string())
    refuse_line('"' + name + "\" must be a string");
  return field.get_ref<const std::string&>();
}

std::string hex_field(const std::string& name, const nlohmann::json& field) {
  auto bytes = from_hex(string_field(name, field));
  if (!bytes)
    refuse_line('"' + name + "\" must be lower-case hexadecimal digits, two for each byte");
  return std::move(*bytes);
}

std::optional<wall_time> time_field(const std::string& name, const nlohmann::json& field) {
  if (field.is_null())
    return std::nullopt;
  auto text = string_field(name, field);
  if (text.size() == 20)
    text.insert(19, ".000");
  constexpr std::string_view pattern = "0000-00-00T00:00:00.000Z";
  const auto fits = [](char found, char wanted) {
    return wanted == '0' ? found >= '0' && found <= '9' : found == wanted;
  };
  if (std::ranges::equal(text, pattern, fits)) {
    namespace chrono = std::chrono;
    const auto number = [&text](std::size_t at, std::size_t digits) {
      return std::stoi(text.substr(at, digits));
    };
    const auto time = chrono::sys_days{chrono::year{number(0, 4)} / number(5, 2) / number(8, 2)}
                      + chrono::hours{number(11, 2)} + chrono::minutes{number(14, 2)}
                      + chrono::seconds{number(17, 2)} + chrono::milliseconds{number(20, 3)};
    if (to_string(time) == text) // not so for February 30
      return time;
  }
  refuse_line('"' + name + "\" must be a time in UTC, such as 2026-01-31T03:12:11Z");
}

void add_part(stored_state& state, const std::string& name, std::string bytes) {
  if (bytes.empty())
    refuse_line("the part '" + name + "' is empty");
  if (!state.parts.emplace(name, std::move(bytes)).second)
    refuse_line("the part '" + name + "' is given twice");
}

} // namespace paxtor::tools
