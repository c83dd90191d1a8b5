#include "tools/state/export/state_source.hpp"

#include <filesystem>
#include <system_error>

#include <paxtor/admin.hpp>

#include "actors/common/answers.hpp"
#include "actors/config/data_dir.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/state/archive/archive_reader.hpp"
#include "tools/state/backup/backup_file.hpp"
#include "tools/state/backup/scratch_store.hpp"
#include "tools/state/backup/state_download.hpp"
#include "tools/state/backup/state_inspection.hpp"
#include "tools/state/backup/state_salvage.hpp"

namespace paxtor::tools {

namespace {

/// With `make_salvage`, the registry reads a copy of the rows that are not damaged.
registry::machine registry_of_directory(const std::string& path,
                                        const cell_store_maker& make_salvage,
                                        progress_reporter& progress) {
  mention_damaged_voters(path);
  const auto file = path + "/" + storage::sqlite_store::file_name;
  if (std::error_code ignored; !std::filesystem::exists(file, ignored))
    throw failure{"there is no " + file + ": give the data directory of a voter or standby",
                  exit_unavailable};
  progress.step("reading the store");
  storage::sqlite_store store{path, {}, storage::sqlite_store::access::salvage};
  const auto stored = store.load();
  if (!stored.outcome.ok())
    throw failure{stored.outcome.why, exit_failure};
  for (const auto& loss : store.losses())
    complain("warning: the latest saves may be missing, because this is lost: " + loss, 0);
  const auto open_cells = [&](const std::string& directory) {
    using storage::sqlite_cell_store;
    return std::make_shared<sqlite_cell_store>(
      directory, stored.state.self,
      make_salvage ? sqlite_cell_store::access::salvage : sqlite_cell_store::access::read,
      sqlite_cell_store::default_cache_bytes, std::bind_front(&progress_reporter::step, &progress));
  };
  std::shared_ptr<registry::cell_store> cells = open_cells(path);
  if (make_salvage) {
    // A voter that waits for a repair has set its file aside.
    if (cells->marks().repairing)
      cells = open_cells(path + "/damaged");
    const auto salvage = make_salvage();
    copy_readable_rows(*cells, *salvage, progress);
    cells = salvage;
  }
  progress.step("replaying the log");
  auto replayed = session::replay_store(stored.state, {cells});
  if (!replayed.why.empty())
    throw failure{path + ": " + replayed.why, exit_failure};
  if (replayed.left_out > 0)
    complain("warning: the latest saves are missing, because this voter's log has a gap; prefer "
             "another voter's directory",
             0);
  return std::move(replayed.log).take_state();
}

void for_each_archived_page(archive_reader& archive, std::uint64_t moment, state_kind kind,
                            const list_options& which, bool with_parts,
                            const std::function<bool(const std::vector<stored_state>&)>& take) {
  const registry::row_labels wanted{which.type, which.tag, which.warnings};
  state_list page;
  std::uint64_t bytes = 0;
  const auto end_page = [&] {
    if (which.values && !with_parts)
      page = actors::with_plain_values(std::move(page));
    bytes = 0;
    return take(std::exchange(page, {}).states);
  };
  archive.for_each_key(kind, which.prefix, [&](const archived_version& newest) {
    auto state = archive.state_at(newest, moment, with_parts || which.values);
    if (!state
        || !registry::row_labels{state->type, state->tag,
                                 state->near_limit || !state->stuck.empty()}
              .matches(wanted))
      return true;
    bytes += state->bytes;
    page.states.push_back(std::move(*state));
    return bytes < registry::max_cell_bytes || end_page();
  });
  if (!page.states.empty())
    end_page();
}

} // namespace

state_source::state_source(const settings& given, std::chrono::milliseconds patience)
    : node_(join_for_command(given, "state")), patience_(patience) {}

state_source::state_source(const std::string& path, bool skip_damaged,
                           progress_reporter& progress) {
  const cell_store_maker make_store = make_scratch_store;
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) {
    auto visit = actors::visit_data_dir(path);
    if (!visit)
      throw failure{visit.error()};
    visit_ = std::move(*visit);
    directory_ = path;
    skip_damaged_ = skip_damaged;
    stored_ = registry_of_directory(path, skip_damaged ? make_store : cell_store_maker{}, progress);
    return;
  }
  stored_ = load_backup(path, progress, make_store).state;
}

state_source::state_source(const std::string& path, const std::string& at)
    : archive_(std::make_shared<archive_reader>(path)) {
  const auto moment = archive_->choose_moment("--at", at, now());
  moment_ = moment.number;
  time_of_moment_ = moment.last_seen;
}

bool state_source::copy_cluster(progress_reporter& progress) try {
  backup_unpacker rows{"the download", progress, make_scratch_store};
  const auto on_page = [&rows](const registry::cell_page& page, bool) { rows.add_page(page); };
  const auto state = download_backup(*node_, patience_, progress, on_page).replay_all();
  if (!state)
    throw failure{state.why(), exit_failure};
  stored_ = rows.finish(state->image);
  node_.reset();
  return true;
} catch (const incomplete_backup& finding) {
  throw damage(finding.what());
} catch (const download_forbidden&) {
  return false;
}

std::optional<stored_state> state_source::erasure_of(state_kind kind, const key& name) {
  const auto newest = archive_ ? archive_->find(kind, name.text()) : std::nullopt;
  const auto last = newest ? archive_->last_state(*newest) : std::nullopt;
  if (!last)
    return std::nullopt;
  return stored_state{.kind = kind, .key = last->key, .type = last->type};
}

std::optional<stored_state> state_source::get(state_kind kind, const key& name) {
  if (archive_) {
    const auto newest = archive_->find(kind, name.text());
    return newest ? archive_->state_at(*newest, moment_, true) : std::nullopt;
  }
  if (!node_)
    return stored_.ask(registry::query_state{kind, term::from_canonical(name.text())});
  return ask_cluster<std::optional<stored_state>>(*node_, patience_, [&](auto* self) {
    return admin{node_->api()}.get_state(self, kind, name, {.deadline = patience_});
  });
}

std::optional<stored_state> state_source::with_all_parts(stored_state first_page) {
  const auto page_after = [this](const stored_state& page) {
    if (!node_)
      return stored_.ask(
        registry::query_state{page.kind, term::from_canonical(page.key), page.next_part});
    return ask_cluster<std::optional<stored_state>>(*node_, patience_, [&](auto* self) {
      return admin{node_->api()}.get_state_page(self, page, {.deadline = patience_});
    });
  };
  constexpr int max_tries = 5;
  std::optional state{std::move(first_page)};
  for (int tries = 1; state && !state->next_part.empty();) {
    if (registry::append_page(*state, page_after(*state)))
      continue;
    if (++tries > max_tries)
      throw failure{"the state of " + state->key
                      + " changes faster than it can be read: run 'paxtor snapshot save FILE', and "
                        "read that with --from FILE",
                    exit_busy};
    state = get(state->kind, key::from(*state));
  }
  if (state && registry::counted_size(*state) != state->bytes) {
    const auto finding = "the state of " + state->key + " lacks rows that cannot be read";
    if (!skip_damaged_)
      throw damage(finding);
    complain("warning: " + finding, 0);
  }
  return state;
}

void state_source::leave_out_hidden(const stored_state& state) {
  has_left_out_hidden_ = true;
  complain("warning: " + state.key + " is left out, because its import has not finished", exit_ok);
}

bool state_source::has_left_out_hidden() const {
  return has_left_out_hidden_ || (archive_ && archive_->has_left_out_hidden());
}

failure state_source::damage(const std::string& finding) const {
  const std::string consequence = "The output is incomplete";
  if (node_)
    return damaged_leader(finding, consequence);
  if (!is_directory())
    return {"the backup is damaged: " + finding + ". " + consequence + "; use another backup",
            exit_failure};
  return {directory_ + " is damaged: " + finding + ". " + consequence
            + "; use another voter's directory, or export with --skip-damaged",
          exit_failure};
}

cluster_counts state_source::counts() {
  if (archive_)
    return {};
  if (!node_)
    return stored_.ask(registry::query_counts{});
  return ask_cluster<cluster_counts>(*node_, patience_, [&](caf::event_based_actor* self) {
    return node_->api().counts(self, {.deadline = patience_});
  });
}

void state_source::for_each_page(
  state_kind kind, list_options which, bool with_parts,
  const std::function<bool(const std::vector<stored_state>&)>& take) {
  if (archive_)
    return for_each_archived_page(*archive_, moment_, kind, which, with_parts, take);
  which.limit = registry::max_listed;
  which.deadline = patience_;
  const auto ask = [&](caf::event_based_actor* self) {
    return with_parts ? admin{node_->api()}.export_states(self, kind, which)
                      : node_->api().list_states(self, kind, which);
  };
  const bool only_value = which.values && !with_parts;
  do {
    auto page = node_ ? ask_cluster<state_list>(*node_, patience_, ask)
                      : stored_.ask(registry::query_states{kind,
                                                           with_parts || only_value,
                                                           which.prefix,
                                                           which.after,
                                                           which.limit,
                                                           {which.type, which.tag, which.warnings},
                                                           only_value});
    if (!node_ && only_value)
      page = actors::with_plain_values(std::move(page));
    if (!node_) // The hosts in a backup say nothing about those of today.
      for (auto& state : page.states)
        state.problem.clear();
    if (!take(page.states))
      return;
    which.after = page.next;
  } while (!which.after.empty());
}

} // namespace paxtor::tools
