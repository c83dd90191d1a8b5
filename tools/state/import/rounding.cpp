#include "tools/state/import/rounding.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/exact_json.hpp"
#include "tools/state/export/state_file.hpp"

namespace paxtor::tools {

namespace {

constexpr std::string_view decimal_digits = "0123456789";

/// A number in a text, without its sign.
struct number_token {
  /// REQUIRES: `rest` begins with a digit.
  explicit number_token(std::string_view rest)
      : text(rest.data(), std::from_chars(rest.data(), rest.data() + rest.size(), value).ptr) {}

  [[nodiscard]] bool is_large() const { return value >= 0x1p53 && value <= 0x1p64; }
  [[nodiscard]] bool is_integer() const {
    return text.find_first_not_of(decimal_digits) == std::string_view::npos;
  }
  /// The same for 1e+18 and 1000000000000000000.
  [[nodiscard]] std::string canonical() const {
    if (!is_integer())
      if (const auto exact = parse_exact_json(text, 1))
        return exact->dump();
    return std::string{text};
  }

  double value = 0;
  std::string_view text;
};

std::size_t place_of_probe(std::string_view text) {
  return text.find_first_of(decimal_digits, text.find(rounding_probe_field));
}

template <class Visitor>
void for_each_large_number(std::string_view text, bool searches_strings, Visitor visit) {
  const auto probe = place_of_probe(text);
  bool in_string = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      in_string = !in_string;
    } else if (text[at] == '\\') {
      ++at;
    } else if (text[at] >= '0' && text[at] <= '9' && (searches_strings || !in_string)) {
      const number_token token{text.substr(at)};
      // In a string, 2e17 is more likely a piece of a hash.
      if (at != probe && token.is_large()
          && (!in_string || token.is_integer() || token.text.find('+') != std::string_view::npos))
        visit(token, in_string);
      at += token.text.size() - 1;
    }
  }
}

/// Tools write a double with all its digits, or with the first ones and then zeros.
bool looks_like_double(const std::string& number, double value) {
  const auto exact = parse_exact_json(number, 1);
  return !exact || is_written_as(value, *exact);
}

/// The numbers that round to one double.
struct close_numbers {
  struct uses {
    std::size_t before = 0;
    std::size_t after = 0;
    /// The uses outside of strings after the filter, minus those before it.
    std::ptrdiff_t gained_as_number = 0;
    bool is_typed = false;
  };

  [[nodiscard]] std::optional<rounded_number> find_rounded(double value, bool tool_rounds) const {
    const auto lost = std::ranges::find_if(
      by_text, [](const auto& number) { return number.second.after < number.second.before; });
    const auto typed =
      std::ranges::find_if(by_text, [](const auto& number) { return number.second.is_typed; });
    const bool has_lost_number = std::ranges::any_of(by_text, [](const auto& number) {
      return number.second.after < number.second.before && number.second.gained_as_number < 0;
    });
    std::optional<rounded_number> found;
    for (const auto& [text, count] : by_text) {
      if (count.after == 0 || !looks_like_double(text, value))
        continue;
      // Ids that are texts may come and go, unless one turns into its own double on the way.
      const bool is_number = has_lost_number || count.gained_as_number > 0;
      const bool is_converted = tool_rounds && count.after > count.before && !count.is_typed;
      if (lost != by_text.end() && lost->first != text && (is_number || is_converted)
          && (count.after > count.before || tool_rounds))
        return rounded_number{lost->first + " to " + text, true};
      if (count.before > 0 || count.is_typed || was_float)
        continue;
      // An exact tool may count on from an id that it keeps.
      const bool is_near_typed = typed != by_text.end();
      found = {(is_near_typed ? typed->first : "a number") + " to " + text,
               tool_rounds && (is_number || is_near_typed)};
      if (found->is_likely)
        break;
    }
    return found;
  }

  std::map<std::string, uses> by_text;
  /// A floating-point number loses nothing, however it is written.
  bool was_float = false;
};

} // namespace

bool has_rounded_probe(std::string_view text) {
  const auto place = place_of_probe(text);
  if (place == std::string_view::npos)
    return false;
  const number_token token{text.substr(place)};
  // A quite different number is the work of a filter such as sed.
  return token.canonical() != std::to_string(rounding_probe)
         && std::abs((token.value / static_cast<double>(rounding_probe)) - 1) < 1e-5;
}

std::optional<rounded_number> find_rounded(std::string_view before, std::string_view after,
                                           const rounding_clues& clues) {
  std::map<double, close_numbers> numbers;
  const auto uses_of = [&numbers](const number_token& token) -> close_numbers::uses& {
    return numbers[token.value].by_text[token.canonical()];
  };
  for_each_large_number(before, clues.searches_strings, [&](const auto& token, bool in_string) {
    if (!token.is_integer()) {
      numbers[token.value].was_float = true;
      return;
    }
    auto& count = uses_of(token);
    ++count.before;
    count.gained_as_number -= in_string ? 0 : 1;
  });
  for_each_large_number(after, clues.searches_strings, [&](const auto& token, bool in_string) {
    auto& count = uses_of(token);
    ++count.after;
    count.gained_as_number += in_string ? 0 : 1;
  });
  for_each_large_number(clues.typed, true,
                        [&](const auto& token, bool) { uses_of(token).is_typed = true; });
  std::optional<rounded_number> found;
  for (const auto& [value, close] : numbers) {
    if (auto rounded = close.find_rounded(value, clues.tool_rounds))
      found = std::move(rounded);
    if (found && found->is_likely)
      break;
  }
  return found;
}

} // namespace paxtor::tools
