#include "tools/state/state_import.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <paxtor/admin.hpp>

#include "libpaxtor/registry/cell.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/state/state_rows.hpp"

namespace paxtor::tools {

namespace {

// The requests share a link with this node's lease renewals, so few bytes are under way at once.
constexpr std::size_t reads_per_batch = 8;
constexpr std::size_t saves_per_batch = 256;
constexpr std::size_t bytes_per_batch = std::size_t{1} << 20;

std::string state_name(state_kind kind, const std::string& key_text) {
  return to_string(kind) + " " + registry::brief(key_text);
}

bool has_same_content(const stored_state& wanted, stored_state found) {
  normalize_rows(found);
  const auto content = [](const stored_state& state) {
    return std::tie(state.type, state.schema, state.alarm, state.tidy_at, state.stopped,
                    state.parts, state.spec);
  };
  return content(wanted) == content(found);
}

/// Counts the keys that stand in the way of an import, and keeps the first few for the error.
class blocking_keys {
public:
  void add(state_kind kind, const std::string& key_text) {
    constexpr std::size_t max_named = 5;
    if (names_.size() < max_named)
      names_.push_back(state_name(kind, key_text));
    else
      ++unnamed_;
  }

  void throw_if_any(const std::string& reason, const std::string& advice, int status) const {
    if (!names_.empty())
      throw failure{reason + ": " + join_text(names_, ", ")
                      + (unnamed_ > 0 ? " and " + std::to_string(unnamed_) + " more" : "")
                      + ". Nothing was imported; " + advice,
                    status};
  }

private:
  std::vector<std::string> names_;
  std::uint64_t unnamed_ = 0;
};

/// Calls `take` with batches of the states that `walk` visits, and sets their `bytes`.
void in_batches(state_spool& spool, void (state_spool::*walk)(const state_spool::visitor&),
                std::size_t max_states,
                const std::function<void(const std::vector<spooled_state>&)>& take) {
  std::vector<spooled_state> batch;
  std::size_t bytes = 0;
  (spool.*walk)([&](spooled_state next) {
    next.state.bytes = registry::counted_size(next.state);
    bytes += next.state.bytes;
    batch.push_back(std::move(next));
    if (batch.size() >= max_states || bytes >= bytes_per_batch) {
      take(std::exchange(batch, {}));
      bytes = 0;
    }
  });
  if (!batch.empty())
    take(batch);
}

void check_no_owners(client& node, state_spool& spool, std::chrono::milliseconds patience) {
  blocking_keys busy;
  list_options which{.limit = registry::max_listed, .deadline = patience};
  do {
    const auto page = ask_cluster<lock_list>(
      node, patience, [&](auto* self) { return node.api().list_locks(self, which); });
    for (const auto& lock : page.locks)
      if (lock.holder && spool.is_planned(state_kind::lock, lock.key))
        busy.add(state_kind::lock, lock.key);
    which.after = page.next;
  } while (!which.after.empty());
  do {
    const auto page = ask_cluster<name_list>(
      node, patience, [&](auto* self) { return node.api().list_names(self, which); });
    for (const auto& singleton : page.names)
      if (singleton.session != 0 && spool.is_planned(state_kind::singleton, singleton.name))
        busy.add(state_kind::singleton, singleton.name);
    which.after = page.next;
  } while (!which.after.empty());
  busy.throw_if_any("only the owner can change the state of",
                    "stop these singletons with 'paxtor singleton stop', or wait for these locks",
                    exit_busy);
}

void check_room(const cluster_counts& counts, const import_plan& plan) {
  const auto total = static_cast<std::int64_t>(counts.state_bytes) + plan.growth;
  if (plan.any_grows && total > static_cast<std::int64_t>(counts.state_quota))
    throw failure{"the import would bring the saved state to "
                    + show_size(static_cast<std::uint64_t>(total)) + ", but the quota is "
                    + show_size(counts.state_quota)
                    + ". Nothing was imported; raise it with 'paxtor state quota SIZE'",
                  exit_failure};
}

/// The cluster's states of these keys. A key without one gets the version 0.
std::vector<stored_state> read_batch(client& node, const std::vector<spooled_state>& batch,
                                     std::chrono::milliseconds patience) {
  const auto read = [&](caf::scoped_actor& self, const spooled_state& wanted) {
    return admin{node.api()}.get_state(
      self, wanted.state.kind, nlohmann::json::parse(wanted.state.key), {.deadline = patience});
  };
  std::vector<stored_state> found;
  for (auto& answer : ask_all<std::optional<stored_state>>(node, batch, read)) {
    if (!answer)
      throw failure{describe(answer.error()) + ". Nothing was imported", status_of(answer.error())};
    found.push_back(std::move(*answer).value_or(stored_state{}));
  }
  return found;
}

/// Saves each state unless its key has changed since the plan. Returns an answer for each.
std::vector<caf::expected<save_report>> save_batch(client& node,
                                                   const std::vector<spooled_state>& batch,
                                                   std::chrono::milliseconds patience) {
  const auto save = [&](caf::scoped_actor& self, const spooled_state& wanted) {
    const auto pages = pages_of(wanted.state);
    state_options options{.if_version = wanted.replaces, .deadline = patience, .page = 0};
    for (auto& page = *options.page; page + 1 < pages.size(); ++page)
      options.if_version = ask_cluster<save_report>(node, patience, [&](auto* asker) {
                             return admin{node.api()}.import_state(asker, pages[page], options);
                           }).version;
    return admin{node.api()}.import_state(self, pages.back(), options);
  };
  return ask_all<save_report>(node, batch, save);
}

} // namespace

import_plan plan_import(state_source& cluster_state, state_spool& spool, on_difference choice,
                        std::chrono::milliseconds patience, progress_reporter& progress) {
  auto& node = cluster_state.node();
  const auto counts = cluster_state.counts();
  import_plan plan;
  blocking_keys differing;
  const auto add = [&](const spooled_state& wanted, const stored_state& found) {
    const bool exists = found.version != 0 && found.schema != registry::unfinished_import_schema;
    if (exists
        && has_same_content(wanted.state, cluster_state.with_all_parts(found).value_or(found))) {
      ++plan.unchanged;
    } else if (exists && choice == on_difference::skip) {
      ++plan.skipped;
    } else if (exists && choice == on_difference::refuse) {
      differing.add(wanted.state.kind, wanted.state.key);
    } else {
      ++(exists ? plan.replaced : plan.created);
      const auto growth =
        static_cast<std::int64_t>(wanted.state.bytes) - static_cast<std::int64_t>(found.bytes);
      plan.growth += growth;
      plan.any_grows = plan.any_grows || growth > 0;
      spool.plan_save(wanted.id, found.version, growth > 0);
    }
  };
  std::uint64_t done = 0;
  const auto compare = [&](const std::vector<spooled_state>& batch) {
    progress.step("comparing with the cluster", done, spool.size());
    // In an empty cluster, the first batch is read all the same: that checks the feature level.
    const auto found = counts.states == 0 && done > 0 ? std::vector<stored_state>(batch.size())
                                                      : read_batch(node, batch, patience);
    for (std::size_t i = 0; i < batch.size(); ++i)
      add(batch[i], found[i]);
    done += batch.size();
  };
  in_batches(spool, &state_spool::for_each, reads_per_batch, compare);
  differing.throw_if_any("the cluster has another state for", "add --overwrite or --skip-existing",
                         exit_failure);
  progress.step("looking for owners");
  check_no_owners(node, spool, patience);
  check_room(counts, plan);
  return plan;
}

void carry_out_import(client& node, state_spool& spool, const import_plan& plan,
                      std::chrono::milliseconds patience, progress_reporter& progress) {
  const auto total = plan.created + plan.replaced;
  std::uint64_t done = 0;
  const auto save = [&](const std::vector<spooled_state>& batch) {
    progress.step("importing", done, total);
    const auto answers = save_batch(node, batch, patience);
    const auto is_saved = [](const auto& answer) { return static_cast<bool>(answer); };
    done += static_cast<std::uint64_t>(std::ranges::count_if(answers, is_saved));
    if (const auto failed = std::ranges::find_if_not(answers, is_saved); failed != answers.end()) {
      const auto& state = batch[static_cast<std::size_t>(failed - answers.begin())].state;
      throw failure{state_name(state.kind, state.key) + ": " + describe(failed->error()),
                    status_of(failed->error())};
    }
  };
  try {
    in_batches(spool, &state_spool::for_each_planned, saves_per_batch, save);
  } catch (const failure& error) {
    throw failure{error.what() + (". " + std::to_string(done)) + " of " + std::to_string(total)
                    + " states were imported; run the import again to continue",
                  error.status};
  }
}

} // namespace paxtor::tools
