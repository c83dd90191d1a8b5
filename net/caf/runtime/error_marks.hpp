#pragma once

/// \file
/// The errors that a caller's node must tell from others with the same code.
///
/// Each is marked by fixed words, which are a part of the wire format. An error has no other place
/// for a mark.

#include <cstddef>
#include <cstdint>
#include <string>

#include <caf/error.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

enum class error_mark : std::uint8_t {
  none,
  /// Sending the request again would only get the same error.
  lost_reply,
  /// There will be room when other calls have ended.
  no_room_for_key,
  /// C21: the handler has said "not yet" to a try that does not wait.
  not_yet,
  /// C21: the singleton has ended the wait, or has no room for it. No try has run.
  wait_timed_out,
  too_many_waiters,
};

[[nodiscard]] error_mark mark_of(const caf::error& error);

/// The error for a request whose handler has run, but whose reply does not reach the caller. `why`
/// continues the words "its reply". The code is outcome_unknown, because all others say that
/// nothing was changed.
[[nodiscard]] caf::error lost_reply(const std::string& why);

/// A singleton's error for an idempotency key that it has no room for. The code is overloaded.
[[nodiscard]] caf::error no_room_for_key();

/// The errors with those three marks. Their codes are busy, timed_out and overloaded.
[[nodiscard]] caf::error handler_says_not_yet();
[[nodiscard]] caf::error wait_timed_out();
[[nodiscard]] caf::error too_many_waiters(std::size_t limit);

/// A durable instance's error for a request that no handler has seen. The code is not_delivered.
[[nodiscard]] caf::error instance_is_ending();

/// The error in place of a reply that has waited for a save. The code is outcome_unknown.
[[nodiscard]] caf::error ended_before_save();

/// For an error that an instance answers with. `not_delivered` is then about a later step, and must
/// not tell the caller that nothing has run. Returns the error to send in its place, or none.
[[nodiscard]] caf::error corrected_reply(const caf::error& reply);

/// Applies that to a message, if it is such a reply. It does nothing with CAF 0.17, where
/// `pass_on` sees every reply.
void correct_reply(const caf::strong_actor_ptr& sender, caf::message_id id, content& values);

} // namespace paxtor::net
