#pragma once

/// \file
/// NLOHMANN_JSON_SERIALIZE_ENUM writes a value that it does not list as its first one. The JSON
/// shows no trace of that. So this header defines the macro again, with the same conversions, and
/// lets it report such a value. For an enum that was declared before this header, it also looks for
/// such values in the C++ object itself, and in each field that nlohmann's struct macros write.
///
/// The same search finds JSON that is too deep to be copied.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <stdexcept>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

#include <nlohmann/json.hpp>

#include <paxtor/detail/field_cbor.hpp>
#include <paxtor/detail/field_members.hpp>

namespace paxtor::detail {

/// Throws if `value` holds an enum that would be read as another value.
using enum_check = void (*)(const void* value);

[[noreturn]] PAXTOR_JSON_ABI void refuse_enum(std::int64_t value, const nlohmann::json& written,
                                              std::int64_t read);

/// Notes the first unlisted enum value that this thread converts to JSON while it exists. An inner
/// watch tells the outer one too.
class enum_watch {
public:
  enum_watch();
  ~enum_watch();
  enum_watch(const enum_watch&) = delete;
  enum_watch& operator=(const enum_watch&) = delete;
  enum_watch(enum_watch&&) = delete;
  enum_watch& operator=(enum_watch&&) = delete;

  /// Empty if there was none.
  [[nodiscard]] const std::string& why() const { return why_; }
  /// True while Paxtor converts a value on this thread.
  [[nodiscard]] static bool exists();
  static void note(const char* type, std::int64_t value);
  /// Notes what `check` throws. It is spared if nobody watches.
  static void run_check(enum_check check, const void* value);

private:
  static void note_text(const std::string& why);

  const enum_watch* outer_;
  mutable std::string why_;
};

template <class T>
inline constexpr bool is_owning_pointer = false;
template <class T>
inline constexpr bool is_owning_pointer<std::unique_ptr<T>> = !std::is_array_v<T>;

template <class T>
inline constexpr bool is_std_array = false;
template <class Item, std::size_t Size>
inline constexpr bool is_std_array<std::array<Item, Size>> = true;

/// Views and pointers that do not own alone are left out. In a member that is not saved, they may
/// dangle, form a cycle, or lead to an object that another thread writes.
template <class T>
concept owns_items = is_std_array<T> || requires(const T& items) {
  typename T::allocator_type;
  items.begin() != items.end();
  requires !std::is_same_v<typename T::value_type, T>;
};

template <class T>
concept is_complete_class = std::is_class_v<T> && requires {
  sizeof(T);
};

template <class... Parts>
struct part_types {};

template <class T>
struct alternatives_of {};
template <class... Parts>
struct alternatives_of<std::variant<Parts...>> {
  using type = part_types<Parts...>;
};
template <class T>
concept is_variant = requires {
  typename alternatives_of<T>::type;
};

/// Passes the parts of a pair, a tuple or an aggregate to one call.
template <class First, class Second>
auto visit_parts(const std::pair<First, Second>& pair, auto visitor) {
  return visitor(pair.first, pair.second);
}
template <class... Parts, class = std::enable_if_t<!(std::is_reference_v<Parts> || ...)>>
auto visit_parts(const std::tuple<Parts...>& tuple, auto visitor) {
  return std::apply(visitor, tuple);
}
template <class T, class = std::enable_if_t<has_visitable_members<T>()>>
auto visit_parts(const T& value, auto visitor) {
  return detail::visit_members(value, visitor);
}

struct part_lister {
  template <class... Parts>
  part_types<Parts...> operator()(const Parts&... /*parts*/) const {
    return {};
  }
};

/// Its NLOHMANN_JSON_SERIALIZE_ENUM is the one of this header.
template <class Enum>
concept tells_enum_watch = requires(Enum value) {
  paxtor_tells_enum_watch(value);
};

/// With `OnlySilent`, an enum that tells the watch itself does not count.
template <bool OnlySilent>
struct named_enums {
  template <class T>
  static constexpr bool include() {
    if constexpr (std::is_enum_v<T>)
      return json_convertible<T> && !json_probe::has_default_conversion<T>()
             && !(OnlySilent && tells_enum_watch<T>);
    else
      return false;
  }
};

struct json_trees {
  template <class T>
  static constexpr bool include() {
    return std::is_same_v<T, nlohmann::json> || std::is_same_v<T, nlohmann::ordered_json>;
  }
};

/// Spares a search the parts that cannot have a `Wanted` type. It stops at `Depth` 0, because a
/// type may contain itself.
template <class Wanted, int Depth = 8>
struct part_finder {
  template <class Field>
  static constexpr bool finds() {
    using T = std::remove_cvref_t<Field>;
    using inner = part_finder<Wanted, Depth - 1>;
    if constexpr (Wanted::template include<T>())
      return true; // NOLINT(bugprone-branch-clone): the order of the conditions matters
    else if constexpr (std::is_array_v<T>)
      return finds<std::remove_extent_t<T>>();
    else if constexpr (!is_complete_class<T>)
      return false; // NOLINT(bugprone-branch-clone): the next conditions need a complete class
    else if constexpr (Depth == 0)
      return true;
    else if constexpr (named_message<T>)
      return named_fields<T>::template has_field<T, inner>();
    else if constexpr (is_optional_field<T> || owns_items<T>)
      return inner::template finds<typename T::value_type>();
    else if constexpr (is_owning_pointer<T>)
      return json_convertible<T> && inner::template finds<typename T::element_type>();
    else if constexpr (is_variant<T>)
      return inner::finds_any(typename alternatives_of<T>::type{});
    else if constexpr (requires(const T& value) { detail::visit_parts(value, part_lister{}); })
      return inner::finds_any(
        decltype(detail::visit_parts(std::declval<const T&>(), part_lister{})){});
    else
      return false;
  }

  template <class... Parts>
  static constexpr bool finds_any(part_types<Parts...> /*parts*/) {
    return (finds<Parts>() || ...);
  }
};

template <class T>
inline constexpr bool may_hold_named_enum = part_finder<named_enums<false>>::finds<T>();

/// nlohmann::json copies a tree by recursion, so a deep one overflows the stack. This bound is far
/// above the limit of a saved value, because the search also meets members that are not saved.
inline constexpr int max_copied_depth = 1000;

struct too_deep : std::runtime_error {
  too_deep() : std::runtime_error("the value is nested deeper than 100 levels") {}
};

/// It leaves out a PAXTOR_MESSAGE, which checks each field when it writes it.
template <class T>
bool is_too_deep([[maybe_unused]] const T& value, [[maybe_unused]] int levels_left) {
  if constexpr (named_message<T> || !part_finder<json_trees>::finds<T>()) {
    return false;
  } else {
    const auto any_of = [levels_left](const auto&... parts) {
      return levels_left == 0 || (detail::is_too_deep(parts, levels_left - 1) || ...);
    };
    if constexpr (json_trees::include<T>())
      return value.is_structured() && std::any_of(value.begin(), value.end(), any_of);
    else if constexpr (is_optional_field<T> || is_owning_pointer<T>)
      return value && any_of(*value);
    else if constexpr (std::is_array_v<T> || owns_items<T>)
      return std::any_of(std::begin(value), std::end(value), any_of);
    else if constexpr (is_variant<T>)
      return !value.valueless_by_exception() && std::visit(any_of, value);
    else
      return detail::visit_parts(value, any_of);
  }
}

/// Call it before `value` is converted to JSON. Throws `too_deep`.
template <class T>
void check_depth(const T& value) {
  if (detail::is_too_deep(value, max_copied_depth))
    throw too_deep{};
}

/// The same for a field of nlohmann's struct macros. The program's own conversions have no bound.
template <class Json, class T>
void check_field_depth([[maybe_unused]] Json& object, [[maybe_unused]] const T& field) {
  if constexpr (part_finder<json_trees>::finds<T>()) {
    if (enum_watch::exists() && detail::is_too_deep(field, max_copied_depth)) {
      object = nullptr; // As in write_field.
      throw too_deep{};
    }
  }
}

/// The standard's traits say that any container can be copied, whatever it holds.
template <int Depth>
struct copy_checker {
  template <class Field>
  static constexpr bool allows() {
    using T = std::remove_cvref_t<Field>;
    using inner = copy_checker<Depth - 1>;
    if constexpr (Depth == 0 || !(std::is_scalar_v<T> || is_complete_class<T>)) {
      return false;
    } else if constexpr (std::is_trivially_copyable_v<T> || !std::is_copy_assignable_v<T>) {
      return std::is_copy_assignable_v<T>;
    } else if constexpr (owns_items<T> && requires { typename T::mapped_type; }) {
      return inner::allows_all(part_types<typename T::key_type, typename T::mapped_type>{});
    } else if constexpr (is_optional_field<T> || owns_items<T>) {
      return inner::template allows<typename T::value_type>();
    } else if constexpr (requires(const T& value) { detail::visit_parts(value, part_lister{}); }) {
      using parts = decltype(detail::visit_parts(std::declval<const T&>(), part_lister{}));
      return inner::allows_all(parts{});
    }
    return false;
  }

  template <class... Parts>
  static constexpr bool allows_all(part_types<Parts...> /*parts*/) {
    return (allows<Parts>() && ...);
  }
};

template <class T>
void check_enums(const T& value);

template <class T>
concept loads_in_place = requires(const nlohmann::json& json, T& value) {
  requires std::is_aggregate_v<T> && json_convertible<T>;
  requires std::is_default_constructible_v<T> && std::is_move_assignable_v<T>;
  json.get_to(value);
};

/// True if the JSON of `whole` leaves out `part`, its member at `Place`, which has failed the
/// check. A load overwrites each member that is saved, so only an unsaved one fails it afterwards.
template <std::size_t Place, class T, class Part>
bool is_unsaved_part([[maybe_unused]] const T& whole, [[maybe_unused]] const Part& part) {
  if constexpr (loads_in_place<T> && copy_checker<8>::allows<Part>()) {
    const nlohmann::json written = whole;
    auto plain = T();
    auto planted = T();
    detail::visit_parts(planted, [&part](const auto&... parts) {
      const_cast<Part&>(std::get<Place>(std::tie(parts...))) = part; // NOLINT(*-const-cast)
    });
    written.get_to(plain);
    written.get_to(planted);
    try {
      detail::visit_parts(planted, [](const auto&... parts) {
        detail::check_enums(std::get<Place>(std::tie(parts...)));
      });
    } catch (const std::exception&) {
      // They differ if a from_json appends to the member.
      return nlohmann::json::to_cbor(planted) == nlohmann::json::to_cbor(plain);
    }
  }
  return false;
}

template <std::size_t Place, class T, class Part>
void check_enums_of_part([[maybe_unused]] const T& whole, [[maybe_unused]] const Part& part) {
  if constexpr (may_hold_named_enum<Part>) {
    try {
      detail::check_enums(part);
    } catch (const std::exception&) {
      if (!detail::is_unsaved_part<Place>(whole, part))
        throw;
    }
  }
}

template <class T, std::size_t... Place, class... Parts>
void check_enums_of_parts(const T& whole, std::index_sequence<Place...> /*places*/,
                          const Parts&... parts) {
  (detail::check_enums_of_part<Place>(whole, parts), ...);
}

template <class T>
void check_enums([[maybe_unused]] const T& value) {
  if constexpr (!may_hold_named_enum<T>) {
    return;
  } else if constexpr (std::is_enum_v<T>) {
    const nlohmann::json written = value;
    auto read = value;
    try {
      read = written.template get<T>();
    } catch (const nlohmann::json::type_error&) {
      return; // It has only a to_json, which is enough for a reply. No load takes it for another.
    }
    if (read != value)
      refuse_enum(static_cast<std::int64_t>(value), written, static_cast<std::int64_t>(read));
  } else if constexpr (named_message<T>) {
    named_fields<T>::each(
      value, [](const char* /*name*/, const auto& field) { detail::check_enums(field); });
  } else if constexpr (is_optional_field<T> || is_owning_pointer<T>) {
    if (value)
      detail::check_enums(*value);
  } else if constexpr (std::is_array_v<T> || owns_items<T>) {
    for (const auto& item : value)
      detail::check_enums(item);
  } else if constexpr (is_variant<T>) {
    if (!value.valueless_by_exception())
      std::visit([](const auto& held) { detail::check_enums(held); }, value);
  } else {
    detail::visit_parts(value, [&value](const auto&... parts) {
      detail::check_enums_of_parts(value, std::make_index_sequence<sizeof...(parts)>{}, parts...);
    });
  }
}

/// Null if a T needs none.
template <class T>
constexpr enum_check enum_check_of() {
  if constexpr (may_hold_named_enum<T>)
    return [](const void* value) { detail::check_enums(*static_cast<const T*>(value)); };
  else
    return nullptr;
}

template <class T>
void watch_field([[maybe_unused]] const T& field) {
  if constexpr (part_finder<named_enums<true>>::finds<T>())
    enum_watch::run_check(enum_check_of<T>(), std::addressof(field));
}

} // namespace paxtor::detail

// NOLINTBEGIN(bugprone-macro-parentheses, *-avoid-c-arrays): as in nlohmann's own.
#undef NLOHMANN_JSON_TO
#define NLOHMANN_JSON_TO(field)                                                                    \
  ::paxtor::detail::check_field_depth(nlohmann_json_j, nlohmann_json_t.field);                     \
  nlohmann_json_j[#field] = nlohmann_json_t.field;                                                 \
  ::paxtor::detail::watch_field(nlohmann_json_t.field);

#undef NLOHMANN_JSON_SERIALIZE_ENUM
#define NLOHMANN_JSON_SERIALIZE_ENUM(type, ...)                                                    \
  template <class = void>                                                                          \
  void paxtor_tells_enum_watch(type) {}                                                            \
  template <class BasicJsonType>                                                                   \
  inline void to_json(BasicJsonType& paxtor_json, const type& paxtor_value) {                      \
    static_assert(std::is_enum_v<type>, #type " must be an enum!");                                \
    static const std::pair<type, BasicJsonType> paxtor_names[] = __VA_ARGS__;                      \
    for (const auto& paxtor_name : paxtor_names) {                                                 \
      if (paxtor_name.first == paxtor_value) {                                                     \
        paxtor_json = paxtor_name.second;                                                          \
        return;                                                                                    \
      }                                                                                            \
    }                                                                                              \
    ::paxtor::detail::enum_watch::note(#type, static_cast<std::int64_t>(paxtor_value));            \
    paxtor_json = paxtor_names[0].second;                                                          \
  }                                                                                                \
  template <class BasicJsonType>                                                                   \
  inline void from_json(const BasicJsonType& paxtor_json, type& paxtor_value) {                    \
    static const std::pair<type, BasicJsonType> paxtor_names[] = __VA_ARGS__;                      \
    for (const auto& paxtor_name : paxtor_names) {                                                 \
      if (paxtor_name.second == paxtor_json) {                                                     \
        paxtor_value = paxtor_name.first;                                                          \
        return;                                                                                    \
      }                                                                                            \
    }                                                                                              \
    paxtor_value = paxtor_names[0].first;                                                          \
  }
// NOLINTEND(bugprone-macro-parentheses, *-avoid-c-arrays)
