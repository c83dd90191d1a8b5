#pragma once

/// \file
/// Makes a wrong request one compile error that says what to add. CAF gives hundreds of lines.

#include <type_traits>

#include <caf/config.hpp>
#include <caf/message.hpp>
#include <caf/response_type.hpp>
#include <caf/typed_actor.hpp>

#ifndef CAF_VERSION_MAJOR
#include <caf/make_message.hpp>
#endif

#include <paxtor/once.hpp>

namespace paxtor::detail {

/// The type with which CAF puts an argument into a message.
template <class T>
using sent_type = typename caf::detail::strip_and_convert<T>::type;

/// A function with a deduced result is instantiated at once, so the error names the user's line.
template <class T>
auto check_element() {
#ifdef CAF_VERSION_MAJOR
  constexpr bool can_travel = caf::has_type_id_v<T>;
#else
  constexpr bool can_travel =
    caf::is_serializable_or_whitelisted<typename caf::unbox_message_element<T>::type>::value;
#endif
  static_assert(can_travel, "this type cannot be sent: add PAXTOR_MESSAGE(type, its fields...) "
                            "behind the struct, outside of all namespaces");
  return std::bool_constant<can_travel>{};
}

template <class Handle, class... Args>
inline constexpr bool takes_message = caf::response_type<
  typename std::remove_pointer_t<Handle>::signatures,
  typename caf::detail::implicit_conversions<std::decay_t<Args>>::type...>::valid;

template <class Signature>
struct with_key;
#ifdef CAF_VERSION_MAJOR
template <class Reply, class... Args>
struct with_key<Reply(Args...)> : std::type_identity<Reply(once, Args...)> {};
#else
template <class Reply, class... Args>
struct with_key<caf::typed_mpi<caf::detail::type_list<Args...>, Reply>>
    : std::type_identity<caf::typed_mpi<caf::detail::type_list<once, Args...>, Reply>> {};
#endif

template <template <class...> class List, class... Signatures>
caf::typed_actor<typename with_key<Signatures>::type...> keyed_handle(const List<Signatures...>*);

/// The type of handle to send this message to. A durable singleton takes a key in front of any of
/// its messages, and CAF's check of a typed handle must learn that.
template <class Handle, class... Args>
struct handle_for : std::type_identity<Handle> {};
template <class Handle, class Key, class... Args>
requires(std::is_same_v<
           std::decay_t<Key>,
           once> && !takes_message<Handle, Key, Args...> && takes_message<Handle, Args...>) struct
  handle_for<Handle, Key, Args...> {
  using type = decltype(keyed_handle(static_cast<const typename Handle::signatures*>(nullptr)));
};

template <class Handle, class... Args>
auto check_request() {
  constexpr bool is_in_interface = takes_message<Handle, Args...>;
  static_assert(is_in_interface,
                "the handle's interface has no message with exactly these types: convert the "
                "arguments, or add the message. One that begins with paxtor::once needs a key");
  return std::bool_constant<(is_in_interface && ...
                             && decltype(check_element<sent_type<Args>>())::value)>{};
}

/// Stands for the response to a request that failed the check, so that no further errors follow.
struct no_response {
  void then(const auto&...) const {}
  void await(const auto&...) const {}
  void receive(const auto&...) const {}
};

} // namespace paxtor::detail
