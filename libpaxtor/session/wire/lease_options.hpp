#pragma once

/// \file
/// The times of sessions (protocol: "Sessions", "Fence before grant"), and whether they fit the
/// log's.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/wire/sole_voter.hpp"

namespace paxtor::session {

inline constexpr duration min_ttl = std::chrono::milliseconds{300};
inline constexpr duration max_ttl = std::chrono::seconds{60};

/// The shortest ttl that the default times of the log allow, rounded up.
inline constexpr duration usual_min_ttl = std::chrono::seconds{2};

/// A ttl as the log has it. It is rounded up, so that a leader never waits too briefly.
[[nodiscard]] constexpr std::uint64_t logged_ms(duration ttl) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(ttl).count());
}

[[nodiscard]] constexpr duration logged_ttl(std::uint64_t ttl_ms) {
  return std::chrono::milliseconds{std::min(ttl_ms, registry::max_logged_ttl_ms)};
}

/// No cluster starts its tokens above this. It leaves room for 2^48 entries below 2^53, up to which
/// JavaScript and other readers of JSON hold integers exactly.
inline constexpr std::uint64_t max_token_base = (std::uint64_t{1} << 53) - (std::uint64_t{1} << 48);

/// How a voter founds a cluster.
struct founding_options {
  /// B1: no earlier cluster can exist at these addresses, so a new one need not wait.
  bool first_start = false;
  /// B2: no fencing token is to be lower.
  std::uint64_t token_floor = 0;
};

struct lease_options {
  duration ttl = std::chrono::seconds{3};
  /// Clock rates of two nodes differ by at most this many parts in a thousand.
  std::uint32_t rho_permille = 10;
  duration tick = std::chrono::milliseconds{25};
  /// S5: locks and waits that one entry frees at most.
  std::uint64_t reaped_at_once = registry::reaped_at_first;
  /// Names that a node handles at once when something concerns them all. Whatever else comes in is
  /// handled before the next ones: so its lease waits for a few milliseconds at most.
  std::size_t names_at_once = 500;
  founding_options founding{};
  /// R9: the timers of singletons run this many times too fast. Only tests change it.
  std::uint32_t clock_speed = 1;
  /// S6: as the leader, this voter admits operators' calls only from operators.
  bool require_operator = false;
  /// How long a busy node may hold commands back to send them together (agent::gathers).
  duration gather_for{0};
  /// With so many unanswered commands, larger batches gain more time than the wait for them costs.
  std::size_t busy_from = 64;
  /// S8: the options min_ttl and max_ttl of a voter. Zero: they follow from `ttl`.
  duration min_session_ttl{0};
  duration max_session_ttl{0};
  /// C8: all nodes read one time of day, as in the test kit, so they need not compare theirs.
  bool shared_clock = false;
  /// S11: null unless the node has the option `alone`.
  std::shared_ptr<sole_voter> alone{};
  /// R22: as in node_options.
  duration rebalance_after{0};
  /// The voter's log is in memory, and nobody has asked for that. It admits no durable host.
  bool lacks_data_dir = false;

  /// S8: as the leader, this voter admits client nodes with a ttl in this range.
  [[nodiscard]] duration shortest_ttl() const {
    return min_session_ttl != duration{0} ? min_session_ttl : std::min(ttl, usual_min_ttl);
  }
  [[nodiscard]] duration longest_ttl() const { return std::max(ttl, max_session_ttl); }

  /// S: a node renews this often.
  [[nodiscard]] duration renew_every() const { return ttl / 6; }

  /// The node stops its owners this long before its lease ends: max(ttl/8, 100 ms), never over
  /// ttl/4.
  [[nodiscard]] duration margin() const {
    return std::min(std::max(ttl / 8, duration{std::chrono::milliseconds{100}}), ttl / 4);
  }

  /// S1: the leader expires a session that was silent for longer than this.
  [[nodiscard]] duration expire_after(duration session_ttl) const {
    return session_ttl + session_ttl * rho_permille / 1000 + tick;
  }
  [[nodiscard]] duration expire_after() const { return expire_after(ttl); }
};

/// A leader's death must fence nobody: ttl - ttl/6 - margin >= 2 x longest election timeout + 4 x
/// heartbeat. Returns false and sets `why` (says which bound and what to do).
[[nodiscard]] bool validate(const lease_options& leases, const paxos::timing& times,
                            std::string& why);

/// Times of the log that fit `ttl`: the defaults, or proportionally shorter elections for a short
/// ttl.
[[nodiscard]] paxos::timing timing_for(duration ttl);

} // namespace paxtor::session
