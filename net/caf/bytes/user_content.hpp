#pragma once

/// \file
/// What is in users' messages, as both versions of CAF write and read it, and what is said of one
/// that cannot be written or read.

#include <cstddef>
#include <exception>
#include <string>

#include <caf/actor_control_block.hpp>
#include <caf/actor_system.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/error.hpp>
#include <caf/message.hpp>
#include <caf/message_id.hpp>

#include "net/caf/runtime/types.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

/// A user's message that is not delivered.
struct lost_message {
  std::string how{}; ///< begins with "sent" or "read": what cannot be done
  std::string types{};
  std::string why{};
  caf::strong_actor_ptr from{};
  caf::strong_actor_ptr to{};
  caf::message_id id;
  /// CAF 0.17: a reply that goes by a stage still has the id and the sender of its request.
  bool is_reply_to_stage = false;

  /// Logs it, and answers whoever waits for an answer: with errc::invalid for a request, which
  /// has then not run, and with `lost_reply` for a reply.
  void refuse(log_limiter& log, executor* context) const;
};

/// Of what an `inspect` has thrown.
[[nodiscard]] std::string text_of(const std::exception_ptr& problem);

/// Of an error of `write_message` or `read_message`.
[[nodiscard]] std::string text_of(const caf::error& problem);

/// Of a message of so many bytes, more than `max_user_message`.
[[nodiscard]] std::string too_long(std::size_t bytes);

/// CAF's own way to register a type, for error texts.
inline constexpr const char* caf_type_call =
  caf_version < 10000 ? "add_message_type" : "CAF_ADD_TYPE_ID";

inline constexpr const char* unknown_type_text =
  "CAF does not know this type: declare it with PAXTOR_MESSAGE, or register it with "
  "add_message_type on all nodes";

/// The first type that CAF was not told of; empty: it knows all, and in 1.x it always does.
[[nodiscard]] std::string unknown_type(caf::actor_system& sys, const caf::message& what);

/// As the log names them.
[[nodiscard]] std::string names_of(caf::actor_system& sys, const caf::message& what);
/// The same for one element.
[[nodiscard]] std::string name_of(caf::actor_system& sys, const content& what, std::size_t at);

/// For operators, who know a message by its atom or its struct: "refund, i32".
[[nodiscard]] std::string readable_types(caf::actor_system& sys, const caf::message& what);

/// What `source` has behind the names of nodes. If it cannot be read, `one` says so, and its types.
[[nodiscard]] caf::message read_content(caf::binary_deserializer& source, stages& behind,
                                        lost_message& one);

} // namespace paxtor::net
