#include <paxtor/detail/field_cbor.hpp>

#include <bit>
#include <cmath>
#include <span>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/cbor_head.hpp"

namespace paxtor::detail {

namespace {

/// The first bytes of the items of `cbor_type::simple`.
constexpr char cbor_false = '\xf4';
constexpr char cbor_true = '\xf5';
constexpr char cbor_null = '\xf6';
constexpr char cbor_half = '\xf9';
constexpr char cbor_float = '\xfa';
constexpr char cbor_double = '\xfb';

/// nlohmann::json writes only these with half precision.
constexpr std::uint64_t half_nan = 0x7e00;
constexpr std::uint64_t half_infinity = 0x7c00;
constexpr std::uint64_t half_minus_infinity = 0xfc00;

bool take_cbor_byte(std::string_view& rest, char byte) {
  if (!rest.starts_with(byte))
    return false;
  rest.remove_prefix(1);
  return true;
}

/// The number in the next head, which has to be of this type.
std::uint64_t take_cbor_number(cbor_reader& in, std::string_view& rest, cbor_type type) {
  if (const auto head = take_cbor_head(rest); head && head->type == type)
    return head->number;
  in.expect(false);
  return 0;
}

} // namespace

field_order order_of_fields(const listed_field* fields, std::size_t count) {
  std::map<std::string_view, std::size_t> by_name;
  for (std::size_t place = 0; place < count; ++place)
    by_name.emplace(fields[place].name, place);
  field_order order;
  for (const auto& [name, place] : by_name)
    order.places.at(order.count++) = static_cast<std::uint8_t>(place);
  return order;
}

// -- writing --------------------------------------------------------------------------------------

auto cbor_writer::write(cbor_putter put, const void* value) -> std::optional<output> {
  if (put == nullptr)
    return std::nullopt;
  cbor_writer out;
  try {
    put(out, value);
  } catch (...) {
    return std::nullopt;
  }
  if (!out.ok_)
    return std::nullopt;
  return std::move(out.output_);
}

void cbor_writer::put_null() {
  output_.bytes += cbor_null;
}

void cbor_writer::put_bool(bool value) {
  output_.bytes += value ? cbor_true : cbor_false;
}

void cbor_writer::put_signed(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  put_cbor_head(value < 0 ? cbor_head{cbor_type::negative, ~bits}
                          : cbor_head{cbor_type::positive, bits},
                output_.bytes);
}

void cbor_writer::put_unsigned(std::uint64_t value) {
  put_cbor_head({cbor_type::positive, value}, output_.bytes);
}

void cbor_writer::put_float(double value) {
  auto& out = output_.bytes;
  if (!std::isfinite(value)) {
    const auto infinity = value > 0 ? half_infinity : half_minus_infinity;
    out += cbor_half;
    put_cbor_number(std::isnan(value) ? half_nan : infinity, 2, out);
  } else if (std::abs(value) <= static_cast<double>(std::numeric_limits<float>::max())
             && static_cast<double>(static_cast<float>(value)) == value) {
    out += cbor_float;
    put_cbor_number(std::bit_cast<std::uint32_t>(static_cast<float>(value)), 4, out);
  } else {
    out += cbor_double;
    put_cbor_number(std::bit_cast<std::uint64_t>(value), 8, out);
  }
}

void cbor_writer::put_text(std::string_view text) {
  put_cbor_text(text, output_.bytes);
}

void cbor_writer::put_fields(const listed_field* fields, const field_order& order) {
  enter_map(order.count);
  for (const auto place : std::span{order.places}.first(order.count)) {
    if (!ok_)
      break;
    const auto& field = fields[place];
    put_text(field.name);
    field.put(*this, field.value);
  }
  leave();
}

void cbor_writer::put_tree(const void* value, json_writer convert) {
  if (!ok_)
    return;
  nlohmann::json tree;
  convert(tree, value);
  output_.has_tree = true;
  ok_ = append_cbor(std::move(tree), max_state_depth - depth_, output_.bytes);
}

void cbor_writer::enter_array(std::size_t items) {
  ok_ = ++depth_ <= max_state_depth && ok_;
  put_cbor_head({cbor_type::array, items}, output_.bytes);
}

void cbor_writer::enter_map(std::size_t pairs) {
  ok_ = ++depth_ <= max_state_depth && ok_;
  put_cbor_head({cbor_type::map, pairs}, output_.bytes);
}

// -- reading --------------------------------------------------------------------------------------

bool cbor_reader::read(std::string_view bytes, cbor_taker take, void* value, losses loss) {
  cbor_reader in{bytes, loss};
  try {
    take(in, value);
  } catch (...) {
    return false;
  }
  return in.ok_ && in.rest_.empty();
}

void cbor_reader::expect(bool condition) {
  if (condition)
    return;
  ok_ = false;
  rest_ = {};
}

bool cbor_reader::take_null() {
  return take_cbor_byte(rest_, cbor_null);
}

bool cbor_reader::take_bool() {
  const bool value = take_cbor_byte(rest_, cbor_true);
  expect(value || take_cbor_byte(rest_, cbor_false));
  return value;
}

std::int64_t cbor_reader::take_signed(std::int64_t highest) {
  const auto head = take_cbor_head(rest_).value_or(cbor_head{cbor_type::simple});
  const bool is_negative = head.type == cbor_type::negative;
  // The lowest number of a type is -1 - highest.
  expect((is_negative || head.type == cbor_type::positive)
         && std::cmp_less_equal(head.number, highest));
  return ok_ ? static_cast<std::int64_t>(is_negative ? ~head.number : head.number) : 0;
}

std::uint64_t cbor_reader::take_unsigned(std::uint64_t highest) {
  const auto value = take_cbor_number(*this, rest_, cbor_type::positive);
  expect(value <= highest);
  return ok_ ? value : 0;
}

double cbor_reader::take_float(bool may_be_double) {
  using limits = std::numeric_limits<double>;
  const char form = rest_.empty() ? cbor_null : rest_.front();
  const auto bits = take_cbor_number(*this, rest_, cbor_type::simple);
  if (form == cbor_float)
    return static_cast<double>(std::bit_cast<float>(static_cast<std::uint32_t>(bits)));
  if (form == cbor_double && may_be_double)
    return std::bit_cast<double>(bits);
  if (form == cbor_half && bits == half_nan)
    return limits::quiet_NaN();
  if (form == cbor_half && (bits == half_infinity || bits == half_minus_infinity))
    return bits == half_infinity ? limits::infinity() : -limits::infinity();
  expect(false);
  return 0;
}

std::string_view cbor_reader::take_text() {
  const auto size = take_cbor_number(*this, rest_, cbor_type::text);
  expect(size <= rest_.size());
  const auto text = rest_.substr(0, size);
  rest_.remove_prefix(text.size());
  return text;
}

void cbor_reader::take_fields(const listed_field* fields, const field_order& order) {
  const auto places = std::span{order.places}.first(order.count);
  auto next = places.begin();
  for (auto left = enter_map(); left > 0 && ok_; --left) {
    const auto name = take_text();
    while (next != places.end() && fields[*next].name != name)
      ++next;
    // Otherwise the name is unknown, out of order, or there twice.
    expect(next != places.end());
    if (ok_) {
      const auto& field = fields[*next++];
      field.take(*this, field.value);
    }
  }
  leave();
}

void cbor_reader::take_tree(void* value, json_reader convert, json_writer convert_back) {
  const auto before = rest_;
  expect(ok_ && skip_cbor(rest_, max_state_depth - depth_));
  if (!ok_)
    return;
  const auto bytes = before.substr(0, before.size() - rest_.size());
  const auto tree = decode_cbor(bytes);
  if (!tree)
    return expect(false);
  convert(*tree, value);
  if (losses_ == losses::allowed)
    return;
  nlohmann::json known;
  convert_back(known, value);
  const auto again = encode_cbor(std::move(known));
  expect(again && *again == bytes);
}

std::size_t cbor_reader::enter(std::uint64_t items) {
  expect(++depth_ <= max_state_depth && items <= items_left_);
  if (!ok_)
    return 0;
  items_left_ -= items;
  return items;
}

std::size_t cbor_reader::enter_array() {
  return enter(take_cbor_number(*this, rest_, cbor_type::array));
}

std::size_t cbor_reader::enter_map() {
  return enter(take_cbor_number(*this, rest_, cbor_type::map));
}

} // namespace paxtor::detail
