#pragma once

/// \file
/// Names for what two versions of CAF call differently.

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <caf/actor_control_block.hpp>
#include <caf/config.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/message.hpp>
#include <caf/message_id.hpp>

#if CAF_VERSION_MAJOR < 1
#include <caf/execution_unit.hpp>
#include <caf/make_message.hpp>
#include <caf/type_erased_tuple.hpp>
#else
#include <caf/byte_buffer.hpp>
#include <caf/scheduler.hpp>
#endif

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1
/// What lets an actor run that was given a message.
using executor = caf::execution_unit;
/// What is in a message that lies in a mailbox.
using content = caf::type_erased_tuple;
/// The actors that its answer goes by.
using stages = caf::mailbox_element::forwarding_stack;
/// What an actor's `enqueue` returns.
using enqueued = void;
/// What the handler returns that takes what no other does.
using default_answer = caf::result<caf::message>;
/// What CAF writes into.
using byte_buffer = std::vector<char>;
/// What the names of CAF's own options begin with.
inline const std::string option_prefix;
#else
using executor = caf::scheduler;
using caf::byte_buffer;
inline const std::string option_prefix = "caf.";
using content = caf::message;
struct stages {};
using enqueued = bool;
using default_answer = caf::skippable_result;
#endif

/// Major * 10000 + minor * 100 + patch. CAF 1.1's own CAF_VERSION lacks the major version.
#if CAF_VERSION_MAJOR < 1
inline constexpr std::uint32_t caf_version = CAF_VERSION;
#else
inline constexpr std::uint32_t caf_version =
  CAF_VERSION_MAJOR * 10000 + CAF_VERSION_MINOR * 100 + CAF_VERSION_PATCH;
#endif

[[nodiscard]] inline std::string_view text_view(const byte_buffer& bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// For a mailbox.
[[nodiscard]] inline caf::mailbox_element_ptr make_element(caf::strong_actor_ptr sender,
                                                           caf::message_id id, caf::message what,
                                                           [[maybe_unused]] stages behind = {}) {
#if CAF_VERSION_MAJOR < 1
  return caf::make_mailbox_element(std::move(sender), id, std::move(behind), std::move(what));
#else
  return caf::make_mailbox_element(std::move(sender), id, std::move(what));
#endif
}

/// A one-way message without a sender. CAF 0.17 keeps the values in the element itself.
template <class... Values>
[[nodiscard]] caf::mailbox_element_ptr make_anonymous_element(Values&&... values) {
#if CAF_VERSION_MAJOR < 1
  return caf::make_mailbox_element(nullptr, caf::make_message_id(), {},
                                   std::forward<Values>(values)...);
#else
  return caf::make_mailbox_element(nullptr, caf::make_message_id(),
                                   std::forward<Values>(values)...);
#endif
}

/// Moves the message out of an element.
[[nodiscard]] inline caf::message take_content(caf::mailbox_element& element) {
#if CAF_VERSION_MAJOR < 1
  return element.move_content_to_message();
#else
  return std::move(element.payload);
#endif
}

/// Actors by their identity. It keeps none of them alive.
using actor_set = std::set<const caf::actor_control_block*>;

} // namespace paxtor::net
