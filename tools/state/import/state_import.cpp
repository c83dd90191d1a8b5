#include "tools/state/import/state_import.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <paxtor/admin.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/session/durable/feed_changes.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/state/export/state_rows.hpp"
#include "tools/state/import/rounding.hpp"
#include "tools/state/import/state_ends.hpp"

namespace paxtor::tools {

namespace {

// The requests share a link with this node's lease renewals, so few bytes are under way at once.
constexpr std::size_t states_per_batch = 256;
constexpr std::size_t bytes_per_batch = std::size_t{1} << 20;

/// An import that creates more keys would push all else out of the history.
constexpr std::uint64_t max_recorded_creations = 10'000;

/// Begins the tag of a hidden state of several pages, and each tag that 0.6.0 has written.
constexpr std::string_view paged_import_tag = "import ";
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
  void add(state_kind kind, const std::string& key_text, const std::string& remark = {}) {
    constexpr std::size_t max_named = 5;
    if (names_.size() < max_named)
      names_.push_back(state_name(kind, key_text) + remark);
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
                const std::function<void(const std::vector<spooled_state>&)>& take) {
  std::vector<spooled_state> batch;
  std::size_t bytes = 0;
  (spool.*walk)([&](spooled_state next) {
    next.state.bytes = registry::counted_size(next.state);
    bytes += next.state.bytes;
    batch.push_back(std::move(next));
    if (batch.size() >= states_per_batch || bytes >= bytes_per_batch) {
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
                    "add --restart for these singletons, or wait for these locks", exit_busy);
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

/// The cluster's states of these keys; a lock's may have another spelling. A key without one gets
/// the version 0. An outline lacks the parts.
std::vector<stored_state>
read_any_spelling(state_source& source, std::span<const spooled_state> batch, bool only_outlines) {
  const auto read = [&](caf::scoped_actor& self, const spooled_state& wanted) {
    registry::query_state query{wanted.state.kind, term::from_canonical(wanted.state.key)};
    if (only_outlines) {
      query.next_part = "~"; // The page behind all parts.
      query.page_bytes = 1;
    }
    return detail::call_sender::send(
      source.node().api(), self,
      detail::make_call(registry::query{std::move(query)}, source.patience()));
  };
  std::vector<stored_state> found;
  for (auto& answer : ask_all<std::optional<stored_state>>(source.node(), batch, read)) {
    if (!answer)
      throw failure{describe(answer.error()) + ". Nothing was imported", status_of(answer.error())};
    found.push_back(std::move(*answer).value_or(stored_state{}));
  }
  return found;
}

/// The same for exactly these keys.
std::vector<stored_state> read_batch(state_source& source, std::span<const spooled_state> batch,
                                     bool only_outlines) {
  auto found = read_any_spelling(source, batch, only_outlines);
  for (std::size_t i = 0; i < batch.size(); ++i)
    if (found[i].key != batch[i].state.key)
      found[i] = {};
  return found;
}

/// For each of these singletons, the key under which the cluster has it. It is empty, or the
/// singleton's own, if the cluster has no other spelling in its place.
std::vector<std::string> read_singleton_twins(state_source& source,
                                              const std::vector<spooled_state>& batch) {
  const auto read = [&](caf::scoped_actor& self, const spooled_state& wanted) {
    registry::query_name query{term::from_canonical(wanted.state.key), wanted.state.type};
    return detail::call_sender::send(
      source.node().api(), self,
      detail::make_call(registry::query{std::move(query)}, source.patience()));
  };
  std::vector<std::string> keys;
  for (const auto& answer : ask_all<std::optional<singleton_report>>(source.node(), batch, read)) {
    if (!answer)
      throw failure{describe(answer.error()) + ". Nothing was imported", status_of(answer.error())};
    const auto twin = answer->value_or(singleton_report{});
    keys.push_back(twin.type.empty() ? std::string{} : twin.name);
  }
  return keys;
}

/// Calls `take` with each state, and the first page of the cluster's. It asks for the sizes first,
/// so that a round trip brings many small states, or few large ones.
void read_by_size(state_source& source, std::span<const spooled_state> batch,
                  const std::function<void(const spooled_state&, const stored_state&)>& take) {
  const auto outlines = read_batch(source, batch, true);
  for (std::size_t first = 0, end = 0; first < batch.size(); first = end) {
    std::size_t bytes = 0;
    for (; end < batch.size() && bytes < bytes_per_batch; ++end)
      bytes += outlines[end].bytes;
    const auto group = batch.subspan(first, end - first);
    const auto found =
      bytes > 0 ? read_batch(source, group, false) : std::vector<stored_state>(group.size());
    for (std::size_t i = 0; i < group.size(); ++i)
      take(group[i], found[i]);
  }
}

bool is_hidden_by_file(const stored_state& found, const std::string& file_id) {
  return found.schema == registry::unfinished_import_schema
         && found.tag.find(file_id) != std::string::npos;
}

/// Whether an earlier run has saved all states of the file, and has not released all.
bool was_all_saved(state_source& source, state_spool& spool, const std::string& file_id) {
  bool is_marked = false;
  in_batches(spool, &state_spool::for_each_waking, [&](const auto& batch) {
    for (const auto& found : read_batch(source, batch, true))
      is_marked = is_marked || is_hidden_by_file(found, file_id + all_saved_suffix);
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
  spool.plan_save(wanted.id, found.version, growth > 0 ? save_order::grows : save_order::shrinks);
}

void warn_of_rounding(change_preview& preview, const stored_state* before,
                      const stored_state& after, bool tool_rounds) {
  const auto rounded =
    find_rounded(before != nullptr ? export_line(*before) : "", export_line(after),
                 {.tool_rounds = tool_rounds, .searches_strings = false});
  if (rounded && rounded->is_likely)
    preview.warn_of_rounding(after, rounded->text);
}

bool fits_one_save(const stored_state& state) {
  return pages_of(state).size() == 1;
}

/// It keeps an alarm that never rings, because the cluster would otherwise drop its spec, and a
/// state without parts. Its release then needs no room in the quota.
stored_state hidden_form(stored_state state, const std::string& file_id) {
  state.tag =
    std::string{fits_one_save(state) ? session::unseen_import_tag : paged_import_tag} + file_id;
  state.schema = registry::unfinished_import_schema;
  state.extended = true;
  state.alarm = wall_time{std::chrono::milliseconds{registry::latest_alarm_ms}};
  state.tidy_at.reset();
  state.wake_at.reset();
  return state;
}

/// The tag and the alarm of a hidden state are not its own.
stored_state without_import_marks(stored_state state) {
  if (state.schema == registry::unfinished_import_schema) {
    state.tag.clear();
    state.alarm.reset();
  }
  return state;
}

/// One step of an import for one key. It fails if the key has another version than `replaces`.
struct import_step {
  stored_state state;
  std::uint64_t replaces = 0;
  /// The cluster has all parts already, so only the other fields change.
  bool keeps_parts = false;
  /// If set: whether it may replace this other version all the same.
  std::function<bool(const stored_state&)> may_replace{};
};

/// Readers of the feed have skipped a hidden state that fits one save, so it is written again (D9).
import_step release_step(const spooled_state& hidden) {
  return {hidden.state, hidden.replaces, !fits_one_save(hidden.state)};
}

/// Unlike an operator's erase, it hands no answers to their senders (C17). The import may restore
/// those senders too, and a message whose effect is undone must not count as answered.
detail::call bare_erase_call(const stored_state& state, const state_options& options) {
  const auto erase = detail::erase_state_call(state.kind, key::from(state), options);
  return detail::make_call(erase.body->request, options.deadline);
}

/// Returns an answer for each step.
std::vector<caf::expected<save_report>> save_batch(state_source& target,
                                                   const std::vector<import_step>& steps) {
  auto& node = target.node();
  const auto save = [&](caf::scoped_actor& self, const import_step& step) {
    auto pages = pages_of(step.state);
    state_options options{.if_version = step.replaces, .deadline = target.patience(), .page = 0};
    if (step.keeps_parts) {
      // A page without an alarm needs a part, so it repeats one.
      if (auto& parts = pages.back().parts; !parts.empty())
        parts.erase(parts.begin(), std::prev(parts.end()));
      options.page = pages.size();
    } else if (is_erasure(step.state)) {
      return detail::call_sender::send(node.api(), self, bare_erase_call(step.state, options));
    }
    for (auto& page = *options.page; page + 1 < pages.size(); ++page) {
      const auto saved =
        await<save_report>(node.system(), target.patience() + std::chrono::seconds{1},
                           [api = node.api(), next = pages[page], options](auto* asker) {
                             return admin{api}.import_state(asker, next, options);
                           });
      if (saved)
        options.if_version = saved->version;
      else if (code_of(saved.error()) == errc::conflict && options.if_version != 0U)
        break; // No version comes back, so the last page gets the same answer.
      else
        throw failure{saved.error()};
    }
    return admin{node.api()}.import_state(self, pages.back(), options);
  };
  return ask_all<save_report>(node, steps, save);
}

/// Repeats a step whose key has changed, while the step allows that.
void repeat_after_conflict(state_source& target, const import_step& step,
                           caf::expected<save_report>& answer) {
  const auto deadline = std::chrono::steady_clock::now() + target.patience();
  while (step.may_replace && !answer && code_of(answer.error()) == errc::conflict
         && std::chrono::steady_clock::now() < deadline) {
    auto found = target.get(step.state.kind, key::from(step.state));
    if (found)
      found = target.with_all_parts(std::move(*found));
    if (found && !step.may_replace(*found))
      return;
    answer = save_batch(target, {import_step{step.state, found ? found->version : 0}}).front();
  }
}

/// Returns the new versions, and adds the steps that succeed to `done`. THROWS: if one fails.
std::vector<std::uint64_t> take_steps(state_source& target, const std::vector<import_step>& steps,
                                      std::uint64_t& done) {
  auto answers = save_batch(target, steps);
  for (std::size_t i = 0; i < steps.size(); ++i)
    repeat_after_conflict(target, steps[i], answers[i]);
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

/// It comes before the saves, so that no state changes without a record.
void record_import(state_source& target, const std::vector<spooled_state>& batch,
                   const import_plan& plan) {
  std::vector<registry::record_order> records;
  for (const auto& [id, state, replaces] : batch)
    if (replaces != 0 || plan.created <= max_recorded_creations)
      records.push_back(
        {{},
         term::from_canonical(state.key),
         "import the " + to_string(state.kind) + "'s state"
           + (replaces != 0 ? ", replacing version " + std::to_string(replaces) : "")});
  const auto send = [&](caf::scoped_actor& self, const registry::record_order& record) {
    return detail::call_sender::send(
      target.node().api(), self, detail::make_call(registry::command{record}, target.patience()));
  };
  for (const auto& answer : ask_all<control_report>(target.node(), records, send))
    if (!answer)
      throw failure{answer.error()};
}

/// Returns how many states are hidden now.
std::uint64_t save_planned(state_source& target, state_spool& spool, const import_plan& plan,
                           progress_reporter& progress) {
  const auto total = plan.created + plan.replaced;
  // A single state waits for no other.
  const bool may_hide = total > 1;
  auto done = plan.hidden;
  auto hidden = plan.hidden;
  const auto save = [&](const std::vector<spooled_state>& batch) {
    progress.step("importing", done, total);
    std::vector<import_step> steps;
    steps.reserve(batch.size());
    for (const auto& wanted : batch) {
      const bool hides = may_hide && has_wake_time(wanted.state);
      steps.push_back(
        {hides ? hidden_form(wanted.state, plan.file_id) : wanted.state, wanted.replaces});
      if (plan.may_replace && wanted.state.kind == state_kind::singleton)
        steps.back().may_replace = std::bind_front(plan.may_replace, wanted.id);
      hidden += hides ? 1 : 0;
    }
    record_import(target, batch, plan);
    const auto versions = take_steps(target, steps, done);
    for (std::size_t i = 0; i < batch.size(); ++i)
      if (is_hidden_by_file(steps[i].state, plan.file_id))
        spool.note_hidden(batch[i].id, versions[i]);
  };
  try {
    in_batches(spool, &state_spool::for_each_planned, save);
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

void release_hidden(state_source& target, state_spool& spool, const import_plan& plan,
                    std::uint64_t total, progress_reporter& progress) {
  auto last = spool.take_last_hidden();
  if (!last)
    return;
  std::uint64_t done = 0;
  const auto release = [&](const std::vector<spooled_state>& batch) {
    progress.step("releasing alarms and messages", done, total);
    std::vector<import_step> steps;
    std::ranges::transform(batch, std::back_inserter(steps), release_step);
    (void)take_steps(target, steps, done);
  };
  std::string advice = "run the import again to release the others";
  try {
    const import_step mark{hidden_form(last->state, plan.file_id + all_saved_suffix),
                           last->replaces, true};
    std::uint64_t marked = 0;
    last->replaces = take_steps(target, {mark}, marked).front();
    in_batches(spool, &state_spool::for_each_hidden, release);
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

void check_no_new_twins(state_source& cluster_state, state_spool& spool,
                        progress_reporter& progress) {
  if (const auto counts = cluster_state.counts(); counts.states == 0 && counts.names == 0)
    return;
  blocking_keys twins;
  const auto check = [&](const stored_state& wanted, const std::string& twin) {
    if (!twin.empty() && !spool.origin_of(wanted.kind, twin))
      twins.add(wanted.kind, wanted.key, " (as " + registry::brief(twin) + ")");
  };
  std::uint64_t done = 0;
  in_batches(spool, &state_spool::for_each, [&](const std::vector<spooled_state>& batch) {
    progress.step("looking for other spellings", done, spool.size());
    done += batch.size();
    std::vector<spooled_state> locks;
    std::vector<spooled_state> singletons;
    for (const auto& wanted : batch)
      if (!is_erasure(wanted.state) && has_other_spellings(term::from_canonical(wanted.state.key)))
        (wanted.state.kind == state_kind::lock ? locks : singletons).push_back(wanted);
    const auto lock_states = read_any_spelling(cluster_state, locks, true);
    for (std::size_t i = 0; i < locks.size(); ++i)
      check(locks[i].state, lock_states[i].key);
    const auto singleton_keys = read_singleton_twins(cluster_state, singletons);
    for (std::size_t i = 0; i < singletons.size(); ++i)
      check(singletons[i].state, singleton_keys[i]);
  });
  twins.throw_if_any("the cluster has another spelling of",
                     "write the cluster's keys into the file, or add --force to have both",
                     exit_failure);
}

import_plan plan_import(state_source& cluster_state, state_spool& spool,
                        const digest_checker& digests, on_difference choice, bool restarts,
                        change_preview& preview, progress_reporter& progress) {
  const auto counts = cluster_state.counts();
  import_plan plan;
  if (restarts && (choice == on_difference::overwrite || choice == on_difference::force))
    plan.may_replace = [&digests, choice](std::uint64_t number, const stored_state& found) {
      return found.schema != registry::unfinished_import_schema
             && (choice == on_difference::force || !digests.would_lose_change(number, found));
    };
  progress.step("looking for an unfinished import");
  plan.file_id = digests.file_id();
  plan.was_saved = counts.states > 0 && was_all_saved(cluster_state, spool, plan.file_id);
  message_ends ends{counts.states > 0 ? &cluster_state : nullptr, &spool,
                    choice == on_difference::skip};
  const auto show = [&](const stored_state* before, const spooled_state& wanted) {
    const auto origin = spool.origin_of(wanted.state.kind, wanted.state.key).value();
    const bool is_edited = !digests.is_as_exported(wanted.id);
    preview.add(before, wanted.state, ends.replacement_for(origin, is_edited));
    if (wanted.state.kind == state_kind::singleton)
      preview.note_origin(wanted.state, origin);
    if (is_edited && (before != nullptr || origin.tool_rounds))
      warn_of_rounding(preview, before, wanted.state, origin.tool_rounds);
  };
  blocking_keys differing;
  blocking_keys changed;
  const auto add_existing = [&](const spooled_state& wanted, const stored_state& found) {
    const auto whole = without_import_marks(cluster_state.with_all_parts(found).value_or(found));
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
      show(&whole, wanted);
      plan_one_save(plan, spool, wanted, found);
    }
  };
  const auto add = [&](const spooled_state& wanted, const stored_state& found) {
    const bool is_hidden = found.schema == registry::unfinished_import_schema;
    if (is_hidden_by_file(found, plan.file_id)) {
      ++plan.created;
      ++plan.hidden;
      show(nullptr, wanted);
      spool.note_hidden(wanted.id, found.version);
    } else if (plan.was_saved && !is_hidden) {
      // It was imported, and may have changed or erased itself since.
      ++plan.skipped;
    } else if (found.version == 0 && is_erasure(wanted.state)) {
      ++plan.unchanged;
    } else if (found.version != 0 && (!is_hidden || is_erasure(wanted.state))) {
      add_existing(wanted, found);
    } else {
      ++plan.created;
      show(nullptr, wanted);
      plan_one_save(plan, spool, wanted, found);
    }
  };
  std::uint64_t done = 0;
  const auto compare = [&](const std::vector<spooled_state>& batch) {
    progress.step("comparing with the cluster", done, spool.size());
    if (counts.states > 0)
      read_by_size(cluster_state, batch, add);
    else
      for (const auto& wanted : batch)
        add(wanted, {});
    done += batch.size();
  };
  in_batches(spool, &state_spool::for_each, compare);
  differing.throw_if_any("the cluster has another state for", "add --overwrite or --skip-existing",
                         exit_failure);
  changed.throw_if_any(
    "the file was edited, and these states have changed since its export",
    "to go back to the file's time and lose their changes, add --force. To keep the changes, "
    "repeat the edit on a new export of the running cluster",
    exit_failure);
  progress.step("looking for owners");
  check_no_owners(cluster_state.node(), spool, restarts, cluster_state.patience());
  check_room(counts, plan);
  return plan;
}

void carry_out_import(state_source& cluster_state, state_spool& spool, const import_plan& plan,
                      progress_reporter& progress) {
  const auto hidden = save_planned(cluster_state, spool, plan, progress);
  release_hidden(cluster_state, spool, plan, hidden, progress);
}

} // namespace paxtor::tools
