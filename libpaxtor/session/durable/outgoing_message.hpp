#pragma once

/// \file
/// A durable message or a job, as its sender saves it (C14).

#include <cstdint>
#include <optional>
#include <string>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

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

  [[nodiscard]] bool is_job() const { return spec.empty(); }
  void fields(auto& archive) {
    archive(receiver, spec, body, answer_handler, answer_id, queued_ms, id, answered);
  }
};

/// The names of the rows are in the order of their numbers, which is the order of sending.
[[nodiscard]] std::string name_of_message(std::uint64_t number);
[[nodiscard]] blob content_of_message(const outgoing_message& message);
/// None if there is no such row, or it is no message.
[[nodiscard]] std::optional<outgoing_message> read_message(const row_table& rows,
                                                           const std::string& name);

/// Texts of one length are in the order of their numbers.
[[nodiscard]] std::string sixteen_hex_digits(std::uint64_t number);

} // namespace paxtor::session
