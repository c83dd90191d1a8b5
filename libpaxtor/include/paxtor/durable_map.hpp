#pragma once

/// \file
/// The maps of a durable singleton. <paxtor/durable.hpp> includes this.

#include <concepts>
#include <cstddef>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/detail/field_cbor.hpp>
#include <paxtor/detail/field_enums.hpp>
#include <paxtor/detail/json_abi.hpp>
#include <paxtor/errc.hpp>
#include <paxtor/message.hpp>

namespace paxtor {

/// A call of a durable singleton was refused, and has changed nothing. If a handler does not catch
/// it, all of that handler's changes are undone, its caller gets the error, and the singleton goes
/// on (see `durable_options::transactional`).
class state_error : public std::runtime_error {
public:
  state_error(errc code, const std::string& text) : std::runtime_error(text), code_(code) {}

  /// `full`: the singleton has no room. Otherwise `invalid`.
  [[nodiscard]] errc code() const { return code_; }

private:
  errc code_;
};

/// Which rows a scan returns: those that fit all that is given.
template <class Key>
struct scan_options {
  /// The lowest key, and the first one beyond the highest, also with `reverse`.
  std::optional<Key> from{};
  std::optional<Key> to{};
  /// The start of a string key. For a tuple: its first element, or a list of its first elements.
  nlohmann::json prefix = nullptr;
  /// Begins with the highest key.
  bool reverse = false;
  std::size_t limit = std::numeric_limits<std::size_t>::max();
};

namespace detail {

class durable_core;

template <class T>
inline constexpr bool
  is_key_element = std::same_as<T, std::string> || (std::integral<T> && !std::same_as<T, bool>);
template <class T>
inline constexpr bool is_key_tuple = false;
template <class... Ts>
inline constexpr bool is_key_tuple<std::tuple<Ts...>> = (is_key_element<Ts> && ...);
template <class First, class Second>
inline constexpr bool is_key_tuple<std::pair<First, Second>> =
  is_key_tuple<std::tuple<First, Second>>;

/// Converts the values of a map. A `row` points to a std::optional of a value.
struct row_type {
  nlohmann::json (*to_json)(const void* value);
  void (*from_json)(const nlohmann::json& json, void* row);
  /// Converts to a value, and back.
  nlohmann::json (*round_trip)(const nlohmann::json& json);
  /// Null if the values need a JSON tree. Otherwise `take` reads a row.
  const direct_codec* direct;
  cbor_taker take;
  enum_check check;
};

template <class Value>
struct row_conversions {
  static std::optional<Value>& as_row(void* row) {
    return *static_cast<std::optional<Value>*>(row);
  }
  static nlohmann::json to_json(const void* value) {
    detail::check_depth(*static_cast<const Value*>(value));
    return nlohmann::json(*static_cast<const Value*>(value));
  }
  static void from_json(const nlohmann::json& json, void* row) {
    as_row(row).emplace(json.get<Value>());
  }
  static nlohmann::json round_trip(const nlohmann::json& json) {
    return nlohmann::json(json.get<Value>());
  }
  static void take([[maybe_unused]] cbor_reader& in, [[maybe_unused]] void* row) {
    if constexpr (is_direct<Value>())
      take_from_cbor<Value>(in, &as_row(row).emplace());
  }
  static row_type all() {
    return {to_json, from_json, round_trip, direct_codec_of<Value>(), take, enum_check_of<Value>()};
  }
};

/// A `durable_map` without its types.
class json_map {
public:
  using json = nlohmann::json;

  PAXTOR_JSON_ABI json_map(durable_core& core, std::string name, const row_type& type);

  /// Leaves `row` as it is if there is none.
  void get(const json& key, void* row) const;
  [[nodiscard]] bool contains(const json& key) const;
  void put(const json& key, const void* value) const;
  [[nodiscard]] bool erase(const json& key) const;
  /// Reads each row into `row`, and then calls `visit`.
  void scan(const scan_options<json>& range, void* row,
            const std::function<void(const json& key)>& visit) const;
  [[nodiscard]] std::size_t size() const;
  void clear() const;

private:
  durable_core* core_;
  std::string name_;
  row_type type_;
};

} // namespace detail

/// A sorted map that is saved row by row, together with the singleton's other changes. This is a
/// handle: capture it by value, and use it only in its own actor. No call waits. Reads return
/// copies, so no change can go unsaved. Each call may throw `state_error`.
template <class Key, class Value>
class durable_map {
  static_assert(
    detail::is_key_element<Key> || detail::is_key_tuple<Key>,
    "the key of a durable map is a std::string, an integer, or a pair or tuple of these");
  static_assert(detail::json_convertible<Value>,
                "the value of a durable map must convert to JSON: add "
                "NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(type, its fields...) behind the "
                "struct, in its namespace");

public:
  /// Use `self->map<Key, Value>(name)`.
  durable_map(detail::durable_core& core, std::string name)
      : rows_(core, std::move(name), detail::row_conversions<Value>::all()) {}

  [[nodiscard]] std::optional<Value> get(const Key& key) const {
    std::optional<Value> row;
    rows_.get(json(key), &row);
    return row;
  }

  [[nodiscard]] bool contains(const Key& key) const { return rows_.contains(json(key)); }

  void put(const Key& key, const Value& value) const {
    rows_.put(json(key), std::addressof(value));
  }

  /// Calls `change` with the row's value, or with a default one if there is no row. Then it puts
  /// that value, and returns it.
  template <std::invocable<Value&> Change>
  Value update(const Key& key, Change change) const {
    auto value = get(key).value_or(Value());
    change(value);
    put(key, value);
    return value;
  }

  /// False: there was no such row.
  bool erase(const Key& key) const { return rows_.erase(json(key)); }

  /// The rows in the order of their keys. Strings compare by their bytes.
  [[nodiscard]] std::vector<std::pair<Key, Value>> scan(const scan_options<Key>& range = {}) const {
    scan_options<json> plain{
      .prefix = range.prefix, .reverse = range.reverse, .limit = range.limit};
    if (range.from)
      plain.from.emplace(*range.from);
    if (range.to)
      plain.to.emplace(*range.to);
    if (detail::is_key_tuple<Key> && !range.prefix.is_null() && !range.prefix.is_array())
      plain.prefix = json::array({range.prefix});
    std::vector<std::pair<Key, Value>> found;
    std::optional<Value> row;
    rows_.scan(plain, &row, [&found, &row](const json& key) {
      if (row)
        found.emplace_back(key.get<Key>(), std::move(*row));
    });
    return found;
  }

  [[nodiscard]] std::size_t size() const { return rows_.size(); }
  /// Erases all rows at once, however many. Their room is free after the next few saves.
  void clear() const { rows_.clear(); }

private:
  using json = nlohmann::json;

  detail::json_map rows_;
};

} // namespace paxtor
