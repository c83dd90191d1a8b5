#pragma once

/// \file
/// The two errors that `request_once` must tell from others with the same code.
///
/// Each is marked by fixed words, which are a part of the wire format. An error has no other place
/// for a mark: 0.3.0 compares these words, and reads only an error that has exactly one string.

#include <cstdint>
#include <string>

#include <caf/error.hpp>

namespace paxtor::net {

enum class error_mark : std::uint8_t {
  none,
  /// Sending the request again would only get the same error.
  lost_reply,
  /// There will be room when other calls have ended.
  no_room_for_key,
};

[[nodiscard]] error_mark mark_of(const caf::error& error);

/// Whether `describe` gives this for a `lost_reply`.
[[nodiscard]] bool is_lost_reply_text(const std::string& text);

/// The error for a request whose handler has run, but whose reply does not reach the caller. `why`
/// continues the words "its reply". The code is outcome_unknown, because all others say that
/// nothing was changed.
[[nodiscard]] caf::error lost_reply(const std::string& why);

/// A singleton's error for an idempotency key that it has no room for. The code is overloaded.
[[nodiscard]] caf::error no_room_for_key();

} // namespace paxtor::net
