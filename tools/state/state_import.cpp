#include "tools/state/state_import.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>

#include <paxtor/admin.hpp>

#include "libpaxtor/registry/cell.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

// The requests share a link with this node's lease renewals, so few bytes are under way at once.
constexpr std::size_t reads_per_batch = 8;
constexpr std::size_t saves_per_batch = 256;
constexpr std::size_t bytes_per_batch = std::size_t{1} << 20;

std::string state_name(const stored_state& state) {
  return to_string(state.kind) + " " + registry::brief(state.key);
}

bool has_same_content(const stored_state& wanted, const stored_state& found) {
  const auto content = [](const stored_state& state) {
    return std::tie(state.type, state.schema, state.alarm, state.tidy_at, state.stopped,
                    state.parts, state.spec);
  };
  return content(wanted) == content(found);
}

/// Throws a `failure` that names the first few of `names`, unless there is none.
void refuse_import(const std::vector<std::string>& names, const std::string& reason,
                   const std::string& advice, int status) {
  constexpr std::size_t max_named = 5;
  if (names.empty())
    return;
  const auto named = std::span{names}.first(std::min(names.size(), max_named));
  const auto rest = names.size() - named.size();
  throw failure{reason + ": " + join_text({named.begin(), named.end()}, ", ")
                  + (rest > 0 ? " and " + std::to_string(rest) + " more" : "")
                  + ". Nothing was imported; " + advice,
                status};
}

/// The locks that are held, and the singletons that have a host.
std::set<std::pair<state_kind, std::string>> owned_keys(client& node,
                                                        std::chrono::milliseconds patience) {
  std::set<std::pair<state_kind, std::string>> owned;
  list_options which{.limit = registry::max_listed, .deadline = patience};
  do {
    const auto page = ask_cluster<lock_list>(
      node, patience, [&](auto* self) { return node.api().list_locks(self, which); });
    for (const auto& lock : page.locks)
      if (lock.holder)
        owned.emplace(state_kind::lock, lock.key);
    which.after = page.next;
  } while (!which.after.empty());
  do {
    const auto page = ask_cluster<name_list>(
      node, patience, [&](auto* self) { return node.api().list_names(self, which); });
    for (const auto& singleton : page.names)
      if (singleton.session != 0)
        owned.emplace(state_kind::singleton, singleton.name);
    which.after = page.next;
  } while (!which.after.empty());
  return owned;
}

void check_no_owners(client& node, const import_plan& plan, std::chrono::milliseconds patience) {
  const auto owned = owned_keys(node, patience);
  std::vector<std::string> busy;
  for (const auto& step : plan.steps)
    if (owned.contains({step.state.kind, step.state.key}))
      busy.push_back(state_name(step.state));
  refuse_import(busy, "only the owner can change the state of",
                "stop these singletons with 'paxtor singleton stop', or wait for these locks",
                exit_busy);
}

void check_room(const cluster_counts& counts, const import_plan& plan) {
  auto total = static_cast<std::int64_t>(counts.state_bytes);
  for (const auto& step : plan.steps)
    total += step.growth;
  const bool grows = !plan.steps.empty() && plan.steps.back().growth > 0;
  if (grows && total > static_cast<std::int64_t>(counts.state_quota))
    throw failure{"the import would bring the saved state to "
                    + show_size(static_cast<std::uint64_t>(total)) + ", but the quota is "
                    + show_size(counts.state_quota)
                    + ". Nothing was imported; raise it with 'paxtor state quota SIZE'",
                  exit_failure};
}

} // namespace

import_plan plan_import(state_source& cluster_state, std::vector<stored_state> states,
                        on_difference choice, std::chrono::milliseconds patience,
                        progress_reporter& progress) {
  auto& node = cluster_state.node();
  const auto counts = cluster_state.counts();
  import_plan plan;
  std::vector<std::string> differing;
  const auto add = [&](stored_state& wanted, const stored_state& found) {
    const bool exists = found.version != 0;
    if (exists && has_same_content(wanted, found)) {
      ++plan.unchanged;
    } else if (exists && choice == on_difference::skip) {
      ++plan.skipped;
    } else if (exists && choice == on_difference::refuse) {
      differing.push_back(state_name(wanted));
    } else {
      plan.replaced += exists ? 1 : 0;
      wanted.bytes = registry::counted_size(wanted);
      const auto growth =
        static_cast<std::int64_t>(wanted.bytes) - static_cast<std::int64_t>(found.bytes);
      plan.steps.push_back({std::move(wanted), found.version, growth});
    }
  };
  const auto read = [&](caf::scoped_actor& self, const stored_state& wanted) {
    return admin{node.api()}.get_state(self, wanted.kind, nlohmann::json::parse(wanted.key),
                                       {.deadline = patience});
  };
  for (std::size_t done = 0; done < states.size(); done += reads_per_batch) {
    progress.step("comparing with the cluster", done, states.size());
    const auto batch =
      std::span{states}.subspan(done, std::min(reads_per_batch, states.size() - done));
    // In an empty cluster, the first batch is read all the same: that checks the feature level.
    if (counts.states == 0 && done > 0) {
      for (auto& wanted : batch)
        add(wanted, {});
      continue;
    }
    const auto found = ask_all<std::optional<stored_state>>(node, batch, read);
    for (std::size_t i = 0; i < batch.size(); ++i) {
      if (!found[i])
        throw failure{describe(found[i].error()) + ". Nothing was imported",
                      status_of(found[i].error())};
      add(batch[i], found[i]->value_or(stored_state{}));
    }
  }
  refuse_import(differing, "the cluster has another state for",
                "add --overwrite or --skip-existing", exit_failure);
  std::ranges::stable_partition(plan.steps, [](const auto& step) { return step.growth <= 0; });
  progress.step("looking for owners");
  check_no_owners(node, plan, patience);
  check_room(counts, plan);
  return plan;
}

void carry_out_import(client& node, const import_plan& plan, std::chrono::milliseconds patience,
                      progress_reporter& progress) {
  const auto save = [&](caf::scoped_actor& self, const import_plan::step& step) {
    return admin{node.api()}.import_state(self, step.state,
                                          {.if_version = step.replaces, .deadline = patience});
  };
  std::size_t done = 0;
  while (done < plan.steps.size()) {
    progress.step("importing", done, plan.steps.size());
    const auto rest = std::span{plan.steps}.subspan(done);
    std::size_t count = 0;
    for (std::size_t bytes = 0;
         count < std::min(rest.size(), saves_per_batch) && bytes < bytes_per_batch; ++count)
      bytes += rest[count].state.bytes;
    const auto answers = ask_all<save_report>(node, rest.first(count), save);
    const auto is_saved = [](const auto& answer) { return static_cast<bool>(answer); };
    done += static_cast<std::size_t>(std::ranges::count_if(answers, is_saved));
    if (const auto failed = std::ranges::find_if_not(answers, is_saved); failed != answers.end())
      throw failure{state_name(rest[static_cast<std::size_t>(failed - answers.begin())].state)
                      + ": " + describe(failed->error()) + ". " + std::to_string(done) + " of "
                      + std::to_string(plan.steps.size())
                      + " states were imported; run the import again to continue",
                    status_of(failed->error())};
  }
}

} // namespace paxtor::tools
