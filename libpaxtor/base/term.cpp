#include "libpaxtor/base/term.hpp"

#include <algorithm>
#include <cmath>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/exact_json.hpp"

namespace paxtor {

namespace {

/// Whether it holds any doubles.
result<bool> has_doubles(const nlohmann::json& value, std::size_t depth = 1) {
  if (depth > max_term_depth)
    return problem{"the key or value is nested deeper than " + std::to_string(max_term_depth)
                   + " levels; use a flatter key"};
  if (value.is_number_float() && !std::isfinite(value.get<double>()))
    return problem{"the key or value contains a number that JSON cannot express (NaN or infinity)"};
  bool any = value.is_number_float();
  if (value.is_structured()) {
    for (const auto& part : value) {
      const auto has = has_doubles(part, depth + 1);
      if (!has)
        return has;
      any = any || *has;
    }
  }
  return any;
}

problem too_long(std::size_t bytes) {
  return {"the key or value has " + std::to_string(bytes) + " bytes, more than the "
          + std::to_string(max_term_bytes) + " allowed; use a shorter key, or a hash of it"};
}

/// Numbers that are equal are written alike: 1.0 as 1.
void make_exact(nlohmann::json& value) {
  if (value.is_number_float()) {
    value = exact_number(value.get<double>());
  } else if (value.is_structured()) {
    for (auto& part : value)
      make_exact(part);
  }
}

/// Appends an integer, or a string that needs no escapes. False for any other value.
bool append_plain(const nlohmann::json& value, std::string& text) {
  if (value.is_number_integer()) {
    text += value.is_number_unsigned() ? std::to_string(value.get<std::uint64_t>())
                                       : std::to_string(value.get<std::int64_t>());
    return true;
  }
  const auto* letters = value.get_ptr<const std::string*>();
  const auto is_plain = [](char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; };
  if (letters == nullptr || !std::ranges::all_of(*letters, is_plain))
    return false;
  ((text += '"') += *letters) += '"';
  return true;
}

/// Nearly all keys are such values or lists of them, and `dump` takes long to set up.
bool append_plain_key(const nlohmann::json& value, std::string& text) {
  if (!value.is_array() || value.empty())
    return append_plain(value, text);
  for (const auto& part : value) {
    text += text.empty() ? '[' : ',';
    if (!append_plain(part, text))
      return false;
  }
  text += ']';
  return true;
}

} // namespace

result<term> term::from_json(const nlohmann::json& value) {
  if (std::string plain; append_plain_key(value, plain) && plain.size() <= max_term_bytes)
    return from_canonical(std::move(plain));
  if (value.is_discarded())
    return problem{"the key or value is not valid JSON"};
  const auto inexact = has_doubles(value);
  if (!inexact)
    return problem{inexact.why()};
  nlohmann::json exact;
  if (*inexact) {
    exact = value;
    make_exact(exact);
  }
  std::string text;
  try {
    // nlohmann::json's objects are ordered maps: the dump is sorted by key. -1: compact.
    text = (*inexact ? exact : value).dump(-1, ' ', false, nlohmann::json::error_handler_t::strict);
  } catch (const nlohmann::json::exception&) {
    return problem{"the key or value contains bytes that are not UTF-8; encode binary keys, as "
                   "base64 for example"};
  }
  if (text.size() > max_term_bytes)
    return too_long(text.size());
  return from_canonical(std::move(text));
}

result<term> term::parse(std::string_view text) {
  // A term has few redundant bytes, so text much longer than the bound is refused before it is
  // parsed.
  if (text.size() > 4 * max_term_bytes)
    return too_long(text.size());
  const auto value = parse_exact_json(text, max_term_depth);
  return value ? from_json(*value) : result<term>{problem{value.why()}};
}

result<term> term::from_user(std::string_view text) {
  if (text.empty())
    return problem{"the key is empty; name the resource to lock, such as stock/42"};
  const auto value = parse_typed_id(text, max_term_depth);
  return value ? from_json(*value) : result<term>{problem{value.why()}};
}

nlohmann::json term::to_json() const {
  return nlohmann::json::parse(text_);
}

} // namespace paxtor
