#include "libpaxtor/base/key_id.hpp"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor {

namespace {

/// A number, `true`, `false` or `null` in a key, with or without quotes.
struct key_value {
  std::size_t begin = 0;
  std::size_t end = 0;
  /// Its canonical text without quotes.
  std::string bare;
};

/// The word for a key that is a number. Any other key is its own word.
std::string word_of_key(std::string_view key) {
  if (key.find_first_of(".e") == std::string_view::npos)
    return std::string{key};
  const auto value = parse_exact_json(key, 1);
  return value && value->is_number() ? word_of_number(*value) : std::string{key};
}

/// The canonical text of the value whose word is `content`, if there is one.
std::optional<std::string> value_of_word(std::string_view content) {
  if (content == "true" || content == "false" || content == "null")
    return std::string{content};
  if (!is_plain_decimal(content))
    return std::nullopt;
  constexpr std::size_t digits_that_fit = 18;
  if (content.size() <= digits_that_fit && std::ranges::all_of(content, is_ascii_digit))
    return std::string{content};
  const auto number = parse_exact_json(content, 1);
  if (!number || word_of_number(*number) != content)
    return std::nullopt;
  return number->dump();
}

/// The position behind the string that begins at `begin`.
std::size_t end_of_json_string(std::string_view key, std::size_t begin) {
  auto next = begin + 1;
  while (next < key.size() && key[next] != '"')
    next += key[next] == '\\' ? 2U : 1U;
  return std::min(next + 1, key.size());
}

/// In their order. The names of members are always strings, so they do not count.
std::vector<key_value> values_in_key(std::string_view key, bool with_bare) {
  constexpr std::string_view marks = "[]{},:";
  std::vector<key_value> values;
  for (std::size_t begin = 0, end = 0; begin < key.size(); begin = end) {
    if (key[begin] == '"') {
      end = end_of_json_string(key, begin);
      if (key.substr(end).starts_with(':'))
        continue;
      if (auto bare = value_of_word(key.substr(begin + 1, end - begin - 2)))
        values.push_back({begin, end, std::move(*bare)});
    } else if (marks.find(key[begin]) != std::string_view::npos) {
      end = begin + 1;
    } else {
      end = std::min(key.find_first_of(marks, begin), key.size());
      if (with_bare)
        values.push_back({begin, end, std::string{key.substr(begin, end - begin)}});
    }
  }
  return values;
}

/// `is_quoted` gets a position in `values`.
std::string respell(std::string_view key, const std::vector<key_value>& values,
                    const auto& is_quoted) {
  std::string result;
  std::size_t copied = 0;
  for (std::size_t i = 0; i < values.size(); ++i) {
    result += key.substr(copied, values[i].begin - copied);
    result += is_quoted(i) ? '"' + word_of_key(values[i].bare) + '"' : values[i].bare;
    copied = values[i].end;
  }
  return result += key.substr(copied);
}

/// The string, array or object whose JSON text the string `key` holds, if there is one.
std::optional<std::string> key_in_string(std::string_view key) {
  if (!key.starts_with("\"[") && !key.starts_with("\"{") && !key.starts_with("\"\\\""))
    return std::nullopt;
  const auto outer = parse_exact_json(key, 1);
  const auto* content = outer ? outer->get_ptr<const std::string*>() : nullptr;
  if (content == nullptr)
    return std::nullopt;
  const auto inner = term::parse(*content);
  if (!inner)
    return std::nullopt;
  return key_in_string(inner->text()).value_or(inner->text());
}

} // namespace

std::optional<std::string> bare_spelling(std::string_view key) {
  if (key.find('"') == std::string_view::npos)
    return std::nullopt;
  if (const auto inner = key_in_string(key))
    return id_of_key(*inner);
  const auto quoted = values_in_key(key, false);
  if (quoted.empty())
    return std::nullopt;
  return respell(key, quoted, [](std::size_t) { return false; });
}

std::vector<term> other_spellings(const term& key) {
  const auto inner = key_in_string(key.text());
  const auto& text = inner ? *inner : key.text();
  std::vector<term> result;
  const auto add = [&](std::string spelling) {
    if (spelling != key.text() && spelling.size() <= max_term_bytes)
      result.push_back(term::from_canonical(std::move(spelling)));
  };
  const auto values = values_in_key(text, true);
  if (values.size() > max_mixed_values) {
    for (const bool quoted : {false, true})
      add(respell(text, values, [quoted](std::size_t) { return quoted; }));
  } else if (inner || !values.empty()) {
    for (std::size_t quotes = 0; quotes < std::size_t{1} << values.size(); ++quotes)
      add(respell(text, values, [quotes](std::size_t i) { return (quotes >> i & 1U) != 0; }));
  }
  if (text.starts_with('[') || text.starts_with('{'))
    add(nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  return result;
}

std::string shell_word_of_key(std::string_view key) {
  return shell_word(word_of_key(key));
}

} // namespace paxtor
