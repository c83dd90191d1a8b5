#pragma once

/// \file
/// Lets `paxtor call` and HTTP clients send a durable singleton one of its messages, as JSON.
/// <paxtor/durable.hpp> includes this.

#include <cstddef>
#include <tuple>
#include <type_traits>
#include <utility>

#include <caf/message.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/detail/named_fields.hpp>
#include <paxtor/detail/request_checks.hpp>
#include <paxtor/once.hpp>

namespace paxtor {

/// An entry of `durable_options::calls`. `json_call` makes one. Its members are not for users.
struct durable_call {
  /// How many of the message's elements the caller gives.
  std::size_t value_count;
  /// Makes the message from an array of that many values, or from defaults if `values` is null. It
  /// appends each value to the array `taken`, as its type has kept it. Throws if one does not fit.
  caf::message (*make_message)(const nlohmann::json* values, const once& key,
                               nlohmann::json& taken);
  /// False: `reply` is not of the declared type.
  bool (*write_reply)(const caf::message& reply, nlohmann::json& out);
};

namespace detail {

/// An atom or an empty struct says nothing, so callers leave it out.
template <class T>
inline constexpr bool is_json_value = !std::is_empty_v<T> && !std::is_same_v<T, once>;

template <class T>
T element_of_call([[maybe_unused]] const nlohmann::json* values, [[maybe_unused]] const once& key,
                  [[maybe_unused]] nlohmann::json& taken) {
  if constexpr (std::is_same_v<T, once>) {
    return key;
  } else {
    T element{};
    if constexpr (is_json_value<T>) {
      if (values != nullptr)
        read_from_json<T>(values->at(taken.size()), &element);
      taken.push_back(nullptr);
      write_as_json<T>(taken.back(), &element);
    }
    return element;
  }
}

template <class Reply>
bool write_call_reply([[maybe_unused]] const caf::message& reply,
                      [[maybe_unused]] nlohmann::json& out) {
  if constexpr (!std::is_void_v<Reply> && is_json_value<Reply>) {
    if (!reply.match_elements<Reply>())
      return false;
    detail::check_enums(reply.get_as<Reply>(0));
    write_as_json<Reply>(out, &reply.get_as<Reply>(0));
  }
  return true;
}

template <class... Elements>
caf::message message_of_call(const nlohmann::json* values, const once& key, nlohmann::json& taken) {
  // The braces fix the order.
  std::tuple<Elements...> elements{element_of_call<Elements>(values, key, taken)...};
  return std::apply([](Elements&... each) { return caf::make_message(std::move(each)...); },
                    elements);
}

template <class Reply, class... Args>
constexpr durable_call call_of_signature(Reply (* /*signature*/)(Args...)) {
  static_assert(sizeof...(Args) > 0, "a message is not empty: give json_call the parameters of its "
                                     "handler, as in json_call<int(caf::get_atom)>");
  return {(std::size_t{0} + ... + std::size_t{is_json_value<std::decay_t<Args>>}),
          message_of_call<std::decay_t<Args>...>, write_call_reply<Reply>};
}

} // namespace detail

/// Offers the handler with this signature, `Reply(Parameters...)`, in `durable_options::calls`:
///
///     {.calls = {{"deposit", paxtor::json_call<int(caf::add_atom, int)>}}}
///
/// The host fills in `once` and the atoms. The caller gives the one other parameter as JSON, or an
/// array if there are several. `Reply` is what the handler returns, without `caf::result`, or void.
/// The handler must return its reply: it cannot delegate the call, or make a promise.
template <class Signature>
inline constexpr durable_call
  json_call = detail::call_of_signature(static_cast<Signature*>(nullptr));

} // namespace paxtor
