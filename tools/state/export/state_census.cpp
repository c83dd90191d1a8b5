#include "tools/state/export/state_census.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <unordered_set>
#include <vector>

#include "actors/client/call.hpp"
#include "libpaxtor/registry/cells/spilled_parts.hpp"
#include "libpaxtor/registry/durable/row_page.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"

namespace paxtor::tools {

namespace {

/// Hashes, because there may be millions of long keys.
using hashed_keys = std::unordered_set<std::size_t>;

void apply_to_keys(const registry::row_page& page, hashed_keys& keys) {
  for (const auto& row : page.rows) {
    if (registry::is_part_row(row.key))
      continue;
    const auto hash = std::hash<std::string>{}(row.key);
    if (row.bytes.empty())
      keys.erase(hash);
    else
      keys.insert(hash);
  }
}

} // namespace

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
  if (source_.counts().last_index == before_.last_index)
    throw source_.damage(finding);
  check_keys_in_feed(progress);
}

void state_census::check_keys_in_feed(progress_reporter& progress) {
  using std::chrono::steady_clock;
  auto& node = source_.node();
  session::follow_request request{{.key = std::string{registry::all_rows_key}}};
  hashed_keys keys;
  std::uint64_t least_behind = UINT64_MAX;
  unsigned copies = 0;
  for (auto gained_at = steady_clock::now();
       steady_clock::now() - gained_at < source_.patience();) {
    progress.step("checking the keys", keys.size(),
                  std::max<std::uint64_t>(keys.size(), before_.states));
    const auto news = ask_cluster<session::followed>(
      node, source_.patience(), [api = node.api(), request](auto* self) {
        return detail::call_sender::send(api, self, detail::make_call(request, {}));
      });
    const auto& page = *news.page;
    const auto rows = registry::unwrap_rows(page);
    if (!rows)
      throw failure{"the leader has sent a page of changes that cannot be read", exit_failure};
    if (page.reset)
      keys.clear();
    apply_to_keys(*rows, keys);
    if (page.current && keys.size() != rows->cells)
      throw source_.damage("it has " + std::to_string(keys.size()) + " keys in place of "
                           + std::to_string(rows->cells));
    if (page.current)
      return;
    copies += page.reset ? 1 : 0;
    // A second copy is no progress, or resets could go on for ever.
    if (rows->copy_begin ? copies == 1 : page.behind < least_behind)
      gained_at = steady_clock::now();
    if (!rows->copy_begin)
      least_behind = std::min(least_behind, page.behind);
    request.after = news.cursor;
  }
  throw failure{"the state changes faster than the export can check that it lacks no key: export "
                "from a snapshot or an archive, or add --skip-damaged",
                exit_busy};
}

} // namespace paxtor::tools
