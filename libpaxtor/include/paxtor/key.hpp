#pragma once

/// \file
/// Keys: JSON values that name locks, singletons and entries. At most 4 KiB in canonical form.

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#ifdef PAXTOR_NO_JSON_INCLUDE
#include <nlohmann/json_fwd.hpp>
#else
#include <nlohmann/json.hpp>
#endif

#include <paxtor/detail/json_abi.hpp>

namespace paxtor {

/// A JSON value in canonical form: `"apple"`, `42`, `{"invoice", 7}` as nlohmann::json. Made from
/// strings (which become JSON strings), numbers, or any nlohmann::json. Numbers that are equal are
/// one key: `key{1.0}` is `key{1}`. A key that is out of bounds is not ok(); using it fails with
/// errc::invalid.
class key {
public:
  key(const char* text) : key(std::string_view{text}) {}
  key(const std::string& text) : key(std::string_view{text}) {}
  key(std::string_view text);
  template <std::integral T>
  key(T number) : key(of(static_cast<widest<T>>(number))) {}
  template <std::floating_point T>
  key(T number) : key(of(static_cast<double>(number))) {}
  /// That type alone, and nothing that converts to it: a container of texts is no key, but `keys`.
  template <std::same_as<nlohmann::json> T = nlohmann::json>
  key(const T& value) : key(of(value)) {}

  /// What people type: JSON if it begins with `{`, `[` or `"`, is a plain decimal (`42`, `-7`,
  /// `1.5`) or `true`, `false`, `null`; else `text` as a JSON string: `12e4` and `007` are text.
  /// A word that would lose characters, such as `1.10`, is not ok().
  [[nodiscard]] static key from_user(std::string_view text);

  /// The inverse of `text`.
  [[nodiscard]] static key from_text(std::string_view json);

  /// The key of a report, an event or a singleton_context. These hold it as JSON text, which the
  /// constructor would take for a string, and so for another key.
  template <class Report>
  [[nodiscard]] static key from(const Report& report) {
    if constexpr (requires { report.key(); })
      return from_text(report.key());
    else if constexpr (requires { report.key; })
      return from_text(report.key);
    else
      return from_text(report.name);
  }

  /// Its value, such as `as<std::string>()` or `as<std::pair<std::string, int>>()`. Throws
  /// nlohmann::json::exception if it has another type, does not fit an integer, or is not ok().
  template <class T, class Json = nlohmann::json>
  [[nodiscard]] T as() const {
    Json value;
    parse_into(value);
    check_integers<T>(value);
    return value.template get<T>();
  }

  /// Canonical JSON text.
  [[nodiscard]] const std::string& text() const { return text_; }

  [[nodiscard]] bool ok() const { return problem_.empty(); }

  /// What is wrong with it, and what to do; empty if ok().
  [[nodiscard]] const std::string& problem() const { return problem_; }

  bool operator==(const key& other) const { return text_ == other.text_; }

private:
  template <class T>
  using widest =
    std::conditional_t<std::is_same_v<T, bool>, bool,
                       std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>>;

  key() = default;
  /// `Term` is a result<term>.
  template <class Term>
  static key of_term(const Term& canonical);

  static key of(bool value);
  static key of(std::int64_t value);
  static key of(std::uint64_t value);
  static key of(double value);
  PAXTOR_JSON_ABI static key of(const nlohmann::json& value);
  /// The parser would add seconds to the compilation of each file that calls `as`.
  PAXTOR_JSON_ABI void parse_into(nlohmann::json& value) const;

  /// The JSON library casts numbers, so the keys 1 and 4294967297 would be one `int`.
  template <class T, class Json>
  static void check_integers(const Json& value) {
    if constexpr (std::integral<T> && !std::same_as<T, bool>) {
      check_range(value, std::numeric_limits<T>::min(), std::numeric_limits<T>::max());
    } else if constexpr (requires { typename T::mapped_type; }) {
      if (value.is_object())
        for (const auto& member : value)
          check_integers<typename T::mapped_type>(member);
    } else if constexpr (requires { typename T::value_type; }) {
      if (value.is_array())
        for (const auto& element : value)
          check_integers<typename T::value_type>(element);
    } else if constexpr (requires { std::tuple_size<T>::value; }) {
      [&value]<std::size_t... Is>(std::index_sequence<Is...>) {
        (check_integers<std::tuple_element_t<Is, T>>(value.at(Is)), ...);
      }
      (std::make_index_sequence<std::tuple_size<T>::value>{});
    }
  }
  PAXTOR_JSON_ABI static void check_range(const nlohmann::json& value, std::int64_t lowest,
                                          std::uint64_t highest);

  std::string text_;
  std::string problem_;
};

/// A container of what makes keys, and no key itself, as a std::string is.
template <class T>
concept several_keys = !std::convertible_to<const T&, key> && requires(const T& all) {
  { *all.begin() } -> std::convertible_to<key>;
};

/// One key or several, to be locked atomically: `"a"`, `{"a", "b"}`, or a container of them.
class keys {
public:
  template <std::convertible_to<key> T>
  keys(const T& one) : items_{key(one)} {}
  keys(std::initializer_list<key> several) : items_(several) {}
  template <several_keys T>
  keys(const T& several) : items_(several.begin(), several.end()) {}

  [[nodiscard]] const std::vector<key>& items() const { return items_; }

private:
  std::vector<key> items_;
};

} // namespace paxtor
