#pragma once

/// \file
/// The first bytes of an item of CBOR (RFC 8949): its type, and its value or its size.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace paxtor {

enum class cbor_type : std::uint8_t { positive, negative, bytes, text, array, map, tag, simple };

struct cbor_head {
  cbor_type type = cbor_type::positive;
  std::uint64_t number = 0;
};

/// Appends the lowest `count` bytes of `number`, the highest of them first.
inline void put_cbor_number(std::uint64_t number, unsigned count, std::string& out) {
  while (count-- > 0)
    out += static_cast<char>(number >> (8 * count));
}

/// Appends the shortest form.
inline void put_cbor_head(cbor_head head, std::string& out) {
  const auto type = static_cast<unsigned>(head.type) << 5U;
  if (head.number < 24) {
    out += static_cast<char>(type | head.number);
    return;
  }
  unsigned width = 0;
  while (width < 3 && head.number >> (8U << width) != 0)
    ++width;
  out += static_cast<char>(type | (24 + width));
  put_cbor_number(head.number, 1U << width, out);
}

inline void put_cbor_text(std::string_view text, std::string& out) {
  put_cbor_head({cbor_type::text, text.size()}, out);
  out += text;
}

/// Takes the head of the next item off `rest`. Refuses indefinite lengths.
inline std::optional<cbor_head> take_cbor_head(std::string_view& rest) {
  if (rest.empty())
    return std::nullopt;
  const auto first = static_cast<unsigned char>(rest.front());
  const unsigned info = first & 31U;
  const std::size_t extra = info < 24 ? 0 : std::size_t{1} << (info - 24);
  if (info > 27 || rest.size() <= extra)
    return std::nullopt;
  cbor_head head{static_cast<cbor_type>(first >> 5U), extra == 0 ? info : 0};
  for (const char byte : rest.substr(1, extra))
    head.number = head.number << 8U | static_cast<unsigned char>(byte);
  rest.remove_prefix(1 + extra);
  return head;
}

} // namespace paxtor
