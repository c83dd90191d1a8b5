#include "libpaxtor/base/text.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <iterator>
#include <numeric>

#include "libpaxtor/base/characters.hpp"

namespace paxtor {

namespace {

struct time_unit {
  std::string_view name;
  std::int64_t ms;
};

/// The first of each length is what we write.
constexpr time_unit units[] = {{"d", 86'400'000}, {"h", 3'600'000}, {"min", 60'000}, {"m", 60'000},
                               {"s", 1000},       {"", 1000},       {"ms", 1}};

} // namespace

result<std::chrono::milliseconds> parse_duration(std::string_view text) {
  const auto end = std::find_if_not(text.begin(), text.end(),
                                    [](char c) { return (c >= '0' && c <= '9') || c == '.'; });
  const auto number = text.substr(0, static_cast<std::size_t>(end - text.begin()));
  auto unit = text.substr(number.size());
  while (!unit.empty() && unit.front() == ' ')
    unit.remove_prefix(1);
  double value = 0;
  const auto read = std::from_chars(number.data(), number.data() + number.size(), value);
  const auto known = std::find_if(std::begin(units), std::end(units),
                                  [unit](const auto& one) { return one.name == unit; });
  const auto ms = known == std::end(units) ? 0 : static_cast<double>(known->ms);
  const bool good = !number.empty() && read.ec == std::errc{}
                    && read.ptr == number.data() + number.size() && ms > 0 && value * ms <= 1e12;
  if (!good)
    return problem{"'" + std::string{text}
                   + "' is not a duration: write 500ms, 3s, 2min, 1h or 7d"};
  return std::chrono::milliseconds{std::llround(value * ms)};
}

result<std::uint64_t> parse_bytes(std::string_view text) {
  constexpr std::pair<std::string_view, int> sizes[] = {{"KiB", 10}, {"MiB", 20}, {"GiB", 30}};
  for (const auto& [unit, shift] : sizes) {
    if (!text.ends_with(unit))
      continue;
    const auto* const end = text.data() + text.size() - unit.size();
    std::uint64_t number = 0;
    const auto read = std::from_chars(text.data(), end, number);
    if (read.ec == std::errc{} && read.ptr == end && number < std::uint64_t{1} << 32)
      return number << shift;
  }
  return problem{"'" + std::string{text} + "' is not a size: write 500KiB, 64MiB or 2GiB"};
}

std::string duration_text(std::chrono::milliseconds time) {
  for (const auto& unit : units) {
    const auto count = time.count() / unit.ms;
    if (time.count() % unit.ms == 0 && (count >= 2 || unit.ms <= 1000))
      return std::to_string(count) + std::string{unit.name};
  }
  return {};
}

namespace {

std::size_t edits(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 1; i <= a.size(); ++i) {
    auto diagonal = row[0];
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const auto above = row[j];
      row[j] = std::min({above + 1, row[j - 1] + 1, diagonal + (a[i - 1] == b[j - 1] ? 0 : 1)});
      diagonal = above;
    }
  }
  return row[b.size()];
}

/// The bytes of the first character of UTF-8, or 1 if the text begins with none.
std::size_t character_size(std::string_view text) {
  const auto first = static_cast<unsigned char>(text.front());
  if (first < 0xc2 || first > 0xf4)
    return 1;
  const std::size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  const auto rest = text.substr(1, size - 1);
  return rest.size() == size - 1 && std::ranges::all_of(rest, is_continuation) ? size : 1;
}

/// The code point of what `character_size` has measured. A lone byte stands for itself: 0x9b
/// begins what ESC [ does on an 8-bit terminal, as U+009B does in UTF-8.
char32_t code_of_character(std::string_view character) {
  char32_t code = static_cast<unsigned char>(character.front());
  if (character.size() > 1)
    code &= 0x7fU >> character.size();
  for (const char byte : character.substr(1))
    code = code << 6 | (static_cast<unsigned char>(byte) & 0x3fU);
  return code;
}

bool is_control_code(char32_t code) {
  return code < 0x20 || (code >= 0x7f && code < 0xa0);
}

/// Characters that reorder the text around them, break its line, or have no width. The joiners
/// U+200C and U+200D are not among them, because Persian and emoji need them. The dashboard has the
/// same list.
bool is_invisible_code(char32_t code) {
  return code == 0x61c || code == 0x200b || code == 0x200e || code == 0x200f
         || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2060 && code <= 0x2069)
         || code == 0xfeff;
}

void append_escape(std::string& text, char letter, char32_t code, std::size_t digits) {
  text += {'\\', letter};
  append_hex(text, code, digits);
}

std::string escape_unprintable(std::string_view text, bool is_json) {
  std::string result;
  result.reserve(text.size());
  while (!text.empty()) {
    const auto character = text.substr(0, character_size(text));
    text.remove_prefix(character.size());
    const auto code = code_of_character(character);
    if (is_invisible_code(code) || (is_json && is_control_code(code)))
      append_escape(result, 'u', code, 4);
    else if (!is_control_code(code))
      result += character;
    else
      for (const char byte : character)
        append_escape(result, 'x', static_cast<unsigned char>(byte), 2);
  }
  return result;
}

} // namespace

std::string nearest(std::string_view typed, const std::vector<std::string>& known,
                    std::size_t letters_per_edit) {
  std::string best;
  auto least = std::max<std::size_t>(2, typed.size() / letters_per_edit);
  for (const auto& candidate : known) {
    const auto distance = edits(typed, candidate);
    if (distance < least || (distance == least && best.empty())) {
      best = candidate;
      least = distance;
    }
  }
  return best;
}

std::string_view trimmed(std::string_view text) {
  constexpr std::string_view blanks = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
  return text.substr(0, text.find_last_not_of(blanks) + 1);
}

bool has_control_character(std::string_view text) {
  for (std::size_t size = 0; !text.empty(); text.remove_prefix(size)) {
    size = character_size(text);
    if (is_control_code(code_of_character(text.substr(0, size))))
      return true;
  }
  return false;
}

std::string printable(std::string_view text) {
  return escape_unprintable(text, false);
}

std::string printable_json(std::string_view json) {
  return escape_unprintable(json, true);
}

std::string shell_word(std::string_view text) {
  const auto is_plain = [](char c) {
    return is_ascii_alphanumeric(c)
           || std::string_view{"%+,-./:=@_"}.find(c) != std::string_view::npos;
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain))
    return std::string{text};
  std::string word = "'";
  for (const char c : printable(text))
    word += c == '\'' ? std::string{"'\\''"} : std::string{c};
  return word + "'";
}

std::string shortened(std::string_view text) {
  constexpr std::size_t kept = 300;
  if (text.size() <= 2 * kept)
    return std::string{text};
  const auto character_at = [text](std::size_t at) {
    for (const auto least = at - 3; at > least && is_continuation(text[at]);)
      --at;
    return at;
  };
  return std::string{text.substr(0, character_at(kept))} + " ... "
         + std::string{text.substr(character_at(text.size() - kept))};
}

std::vector<std::string> split(std::string_view text, char at) {
  std::vector<std::string> parts;
  while (!text.empty()) {
    const auto end = std::min(text.find(at), text.size());
    if (const auto part = trimmed(text.substr(0, end)); !part.empty())
      parts.emplace_back(part);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return parts;
}

std::string join_text(const std::vector<std::string>& parts, std::string_view between) {
  std::string result;
  for (const auto& part : parts) {
    if (!result.empty())
      result += between;
    result += part;
  }
  return result;
}

} // namespace paxtor
