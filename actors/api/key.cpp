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
