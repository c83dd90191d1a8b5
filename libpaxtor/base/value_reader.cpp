#include "libpaxtor/base/value_reader.hpp"

#include <utility>

namespace paxtor::detail {

namespace {

/// The first byte of a value, named as in msgpack's specification. The `fix` types cover a range,
/// and carry the value or the size in their low bits.
namespace format {
constexpr std::uint8_t fixmap = 0x80;
constexpr std::uint8_t fixarray = 0x90;
constexpr std::uint8_t fixstr = 0xa0;
constexpr std::uint8_t nil = 0xc0;
constexpr std::uint8_t never_used = 0xc1;
constexpr std::uint8_t is_false = 0xc2;
constexpr std::uint8_t is_true = 0xc3;
constexpr std::uint8_t bin8 = 0xc4;
constexpr std::uint8_t bin16 = 0xc5;
constexpr std::uint8_t bin32 = 0xc6;
constexpr std::uint8_t ext8 = 0xc7;
constexpr std::uint8_t ext16 = 0xc8;
constexpr std::uint8_t ext32 = 0xc9;
constexpr std::uint8_t float32 = 0xca;
constexpr std::uint8_t float64 = 0xcb;
constexpr std::uint8_t uint8 = 0xcc;
constexpr std::uint8_t uint16 = 0xcd;
constexpr std::uint8_t uint32 = 0xce;
constexpr std::uint8_t uint64 = 0xcf;
constexpr std::uint8_t int8 = 0xd0;
constexpr std::uint8_t int16 = 0xd1;
constexpr std::uint8_t int32 = 0xd2;
constexpr std::uint8_t int64 = 0xd3;
constexpr std::uint8_t fixext1 = 0xd4;
constexpr std::uint8_t fixext16 = 0xd8;
constexpr std::uint8_t str8 = 0xd9;
constexpr std::uint8_t str16 = 0xda;
constexpr std::uint8_t str32 = 0xdb;
constexpr std::uint8_t array16 = 0xdc;
constexpr std::uint8_t array32 = 0xdd;
constexpr std::uint8_t map16 = 0xde;
constexpr std::uint8_t map32 = 0xdf;
constexpr std::uint8_t negative_fixint = 0xe0;
} // namespace format

} // namespace

inline std::string_view value_reader::take(std::uint64_t size) {
  if (size > rest_.size()) {
    fail();
    return {};
  }
  const std::string_view result{rest_.data(), static_cast<std::size_t>(size)};
  rest_.remove_prefix(result.size());
  return result;
}

inline std::uint8_t value_reader::take_tag() {
  const auto byte = take(1);
  return byte.empty() ? format::never_used : static_cast<std::uint8_t>(byte.front());
}

template <class Number>
inline Number value_reader::take_big_endian() {
  const auto bytes = take(sizeof(Number));
  if (bytes.empty())
    return 0;
  // Compilers make one load of this.
  return [&]<std::size_t... Is>(std::index_sequence<Is...>) {
    return static_cast<Number>(
      ((std::uint64_t{static_cast<std::uint8_t>(bytes[Is])} << 8 * (sizeof(Number) - 1 - Is))
       | ...));
  }
  (std::make_index_sequence<sizeof(Number)>{});
}

inline value_reader::integer value_reader::take_integer() {
  const auto with_sign = [](std::int64_t value) {
    return integer{static_cast<std::uint64_t>(value), value < 0};
  };
  const auto tag = take_tag();
  if (tag < format::fixmap)
    return {tag};
  switch (tag) {
    case format::uint8:
      return {take_big_endian<std::uint8_t>()};
    case format::uint16:
      return {take_big_endian<std::uint16_t>()};
    case format::uint32:
      return {take_big_endian<std::uint32_t>()};
    case format::uint64:
      return {take_big_endian<std::uint64_t>()};
    case format::int8:
      return with_sign(take_big_endian<std::int8_t>());
    case format::int16:
      return with_sign(take_big_endian<std::int16_t>());
    case format::int32:
      return with_sign(take_big_endian<std::int32_t>());
    case format::int64:
      return with_sign(take_big_endian<std::int64_t>());
    default:
      if (tag >= format::negative_fixint)
        return with_sign(static_cast<std::int8_t>(tag));
      fail();
      return {};
  }
}

std::uint64_t value_reader::read_unsigned(std::uint64_t most) {
  const auto [bits, negative] = take_integer();
  if (!negative && bits <= most)
    return bits;
  fail();
  return 0;
}

std::int64_t value_reader::read_signed(std::int64_t least, std::int64_t most) {
  const auto [bits, negative] = take_integer();
  const auto value = static_cast<std::int64_t>(bits);
  if (negative ? value >= least : std::cmp_less_equal(bits, most))
    return value;
  fail();
  return 0;
}

bool value_reader::read_bool() {
  const auto tag = take_tag();
  if (tag != format::is_false && tag != format::is_true)
    fail();
  return tag == format::is_true;
}

std::string_view value_reader::read_bytes() {
  const auto tag = take_tag();
  if (tag >= format::fixstr && tag < format::nil)
    return take(tag - format::fixstr);
  if (tag == format::str8 || tag == format::bin8)
    return take(take_big_endian<std::uint8_t>());
  if (tag == format::str16 || tag == format::bin16)
    return take(take_big_endian<std::uint16_t>());
  if (tag == format::str32 || tag == format::bin32)
    return take(take_big_endian<std::uint32_t>());
  fail();
  return {};
}

bool value_reader::take_nil() {
  if (!rest_.starts_with(static_cast<char>(format::nil)))
    return false;
  rest_.remove_prefix(1);
  return true;
}

inline bool value_reader::enter(std::uint64_t elements) {
  if (++depth_ > max_frame_depth || elements > elements_left_)
    fail();
  else
    elements_left_ -= elements;
  return ok_;
}

std::uint32_t value_reader::enter_array() {
  const auto tag = take_tag();
  std::uint32_t count = 0;
  if (tag >= format::fixarray && tag < format::fixstr)
    count = tag - format::fixarray;
  else if (tag == format::array16)
    count = take_big_endian<std::uint16_t>();
  else if (tag == format::array32)
    count = take_big_endian<std::uint32_t>();
  else
    fail();
  return enter(count) ? count : 0;
}

std::uint32_t value_reader::enter_map() {
  const auto tag = take_tag();
  std::uint32_t count = 0;
  if (tag >= format::fixmap && tag < format::fixarray)
    count = tag - format::fixmap;
  else if (tag == format::map16)
    count = take_big_endian<std::uint16_t>();
  else if (tag == format::map32)
    count = take_big_endian<std::uint32_t>();
  else
    fail();
  return enter(std::uint64_t{count} * 2) ? count : 0;
}

std::string_view value_reader::skip() {
  const auto before = rest_;
  const auto tag = rest_.empty() ? format::never_used : static_cast<std::uint8_t>(rest_.front());
  const auto within = [tag](std::uint8_t first, std::uint8_t last) {
    return tag >= first && tag <= last;
  };
  if (within(format::fixmap, format::fixarray - 1) || within(format::map16, format::map32)) {
    leave(std::uint64_t{enter_map()} * 2);
  } else if (within(format::fixarray, format::fixstr - 1)
             || within(format::array16, format::array32)) {
    leave(enter_array());
  } else if (within(format::fixstr, format::nil - 1) || within(format::bin8, format::bin32)
             || within(format::str8, format::str32)) {
    (void)read_bytes();
  } else if (tag == format::nil || within(format::is_false, format::is_true)) {
    (void)take(1);
  } else if (within(format::float32, format::float64)) {
    (void)take(tag == format::float32 ? 1 + 4 : 1 + 8);
  } else if (within(format::fixext1, format::fixext16)) {
    // An extension has one byte for its type before its data.
    (void)take(1 + 1 + (1U << (tag - format::fixext1)));
  } else if (within(format::ext8, format::ext32)) {
    (void)take(1);
    const std::uint64_t size = tag == format::ext8    ? take_big_endian<std::uint8_t>()
                               : tag == format::ext16 ? take_big_endian<std::uint16_t>()
                                                      : take_big_endian<std::uint32_t>();
    (void)take(1 + size);
  } else {
    (void)take_integer();
  }
  return ok_ ? before.substr(0, before.size() - rest_.size()) : std::string_view{};
}

} // namespace paxtor::detail
