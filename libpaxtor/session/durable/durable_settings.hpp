#pragma once

/// \file
/// What the driver of a durable instance chooses. The simulator makes the sizes tiny.

#include <cstddef>
#include <cstdint>

#include "libpaxtor/session/durable/back_off.hpp"
#include "libpaxtor/session/durable/outbox.hpp"

namespace paxtor::session {

/// The `wire_size` of the rows that one turn may change.
inline constexpr std::size_t max_turn_bytes = std::size_t{2} << 20U;
/// With saves of this size behind the open one, an instance takes no more requests.
inline constexpr std::size_t max_queued_save_bytes = std::size_t{8} << 20U;

struct durable_settings {
  /// Of the values that this build writes.
  std::uint64_t schema = 1;
  /// How long an idempotency key is remembered.
  std::uint64_t remember_ms = 3'600'000;
  /// As durable_options::transactional.
  bool transactional = true;
  /// The pauses of an alarm whose handler fails, and those of `after_refusal`.
  back_off_limits alarm_pauses{1000, 300'000};
  back_off_limits refusal_pauses{1000, 30'000};
  /// The leader starts a singleton for its alarm by its own clock, which may be so far ahead
  /// before operators get a warning.
  std::uint64_t clock_tolerance_ms = 5000;
  /// A random number for each instance. Not 0.
  std::uint64_t nonce = 1;
  /// With so many changed bytes, the next turn goes into a save of its own.
  std::size_t full_save_bytes = std::size_t{256} << 10U;
  std::size_t max_queued_bytes = max_queued_save_bytes;
  /// As in `row_table` and `inbox`.
  std::size_t sweep_bytes = std::size_t{64} << 10U;
  std::size_t max_forgotten = 8192;
  outbox_limits messages{};
  /// C15: so long a receiver waits for a sender that it has challenged. 0: not at all.
  std::uint64_t challenge_patience_ms = 30'000;
};

} // namespace paxtor::session
