#include "libpaxtor/base/key_id.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor {

namespace {

/// For so many values, trying all spellings is cheaper than asking for their prefix.
constexpr std::size_t max_values_without_prefix = 2;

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

/// How `text` is written within a JSON string. Canonical JSON has no control characters.
std::string escape_key_text(std::string_view text) {
  std::string result;
  for (const char next : text) {
    if (next == '"' || next == '\\')
      result += '\\';
    result += next;
  }
  return result;
}

bool is_structured_key(std::string_view key) {
  return key.starts_with('[') || key.starts_with('{');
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
  std::string result;
  std::size_t copied = 0;
  for (const auto& value : quoted) {
    result.append(key.substr(copied, value.begin - copied)).append(value.bare);
    copied = value.end;
  }
  return result += key.substr(copied);
}

std::optional<term> findable_spelling(const term& key) {
  auto inner = key_in_string(key.text());
  if (!inner || (is_structured_key(*inner) && key.text() == '"' + escape_key_text(*inner) + '"'))
    return std::nullopt;
  return term::from_canonical(std::move(*inner));
}

bool has_other_spellings(const term& key) {
  return !key.text().starts_with('"') || bare_spelling(key.text()).has_value();
}

std::optional<term>
find_other_spelling(const term& key, const std::function<bool(const term&)>& is_wanted,
                    const std::function<bool(const std::string&)>& may_have_prefix) {
  if (!has_other_spellings(key))
    return std::nullopt;
  const auto text = key_in_string(key.text()).value_or(key.text());
  const auto values = values_in_key(text, true);
  /// A spelling up to the value `next`.
  struct beginning {
    std::string text;
    std::size_t next = 0;
    bool is_in_string = false;
  };
  std::vector<beginning> open;
  if (is_structured_key(text))
    open.push_back({"\"", 0, true});
  open.emplace_back();
  while (!open.empty()) {
    auto head = std::move(open.back());
    open.pop_back();
    const auto written = [&head](const std::string& part) {
      return head.is_in_string ? escape_key_text(part) : part;
    };
    const auto left = values.size() - head.next;
    const auto from = head.next > 0 ? values[head.next - 1].end : 0;
    const auto to = left > 0 ? values[head.next].begin : text.size();
    head.text += written(text.substr(from, to - from));
    if (left == 0) {
      auto spelling = term::from_canonical(head.text + (head.is_in_string ? "\"" : ""));
      if (spelling != key && spelling.text().size() <= max_term_bytes && is_wanted(spelling))
        return spelling;
    } else if (left <= max_values_without_prefix || may_have_prefix(head.text)) {
      const auto& bare = values[head.next].bare;
      for (const auto& value : {'"' + word_of_key(bare) + '"', bare})
        open.push_back({head.text + written(value), head.next + 1, head.is_in_string});
    }
  }
  return std::nullopt;
}

std::string shell_word_of_key(std::string_view key) {
  return shell_word(word_of_key(key));
}

} // namespace paxtor
