#include "tools/state/archive/archive_writer.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "libpaxtor/registry/cells/row_journal.hpp"
#include "libpaxtor/registry/cells/spilled_parts.hpp"

namespace paxtor::tools {

namespace {

// Each commit syncs: the cluster has only the present state, so it cannot repeat a lost moment.
constexpr std::array archive_settings{"PRAGMA synchronous = FULL",
                                      "PRAGMA wal_autocheckpoint = 4096",
                                      "PRAGMA journal_size_limit = 67108864",
                                      "PRAGMA cache_size = -32768", "PRAGMA secure_delete = ON"};

/// One step of pruning takes an eighth of the disk's free room, within these bounds.
constexpr std::uint64_t min_pruned_bytes = std::uint64_t{512} << 10U;
constexpr std::uint64_t max_pruned_bytes = std::uint64_t{16} << 20U;
constexpr std::uint64_t max_pruned_moments = 4096;
/// Room for the smallest step, which may end with a row of 1 MiB.
constexpr std::size_t archive_log_reserve = std::size_t{4} << 20U;

} // namespace

archive_writer::archive_writer(std::string path, std::optional<std::chrono::milliseconds> keep,
                               std::function<void()> pause)
    : db_(std::move(path), std::move(pause), sql_file_kind::archive) {
  // Before WAL mode begins, so that the application id is in the file itself, and not in its log.
  db_.run("BEGIN IMMEDIATE");
  if (db_.run("PRAGMA user_version").at(0) == "0")
    tables_.create();
  tables_.load();
  tables_.summary.keep = keep.value_or(tables_.summary.keep);
  db_.run("COMMIT");
  db_.begin_wal_mode();
  for (const auto* setting : archive_settings)
    db_.run(setting);
  db_.reserve_log(archive_log_reserve);
  const auto stored = session::read_cursor(tables_.summary.cursor, {});
  if (!stored)
    throw tables_.damage("its cursor cannot be read");
  cursor_ = *stored;
}

void archive_writer::begin() {
  if (!std::exchange(in_transaction_, true))
    db_.run("BEGIN IMMEDIATE");
}

void archive_writer::commit() {
  if (!std::exchange(in_transaction_, false))
    return;
  tables_.summary.cursor = session::cursor_text(cursor_, {});
  tables_.save_summary();
  db_.keep_readable();
  db_.allocate_pages();
  db_.run("COMMIT");
}

void archive_writer::apply(const registry::row_page& page, const session::feed_cursor& after) {
  begin();
  if (page.copy_begin)
    erase_rows_not_in(page);
  for (const auto& change : page.rows) {
    if (registry::is_part_row(change.key))
      set_part(change.key, change.bytes.view());
    else
      set_cell(change);
  }
  cursor_ = after;
}

void archive_writer::erase_rows_not_in(const registry::row_page& copy) {
  key_set kept;
  for (const auto& row : copy.rows)
    kept.insert(row.key);
  for (auto rows = tables_.states_in(*copy.copy_begin, copy.copy_end); !rows.empty();
       rows = tables_.states_in(rows.back().key + '\0', copy.copy_end))
    for (const auto& row : rows)
      if (!row.erased() && !kept.contains(row.key))
        set_cell({row.key});
  const auto spills = registry::part_row_key({}, {}).substr(0, 1);
  erase_parts_in(std::max(*copy.copy_begin, spills),
                 std::min(copy.copy_end, end_of_key_range(spills)), kept);
}

void archive_writer::erase_parts_in(const std::string& first, const std::string& end,
                                    const key_set& kept) {
  for (auto parts = tables_.parts_in(first, end); !parts.empty();
       parts = tables_.parts_in(parts.back().key + '\0', end))
    for (const auto& part : parts)
      if (!kept.contains(part.key))
        set_part(part.key, {});
}

void archive_writer::set_part(const std::string& key, std::string_view bytes) {
  const auto before = tables_.parts_in(key, key + '\0');
  if (before.empty() ? bytes.empty() : before.front().bytes == bytes)
    return;
  if (!before.empty() && before.front().since < open_moment())
    tables_.add_past_part(before.front(), open_moment());
  tables_.put_part({key, open_moment(), std::string{bytes}});
  tables_.summary.last_change = open_moment();
}

/// A small cell is *packed*: its version has its parts, so that a save writes few rows.
void archive_writer::set_cell(const registry::row_change& change) {
  auto& summary = tables_.summary;
  auto before = tables_.state_or_previous(change.key);
  if (before.key != change.key) {
    if (change.bytes.empty())
      return;
    auto next_key = std::exchange(before.next_key, change.key);
    tables_.put_state(before);
    before = {.key = change.key, .since = open_moment(), .next_key = std::move(next_key)};
  }
  const auto name = registry::key_of_row(change.key);
  auto after = before;
  after.head = change.bytes.view();
  after.parts.clear();
  if (!before.erased()) {
    --summary.cells;
    summary.bytes -= registry::quota_size(name, tables_.cell_in(before, false));
  }
  if (!after.erased()) {
    auto kept = tables_.cell_in(after, false);
    ++summary.cells;
    summary.bytes += registry::quota_size(name, kept);
    if (!change.is_partial && !registry::has_large_row(kept)) {
      kept.content.parts = change.parts;
      after.parts = registry::row_of({}, name, {}, &kept).parts.view();
    }
  }
  set_row_parts(before, change, !after.parts.empty());
  if (after.head == before.head && after.parts == before.parts)
    return;
  if (before.since < open_moment()) {
    const auto id = tables_.add_past_state(before);
    for (std::size_t i = 0; i < after.links.size(); ++i)
      if (before.serial % archived_version::link_strides.at(i) == 0)
        after.links.at(i) = id;
    ++after.serial;
  }
  summary.last_change = after.since = open_moment();
  tables_.put_state(after);
}

void archive_writer::set_row_parts(const archived_version& before,
                                   const registry::row_change& change, bool is_packed) {
  const auto owner = owner_of_row_parts(change.key);
  key_set written;
  const auto write = [&](const registry::cell_parts& parts) {
    for (const auto& [name, bytes] : parts)
      set_part(*written.insert(owner + name).first, bytes.view());
  };
  const bool was_packed = !before.parts.empty();
  if (change.is_partial && was_packed)
    write(tables_.cell_in(before, true).content.parts);
  if (!is_packed)
    write(change.parts);
  if (!change.is_partial && !was_packed && !before.erased())
    erase_parts_in(owner, end_of_key_range(owner), written);
}

void archive_writer::add_moment(const registry::row_page& page, wall_time received) {
  begin();
  const auto& summary = tables_.summary;
  if (summary.cells != page.cells || summary.bytes != page.bytes) {
    cursor_.position = {};
    commit();
    throw failure{"the leader counts other states than it has sent, so its copy may be damaged. "
                  "The archived moments stay: run 'paxtor members move-leader', and start the "
                  "archive again",
                  exit_failure};
  }
  const auto latest =
    summary.last_moment != 0 ? std::optional{tables_.moment(summary.last_moment)} : std::nullopt;
  const archive_moment seen{.first_seen = received,
                            .last_seen = received,
                            .cluster = cursor_.cluster.value,
                            .log_index = cursor_.position.since.value,
                            .past_states = summary.past_states,
                            .past_parts = summary.past_parts};
  tables_.put_moment(
    place_moment(latest, seen, summary.last_change == open_moment(), summary.keep));
}

bool archive_writer::prune() {
  const auto& summary = tables_.summary;
  if (summary.last_moment == 0)
    return false;
  const auto bytes = std::clamp(db_.free_bytes() / 8, min_pruned_bytes, max_pruned_bytes);
  // If room is short, each step writes over the log of the one before.
  if (bytes < max_pruned_bytes && !in_transaction_)
    db_.run("PRAGMA wal_checkpoint(RESTART)");
  begin();
  const auto age = tables_.moment(summary.last_moment).age;
  const auto limit = summary.first_moment + max_pruned_moments;
  auto oldest = tables_.moment(summary.first_moment);
  // A moment also answers for the time until the next one.
  while (oldest.age + max_moment_distance + summary.keep < age && oldest.number < limit)
    oldest = tables_.moment(oldest.number + 1);
  return tables_.drop_before(oldest, bytes) || oldest.number == limit;
}

} // namespace paxtor::tools
