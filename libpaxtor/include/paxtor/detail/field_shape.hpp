#pragma once

/// \file
/// Describes the type of a PAXTOR_MESSAGE. Its JSON does not tell a struct from a map, or a list
/// from an unordered set, but the comparison of two messages has to.

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/detail/field_cbor.hpp>

namespace paxtor::detail {

struct field_shape;

/// A function, because a type may contain itself.
using shape_getter = const field_shape& (*)();

struct field_shape {
  /// A `map` has text keys. Other maps are lists of tuples. Only its `to_json` knows an `opaque`.
  enum class kind : std::uint8_t { plain, fields, tuple, map, list, unordered, opaque };
  struct part {
    std::string_view name;
    shape_getter shape;
  };

  kind is = kind::plain;
  /// A container has one part, for its items. Only `fields` have names.
  std::vector<part> parts{};
};

template <class T>
const field_shape& shape_of();

template <class T>
inline constexpr bool is_tuple_field = false;
template <class... Parts>
inline constexpr bool is_tuple_field<std::tuple<Parts...>> = true;
template <class First, class Second>
inline constexpr bool is_tuple_field<std::pair<First, Second>> = true;

template <class T>
constexpr bool is_plain_field() {
  if constexpr (std::is_scalar_v<T> || is_time_field<T>)
    return true;
  else
    return std::is_same_v<T, std::string> || std::is_same_v<T, nlohmann::json>;
}

template <class T>
field_shape::part shape_part(std::string_view name = {}) {
  return {name, shape_of<std::remove_cvref_t<T>>};
}

struct shape_lister {
  field_shape* shape;
  template <class T>
  void operator()(std::string_view name, const T& /*field*/) const {
    shape->parts.push_back(shape_part<T>(name));
  }
};

template <class T>
field_shape make_shape() {
  using kind = field_shape::kind;
  if constexpr (is_optional_field<T>) {
    return make_shape<typename T::value_type>();
  } else if constexpr (named_message<T>) {
    field_shape shape{kind::fields};
    const T value = T();
    named_fields<T>::each(value, shape_lister{&shape});
    return shape;
  } else if constexpr (is_plain_field<T>()) {
    return {};
    // NOLINTNEXTLINE(bugprone-branch-clone): a type's own conversion comes before its layout
  } else if constexpr (!json_probe::has_default_serializer<T> || json_probe::has_own_to_json<T>) {
    return {kind::opaque};
  } else if constexpr (is_tuple_field<T>) {
    return []<template <class...> class Tuple, class... Parts>(const Tuple<Parts...>* /*tuple*/) {
      return field_shape{kind::tuple, {shape_part<Parts>()...}};
    }(static_cast<const T*>(nullptr));
  } else if constexpr (requires {
                         typename T::mapped_type;
                         requires std::is_constructible_v<std::string, typename T::key_type>;
                       }) {
    return {kind::map, {shape_part<typename T::mapped_type>()}};
  } else if constexpr (requires { typename T::value_type; }) {
    constexpr bool is_unordered = requires {
      typename T::hasher;
    };
    return {is_unordered ? kind::unordered : kind::list, {shape_part<typename T::value_type>()}};
  } else {
    return {kind::opaque};
  }
}

template <class T>
const field_shape& shape_of() {
  // It is never freed, because an actor may still run while the process exits.
  static const auto* const shape = new field_shape{make_shape<T>()};
  return *shape;
}

} // namespace paxtor::detail
