#pragma once

/// \file
/// What travels with a call beside its message, and so is no part of its idempotency.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/singleton/late_calls.hpp"
#include "libpaxtor/session/wire/hang_up_flag.hpp"

namespace paxtor::session {

/// Few calls have these.
struct call_notes {
  /// As the header traceparent. Empty: none.
  std::string trace{};
  /// C21: not 0 if the caller waits for the handler to say more than "not yet". It is random, and
  /// all tries of the call have the same.
  std::uint64_t wait_ticket = 0;
  /// When that wait began.
  time_point waits_since{};
  /// The client has sent no idempotency key, and the caller's node has added one for the wait.
  bool has_added_key = false;
  /// Null without a ticket. The caller's node and the host each have their own.
  std::shared_ptr<hang_up_flag> hung_up{};
  /// In place of `wait_ticket`, while a call does not wait yet: not 0 if its client can go away.
  std::uint64_t first_ticket = 0;
};

struct call_terms {
  call_deadline deadline{};
  /// Null: there are none.
  std::shared_ptr<const call_notes> notes{};
};

/// The request that an instance is handling.
struct admitted_request {
  /// Zero: it has not come through a handle.
  time_point arrived{};
  call_terms terms{};
};

/// Begins the hint by which a caller ends its wait. The ticket follows in decimal digits.
inline constexpr std::string_view end_wait_prefix = "end wait ";

} // namespace paxtor::session
