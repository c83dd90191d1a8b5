#pragma once

/// \file
/// What a sender knows of a durable message or a job, and so what it may say of it (C17).

#include <cstdint>

namespace paxtor::session {

/// It lives in memory. Its row tells only whether the message waits, is given up or is answered, so
/// an instance that finds a row at its start must assume that an earlier one has sent it.
enum class message_state : std::uint8_t {
  // It waits, and holds up the later messages to its receiver.
  /// No try can have reached a handler.
  unsent,
  /// The first try that could is under way.
  in_flight,
  /// A try may have run it.
  in_doubt,
  /// Its answer has arrived, and the sender's handler has not succeeded yet.
  has_answer,

  // It is given up, and its sender may still learn whether it has run.
  /// That first try is still under way.
  recalled,
  /// Its receiver is asked.
  asking,

  // It is given up, and the sender's handler has not heard the outcome yet.
  /// No word has come in time. Its receiver is still asked.
  overdue,
  /// No word can tell more.
  unknown,
  /// It has never left.
  never_sent,
  /// Its receiver has not run it, and has saved that it never will.
  never_ran,
  /// Its answer has arrived.
  has_run,

  /// The handler has heard the outcome. The row stays until the receiver has forgotten the message.
  answered,
};

enum class message_event : std::uint8_t {
  try_begins,
  /// The try has ended, and has certainly reached no handler.
  try_refused,
  /// The try has ended otherwise.
  try_ended,
  answer_arrives,
  /// The receiver has no answer, and promises never to run the message.
  denial_arrives,
  /// The same for an imported message. Its receiver may have run it, and forgotten that.
  doubtful_denial_arrives,
  /// By its deadline, a cancel or an operator's drop. None of them changes what has happened.
  given_up,
  /// The time for the receiver's word, or the job's result, is over.
  patience_ends,
  /// The handler cannot take the answer, and an operator has dropped the message.
  answer_dropped,
};

/// What the sender's handler hears, or the operator if there is no handler.
enum class message_outcome : std::uint8_t {
  /// Nothing yet.
  open,
  /// It has run, and this is its answer.
  answer,
  /// It has not run, and never will.
  not_run,
  /// It may have run, or still run.
  unknown,
};

/// An event that does not concern the state leaves it as it is.
[[nodiscard]] message_state state_after(message_state state, message_event event);
[[nodiscard]] message_outcome outcome_of(message_state state);

/// The three stages that a row tells: it waits, it is given up, or it is `answered`.
[[nodiscard]] constexpr bool is_waiting(message_state state) {
  return state <= message_state::has_answer;
}
[[nodiscard]] constexpr bool is_given_up(message_state state) {
  return !is_waiting(state) && state != message_state::answered;
}
/// Its withdrawal goes to the receiver with each delivery.
[[nodiscard]] constexpr bool asks_receiver(message_state state) {
  return state == message_state::asking || state == message_state::overdue;
}

} // namespace paxtor::session
