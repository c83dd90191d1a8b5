#pragma once

/// \file
/// A durable message or a job, as its sender saves it (C14).

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

/// C17: why a sender has given a message up. Cells store these numbers.
enum class withdrawal : std::uint8_t {
  none = 0,
  deadline = 1,
  cancelled = 2,
  /// By an operator.
  dropped = 3,
};

/// What a row of the outbox holds.
struct outgoing_message {
  /// The canonical key of a singleton, or the name of a job.
  std::string receiver;
  /// The encoded spec of that singleton. Empty: this is a job.
  blob spec{};
  blob body{};
  /// The name of the sender's handler for the answer, and what that handler is told. Empty: none.
  std::string answer_handler{};
  std::string answer_id{};
  std::uint64_t queued_ms = 0;
  /// The outbox sets these two. An answered message stays until its receiver has been told so.
  std::string id{};
  bool answered = false;
  // A row that 0.3.0 has saved ends here.
  /// The types in `body`, for people.
  std::string types{};
  /// The sender withdraws it at this time of day. 0: never.
  std::uint64_t deadline_ms = 0;
  /// A withdrawn message has no body. It stays until its sender's handler has heard the outcome.
  withdrawal withdrawn = withdrawal::none;
  /// Why a recent try has failed, for people. The messages behind it have none.
  std::string error{};
  // A row that 0.4.0 has saved ends here.
  /// It comes from an import. It may have run since the export, and its receiver have forgotten it.
  bool is_imported = false;
  /// Its receiver's answer, which an operator has moved here before erasing that receiver.
  std::optional<blob> answer{};
  // A row that 0.8.0 has saved ends here.
  /// The traceparent of the handler that has sent it. Empty: none.
  std::string trace{};
  /// C22: its receiver has refused it with `error`, and it waits for an operator. It is stored as
  /// `content_of_message` says.
  bool is_refused = false;

  [[nodiscard]] bool is_job() const { return spec.empty(); }
  /// Its receiver is still to get it. That includes a refused one.
  [[nodiscard]] bool is_waiting() const {
    return !answered && withdrawn == withdrawal::none && !answer;
  }
  void fields(auto& archive) {
    archive(receiver, spec, body, answer_handler, answer_id, queued_ms, id, answered,
            unless_default{types}, unless_default{deadline_ms}, unless_default{withdrawn},
            unless_default{error}, unless_default{is_imported}, unless_default{answer},
            unless_default{trace});
  }
};

[[nodiscard]] outgoing_message as_withdrawn(outgoing_message message, withdrawal why);
/// No handler of its sender hears its outcome.
[[nodiscard]] outgoing_message as_one_way(outgoing_message message);
/// What stays of a message until its receiver has been told to forget it.
[[nodiscard]] outgoing_message as_answered(const outgoing_message& message, std::uint64_t now_ms);
/// Whether both specs name one type, so that either may start the receiver.
[[nodiscard]] bool have_same_receiver_type(const outgoing_message& one,
                                           const outgoing_message& other);
/// The spec of `message` with the labels of `newer`, if that one names the same type.
[[nodiscard]] blob spec_with_labels_of(const outgoing_message& message,
                                       const outgoing_message& newer);

/// The names of the rows are in the order of their numbers, which is the order of sending.
[[nodiscard]] std::string name_of_message(std::uint64_t number);
/// A refused message is stored with a line break and its error behind its receiver. That is no key,
/// so a host of 0.9.0 keeps the row as stuck, in a lane of its own. It would skip a new field, send
/// the message, and delete it at the next refusal.
[[nodiscard]] blob content_of_message(const outgoing_message& message);
/// The inverse. None if these bytes are no message.
[[nodiscard]] std::optional<outgoing_message> message_in(std::string_view content);
/// None if there is no such row, or it is no message.
[[nodiscard]] std::optional<outgoing_message> read_message(const row_table& rows,
                                                           const std::string& name);

/// Marks the messages among the parts that an import is about to write.
void mark_as_imported(registry::cell_parts& parts);

} // namespace paxtor::session
