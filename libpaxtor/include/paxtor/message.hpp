#pragma once

/// \file
/// Messages that can change from one release of your program to the next.

#include <cstddef>
#include <string_view>
#include <type_traits>

#include <paxtor/detail/named_fields.hpp>

/// Lets a struct travel between nodes by the names of its fields, with CAF 0.17 and 1.x:
///
///     struct order { std::string item; int pieces = 1; };
///     PAXTOR_MESSAGE(order, item, pieces)
///
/// A field that the sender does not have keeps its default, and one that the receiver does not have
/// is ignored. The struct needs no `inspect`, no registration and no type id. It also converts to
/// and from nlohmann::json, so it can be a durable state, or a part of one.
///
/// Write it outside of all namespaces, with the qualified name, and before the first use. That name
/// identifies the type on other nodes. The struct must have a default constructor, and may have up
/// to 63 fields. Each is a type that nlohmann::json converts, a duration, a time of the system
/// clock, or a std::optional of one. Durations and times are counts in their own unit: milliseconds
/// since 1970 for a paxtor::wall_time, and nanoseconds for a caf::timestamp or a caf::timespan.
///
/// A field that is not listed would be neither sent nor saved, so that does not compile. For a
/// class with a constructor or private members, `join` fails instead.
#define PAXTOR_MESSAGE(type, ...) PAXTOR_NAMED_FIELDS(type, #type, true __VA_OPT__(, ) __VA_ARGS__)

/// The same for a struct that leaves out a field on purpose, such as a cache.
#define PAXTOR_PARTIAL_MESSAGE(type, ...)                                                          \
  PAXTOR_NAMED_FIELDS(type, #type, false __VA_OPT__(, ) __VA_ARGS__)

/// Inside a namespace, the same declaration makes another type.
struct paxtor_global_scope;

// NOLINTBEGIN(bugprone-macro-parentheses): `type` names a type, and `field` a member.
#define PAXTOR_NAMED_FIELDS(type, type_text, wants_all, ...)                                       \
  struct paxtor_global_scope;                                                                      \
  static_assert(std::is_same_v<paxtor_global_scope, ::paxtor_global_scope>,                        \
                "write PAXTOR_MESSAGE outside of all namespaces, with the qualified name");        \
  template <>                                                                                      \
  struct paxtor::detail::named_fields<::type> {                                                    \
    static constexpr std::string_view name = type_text;                                            \
    template <class PaxtorStruct, class PaxtorFinder>                                              \
    static constexpr bool has_field() {                                                            \
      return false __VA_OPT__(NLOHMANN_JSON_PASTE(PAXTOR_FIND_FIELD, __VA_ARGS__));                \
    }                                                                                              \
    static constexpr std::size_t count =                                                           \
      0 __VA_OPT__(NLOHMANN_JSON_PASTE(PAXTOR_COUNT_FIELD, __VA_ARGS__));                          \
    static void each([[maybe_unused]] auto& value, [[maybe_unused]] auto visit) {                  \
      __VA_OPT__(NLOHMANN_JSON_PASTE(PAXTOR_VISIT_FIELD, __VA_ARGS__))                             \
    }                                                                                              \
  };                                                                                               \
  static_assert(!paxtor::detail::has_name_twice(                                                   \
                  {__VA_OPT__(NLOHMANN_JSON_PASTE(PAXTOR_NAME_FIELD, __VA_ARGS__))}),              \
                type_text " lists a field twice");                                                 \
  static_assert(!paxtor::detail::has_unlisted_field<::type, wants_all>(),                          \
                type_text " has a field that would be neither sent nor saved: list it, or write "  \
                          "PAXTOR_PARTIAL_MESSAGE if you mean that");                              \
  template <>                                                                                      \
  struct nlohmann::adl_serializer<::type> : paxtor::detail::named_json<::type> {};                 \
  template <>                                                                                      \
  inline const bool paxtor::detail::is_registered<::type> =                                        \
    paxtor::detail::register_named<::type, wants_all>();

#define PAXTOR_COUNT_FIELD(field) +1
#define PAXTOR_NAME_FIELD(field) #field,
#define PAXTOR_FIND_FIELD(field) || PaxtorFinder::template finds<decltype(PaxtorStruct::field)>()
#define PAXTOR_VISIT_FIELD(field) visit(#field, value.field);
// NOLINTEND(bugprone-macro-parentheses)
