#include "libpaxtor/session/durable/drawn_keys.hpp"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::session {

namespace {

/// A key is `~CALLER TARGET NUMBER > OLDEST` and a hint `~CALLER TARGET FIRST < END`, in hex digits
/// of fixed width and without the spaces. So a node's keys for one singleton sort by their number.
struct drawn_text {
  std::uint64_t caller = 0;
  /// 0: the singleton is not known.
  std::uint64_t target = 0;
  std::uint64_t number = 0;
  bool is_hint = false;
  std::uint64_t bound = 0;
};

constexpr std::size_t caller_digits = 16;
constexpr std::size_t target_digits = 8;
constexpr std::size_t number_digits = drawn_keys::number_bits / 4;
constexpr std::size_t separator_at = 1 + caller_digits + target_digits + number_digits;
constexpr std::size_t drawn_text_size = separator_at + 1 + number_digits;

/// 16 for a byte that is no such digit.
constexpr auto value_of_hex_digit = [] {
  std::array<std::uint8_t, 256> values{};
  values.fill(16);
  for (std::uint8_t value = 0; value < 16; ++value)
    for (const std::string_view digits : {"0123456789abcdef", "0123456789ABCDEF"})
      values[static_cast<unsigned char>(digits[value])] = value;
  return values;
}();

std::uint64_t target_of(const term& singleton) {
  const auto hash = registry::hash_text(singleton.text());
  return ((hash ^ (hash >> 32U)) & 0xffff'ffffU) | 0x8000'0000U;
}

std::string write_drawn(const drawn_text& fields) {
  std::string text;
  text.reserve(drawn_text_size);
  text += '~';
  append_hex(text, fields.caller, caller_digits);
  append_hex(text, fields.target, target_digits);
  append_hex(text, fields.number, number_digits);
  text += fields.is_hint ? '<' : '>';
  append_hex(text, fields.bound, number_digits);
  return text;
}

std::optional<drawn_text> read_drawn(std::string_view text) {
  if (text.size() != drawn_text_size || text.front() != '~'
      || (text[separator_at] != '<' && text[separator_at] != '>'))
    return std::nullopt;
  // Each request is read seven times, and std::from_chars takes three times as long.
  const auto read_hex = [text](std::size_t at, std::size_t digits, std::uint64_t& value) {
    std::uint64_t seen = 0;
    for (const char digit : text.substr(at, digits)) {
      const auto next = value_of_hex_digit[static_cast<unsigned char>(digit)];
      seen |= next;
      value = (value << 4U) | next;
    }
    return seen < 16;
  };
  drawn_text fields{.is_hint = text[separator_at] == '<'};
  const bool readable = read_hex(1, caller_digits, fields.caller)
                        && read_hex(1 + caller_digits, target_digits, fields.target)
                        && read_hex(separator_at - number_digits, number_digits, fields.number)
                        && read_hex(separator_at + 1, number_digits, fields.bound);
  return readable ? std::optional{fields} : std::nullopt;
}

std::pair<std::uint64_t, std::uint64_t> call_of_key(std::string_view key) {
  const auto fields = read_drawn(key);
  PAXTOR_CHECK("C6", fields.has_value());
  return {fields->target, fields->number};
}

} // namespace

std::string drawn_keys::open(const term* singleton) {
  const auto target = singleton != nullptr ? target_of(*singleton) : 0;
  open_.emplace(target, ++last_number_);
  return write_drawn(
    {caller_, target, last_number_, false, open_.lower_bound({target, 0})->second});
}

std::string drawn_keys::close(std::string_view key, bool copy_may_exist) {
  const auto [target, number] = call_of_key(key);
  open_.erase({target, number});
  return copy_may_exist ? hint_before({target, number + 1}) : std::string{key};
}

std::vector<std::string> drawn_keys::hints_around(std::string_view key) const {
  const auto own = call_of_key(key);
  const auto next = open_.upper_bound(own);
  const bool is_last = next == open_.end() || next->first != own.first;
  std::vector hints{hint_before(own),
                    hint_before(is_last ? call{own.first, last_number_ + 1} : *next)};
  std::erase(hints, std::string{});
  return hints;
}

std::string drawn_keys::hint_before(call place) const {
  const auto [target, end] = place;
  const auto next = open_.lower_bound(place);
  const bool is_first = next == open_.begin() || std::prev(next)->first != target;
  const auto first = is_first ? 1 : std::prev(next)->second + 1;
  return target != 0 && first < end ? write_drawn({caller_, target, first, true, end}) : "";
}

std::uint64_t drawn_keys::number_of(std::string_view key) const {
  const auto fields = read_drawn(key);
  return fields && fields->caller == caller_ ? fields->number : 0;
}

bool is_drawn_for(const term& singleton, std::string_view key) {
  const auto fields = read_drawn(key);
  return fields && fields->target == target_of(singleton);
}

std::optional<key_range> closed_calls(const term& singleton, std::string_view text) {
  const auto fields = read_drawn(text);
  if (!fields || fields->target != target_of(singleton))
    return std::nullopt;
  const auto head = text.substr(0, separator_at - number_digits);
  key_range keys{fields->is_hint ? text.substr(0, separator_at) : head};
  static_assert(sizeof(keys.end_text) == separator_at);
  std::ranges::copy(text.substr(separator_at + 1),
                    std::ranges::copy(head, keys.end_text.begin()).out);
  return keys;
}

} // namespace paxtor::session
