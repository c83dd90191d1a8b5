#pragma once

/// \file
/// `paxtor state import`: compares the states of a file with the cluster's, and then saves them.

#include <chrono>
#include <cstdint>
#include <vector>

#include <paxtor/reports.hpp>

#include "tools/cli/progress.hpp"
#include "tools/state/state_source.hpp"

namespace paxtor::tools {

/// What to do with a key that has another state in the cluster than in the file.
enum class on_difference : std::uint8_t { refuse, overwrite, skip };

struct import_plan {
  struct step {
    stored_state state;
    /// The version that the save replaces; 0: there is no state yet.
    std::uint64_t replaces = 0;
    /// In bytes of the quota.
    std::int64_t growth = 0;
  };

  /// Those that shrink come first, so that the others find room.
  std::vector<step> steps;
  std::uint64_t replaced = 0;  ///< steps that overwrite a state
  std::uint64_t unchanged = 0; ///< keys that have the file's state already
  std::uint64_t skipped = 0;
};

/// Changes nothing. THROWS: a `failure` if a state differs and `choice` refuses that, if a key that
/// must change has an owner, or if the quota has no room.
[[nodiscard]] import_plan plan_import(state_source& cluster_state, std::vector<stored_state> states,
                                      on_difference choice, std::chrono::milliseconds patience,
                                      progress_reporter& progress);

/// THROWS: a `failure` that says how far it came. The same import can then be run again.
void carry_out_import(client& node, const import_plan& plan, std::chrono::milliseconds patience,
                      progress_reporter& progress);

} // namespace paxtor::tools
