#pragma once

/// \file
/// An operator's order about the messages and jobs of one sender (C17). A running sender carries it
/// out itself. Otherwise the operator's program writes the same rows.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "libpaxtor/session/durable/outgoing_message.hpp"

namespace paxtor::session {

struct message_order {
  /// Nodes of different releases send these numbers.
  enum class kind : std::uint8_t {
    /// Ends their pauses.
    retry = 0,
    /// The same, and their receiver's host needs `labels` from now on.
    relabel = 1,
    /// Withdraws them, so that their sender hears the outcome.
    drop = 2,
    /// Erases them, and tells nobody.
    erase = 3,
    /// Their receiver has run them, and is about to be erased. They take over its `answers`, so
    /// that they are not sent again. A host of 0.4.0 refuses it.
    keep_answers = 4,
  };

  kind action = kind::retry;
  /// The id of each message, by the name of its row. A later message may have reused the name.
  std::map<std::string, std::string> ids{};
  std::map<std::string, std::string> labels{};
  /// By the id of the message.
  std::map<std::string, blob> answers{};

  void fields(auto& archive) { archive(action, ids, labels, unless_default{answers}); }
};

/// What the order makes of one of its messages. None: its row is erased.
[[nodiscard]] std::optional<outgoing_message> after_order(const message_order& order,
                                                          outgoing_message message);

[[nodiscard]] std::string encode_order(const message_order& order);
[[nodiscard]] bool decode_order(std::string_view bytes, message_order& order);

} // namespace paxtor::session
