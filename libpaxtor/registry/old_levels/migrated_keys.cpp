#include "libpaxtor/registry/old_levels/migrated_keys.hpp"

#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::registry {

std::optional<term> current_form(const std::string& stored) {
  // Only a floating-point number has changed its form, and each has a point or an exponent.
  if (stored.starts_with('"') || stored.find_first_of(".e") == std::string::npos)
    return std::nullopt;
  auto current = term::from_json(nlohmann::json::parse(stored, nullptr, false));
  // An integer can be longer than the exponent form was, so the key may no longer fit.
  if (!current || current->text() == stored)
    return std::nullopt;
  return *current;
}

std::string spare_key_prefix(std::string_view key) {
  // The head, a number of 20 digits and the punctuation must fit as well.
  constexpr std::size_t longest = max_term_bytes - 64;
  const auto shown = key.size() <= longest ? std::string{key} : std::to_string(hash_text(key));
  return std::string{spare_key_head} + shown + ",";
}

term spare_key(const term& key, std::uint64_t number) {
  return term::from_canonical(spare_key_prefix(key.text()) + std::to_string(number) + "]");
}

} // namespace paxtor::registry
