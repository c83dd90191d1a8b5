#pragma once

/// \file
/// What a leader does before a new, restored or old cluster grants anything (B1, B2, V2, V3).

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

/// What the leader has heard of the feature levels of the voters' builds.
struct voter_levels {
  /// The lowest level that a voter has reported, the leader included.
  std::uint64_t lowest = registry::newest_level;
  bool all_reported = true;
};

/// Decides which entries found a cluster or raise its old level, and when nodes may have sessions.
/// It keeps nothing that a new leader would miss. Each voter has one, in its `leader_side`.
///
/// I121 `begin` is proposed only after this voter has been up for longer than the longest lease
///      that it or the restored data allows, unless the cluster is new and the operator has said
///      that it has no predecessor.
class founding {
public:
  /// `now`: when this voter started. No earlier cluster at its address renews a lease after that.
  /// `formed_level`: see paxos::write_formation::level.
  founding(const lease_options& leases, time_point now, std::uint64_t formed_level = 0);

  /// Forgets what was proposed: it is decided in its epoch, or never.
  void leadership_changed() {
    proposed_ = false;
    needs_floor_ = false;
  }

  void applied(const registry::standing& standing);

  /// The cluster's feature level, as far as this voter has applied the log.
  [[nodiscard]] std::uint64_t level() const { return standing_.level; }

  /// Returns whether this leader has an entry to propose now or later.
  [[nodiscard]] bool has_work() const;

  /// Returns the entry to propose now, if there is one. `unix_ms`: the time of day; 0: not known.
  /// REQUIRES: this voter leads in `epoch`, and has applied that epoch's entry.
  [[nodiscard]] std::optional<paxos::entry> next(time_point now, std::uint64_t unix_ms,
                                                 ballot epoch, const voter_levels& voters = {});

  /// V3: returns whether the level is too old to serve at, so that a leader raises it.
  [[nodiscard]] bool is_level_old() const { return level() < registry::oldest_served_level; }

  /// B2: set while this leader grants nothing until it is given a floor above this token.
  [[nodiscard]] std::optional<std::uint64_t> needs_floor_above() const;

  /// The proposer did not take the entry.
  void refused() { proposed_ = false; }

  /// Returns whether a node may open or renew a session.
  [[nodiscard]] bool admits_sessions() const;

  /// Returns the lines for the operator's log that have come up since the last call.
  [[nodiscard]] std::vector<std::string> take_notices();

private:
  [[nodiscard]] std::optional<paxos::entry> set_level(time_point now, ballot epoch,
                                                      const voter_levels& voters);
  [[nodiscard]] std::optional<paxos::entry> begin(time_point now, std::uint64_t unix_ms);
  [[nodiscard]] bool must_wait() const;
  /// B2: returns a token above those of the predecessor, if the time of day tells one.
  [[nodiscard]] std::optional<std::uint64_t> base_by_clock(time_point now,
                                                           std::uint64_t unix_ms) const;
  void notice(std::string text);

  lease_options leases_;
  founding_options options_;
  time_point started_;
  std::uint64_t formed_level_;
  registry::standing standing_;
  /// An entry is in flight. It changes the level or the phase, or else is the last one.
  bool proposed_ = false;
  bool needs_floor_ = false;
  std::string last_notice_;
  std::vector<std::string> notices_;
};

} // namespace paxtor::session
