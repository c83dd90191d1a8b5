#pragma once

/// \file
/// Characters as protocols, options and stored names define them. The functions of the C library
/// follow the program's locale instead, and in a Turkish one, `I` is not the capital of `i`.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace paxtor {

[[nodiscard]] constexpr bool is_ascii_digit(char c) {
  return c >= '0' && c <= '9';
}

[[nodiscard]] constexpr bool is_ascii_alphanumeric(char c) {
  return is_ascii_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

[[nodiscard]] inline std::string ascii_lower(std::string_view text) {
  std::string result{text};
  for (char& c : result)
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return result;
}

[[nodiscard]] inline std::string ascii_upper(std::string_view text) {
  std::string result{text};
  for (char& c : result)
    c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return result;
}

/// Appends the lowest `digits` hexadecimal digits of `number`, in lower case. REQUIRES: at most 16.
inline void append_hex(std::string& text, std::uint64_t number, std::size_t digits) {
  while (digits-- > 0)
    text += std::string_view{"0123456789abcdef"}[(number >> (4 * digits)) & 15U];
}

[[nodiscard]] inline std::string hex_text(std::uint64_t number, std::size_t digits = 16) {
  std::string text;
  append_hex(text, number, digits);
  return text;
}

/// Whether the byte continues a character of UTF-8.
[[nodiscard]] constexpr bool is_continuation(char byte) {
  return (static_cast<unsigned char>(byte) & 0xc0U) == 0x80U;
}

/// The longest beginning of `text` that has at most `max_bytes`, and cuts no character of UTF-8.
[[nodiscard]] constexpr std::string_view whole_characters(std::string_view text,
                                                          std::size_t max_bytes) {
  auto end = std::min(text.size(), max_bytes);
  while (end > 0 && end < text.size() && is_continuation(text[end]))
    --end;
  return text.substr(0, end);
}

} // namespace paxtor
