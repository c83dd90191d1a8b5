#pragma once

/// \file
/// Counts and visits the members of an aggregate, whose braces take one value for each base and
/// each member. C++20 has no way to find the members of other classes.

#include <cstddef>
#include <cstdlib>
#include <type_traits>
#include <utility>

namespace paxtor::detail {

inline constexpr std::size_t max_members = 64;

/// `precede<T, Next...>` says whether the braces of T take `Count` values, and then `Next`.
/// `visit` passes all members of an object that has exactly `Count` to one call.
template <std::size_t Count>
struct members {
  template <class T, class... Next>
  static constexpr bool precede = Count == 0 && requires {
    T{Next{}...};
  };
};

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are lists of braces and of names.
#define PAXTOR_UNWRAP(...) __VA_ARGS__
#define PAXTOR_MEMBERS_1(count, braces, ...)                                                       \
  template <>                                                                                      \
  struct members<count> {                                                                          \
    template <class T, class... Next>                                                              \
    static constexpr bool precede = requires {                                                     \
      T{PAXTOR_UNWRAP braces, Next{}...};                                                          \
    };                                                                                             \
    static auto visit(const auto& value, auto visitor) {                                           \
      const auto& [__VA_ARGS__] = value;                                                           \
      return visitor(__VA_ARGS__);                                                                 \
    }                                                                                              \
  };
// PAXTOR_MEMBERS_N defines N counts in a row. Its second half has N / 2 more braces and names.
#define PAXTOR_MEMBERS_2(count, braces, ...)                                                       \
  PAXTOR_MEMBERS_1(count, braces, __VA_ARGS__)                                                     \
  PAXTOR_MEMBERS_1(count + 1, (PAXTOR_UNWRAP braces, {}), __VA_ARGS__, a)
#define PAXTOR_MEMBERS_4(count, braces, ...)                                                       \
  PAXTOR_MEMBERS_2(count, braces, __VA_ARGS__)                                                     \
  PAXTOR_MEMBERS_2(count + 2, (PAXTOR_UNWRAP braces, {}, {}), __VA_ARGS__, b0, b1)
#define PAXTOR_MEMBERS_8(count, braces, ...)                                                       \
  PAXTOR_MEMBERS_4(count, braces, __VA_ARGS__)                                                     \
  PAXTOR_MEMBERS_4(count + 4, (PAXTOR_UNWRAP braces, {}, {}, {}, {}), __VA_ARGS__, c0, c1, c2, c3)
#define PAXTOR_EIGHT_BRACES                                                                        \
  {}, {}, {}, {}, {}, {}, {}, {}
#define PAXTOR_EIGHT_NAMES(x) x##0, x##1, x##2, x##3, x##4, x##5, x##6, x##7
#define PAXTOR_MEMBERS_16(count, braces, ...)                                                      \
  PAXTOR_MEMBERS_8(count, braces, __VA_ARGS__)                                                     \
  PAXTOR_MEMBERS_8(count + 8, (PAXTOR_UNWRAP braces, PAXTOR_EIGHT_BRACES), __VA_ARGS__,            \
                   PAXTOR_EIGHT_NAMES(d))
#define PAXTOR_MEMBERS_32(count, braces, ...)                                                      \
  PAXTOR_MEMBERS_16(count, braces, __VA_ARGS__)                                                    \
  PAXTOR_MEMBERS_16(count + 16, (PAXTOR_UNWRAP braces, PAXTOR_EIGHT_BRACES, PAXTOR_EIGHT_BRACES),  \
                    __VA_ARGS__, PAXTOR_EIGHT_NAMES(e), PAXTOR_EIGHT_NAMES(f))
// NOLINTEND(bugprone-macro-parentheses)

PAXTOR_MEMBERS_32(1, ({}), first)
PAXTOR_MEMBERS_32(
  33, ({}, PAXTOR_EIGHT_BRACES, PAXTOR_EIGHT_BRACES, PAXTOR_EIGHT_BRACES, PAXTOR_EIGHT_BRACES),
  first, PAXTOR_EIGHT_NAMES(g), PAXTOR_EIGHT_NAMES(h), PAXTOR_EIGHT_NAMES(i), PAXTOR_EIGHT_NAMES(j))

#undef PAXTOR_UNWRAP
#undef PAXTOR_EIGHT_BRACES
#undef PAXTOR_EIGHT_NAMES
#undef PAXTOR_MEMBERS_1
#undef PAXTOR_MEMBERS_2
#undef PAXTOR_MEMBERS_4
#undef PAXTOR_MEMBERS_8
#undef PAXTOR_MEMBERS_16
#undef PAXTOR_MEMBERS_32

/// The number of bases and members, up to the first that cannot be made from `{}`.
template <class T, std::size_t Count = 0>
constexpr std::size_t count_initializers() {
  if constexpr (members<Count + 1>::template precede<T>)
    return count_initializers<T, Count + 1>();
  else
    return Count;
}

/// These stand for a value in the braces. They are never converted, but a `constexpr` constructor
/// of a member may need their definitions.
struct no_value {};

template <class Test>
struct value_if {
  template <class U, class = std::enable_if_t<Test::template accepts<U>()>>
  operator U() && {
    std::abort();
  }
};

struct any_reference {
  template <class U>
  operator U&() const {
    std::abort();
  }
};

struct any_type {
  template <class U>
  static constexpr bool accepts() {
    return true;
  }
};

struct any_union {
  template <class U>
  static constexpr bool accepts() {
    return std::is_union_v<U>;
  }
};

template <class T>
constexpr std::size_t least_fields();

template <class T, std::size_t Fields = 0>
struct base_with_fields {
  template <class U>
  static constexpr bool accepts() {
    if constexpr (requires {
                    requires std::is_class_v<U> && !std::is_same_v<U, T>;
                    sizeof(U);
                    requires std::is_base_of_v<U, T>;
                  })
      return Fields == 0 || least_fields<U>() >= Fields;
    else
      return false;
  }
};

template <class T, std::size_t Place, class Value>
constexpr bool takes_at() {
  return members<Place>::template precede<T, Value>;
}

/// A member such as std::any takes every value, and so tells nothing.
template <class T, std::size_t Place, class Test>
constexpr bool has_at() {
  return takes_at<T, Place, value_if<Test>>() && !takes_at<T, Place, no_value>();
}

template <class T>
constexpr bool may_have_base() {
  return takes_at<T, 0, value_if<base_with_fields<T>>>();
}

template <class T, std::size_t Fields = 0>
constexpr std::size_t least_fields_of_first_base() {
  if constexpr (has_at<T, 0, base_with_fields<T, Fields + 1>>())
    return least_fields_of_first_base<T, Fields + 1>();
  else
    return Fields;
}

/// T has at least so many data members, with those of its first base. Behind that, a base cannot be
/// told from a member of the same type, so neither counts.
template <class T>
constexpr std::size_t least_fields() {
  if constexpr (!std::is_aggregate_v<T> || std::is_empty_v<T>) {
    return 0;
  } else if constexpr (!may_have_base<T>()) {
    return count_initializers<T>();
  } else {
    return []<std::size_t... Place>(std::index_sequence<Place...>) {
      return (least_fields_of_first_base<T>() + ...
              + (has_at<T, Place, base_with_fields<T>>() ? 0U : 1U));
    }
    (std::make_index_sequence<count_initializers<T>()>{});
  }
}

/// A structured binding that does not fit fails the build. So this excludes all that could have a
/// base, an anonymous union, or a member that has not been counted.
template <class T>
constexpr bool has_visitable_members() {
  // NOLINTNEXTLINE(bugprone-branch-clone): the second condition needs a class
  if constexpr (!std::is_class_v<T> || requires { std::tuple_size<T>::value; }) {
    return false;
  } else if constexpr (!std::is_aggregate_v<T>) {
    return false;
  } else {
    return []<std::size_t... Place>(std::index_sequence<Place...>) {
      constexpr auto count = sizeof...(Place);
      return count > 0 && count < max_members && !may_have_base<T>()
             && !takes_at<T, count, value_if<any_type>>() && !takes_at<T, count, any_reference>()
             && !takes_at<T, count, no_value>() && !(has_at<T, Place, any_union>() || ...);
    }
    (std::make_index_sequence<count_initializers<T>()>{});
  }
}

/// REQUIRES: `has_visitable_members<T>()`.
template <class T>
auto visit_members(const T& value, auto visitor) {
  return members<count_initializers<T>()>::visit(value, visitor);
}

} // namespace paxtor::detail
