#pragma once

/// \file
/// What callers and lock holders do with saved state.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"
#include "test/sim/knobs.hpp"

namespace paxtor::sim {

/// Production marks these two errors of C21. A reply here has only a code, so they take codes that
/// no other reply has.
inline constexpr errc not_yet_code = errc::busy;
inline constexpr errc wait_ended_code = errc::deadlock;

/// C21: the handler says "not yet" until the number of the state's last turn has this remainder.
struct wait_condition {
  /// The calls of each handler below this number wait for the same, as the pollers of a queue do.
  static constexpr std::uint64_t queue_handlers = 2;

  std::uint64_t handler = 0;
  std::uint64_t divisor = 1;
  std::uint64_t remainder = 0;
};

/// C21: what travels beside a try that asks to wait.
struct wait_notes {
  /// 0: the try does not wait.
  std::uint64_t ticket = 0;
  bool has_added_key = false;
  /// These two are as of the moment when the try leaves its node.
  duration waited{};
  duration time_left{};
};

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
  std::optional<wait_condition> condition{};
  /// It comes over HTTP. If it has no key, its node adds one when it begins to wait.
  bool is_json = false;
  /// Other callers use its key too.
  bool shares_key = false;
  wait_notes wait{};
};

/// Mostly a few bytes. Large ones do not fit into a start order, and a few not into a cell.
[[nodiscard]] inline std::size_t draw_padding(generator& random, const knobs& how) {
  if (!random.chance(how.large_percent))
    return random.below(100);
  return random.chance(5) ? std::size_t{1} << 20U : random.between(16'000, 20'000);
}

} // namespace paxtor::sim
