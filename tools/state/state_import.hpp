#pragma once

/// \file
/// `paxtor state import`: compares the states of a file with the cluster's, and then saves them.

#include <chrono>
#include <cstdint>

#include "tools/cli/progress.hpp"
#include "tools/state/state_source.hpp"
#include "tools/state/state_spool.hpp"

namespace paxtor::tools {

/// What to do with a key that has another state in the cluster than in the file.
enum class on_difference : std::uint8_t { refuse, overwrite, skip };

struct import_plan {
  std::uint64_t created = 0;
  std::uint64_t replaced = 0;
  std::uint64_t unchanged = 0; ///< keys that have the file's state already
  std::uint64_t skipped = 0;
  /// Of all saves together, in bytes of the quota.
  std::int64_t growth = 0;
  bool any_grows = false;
};

/// Plans the saves in `spool`, and changes nothing in the cluster. THROWS: a `failure` if a state
/// differs and `choice` refuses that, if a key that must change has an owner, or if the quota has
/// no room.
[[nodiscard]] import_plan plan_import(state_source& cluster_state, state_spool& spool,
                                      on_difference choice, std::chrono::milliseconds patience,
                                      progress_reporter& progress);

/// THROWS: a `failure` that says how far it came. The same import can then be run again.
void carry_out_import(client& node, state_spool& spool, const import_plan& plan,
                      std::chrono::milliseconds patience, progress_reporter& progress);

} // namespace paxtor::tools
