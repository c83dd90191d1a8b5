#pragma once

/// \file
/// An operator's order about the messages and jobs of one sender (C17). A running sender carries it
/// out itself. Otherwise the operator's program writes the same rows.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <paxtor/reports.hpp>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"

namespace paxtor::session {

struct message_order {
  /// Nodes of different releases send these numbers.
  enum class kind : std::uint8_t {
    /// Ends their pauses, and sends refused ones again.
    retry = 0,
    /// Ends their pauses, and their receiver's host needs `labels` from now on.
    relabel = 1,
    /// Withdraws them, so that their sender hears the outcome. Erases refused ones.
    drop = 2,
    /// Erases them, and tells nobody.
    erase = 3,
    /// Their receiver has run them, and is about to be erased. They take over its `answers`, so
    /// that they are not sent again.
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

/// A save without parts for a singleton that does not run. The registry refuses it if that
/// singleton runs, or has saved since `state`.
[[nodiscard]] registry::save save_without_change(const stored_state& state);

/// The save that carries the order out for a sender that does not run. `messages` are those of
/// `sender`, by the names of their rows. It has no parts if the order concerns none of them.
[[nodiscard]] registry::save save_of_order(const stored_state& sender,
                                           const std::map<std::string, outgoing_message>& messages,
                                           const message_order& order);

/// By the id of the message.
using saved_answers = std::map<std::string, blob>;
/// The answers in this page of a receiver's state, by the canonical key of their sender.
void collect_answers(const stored_state& page, std::map<std::string, saved_answers>& by_sender);
/// The messages in this page of a sender's state, by the names of their rows.
[[nodiscard]] std::map<std::string, outgoing_message> messages_of(const stored_state& page);
/// Hands these answers to those of `messages` that would be sent again. Its `ids` may be empty.
[[nodiscard]] message_order order_to_keep(const saved_answers& answers,
                                          const std::map<std::string, outgoing_message>& messages);

[[nodiscard]] std::string encode_order(const message_order& order);
[[nodiscard]] bool decode_order(std::string_view bytes, message_order& order);

} // namespace paxtor::session
