#pragma once

/// \file
/// The messages of a call with JSON, between the caller's node and the singleton.

#include <cstdint>

#include <paxtor/errc.hpp>
#include <paxtor/message_type.hpp>

namespace paxtor::actors {

/// The request is (json_call_atom, call, argument, idempotency key or ""). The reply is
/// (json_call_atom, a json_reply_kind, an errc, text), or an error. Both numbers are std::uint32_t.
using json_call_atom = detail::atom<"pxJsonCall">;

/// Nodes of different releases send these numbers. Each also covers earlier tries with the same
/// idempotency key, because the host has looked for its receipt.
enum class json_reply_kind : std::uint8_t {
  value = 0,
  /// The handler has returned an error.
  error = 1,
  /// The handler has run, and there is no reply of the declared type. With a code, this is a repeat
  /// whose reply was not kept.
  wrong_reply = 2,
  /// There is no such handler, or it has failed and was undone. A code names a limit.
  not_handled = 3,
  /// The idempotency key belongs to a different request.
  reused_key = 4,
};

/// In the place of the errc: the text begins with the code of `make_app_error`, which ends at the
/// first colon.
inline constexpr std::uint32_t app_error_number = 0x100;
/// In the same place, with `not_handled`: the handler has said "not yet" (C21).
inline constexpr std::uint32_t not_yet_number = 0x200 + static_cast<std::uint32_t>(errc::busy);

} // namespace paxtor::actors
