#pragma once

/// \file
/// What callers and lock holders do with saved state.

#include <cstddef>
#include <cstdint>
#include <string>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"
#include "test/sim/knobs.hpp"

namespace paxtor::sim {

/// A request to a durable singleton. A plain singleton answers it like any other.
struct state_call {
  enum class kind : std::uint8_t { read, change, set_alarm, cancel_alarm, erase };

  kind action = kind::read;
  /// How much longer than the least the value becomes.
  std::size_t padding = 0;
  /// Its sender waits for no answer, so it does not hold up a hand-over.
  bool one_way = false;
  /// Its idempotency key, if any.
  std::string key{};
  /// Its node has drawn that key, as `request_once` does.
  bool own_key = false;
  /// When it expires, in ms since 1970. 0: never.
  std::uint64_t expires_ms = 0;
  /// Its caller waits so long, for all tries together.
  duration timeout{};
  /// A hint of session::drawn_keys.
  std::string forget{};
  /// As state_checker::now.
  std::uint64_t asked = 0;
};

/// Mostly a few bytes. Large ones do not fit into a start order, and a few not into a cell.
[[nodiscard]] inline std::size_t draw_padding(generator& random, const knobs& how) {
  if (!random.chance(how.large_percent))
    return random.below(100);
  return random.chance(5) ? std::size_t{1} << 20U : random.between(16'000, 20'000);
}

} // namespace paxtor::sim
