#pragma once

/// \file
/// Writes and reads the CBOR of a PAXTOR_MESSAGE without a JSON tree. This is only a shortcut: it
/// has the same result as field_json.hpp, or it gives up, and the caller uses the tree for the
/// whole value. So it has no errors of its own. A field whose type it does not know gets a tree
/// of its own.

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/detail/field_json.hpp>
#include <paxtor/detail/json_abi.hpp>

namespace paxtor::detail {

class cbor_writer;
class cbor_reader;

using cbor_putter = void (*)(cbor_writer& out, const void* value);
using cbor_taker = void (*)(cbor_reader& in, void* value);

/// A field of one object.
struct listed_field {
  std::string_view name;
  void* value = nullptr;
  cbor_putter put = nullptr;
  cbor_taker take = nullptr;
};

/// The places of a struct's fields in the order of their names, which is that of a JSON object.
struct field_order {
  std::size_t count = 0;
  std::array<std::uint8_t, 63> places{};
};

field_order order_of_fields(const listed_field* fields, std::size_t count);

class cbor_writer {
public:
  struct output {
    std::string bytes;
    /// A field has a tree of its own.
    bool has_tree = false;
  };

  /// nullopt: `put` is null or throws, or the value is too deep.
  [[nodiscard]] static std::optional<output> write(cbor_putter put, const void* value);

  void put_null();
  void put_bool(bool value);
  void put_signed(std::int64_t value);
  void put_unsigned(std::uint64_t value);
  void put_float(double value);
  void put_text(std::string_view text);
  void put_fields(const listed_field* fields, const field_order& order);
  PAXTOR_JSON_ABI void put_tree(const void* value, json_writer convert);

  /// `leave` follows the items, also if `ok` is false and they are left out.
  void enter_array(std::size_t items);
  void enter_map(std::size_t pairs);
  void leave() { --depth_; }
  [[nodiscard]] bool ok() const { return ok_; }

private:
  output output_;
  std::size_t depth_ = 0;
  bool ok_ = true;
};

/// Safe for any bytes. Once it has given up, `ok` is false, and each call returns zero or no text.
class cbor_reader {
public:
  /// Whether a field that has a tree of its own may drop or change a part of what it reads.
  enum class losses : std::uint8_t { allowed, refused };

  /// False, and `value` may have changed: `take` throws, or the bytes are not as the writer's for
  /// this type. They may only lack fields.
  [[nodiscard]] static bool read(std::string_view bytes, cbor_taker take, void* value, losses loss);

  /// False: something else comes next.
  [[nodiscard]] bool take_null();
  [[nodiscard]] bool take_bool();
  [[nodiscard]] std::int64_t take_signed(std::int64_t highest);
  [[nodiscard]] std::uint64_t take_unsigned(std::uint64_t highest);
  [[nodiscard]] double take_float(bool may_be_double);
  [[nodiscard]] std::string_view take_text();
  void take_fields(const listed_field* fields, const field_order& order);
  PAXTOR_JSON_ABI void take_tree(void* value, json_reader convert, json_writer convert_back);

  /// These return the number of items or pairs. All such numbers together are at most the size of
  /// the input. `leave` follows the items.
  [[nodiscard]] std::size_t enter_array();
  [[nodiscard]] std::size_t enter_map();
  void leave() { --depth_; }
  /// Gives up unless `condition` holds.
  void expect(bool condition);
  [[nodiscard]] bool ok() const { return ok_; }

private:
  cbor_reader(std::string_view bytes, losses loss)
      : rest_(bytes), items_left_(bytes.size()), losses_(loss) {}

  [[nodiscard]] std::size_t enter(std::uint64_t items);

  std::string_view rest_;
  std::size_t items_left_;
  std::size_t depth_ = 0;
  losses losses_;
  bool ok_ = true;
};

/// A program may have its own conversion even for a number or a std::vector, which then decides.
namespace json_probe {

/// These are as general as nlohmann's own. So a function that is chosen before those is also chosen
/// before these, and then the call returns no `general`.
struct general {};
template <class Json, class T>
general to_json(Json& json, const T& value);
template <class Json, class First, class Second>
general to_json(Json& json, const std::pair<First, Second>& value);
template <class Json, class T>
general from_json(const Json& json, T& value);
template <class Json, std::integral Key, class Value, class Less, class Allocator>
general from_json(const Json& json, std::map<Key, Value, Less, Allocator>& value);

template <class T>
concept is_specific = !std::is_same_v<T, general>;

template <class T>
concept has_own_to_json = requires(nlohmann::json& json, const T& value) {
  { to_json(json, value) } -> is_specific;
};

template <class T>
concept has_own_from_json = requires(const nlohmann::json& json, T& value) {
  { from_json(json, value) } -> is_specific;
};

template <class T, class Other>
concept serializer_takes = requires(nlohmann::json& json, Other& other) {
  nlohmann::adl_serializer<T>::to_json(json, other);
  nlohmann::adl_serializer<T>::from_json(std::as_const(json), other);
};

/// nlohmann's `adl_serializer<T>` takes every type that converts, and no other.
template <class T>
concept has_default_serializer = serializer_takes<T, general> && !serializer_takes<T, field_order>;

template <class T>
constexpr bool has_default_conversion() {
  return has_default_serializer<T> && !has_own_to_json<T> && !has_own_from_json<T>;
}

/// A map with integer keys is written as its pairs.
template <class Map, class Pair = typename Map::value_type>
constexpr bool has_default_pairs() {
  if constexpr (std::is_integral_v<typename Map::key_type>)
    return has_default_serializer<Pair> && !has_own_to_json<Pair>;
  else
    return true;
}

} // namespace json_probe

template <class T>
inline constexpr bool is_cbor_integer = false;
template <std::integral T>
inline constexpr bool is_cbor_integer<T> = !std::is_same_v<T, bool> && sizeof(T) <= 8;

template <class T>
inline constexpr bool is_cbor_key = is_cbor_integer<T> || std::is_same_v<T, std::string>;

template <class T>
inline constexpr bool is_cbor_scalar = is_cbor_key<T>;
template <>
inline constexpr bool is_cbor_scalar<bool> = true;
template <>
inline constexpr bool is_cbor_scalar<float> = true;
template <>
inline constexpr bool is_cbor_scalar<double> = true;

enum class cbor_container : std::uint8_t { none, vector, set, map };

template <class T>
inline constexpr auto container_of = cbor_container::none;
template <class Item>
inline constexpr auto container_of<std::vector<Item>> =
  std::is_same_v<Item, bool> ? cbor_container::none : cbor_container::vector;
template <class Key>
inline constexpr auto container_of<std::set<Key>> =
  is_cbor_key<Key> ? cbor_container::set : cbor_container::none;
template <class Key, class Value>
inline constexpr auto container_of<std::map<Key, Value>> =
  is_cbor_key<Key> ? cbor_container::map : cbor_container::none;

/// True if a T needs no tree, apart from single fields of the structs in it.
template <class T>
constexpr bool is_direct() {
  if constexpr (named_message<T>)
    return true;
  else if constexpr (is_cbor_scalar<T>)
    return json_probe::has_default_serializer<T>;
  else if constexpr (container_of<T> == cbor_container::none)
    return false;
  else if constexpr (container_of<T> == cbor_container::map)
    return is_direct<typename T::key_type>() && is_direct<typename T::mapped_type>()
           && json_probe::has_default_conversion<T>() && json_probe::has_default_pairs<T>();
  else
    return is_direct<typename T::value_type>() && json_probe::has_default_conversion<T>();
}

template <class T>
concept is_plain_time = is_time_field<T> && !json_convertible<T>;

/// These two follow `write_as_json` and `read_from_json`.
template <class T>
void put_as_cbor(cbor_writer& out, const void* field);
template <class T>
void take_from_cbor(cbor_reader& in, void* field);

struct field_lister {
  listed_field* next;
  template <class T>
  void operator()(std::string_view name, T& field) {
    *next++ = {name, &field, put_as_cbor<T>, take_from_cbor<T>};
  }
};

/// Fills `fields`, which has room for all of them.
template <class T>
const field_order& list_fields(T& value, listed_field* fields) {
  named_fields<T>::each(value, field_lister{fields});
  static const field_order order = order_of_fields(fields, named_fields<T>::count);
  return order;
}

/// A map with integer keys is an array of pairs.
template <class Map>
void put_map(cbor_writer& out, const Map& map) {
  constexpr bool has_pairs = is_cbor_integer<typename Map::key_type>;
  has_pairs ? out.enter_array(map.size()) : out.enter_map(map.size());
  for (const auto& [key, item] : map) {
    if constexpr (has_pairs)
      out.enter_array(2);
    if (out.ok()) {
      put_as_cbor<typename Map::key_type>(out, &key);
      put_as_cbor<typename Map::mapped_type>(out, &item);
    }
    if constexpr (has_pairs)
      out.leave();
  }
  out.leave();
}

/// Also for a set. Keys that are out of order or come twice are left to the tree.
template <class Map>
void take_sorted(cbor_reader& in, Map& map) {
  constexpr bool is_set = container_of<Map> == cbor_container::set;
  constexpr bool has_pairs = !is_set && is_cbor_integer<typename Map::key_type>;
  map.clear();
  for (auto left = is_set || has_pairs ? in.enter_array() : in.enter_map(); left > 0 && in.ok();
       --left) {
    if constexpr (has_pairs)
      in.expect(in.enter_array() == 2);
    typename Map::key_type key{};
    take_from_cbor<typename Map::key_type>(in, &key);
    if constexpr (is_set) {
      in.expect(map.empty() || *--map.end() < key);
      map.insert(map.end(), std::move(key));
    } else {
      in.expect(map.empty() || (--map.end())->first < key);
      auto& item = map.emplace_hint(map.end(), std::move(key), typename Map::mapped_type())->second;
      take_from_cbor<typename Map::mapped_type>(in, &item);
    }
    if constexpr (has_pairs)
      in.leave();
  }
  in.leave();
}

template <class T>
void put_as_cbor(cbor_writer& out, const void* field) {
  const auto& value = *static_cast<const T*>(field);
  if constexpr (is_optional_field<T>) {
    value ? put_as_cbor<typename T::value_type>(out, &*value) : out.put_null();
  } else if constexpr (is_plain_time<T>) {
    const auto ticks = detail::ticks_of(value);
    put_as_cbor<typename T::rep>(out, &ticks);
  } else if constexpr (!is_direct<T>()) {
    out.put_tree(field, write_as_json<T>);
  } else if constexpr (named_message<T>) {
    std::array<listed_field, named_fields<T>::count> fields{};
    // One list serves both directions. The writer changes nothing.
    out.put_fields(fields.data(), list_fields(const_cast<T&>(value), fields.data()));
  } else if constexpr (std::is_same_v<T, bool>) {
    out.put_bool(value);
  } else if constexpr (std::is_floating_point_v<T>) {
    out.put_float(static_cast<double>(value));
  } else if constexpr (std::is_signed_v<T>) {
    out.put_signed(value);
  } else if constexpr (std::is_unsigned_v<T>) {
    out.put_unsigned(value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    out.put_text(value);
  } else if constexpr (container_of<T> == cbor_container::map) {
    put_map(out, value);
  } else {
    out.enter_array(value.size());
    for (auto item = value.begin(); item != value.end() && out.ok(); ++item)
      put_as_cbor<typename T::value_type>(out, &*item);
    out.leave();
  }
}

template <class T>
void take_from_cbor(cbor_reader& in, void* field) {
  auto& value = *static_cast<T*>(field);
  if constexpr (is_optional_field<T>) {
    value.reset();
    if (!in.take_null())
      take_from_cbor<typename T::value_type>(in, &value.emplace());
  } else if constexpr (is_plain_time<T>) {
    typename T::rep ticks = 0;
    take_from_cbor<typename T::rep>(in, &ticks);
    value = time_of_ticks<T>(ticks);
  } else if constexpr (!is_direct<T>()) {
    in.take_tree(field, read_from_json<T>, write_as_json<T>);
  } else if constexpr (named_message<T>) {
    value = T();
    std::array<listed_field, named_fields<T>::count> fields{};
    in.take_fields(fields.data(), list_fields(value, fields.data()));
  } else if constexpr (std::is_same_v<T, bool>) {
    value = in.take_bool();
  } else if constexpr (std::is_floating_point_v<T>) {
    value = static_cast<T>(in.take_float(std::is_same_v<T, double>));
  } else if constexpr (std::is_signed_v<T>) {
    value = static_cast<T>(in.take_signed(std::numeric_limits<T>::max()));
  } else if constexpr (std::is_unsigned_v<T>) {
    value = static_cast<T>(in.take_unsigned(std::numeric_limits<T>::max()));
  } else if constexpr (std::is_same_v<T, std::string>) {
    value = in.take_text();
  } else if constexpr (container_of<T> == cbor_container::vector) {
    const auto count = in.enter_array();
    value.clear();
    value.reserve(count);
    while (value.size() < count && in.ok())
      take_from_cbor<typename T::value_type>(in, &value.emplace_back());
    in.leave();
  } else {
    take_sorted(in, value);
  }
}

/// For a saved value: the struct of a singleton, or a row.
struct direct_codec {
  cbor_putter put;
  cbor_taker take;
  /// These two use a new T, and ignore their `value`.
  cbor_putter put_default;
  cbor_taker take_and_drop;
};

/// Null if a T needs a tree.
template <class T>
const direct_codec* direct_codec_of() {
  if constexpr (is_direct<T>()) {
    static constexpr direct_codec codec{put_as_cbor<T>, take_from_cbor<T>,
                                        [](cbor_writer& out, const void* /*value*/) {
                                          const T initial = T();
                                          put_as_cbor<T>(out, &initial);
                                        },
                                        [](cbor_reader& in, void* /*value*/) {
                                          T dropped = T();
                                          take_from_cbor<T>(in, &dropped);
                                        }};
    return &codec;
  } else {
    return nullptr;
  }
}

} // namespace paxtor::detail
