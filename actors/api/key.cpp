#include <paxtor/key.hpp>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/term.hpp"

namespace paxtor {

key::key(std::string_view text) : key(of(nlohmann::json(text))) {}

template <class Term>
key key::of_term(const Term& canonical) {
  key result;
  if (canonical)
    result.text_ = canonical->text();
  else
    result.problem_ = canonical.why();
  return result;
}

key key::of(const nlohmann::json& value) {
  return of_term(term::from_json(value));
}

void key::parse_into(nlohmann::json& value) const {
  value = nlohmann::json::parse(text_);
}

void key::check_range(const nlohmann::json& value, std::int64_t lowest, std::uint64_t highest) {
  if (!value.is_number() && !value.is_boolean())
    return; // The conversion says what is wrong.
  // The parser makes a signed integer only of a negative number.
  const bool fits = value.is_number_unsigned()
                      ? value.get<std::uint64_t>() <= highest
                      : value.is_number_integer() && value.get<std::int64_t>() >= lowest;
  constexpr int number_overflow = 406;
  if (!fits)
    throw nlohmann::json::out_of_range::create(
      number_overflow,
      "the key has " + value.dump() + ", which is no integer from " + std::to_string(lowest)
        + " to " + std::to_string(highest) + ": read it as a wider type",
      &value);
}

key key::of(bool value) {
  return of(nlohmann::json(value));
}

key key::of(std::int64_t value) {
  return of(nlohmann::json(value));
}

key key::of(std::uint64_t value) {
  return of(nlohmann::json(value));
}

key key::of(double value) {
  return of(nlohmann::json(value));
}

key key::from_user(std::string_view text) {
  return of_term(term::from_user(text));
}

key key::from_text(std::string_view json) {
  return of_term(term::parse(json));
}

} // namespace paxtor
