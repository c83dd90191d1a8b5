#include "tools/state/export/state_census.hpp"

#include <algorithm>
#include <string>
#include <tuple>
#include <vector>

#include "libpaxtor/registry/old_levels.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/state/backup/backup_file.hpp"
#include "tools/state/backup/state_download.hpp"

namespace paxtor::tools {

void state_census::add(const stored_state& state) {
  ++states_;
  bytes_ += state.bytes;
  newer_states_ += state.version > before_.last_index ? 1 : 0;
}

void state_census::add_all(progress_reporter& progress) {
  const auto take = [&](const std::vector<stored_state>& page) {
    for (const auto& state : page)
      add(state);
    progress.step("counting the keys", states_, std::max(states_, before_.states));
    return true;
  };
  for (const auto kind : {state_kind::singleton, state_kind::lock})
    source_.for_each_page(kind, {}, false, take);
}

void state_census::check(progress_reporter& progress) {
  // An archive has no counts. A backup or directory of a lower level has all state in its image.
  if (before_.level < registry::stored_cells_level
      || (states_ == before_.states && bytes_ == before_.state_bytes && newer_states_ == 0))
    return;
  const auto finding = states_ == before_.states
                         ? "some states are out of date"
                         : "it lists " + std::to_string(states_) + " keys in place of "
                             + std::to_string(before_.states);
  const auto after = source_.counts();
  if (after.last_index == before_.last_index)
    throw source_.damage(finding);
  if (check_rows_of_leader(progress))
    return;
  if (newer_states_ == 0 && after.states == before_.states
      && after.state_bytes == before_.state_bytes)
    throw source_.damage(finding);
  if (states_ < std::min(before_.states, after.states))
    complain("warning: the export has " + std::to_string(states_) + " of "
               + std::to_string(before_.states)
               + " keys. The others were erased meanwhile, or the leader has lost them: 'paxtor "
                 "snapshot save' checks that",
             0);
}

bool state_census::check_rows_of_leader(progress_reporter& progress) try {
  backup_unpacker rows{"the download", progress};
  const auto on_page = [&rows](const registry::cell_page& page, bool) { rows.add_page(page); };
  const auto state =
    download_backup(source_.node(), source_.patience(), progress, on_page).replay_all();
  if (state)
    std::ignore = rows.finish(state->image);
  return static_cast<bool>(state);
} catch (const incomplete_backup& finding) {
  throw source_.damage(finding.what());
} catch (const failure&) {
  return false;
}

} // namespace paxtor::tools
