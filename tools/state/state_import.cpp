#include "tools/state/state_import.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <paxtor/admin.hpp>

#include "libpaxtor/registry/cell.hpp"
#include "libpaxtor/registry/level.hpp"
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

/// Ends the tag of the hidden state that is released last, once all states are saved.
constexpr const char* all_saved_suffix = " saved";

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

void check_no_owners(client& node, state_spool& spool, bool restarts,
                     std::chrono::milliseconds patience) {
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
  for (bool more = !restarts; more; more = !which.after.empty()) {
    const auto page = ask_cluster<name_list>(
      node, patience, [&](auto* self) { return node.api().list_names(self, which); });
    for (const auto& singleton : page.names)
      if (singleton.session != 0 && spool.is_planned(state_kind::singleton, singleton.name))
        busy.add(state_kind::singleton, singleton.name);
    which.after = page.next;
  }
  busy.throw_if_any("only the owner can change the state of",
                    "add --restart for these singletons (below feature level 4, run paxtor "
                    "singleton stop), or wait for these locks",
                    exit_busy);
}

void check_room(const cluster_counts& counts, const import_plan& plan) {
  const auto total = static_cast<std::int64_t>(counts.state_bytes)
                     + std::max(plan.growth, plan.growth - plan.late_growth);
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

bool is_hidden_with(const stored_state& found, const std::string& tag) {
  return found.schema == registry::unfinished_import_schema && found.tag == tag;
}

/// Whether an earlier run has saved all states of the file, and has not released all.
bool was_all_saved(client& node, state_spool& spool, const std::string& hidden_tag,
                   std::chrono::milliseconds patience) {
  bool is_marked = false;
  in_batches(spool, &state_spool::for_each_waking, reads_per_batch, [&](const auto& batch) {
    for (const auto& found : read_batch(node, batch, patience))
      is_marked = is_marked || is_hidden_with(found, hidden_tag + all_saved_suffix);
  });
  return is_marked;
}

/// `found` is the cluster's state of that key.
void plan_one_save(import_plan& plan, state_spool& spool, const spooled_state& wanted,
                   const stored_state& found) {
  const auto growth =
    static_cast<std::int64_t>(wanted.state.bytes) - static_cast<std::int64_t>(found.bytes);
  plan.growth += growth;
  plan.any_grows = plan.any_grows || growth > 0;
  auto order = growth > 0 ? save_order::grows : save_order::shrinks;
  if (plan.hidden_tag.empty() && has_wake_time(wanted.state)) {
    plan.late_growth += growth;
    order = growth > 0 ? save_order::late_grows : save_order::late_shrinks;
  }
  spool.plan_save(wanted.id, found.version, order);
}

/// It keeps an alarm that never rings, because the cluster would otherwise drop its spec, and a
/// state without parts. Its release then needs no room in the quota.
stored_state hidden_form(stored_state state, const std::string& tag) {
  state.schema = registry::unfinished_import_schema;
  state.extended = true;
  state.tag = tag;
  state.alarm = wall_time{std::chrono::milliseconds{registry::latest_alarm_ms}};
  state.tidy_at.reset();
  state.wake_at.reset();
  return state;
}

/// One step of an import for one key. It fails if the key has another version than `replaces`.
struct import_step {
  stored_state state;
  std::uint64_t replaces = 0;
  /// The cluster has all parts already, so only the other fields change.
  bool keeps_parts = false;
};

/// Only a save that replaces all parts can make a hidden state one that is not extended.
import_step release_step(const spooled_state& hidden) {
  return {hidden.state, hidden.replaces, hidden.state.extended};
}

/// Returns an answer for each step.
std::vector<caf::expected<save_report>> save_batch(client& node,
                                                   const std::vector<import_step>& steps,
                                                   std::chrono::milliseconds patience) {
  const auto save = [&](caf::scoped_actor& self, const import_step& step) {
    auto pages = pages_of(step.state);
    state_options options{.if_version = step.replaces, .deadline = patience, .page = 0};
    if (step.keeps_parts) {
      // A page without an alarm needs a part, so it repeats one.
      if (auto& parts = pages.back().parts; !parts.empty())
        parts.erase(parts.begin(), std::prev(parts.end()));
      options.page = pages.size();
    } else if (is_erasure(step.state)) {
      return admin{node.api()}.erase_state(self, step.state.kind, key::from(step.state), options);
    }
    for (auto& page = *options.page; page + 1 < pages.size(); ++page)
      options.if_version = ask_cluster<save_report>(node, patience, [&](auto* asker) {
                             return admin{node.api()}.import_state(asker, pages[page], options);
                           }).version;
    return admin{node.api()}.import_state(self, pages.back(), options);
  };
  return ask_all<save_report>(node, steps, save);
}

/// Returns the new versions, and adds the steps that succeed to `done`. THROWS: if one fails.
std::vector<std::uint64_t> take_steps(client& node, const std::vector<import_step>& steps,
                                      std::chrono::milliseconds patience, std::uint64_t& done) {
  const auto answers = save_batch(node, steps, patience);
  std::vector<std::uint64_t> versions;
  for (const auto& answer : answers)
    if (answer)
      versions.push_back(answer->version);
  done += versions.size();
  const auto is_saved = [](const auto& answer) { return static_cast<bool>(answer); };
  if (const auto failed = std::ranges::find_if_not(answers, is_saved); failed != answers.end()) {
    const auto& state = steps[static_cast<std::size_t>(failed - answers.begin())].state;
    throw failure{state_name(state.kind, state.key) + ": " + describe(failed->error()),
                  status_of(failed->error())};
  }
  return versions;
}

/// Returns how many states are hidden now.
std::uint64_t save_planned(client& node, state_spool& spool, const import_plan& plan,
                           std::chrono::milliseconds patience, progress_reporter& progress) {
  const auto total = plan.created + plan.replaced;
  // A single state waits for no other.
  const bool may_hide = !plan.hidden_tag.empty() && total > 1;
  auto done = plan.hidden;
  auto hidden = plan.hidden;
  const auto save = [&](const std::vector<spooled_state>& batch) {
    progress.step("importing", done, total);
    std::vector<import_step> steps;
    steps.reserve(batch.size());
    for (const auto& wanted : batch) {
      const bool hides = may_hide && has_wake_time(wanted.state);
      steps.push_back(
        {hides ? hidden_form(wanted.state, plan.hidden_tag) : wanted.state, wanted.replaces});
      hidden += hides ? 1 : 0;
    }
    const auto versions = take_steps(node, steps, patience, done);
    for (std::size_t i = 0; i < batch.size(); ++i)
      if (is_hidden_with(steps[i].state, plan.hidden_tag))
        spool.note_hidden(batch[i].id, versions[i]);
  };
  try {
    in_batches(spool, &state_spool::for_each_planned, saves_per_batch, save);
  } catch (const failure& error) {
    throw failure{
      error.what() + (". " + std::to_string(done)) + " of " + std::to_string(total)
        + " states were imported; run the import again to continue"
        + (hidden > 0
             ? ". Until then, those with an alarm, a message or an idempotency key cannot start"
             : ""),
      error.status};
  }
  return hidden;
}

void release_hidden(client& node, state_spool& spool, const import_plan& plan, std::uint64_t total,
                    std::chrono::milliseconds patience, progress_reporter& progress) {
  auto last = spool.take_last_hidden();
  if (!last)
    return;
  std::uint64_t done = 0;
  const auto release = [&](const std::vector<spooled_state>& batch) {
    progress.step("releasing alarms and messages", done, total);
    std::vector<import_step> steps;
    std::ranges::transform(batch, std::back_inserter(steps), release_step);
    (void)take_steps(node, steps, patience, done);
  };
  std::string advice = "run the import again to release the others";
  try {
    const import_step mark{hidden_form(last->state, plan.hidden_tag + all_saved_suffix),
                           last->replaces, true};
    std::uint64_t marked = 0;
    last->replaces = take_steps(node, {mark}, patience, marked).front();
    in_batches(spool, &state_spool::for_each_hidden, saves_per_batch, release);
    // This save removes the mark. If only its answer is lost, another run would be a new import.
    advice = "run the import again only if 'paxtor state list --no-host' says that the import of "
             + state_name(last->state.kind, last->state.key) + " has not finished";
    release({*last});
  } catch (const failure& error) {
    throw failure{error.what() + (". All states are saved, and " + std::to_string(done))
                    + " of the " + std::to_string(total) + " hidden ones were released; " + advice,
                  error.status};
  }
}

} // namespace

import_plan plan_import(state_source& cluster_state, state_spool& spool,
                        const digest_checker& digests, on_difference choice, bool restarts,
                        std::chrono::milliseconds patience, progress_reporter& progress) {
  auto& node = cluster_state.node();
  const auto counts = cluster_state.counts();
  import_plan plan;
  if (counts.level >= registry::extended_cells_level) {
    progress.step("looking for an unfinished import");
    plan.hidden_tag = "import " + digests.file_id();
    plan.was_saved = counts.states > 0 && was_all_saved(node, spool, plan.hidden_tag, patience);
  }
  blocking_keys differing;
  blocking_keys changed;
  const auto add_existing = [&](const spooled_state& wanted, const stored_state& found) {
    const auto whole = cluster_state.with_all_parts(found).value_or(found);
    if (has_same_content(wanted.state, whole)) {
      ++plan.unchanged;
    } else if (choice == on_difference::skip) {
      ++plan.skipped;
    } else if (choice == on_difference::refuse) {
      differing.add(wanted.state.kind, wanted.state.key);
    } else if (choice == on_difference::overwrite && digests.would_lose_change(wanted.id, whole)) {
      changed.add(wanted.state.kind, wanted.state.key);
    } else {
      ++plan.replaced;
      plan_one_save(plan, spool, wanted, found);
    }
  };
  const auto add = [&](const spooled_state& wanted, const stored_state& found) {
    const bool is_hidden = found.schema == registry::unfinished_import_schema;
    if (is_hidden && !plan.hidden_tag.empty() && found.tag.starts_with(plan.hidden_tag)) {
      ++plan.created;
      ++plan.hidden;
      spool.note_hidden(wanted.id, found.version);
    } else if (plan.was_saved && !is_hidden) {
      // It was imported, and may have changed or erased itself since.
      ++plan.skipped;
    } else if (found.version == 0 && is_erasure(wanted.state)) {
      ++plan.unchanged;
    } else if (found.version != 0 && !is_hidden) {
      add_existing(wanted, found);
    } else {
      ++plan.created;
      plan_one_save(plan, spool, wanted, found);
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
  changed.throw_if_any(
    "the file was edited, and these states have changed since its export",
    "export them again and repeat the edit, or add --force to lose their changes", exit_failure);
  progress.step("looking for owners");
  check_no_owners(node, spool, restarts, patience);
  check_room(counts, plan);
  return plan;
}

void carry_out_import(client& node, state_spool& spool, const import_plan& plan,
                      std::chrono::milliseconds patience, progress_reporter& progress) {
  const auto hidden = save_planned(node, spool, plan, patience, progress);
  release_hidden(node, spool, plan, hidden, patience, progress);
}

} // namespace paxtor::tools
