#pragma once

/// \file
/// `paxtor state import`: compares the states of a file with the cluster's, and then saves them.
///
/// An imported sender must not reach a receiver that is not imported yet. So a state with a wake
/// time is first saved *hidden*: with a schema that no host reads. The import *releases* these
/// states when all are saved. The tag of a hidden state names its file, and that of the last one
/// also says that all are saved. A second run then keeps what the released states have done.

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "tools/cli/progress.hpp"
#include "tools/state/export/state_digests.hpp"
#include "tools/state/export/state_source.hpp"
#include "tools/state/import/state_preview.hpp"
#include "tools/state/import/state_spool.hpp"

namespace paxtor::tools {

/// What to do with a key that has another state in the cluster than in the file. `overwrite`
/// refuses if the file was edited and the key has changed since the export, and `force` does not.
enum class on_difference : std::uint8_t { refuse, overwrite, force, skip };

struct import_plan {
  std::uint64_t created = 0;
  std::uint64_t replaced = 0;
  std::uint64_t unchanged = 0; ///< keys that have the file's state already
  std::uint64_t skipped = 0;
  /// Of all saves together, in bytes of the quota.
  std::int64_t growth = 0;
  bool any_grows = false;
  /// Names this file in the tags of its hidden states.
  std::string file_id;
  /// Those of `created` that an earlier run has saved hidden.
  std::uint64_t hidden = 0;
  /// An earlier run has saved all states, and has not released all.
  bool was_saved = false;
  /// If set: whether the file's state with this number may replace one that has changed since the
  /// comparison. Senders erase answers in a receiver even while it is held (C19).
  std::function<bool(std::uint64_t number, const stored_state& in_cluster)> may_replace;
};

/// THROWS: a `failure` if the file would make a singleton or a lock's state beside another spelling
/// of its key (R23). It accepts a pair that the file itself has.
void check_no_new_twins(state_source& cluster_state, state_spool& spool,
                        progress_reporter& progress);

/// Plans the saves in `spool`, and changes nothing in the cluster. THROWS: a `failure` if a state
/// differs and `choice` refuses that, if a key that must change has an owner, or if the quota has
/// no room. `restarts`: the caller ends the singletons that run. `preview` gets each planned save.
/// REQUIRES: `digests` outlives the plan.
[[nodiscard]] import_plan plan_import(state_source& cluster_state, state_spool& spool,
                                      const digest_checker& digests, on_difference choice,
                                      bool restarts, change_preview& preview,
                                      progress_reporter& progress);

/// THROWS: a `failure` that says how far it came. The same import can then be run again.
void carry_out_import(state_source& cluster_state, state_spool& spool, const import_plan& plan,
                      progress_reporter& progress);

} // namespace paxtor::tools
