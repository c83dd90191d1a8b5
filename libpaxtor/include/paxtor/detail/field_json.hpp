#pragma once

/// \file
/// Converts a struct of PAXTOR_MESSAGE to and from nlohmann::json. This defines what its bytes are,
/// which values it takes, and all its errors.

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include <nlohmann/json.hpp>

#include <paxtor/detail/json_abi.hpp>

namespace paxtor::detail {

template <class T>
struct named_fields {};

template <class T>
concept named_message = requires {
  named_fields<T>::name;
};

template <class T>
concept json_convertible =
  std::is_convertible_v<const T&, nlohmann::json> && requires(const nlohmann::json& json) {
  json.template get<T>();
};

/// Both throw if they cannot convert the value.
using json_writer = void (*)(nlohmann::json& json, const void* value);
using json_reader = void (*)(const nlohmann::json& json, void* value);

PAXTOR_JSON_ABI void begin_fields(nlohmann::json& object);
PAXTOR_JSON_ABI void write_field(nlohmann::json& object, const char* name, const void* field,
                                 json_writer write);
/// Leaves `field` as it is if `object` lacks it. Adds the name to what `read` throws.
PAXTOR_JSON_ABI void read_field(const nlohmann::json& object, const char* name, void* field,
                                json_reader read);
/// Throws unless `value`, which was read from `sent`, is written as `sent` again.
PAXTOR_JSON_ABI void require_same(const nlohmann::json& sent, const void* value, json_writer write);

template <class T>
inline constexpr bool is_optional_field = false;
template <class T>
inline constexpr bool is_optional_field<std::optional<T>> = true;

/// A duration is its count, and a time is its count since 1970, each in the unit of its type. That
/// is no `adl_serializer`, because a program may have its own, which then still decides.
template <class T>
inline constexpr bool is_time_field = false;
template <class Rep, class Period>
inline constexpr bool is_time_field<std::chrono::duration<Rep, Period>> = true;
template <class Duration>
inline constexpr bool is_time_field<std::chrono::sys_time<Duration>> = true;

template <class Time>
typename Time::rep ticks_of(Time time) {
  return (time - Time{}).count();
}

template <class Time>
Time time_of_ticks(typename Time::rep ticks) {
  return Time{std::chrono::duration<typename Time::rep, typename Time::period>{ticks}};
}

/// field_enums.hpp defines it.
template <class T>
void check_depth(const T& value);

template <class T>
void write_as_json(nlohmann::json& json, const void* field) {
  const auto& value = *static_cast<const T*>(field);
  if constexpr (is_optional_field<T>) {
    if (value)
      write_as_json<typename T::value_type>(json, &*value);
  } else if constexpr (json_convertible<T>) {
    detail::check_depth(value);
    json = value;
  } else if constexpr (is_time_field<T>) {
    json = detail::ticks_of(value);
  } else {
    static_assert(
      json_convertible<T>,
      "a field of this message cannot travel: declare its type with PAXTOR_MESSAGE first, "
      "or give it to_json and from_json. Send an actor handle beside the struct");
  }
}

template <class T>
constexpr bool is_plain_char() {
  if constexpr (std::is_enum_v<T>)
    return std::is_same_v<std::underlying_type_t<T>, char>;
  else
    return std::is_same_v<T, char>;
}

/// nlohmann::json cuts off an integer that does not fit, and reads an unknown name of an enum as
/// the first one. This throws for both, also inside of containers.
template <class T>
void require_exact(const nlohmann::json& json) {
  if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    const auto value = json.get<T>();
    // A char has a sign on x86-64 and none on arm64, so one byte was saved as -61 or as 195.
    if constexpr (is_plain_char<T>()) {
      if (json.is_number_integer()
          && (json.get<double>() == static_cast<signed char>(value)
              || json.get<double>() == static_cast<unsigned char>(value)))
        return;
    }
    require_same(json, &value, write_as_json<T>);
  } else if constexpr (
    named_message<T> || std::is_same_v<T, nlohmann::json> || std::is_same_v<T, std::string>) {
    return;
  } else if constexpr (requires { typename T::value_type; }) {
    if constexpr (json_convertible<typename T::value_type>) {
      for (std::size_t i = 0; json.is_array() && i < json.size(); ++i)
        require_exact<typename T::value_type>(json[i]);
    }
    if constexpr (requires { requires json_convertible<typename T::mapped_type>; }) {
      if (json.is_object())
        for (const auto& item : json)
          require_exact<typename T::mapped_type>(item);
    }
  } else if constexpr (requires { std::tuple_size<T>::value; }) {
    [&]<std::size_t... Index>(std::index_sequence<Index...>) {
      if (json.is_array())
        (require_exact<std::remove_const_t<std::tuple_element_t<Index, T>>>(json.at(Index)), ...);
    }
    (std::make_index_sequence<std::tuple_size_v<T>>{});
  }
}

template <class T>
void read_from_json(const nlohmann::json& json, void* field) {
  auto& value = *static_cast<T*>(field);
  if constexpr (is_optional_field<T>) {
    value.reset();
    if (!json.is_null())
      read_from_json<typename T::value_type>(json, &value.emplace());
  } else if constexpr (json_convertible<T>) {
    value = json.get<T>();
    require_exact<T>(json);
  } else if constexpr (is_time_field<T>) {
    typename T::rep ticks = 0;
    read_from_json<typename T::rep>(json, &ticks);
    value = time_of_ticks<T>(ticks);
  }
}

struct field_writer {
  nlohmann::json* object;
  template <class T>
  void operator()(const char* name, const T& field) const {
    write_field(*object, name, &field, write_as_json<T>);
  }
};

struct field_reader {
  const nlohmann::json* object;
  template <class T>
  void operator()(const char* name, T& field) const {
    read_field(*object, name, &field, read_from_json<T>);
  }
};

template <class T>
struct named_json {
  static void to_json(nlohmann::json& json, const T& value) {
    begin_fields(json);
    named_fields<T>::each(value, field_writer{&json});
  }

  static void from_json(const nlohmann::json& json, T& value) {
    value = T();
    named_fields<T>::each(value, field_reader{&json});
  }

  static void write(nlohmann::json& json, const void* value) {
    to_json(json, *static_cast<const T*>(value));
  }
  static void read(const nlohmann::json& json, void* value) {
    from_json(json, *static_cast<T*>(value));
  }
};

} // namespace paxtor::detail
