#pragma once

/// \file
/// What PAXTOR_MESSAGE needs. To CAF, such a struct is one string: a CBOR map of its fields. Every
/// file that sees the struct compiles these templates, so they leave the work to the library.

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>

#include <caf/deep_to_string.hpp>
#include <caf/deserializer.hpp>
#include <caf/error.hpp>
#include <caf/serializer.hpp>

#include <paxtor/detail/field_cbor.hpp>
#include <paxtor/detail/field_enums.hpp>
#include <paxtor/detail/field_json.hpp>
#include <paxtor/detail/field_layout.hpp>
#include <paxtor/detail/field_members.hpp>
#include <paxtor/detail/field_shape.hpp>
#include <paxtor/detail/json_abi.hpp>
#include <paxtor/message_type.hpp>

#ifndef CAF_VERSION_MAJOR
#include <caf/make_type_erased_value.hpp>
#endif

namespace paxtor::detail {

/// ERRORS: invalid, with the field and the reason.
PAXTOR_JSON_ABI caf::error pack_fields(const void* value, cbor_putter put, json_writer write,
                                       std::string& bytes, enum_check check = nullptr);
PAXTOR_JSON_ABI caf::error unpack_fields(const std::string& bytes, void* value, cbor_taker take,
                                         json_reader read);
/// For logs.
PAXTOR_JSON_ABI std::string show_fields(std::string_view name, const void* value,
                                        json_writer write);

template <class T>
caf::error pack_named(const T& value, std::string& bytes) {
  return pack_fields(&value, put_as_cbor<T>, named_json<T>::write, bytes, enum_check_of<T>());
}

template <class T>
caf::error unpack_named(const std::string& bytes, T& value) {
  return unpack_fields(bytes, &value, take_from_cbor<T>, named_json<T>::read);
}

constexpr bool has_name_twice(std::initializer_list<std::string_view> names) {
  for (const auto* name = names.begin(); name != names.end(); ++name)
    for (const auto* earlier = names.begin(); earlier != name; ++earlier)
      if (*earlier == *name)
        return true;
  return false;
}

/// The count is spared for a struct that leaves out fields on purpose.
template <class T, bool WantsAll>
constexpr bool has_unlisted_field() {
  if constexpr (WantsAll)
    return least_fields<T>() > named_fields<T>::count;
  else
    return false;
}

using member_check = bool (*)();

/// Null if `has_unlisted_field` is exact for a T.
template <class T, bool WantsAll>
constexpr member_check member_check_of() {
  if constexpr (!WantsAll || std::is_empty_v<T>)
    return nullptr; // NOLINT(bugprone-branch-clone): the next condition is slow to compile
  else if constexpr (has_visitable_members<T>())
    return nullptr;
  else
    return has_unlisted_member<T>;
}

struct named_type {
  std::string_view name;
  shape_getter shape;
  member_check has_unlisted_member;
#ifndef CAF_VERSION_MAJOR
  const std::type_info* info;
  caf::type_erased_value_ptr (*make)();
#endif
};

/// Actor systems that start from now on know the type. Returns true.
bool add_named_type(const named_type& type);

template <class T, bool WantsAll>
bool register_named() {
  // Instantiated from here, the error about a field names the user's line and none of CAF's.
  (void)&named_json<T>::to_json;
  constexpr auto check = member_check_of<T, WantsAll>();
#ifdef CAF_VERSION_MAJOR
  return tell_caf<T>() && add_named_type({named_fields<T>::name, shape_of<T>, check});
#else
  return add_named_type(
    {named_fields<T>::name, shape_of<T>, check, &typeid(T), &caf::make_type_erased_value<T>});
#endif
}

template <class T>
const bool is_registered = false;

#ifdef CAF_VERSION_MAJOR
/// The type ids above Paxtor's own.
inline constexpr std::uint16_t first_named_number = first_number + numbers;

/// Saved replies and arguments have these numbers, so they must never change.
constexpr std::uint16_t named_type_number(std::string_view name) {
  std::uint32_t hash = 2166136261U;
  for (const char letter : name)
    hash = (hash ^ static_cast<unsigned char>(letter)) * 16777619U;
  return static_cast<std::uint16_t>(first_named_number
                                    + hash % (caf::invalid_type_id - first_named_number));
}

/// The base of a serializer that does not look into strings, so that packing would be wasted.
struct ignores_strings {};

template <class Inspector>
bool skips_named_fields([[maybe_unused]] Inspector& archive) {
  if constexpr (std::is_same_v<Inspector, caf::serializer>)
    return dynamic_cast<ignores_strings*>(&archive) != nullptr;
  else
    return false;
}
#endif

} // namespace paxtor::detail

#ifdef CAF_VERSION_MAJOR

template <paxtor::detail::named_message T>
struct caf::type_name<T> {
  static constexpr std::string_view value = paxtor::detail::named_fields<T>::name;
};

template <paxtor::detail::named_message T>
struct caf::type_id<T> {
  static constexpr type_id_t value = paxtor::detail::named_type_number(type_name<T>::value);
};

template <paxtor::detail::named_message T>
struct caf::inspector_access<T> : caf::inspector_access_base<T> {
  template <class Inspector>
  static bool apply(Inspector& archive, T& value) {
    using json = paxtor::detail::named_json<T>;
    std::string bytes;
    error problem;
    if constexpr (Inspector::is_loading) {
      if (!archive.value(bytes))
        return false;
      problem = paxtor::detail::unpack_named(bytes, value);
    } else {
      if (archive.has_human_readable_format())
        bytes = paxtor::detail::show_fields(type_name<T>::value, &value, json::write);
      else if (!paxtor::detail::skips_named_fields(archive))
        problem = paxtor::detail::pack_named(value, bytes);
      if (!problem)
        return archive.value(std::string_view{bytes});
    }
    if (problem)
      archive.set_error(problem);
    return !problem;
  }
};

#else

// CAF finds these through the namespace of their first parameter.
namespace caf {

template <paxtor::detail::named_message T>
error inspect(serializer& sink, T& value) {
  std::string bytes;
  auto problem = paxtor::detail::pack_named(value, bytes);
  return problem ? problem : sink.apply(bytes);
}

template <paxtor::detail::named_message T>
error inspect(deserializer& source, T& value) {
  std::string bytes;
  auto problem = source.apply(bytes);
  return problem ? problem : paxtor::detail::unpack_named(bytes, value);
}

namespace detail {

template <paxtor::detail::named_message T>
void inspect(stringification_inspector& printer, T& value) {
  printer(paxtor::detail::show_fields(paxtor::detail::named_fields<T>::name, &value,
                                      paxtor::detail::named_json<T>::write));
}

} // namespace detail

} // namespace caf

#endif
