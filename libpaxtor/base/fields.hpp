#pragma once

/// \file
/// A struct that travels or is stored lists its fields once, for both ways:
///
///   void fields(auto& archive) { archive(key, value); }
///
/// codec.hpp makes bytes of it and back. A field may be added at the end: who does not know it
/// skips it, and who misses it takes its default.

#include <type_traits>

namespace paxtor {

/// A field at the end, not written while it and all behind it have their defaults: so a struct
/// keeps the bytes that it had before there was that field.
template <class T>
struct unless_default {
  T& value;
};

template <class T>
unless_default(T&) -> unless_default<T>;

namespace detail {

template <class T>
bool is_left_out(const T&) {
  return false;
}
template <class T>
bool is_left_out(const unless_default<T>& x) {
  return x.value == T{};
}

template <class T>
T& field(T& x) {
  return x;
}
template <class T>
T& field(const unless_default<T>& x) {
  return x.value;
}
template <class T>
T& field(unless_default<T>& x) {
  return x.value;
}

struct any_archive {
  void operator()(auto&&...) const {}
};

} // namespace detail

template <class T>
concept has_fields = std::is_class_v<T> && requires(T& x, detail::any_archive& archive) {
  x.fields(archive);
};

} // namespace paxtor
