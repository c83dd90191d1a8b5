#pragma once

/// \file
/// Finds a member that PAXTOR_MESSAGE does not list, in a class whose members C++20 cannot count.
/// GCC tells which bytes of a class are padding, and Clang lists its members. Both need an object,
/// so `join` asks.

#include <cstddef>
#include <cstring>
#include <string_view>
#include <type_traits>

#include <paxtor/detail/field_json.hpp>

namespace paxtor::detail {

#if defined(__clang__) && __clang_major__ >= 15

/// Takes the lines of `__builtin_dump_struct`. A base has an indent and a type, and a member also
/// has a name. The lines that are indented below a member describe its inside.
class member_counter {
public:
  void operator()(const char* /*format*/) {}
  template <class... Rest>
  void operator()(const char* /*format*/, const char* indent, const Rest&... /*rest*/) {
    const auto depth = std::string_view{indent}.size();
    if (sizeof...(Rest) == 0 || depth > member_depth_)
      return;
    const bool is_member = sizeof...(Rest) > 1;
    member_depth_ = is_member ? depth : std::string_view::npos;
    count_ += is_member ? 1 : 0;
  }
  [[nodiscard]] std::size_t count() const { return count_; }

private:
  std::size_t count_ = 0;
  std::size_t member_depth_ = std::string_view::npos;
};

template <class T>
bool has_unlisted_member() {
  const T value = T();
  member_counter members;
  __builtin_dump_struct(__builtin_addressof(value), members);
  return members.count() > named_fields<T>::count;
}

#elif !defined(__clang__) && __GNUC__ >= 11

/// The size of a T without its padding.
template <class T>
std::size_t bytes_with_value() {
  // No T is made, so all bytes may be overwritten.
  union storage {
    storage() {}
    ~storage() {}
    T value;
  } probe;
  auto* const bytes = reinterpret_cast<unsigned char*>(&probe);
  std::memset(bytes, 0xff, sizeof probe);
  __builtin_clear_padding(&probe);
  std::size_t count = 0;
  for (std::size_t place = 0; place < sizeof probe; ++place)
    count += bytes[place] != 0 ? 1U : 0U;
  return count;
}

template <class... Bases>
struct base_list {};

/// No cast leads down from a virtual base.
template <class Base, class T>
concept is_virtual_base = std::is_convertible_v<T*, Base*> && !requires(Base * base) {
  static_cast<T*>(base);
};

/// A T has at most so many pointers to virtual tables.
template <class T>
constexpr std::size_t table_pointers() {
  return []<class... Bases>(base_list<Bases...>) {
    const std::size_t inherited = (table_pointers<Bases>() + ... + 0);
    const bool has_virtual_base = (is_virtual_base<Bases, T> || ...);
    return inherited + (has_virtual_base || (std::is_polymorphic_v<T> && inherited == 0) ? 1 : 0);
  }(base_list<__direct_bases(T)...>{});
}

template <class T>
bool has_unlisted_member() {
  std::size_t listed = table_pointers<T>() * sizeof(void*);
  const T value = T();
  named_fields<T>::each(value, [&listed]<class Field>(const char* /*name*/, const Field&) {
    listed += bytes_with_value<Field>();
  });
  return bytes_with_value<T>() > listed;
}

#else

template <class T>
bool has_unlisted_member() {
  return false;
}

#endif

} // namespace paxtor::detail
