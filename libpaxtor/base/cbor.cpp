#include "libpaxtor/base/cbor.hpp"

#include <cmath>
#include <cstdint>
#include <limits>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor_head.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"

namespace paxtor {

namespace {

void put_cbor_scalar(const nlohmann::json& value, std::string& out) {
  if (value.is_string())
    put_cbor_text(value.get_ref<const std::string&>(), out);
  else if (value.is_number_unsigned() || (value.is_number_integer() && value >= 0))
    put_cbor_head({cbor_type::positive, value.get<std::uint64_t>()}, out);
  else
    nlohmann::json::to_cbor(value, out);
}

/// Writes the bytes that the library would. A large tree does not fit the processor's cache, so one
/// walk checks it, writes it and, unless it is const, frees it.
template <class Json>
bool put_cbor(Json& value, std::size_t levels_left, std::string& out) {
  if (value.is_discarded() || (value.is_structured() && levels_left == 0))
    return false;
  if (!value.is_structured()) {
    put_cbor_scalar(value, out);
    return true;
  }
  put_cbor_head({value.is_object() ? cbor_type::map : cbor_type::array, value.size()}, out);
  for (auto item = value.begin(); item != value.end(); ++item) {
    if (value.is_object())
      put_cbor_text(item.key(), out);
    if (!put_cbor(*item, levels_left - 1, out))
      return false;
  }
  if constexpr (!std::is_const_v<Json>)
    value.clear();
  return true;
}

template <class Json>
result<std::string> cbor_bytes_of(Json& value) {
  std::string bytes;
  if (!put_cbor(value, max_state_depth, bytes))
    return problem{"the value is nested deeper than " + std::to_string(max_state_depth)
                   + " levels, or comes from a failed parse"};
  return bytes;
}

/// The value that an object such as {"$float":"nan"} stands for.
std::optional<nlohmann::json> unescaped_value(const std::string& form, const std::string& text) {
  using limits = std::numeric_limits<double>;
  if (form == "$float" && text == "nan")
    return nlohmann::json(limits::quiet_NaN());
  if (form == "$float" && (text == "inf" || text == "-inf"))
    return nlohmann::json(text == "inf" ? limits::infinity() : -limits::infinity());
  const auto bytes = form == "$bytes" || form == "$string" ? from_hex(text) : std::nullopt;
  if (!bytes)
    return std::nullopt;
  if (form == "$string")
    return nlohmann::json(*bytes);
  return nlohmann::json::binary(std::vector<std::uint8_t>(bytes->begin(), bytes->end()));
}

} // namespace

result<std::string> encode_cbor(const nlohmann::json& value) {
  return cbor_bytes_of(value);
}

result<std::string> encode_cbor(nlohmann::json&& value) {
  auto owned = std::move(value);
  return cbor_bytes_of(owned);
}

bool append_cbor(nlohmann::json value, std::size_t levels, std::string& out) {
  return put_cbor(value, levels, out);
}

bool skip_cbor(std::string_view& rest, std::size_t levels) {
  std::vector<std::uint64_t> items_left{1};
  while (!items_left.empty()) {
    if (items_left.back() == 0) {
      items_left.pop_back();
      continue;
    }
    --items_left.back();
    auto head = take_cbor_head(rest);
    if (head && head->type == cbor_type::tag) { // the subtype of bytes
      head = take_cbor_head(rest);
      if (head && head->type != cbor_type::bytes)
        return false;
    }
    if (!head)
      return false;
    if (head->type == cbor_type::bytes || head->type == cbor_type::text) {
      if (head->number > rest.size())
        return false;
      rest.remove_prefix(head->number);
    } else if (head->type == cbor_type::array || head->type == cbor_type::map) {
      if (head->number > rest.size() || items_left.size() > levels)
        return false;
      items_left.push_back(head->number * (head->type == cbor_type::map ? 2 : 1));
    }
  }
  return true;
}

result<nlohmann::json> decode_cbor(std::string_view bytes) {
  // The library's reader recurses without a limit, and trusts the lengths that it reads.
  if (auto rest = bytes; skip_cbor(rest, max_state_depth) && rest.empty()) {
    auto value =
      nlohmann::json::from_cbor(bytes, true, false, nlohmann::json::cbor_tag_handler_t::store);
    if (!value.is_discarded())
      return value;
  }
  return problem{"the saved value is not valid CBOR, or is nested deeper than "
                 + std::to_string(max_state_depth) + " levels"};
}

nlohmann::json to_plain_json(const nlohmann::json& value) {
  if (value.is_binary()) {
    const auto& bytes = value.get_binary();
    return {{"$bytes", to_hex(std::string(bytes.begin(), bytes.end()))}};
  }
  if (const auto* text = value.get_ptr<const std::string*>(); text != nullptr && !is_utf8(*text))
    return {{"$string", to_hex(*text)}};
  if (const auto* number = value.get_ptr<const double*>();
      number != nullptr && !std::isfinite(*number))
    return {{"$float", std::isnan(*number) ? "nan" : (*number > 0 ? "inf" : "-inf")}};
  if (value.is_array()) {
    auto plain = nlohmann::json::array();
    for (const auto& item : value)
      plain.push_back(to_plain_json(item));
    return plain;
  }
  if (!value.is_object())
    return value;
  auto plain = nlohmann::json::object();
  for (auto member = value.begin(); member != value.end(); ++member)
    plain[is_utf8(member.key()) ? member.key() : "$string:" + to_hex(member.key())] =
      to_plain_json(*member);
  return plain;
}

nlohmann::json from_plain_json(const nlohmann::json& plain) {
  if (plain.is_array()) {
    auto value = nlohmann::json::array();
    for (const auto& item : plain)
      value.push_back(from_plain_json(item));
    return value;
  }
  if (!plain.is_object())
    return plain;
  if (plain.size() == 1 && plain.front().is_string())
    if (auto value = unescaped_value(plain.begin().key(), plain.front().get<std::string>()))
      return std::move(*value);
  auto value = nlohmann::json::object();
  for (auto member = plain.begin(); member != plain.end(); ++member)
    value[member.key()] = from_plain_json(*member);
  return value;
}

} // namespace paxtor
