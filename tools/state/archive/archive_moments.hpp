#pragma once

/// \file
/// How an archive dates its moments, and finds the one for a time. These functions are pure.
///
/// The archive's own clock dates a moment, when the leader's answer has arrived. So a moment has no
/// save that was made after its time. That clock may step, so moments are ordered by their numbers.

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::tools {

/// A longer time without a moment is a gap.
inline constexpr std::chrono::seconds max_moment_distance{5};

/// One consistent state of all keys.
struct archive_moment {
  /// From 1, without holes.
  std::uint64_t number = 0;
  /// The first moment of its *period*: a run without a gap, a step back or a change of the cluster.
  std::uint64_t period = 0;
  /// When the archive first and last saw this state.
  wall_time first_seen{};
  wall_time last_seen{};
  /// How long the archive had run at `last_seen`. Pruning goes by this.
  std::chrono::milliseconds age{};
  std::uint64_t cluster = 0;
  /// It is the state after this log entry.
  std::uint64_t log_index = 0;
  /// The highest ids in the tables of the past when it began. It needs no row up to these.
  std::uint64_t past_states = 0;
  std::uint64_t past_parts = 0;
};

/// Gives `seen` its number, period and age. If it only confirms `latest`, the result is that one,
/// made longer: so an idle archive does not grow. A gap adds at most a tenth of `keep` to the age,
/// so neither a wrong clock nor a long outage prunes the past.
[[nodiscard]] archive_moment place_moment(const std::optional<archive_moment>& latest,
                                          archive_moment seen, bool has_changes,
                                          std::chrono::milliseconds keep);

/// As in "moment:17 (2026-01-31T03:12:11.042Z)". `find_typed` reads both parts.
[[nodiscard]] std::string describe_moment(std::uint64_t number, wall_time time);

/// The moments from `first` to `last`. REQUIRES: there is one at least.
struct moment_list {
  struct period {
    archive_moment first;
    archive_moment last;
  };

  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::function<archive_moment(std::uint64_t number)> read;

  /// The oldest first.
  [[nodiscard]] std::vector<period> periods() const;
  /// The last moment that began at or before `time`. ERRORS: no period has that time, or several
  /// have it. The text names the nearest moments.
  [[nodiscard]] result<archive_moment> find(wall_time time) const;
  /// The same for "latest", "oldest", "moment:N", or a time as people type it.
  [[nodiscard]] result<archive_moment> find_typed(const std::string& text, wall_time now) const;
};

} // namespace paxtor::tools
