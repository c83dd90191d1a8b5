#pragma once

/// \file
/// What the outbox of one durable singleton and the inbox of another tell each other (C14).

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"

namespace paxtor::session {

/// Whether the sender has a handler for the answer. Nodes of different releases send these numbers.
enum class answer_use : std::uint8_t {
  /// No sender uses it. It is the number that a message without the field has.
  unknown = 0,
  wanted = 1,
  unwanted = 2,
};

/// Stands for the answer of a message that has not run, and never will. Inboxes store it, and no
/// handler's answer has these bytes.
inline constexpr std::string_view withdrawn_answer = "\xff\xff\xff\xff withdrawn";

/// It may be lost, repeated, or delayed for any time.
struct delivery {
  struct message {
    /// No other message has it, of whichever sender.
    std::string id;
    blob body;
    answer_use answer = answer_use::unknown;
    /// C17: the sender has given it up, so it has no body. A receiver that has not run it answers
    /// with `withdrawn_answer`, and never will.
    bool withdrawn = false;
    /// As in outgoing_message.
    std::string trace{};
    void fields(auto& archive) {
      archive(id, body, unless_default{answer}, unless_default{withdrawn}, unless_default{trace});
    }
  };

  /// A version of the sender's cell in which `messages` had no answers, and `answered` had theirs.
  index as_of;
  /// The withdrawn messages to this receiver, and then the oldest without an answer, in order.
  std::vector<message> messages{};
  /// The ids of messages whose answers the sender has saved. It never sends them again.
  std::vector<std::string> answered{};
  /// A challenge that the sender had heard before it took the save `as_of`. 0: none.
  std::uint64_t challenge = 0;
  /// C19: it has only `answered`, and the receiver may leave these to its next save.
  bool can_wait = false;
  /// The canonical key of the sender, if there are `messages`.
  std::string sender{};

  void fields(auto& archive) {
    archive(as_of, messages, answered, challenge, unless_default{can_wait}, unless_default{sender});
  }
};

/// It passes the receiver's reply gate, and also confirms `delivery::answered` unless `is_pending`.
struct delivery_reply {
  /// For the first messages of the delivery. The next two may say why the others have none.
  std::vector<blob> answers{};
  std::string problem{};
  /// Not 0: the delivery may be an old copy. The sender must save, and then send it again.
  std::uint64_t challenge = 0;
  /// C19: the receiver may soon lack room, so it wants to forget these answers at once.
  bool wants_ack_now = false;
  /// C19: the answers of `delivery::answered` are not gone yet, so the sender must ask again later.
  bool is_pending = false;

  void fields(auto& archive) {
    archive(answers, problem, challenge, unless_default{wants_ack_now}, unless_default{is_pending});
  }
};

} // namespace paxtor::session
