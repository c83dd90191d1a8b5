#pragma once

/// \file
/// The cluster's feature level (V1), and whether the cluster grants yet (B1, V2).

#include <cstdint>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::registry {

/// The highest feature level that this build can apply.
/// - Level 0 is Paxtor 0.1.0: image 8.
/// - Level 1 adds the command `set_level`, the entry `begin`, image 9, the supervision of
///   singletons (singletons/names.hpp), and saved state (cell.hpp).
inline constexpr std::uint64_t newest_level = 1;

/// The number of each phase is stored in images.
enum class cluster_phase : std::uint8_t {
  serving,
  /// The log so far was written by the build 19d7842, and is applied by that build's rules.
  legacy,
  /// A new cluster. It grants nothing before its `begin` entry.
  founded,
  /// A new cluster with the state of an earlier one. It grants nothing before its `begin` entry.
  restored,
  /// At level 0, and no node has joined yet. It is derived from the state, and never stored.
  blank,
};

[[nodiscard]] constexpr bool awaits_begin(cluster_phase phase) {
  return phase == cluster_phase::founded || phase == cluster_phase::restored;
}

/// What the leader needs to know of the registry to found, migrate or upgrade the cluster.
struct standing {
  std::uint64_t level = 0;
  cluster_phase phase = cluster_phase::blank;
  /// The last entry that is applied.
  index last;
};

} // namespace paxtor::registry
