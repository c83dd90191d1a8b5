#include "libpaxtor/registry/cells/cells.hpp"

#include <algorithm>
#include <functional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/cells/cell_feed.hpp"
#include "libpaxtor/registry/cells/row_feed.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

namespace {

/// The spec with which an alarm starts a singleton that sleeps.
blob spec_to_wake(singleton_spec spec) {
  if (spec.activate == activation::always)
    spec.activate = activation::usual;
  return encode_blob(spec);
}

/// The cell after a save, without its parts. Its sums lack the changes of the parts.
kept_cell outline_after(const kept_cell& before, const save& cmd, const cell_source& source) {
  kept_cell after;
  after.content = {{}, cmd.schema, cmd.alarm_ms, cmd.tidy_ms, {}, cmd.extension};
  after.awake = source.awake;
  const bool sleeps = !source.awake || source.is_stand_in;
  after.stopped = cmd.stopped ? *cmd.stopped && sleeps : before.stopped;
  const auto& given_type = source.spec != nullptr ? source.spec->type : cmd.type;
  after.type = given_type.empty() ? before.type : given_type;
  if (after.wake_ms() != 0) {
    after.spec = cmd.spec.empty() ? before.spec : cmd.spec;
    // Once in each life of the singleton is enough.
    if (source.spec != nullptr
        && (after.spec.empty() || before.content.version.value < source.grant.value))
      after.spec = spec_to_wake(*source.spec);
  }
  if (!cmd.replace) {
    after.part_bytes = before.part_bytes;
    after.receipts = before.receipts;
    after.value_bytes = before.value_bytes;
    after.spilled_bytes = before.spilled_bytes;
    after.spill = before.spill;
  }
  return after;
}

/// Most saves erase one receipt and add the next, which then takes the memory of the first.
void change_parts(cell_parts& parts, const cell_parts& changes) {
  cell_parts::node_type erased;
  for (const auto& [name, bytes] : changes) {
    if (bytes.empty()) {
      erased = parts.extract(name);
    } else if (erased && erased.key().size() == name.size() && !parts.contains(name)) {
      erased.key() = name;
      erased.mapped() = bytes;
      parts.insert(std::exchange(erased, {}));
    } else {
      parts.insert_or_assign(name, bytes);
    }
  }
}

/// D8: a small singleton stays one row, which its start order can carry. Receipts and messages get
/// more room there than maps, because each erased part row stays in the store for a long time.
/// Never change these numbers: all voters must make the same rows.
bool stays_in_cell_row(std::string_view name, const kept_cell& with_part) {
  const std::size_t most = name.starts_with(map_prefix) ? 8U << 10U : 128U << 10U;
  return !with_part.content.extension || name == value_part
         || with_part.part_bytes - with_part.spilled_bytes - with_part.value_bytes <= most;
}

/// A part of a save that has a row of its own before the save, or after it.
struct spill_change {
  cell_row before;
  /// Empty: it is erased, or moves into the cell's row.
  blob bytes;
};

/// Brings the sums of `after` up to date, and changes nothing else.
///
/// D9: with `for_feed`, the cell's row keeps no row of a map and no message. Otherwise a reader
/// could not tell which of those have changed, or were erased.
std::vector<spill_change> plan_parts(index at, const kept_cell& before, const save& cmd,
                                     kept_cell& after, cell_cache& cache, bool for_feed) {
  std::vector<spill_change> changes;
  const auto spill = after.spill.valid() ? after.spill : at;
  for (const auto& [name, bytes] : cmd.parts) {
    cell_row old_row;
    const auto old = before.content.parts.find(name);
    const bool was_in_cell_row = !cmd.replace && old != before.content.parts.end();
    const bool must_spill = for_feed && is_followed_row(name);
    if (was_in_cell_row)
      after.uncount_part(name, old->second.size());
    else if (after.spill.valid())
      old_row = cache.find_part(spill, name);
    if (!old_row.erased()) {
      after.uncount_part(name, size_of_part(old_row));
      after.spilled_bytes -= part_size(name, size_of_part(old_row));
    }
    if (!bytes.empty())
      after.count_part(name, bytes.size());
    if (!bytes.empty() && (must_spill || !stays_in_cell_row(name, after))) {
      after.spilled_bytes += part_size(name, bytes.size());
      old_row.key = part_row_key(spill, name);
      changes.push_back({std::move(old_row), bytes});
    } else if (!old_row.erased()) {
      changes.push_back({std::move(old_row), {}});
    } else if (must_spill && was_in_cell_row && !canary("MOVED_ROWS_LEAVE_NO_TRACE")) {
      changes.push_back({{part_row_key(spill, name), {}}, {}});
    }
  }
  // An old mark stays: with a new stamp, it would clear the rows that were written after it.
  const auto& old_parts = before.content.parts;
  for (const auto prefix : {map_prefix, outbox_prefix}) {
    for (auto old = for_feed && !cmd.replace ? old_parts.lower_bound(prefix) : old_parts.end();
         old != old_parts.end() && old->first.starts_with(prefix); ++old) {
      if (cmd.parts.contains(old->first))
        continue;
      after.spilled_bytes += part_size(old->first, old->second.size());
      changes.push_back({{part_row_key(spill, old->first), {}}, old->second});
    }
  }
  after.spill = after.spilled_bytes != 0 ? spill : index{};
  return changes;
}

/// D9: tells `saves` which of the rows that this save erases a `clear` has hidden. One row is not
/// worth the look at the marks.
void note_sweep(index at, index spill, const std::vector<spill_change>& changes,
                const cell_cache& cache, recent_saves& saves) {
  std::vector<const cell_row*> erased;
  for (const auto& change : changes)
    if (change.bytes.empty() && name_of_part(change.before).starts_with(map_prefix))
      erased.push_back(&change.before);
  if (erased.size() < 2)
    return;
  std::vector<cell_row> marks;
  cache.scan_parts(spill, clear_mark_prefix, {}, false, [&marks](const cell_row& row) {
    marks.push_back(row);
    return true;
  });
  saves.add_sweep(at, erased, marks);
}

/// D10: the parts that a save adds to the cell's row, changes in it, or takes from it.
std::vector<std::string> changed_in_cell_row(const cell_parts& before, const cell_parts& written,
                                             const std::vector<spill_change>& spills) {
  std::set<std::string_view> names;
  for (const auto& [name, bytes] : written)
    if (const auto old = before.find(name);
        old != before.end() ? old->second != bytes : !bytes.empty())
      names.insert(name);
  for (const auto& change : spills) {
    const auto name = name_of_part(change.before);
    if (before.contains(name))
      names.insert(name);
    else if (!change.bytes.empty())
      names.erase(name);
  }
  return {names.begin(), names.end()};
}

/// What operators read while a stopped singleton cannot say so itself.
constexpr const char* stopped_with_messages =
  "it is stopped, so its messages wait until a call starts it";

} // namespace

void cells::use_level(std::uint64_t level) {
  level_ = level;
  if (level >= stored_cells_level)
    cache_.allow_merges();
}

refusal cells::check_room(const registry::save& cmd, std::size_t size_before,
                          std::size_t size_after) const {
  const bool exists = size_before != 0;
  const auto total = cache_.totals().bytes - size_before + size_after;
  // C18: a message frees its room only after its receiver has saved.
  const auto credit = level_ >= save_credit_level && !canary("QUOTA_BLOCKS_MESSAGES")
                        ? std::min<std::uint64_t>(cmd.credit, size_after)
                        : 0;
  const bool grows = size_after > size_before + credit;
  // A handler that sends the next message grows by more than its own has freed.
  const auto overdraft = credit != 0 ? quota_ / 20 : 0;
  if (total > quota_ + overdraft && (grows || canary("FULL_REFUSES_ALL")))
    return {status::full, "the saved state has reached its quota of " + std::to_string(quota_)
                            + " bytes; see paxtor state list, erase and quota"};

  // Work that is under way can then finish. An import checks the quota before it begins.
  if (!exists && !cmd.by_operator && credit == 0 && level_ >= quota_reserve_level
      && total > quota_ - quota_ / 20 && !canary("NEW_KEYS_TAKE_ALL"))
    return {status::full, "the saved state has reached 95 % of its quota of "
                            + std::to_string(quota_)
                            + " bytes, and the rest is for keys that have state already; see "
                              "paxtor state list, erase and quota"};

  if (grows && cmd.room >= (exists ? disk_room::none : disk_room::low)
      && level_ >= stored_cells_level && !canary("DISKS_FILL_UP"))
    return {status::full, std::string{"a voter's disk is nearly full, so the saved state "}
                            + (exists ? "may not grow" : "takes no new keys")
                            + "; paxtor status names the voter"};
  return {};
}

refusal cells::write(index at, std::uint64_t now_ms, const registry::save& cmd,
                     const cell_source& source) {
  const kept_cell none;
  const auto* known = cache_.find(cmd.kind, cmd.key, !cmd.replace);
  const bool exists = known != nullptr;
  const auto& before = exists ? *known : none;
  if (cmd.if_version && *cmd.if_version != before.content.version.value)
    return {status::conflict, exists ? "the key's state has the version "
                                         + std::to_string(before.content.version.value)
                                     : "the key has no state"};

  auto after = outline_after(before, cmd, source);
  // D9: a follower of the new type would never get the rows that stay.
  if (level_ >= feed_level && cmd.by_operator && !cmd.replace && exists
      && after.type != before.type)
    return {status::type_mismatch, "this page has another type than the state that it continues"};
  const bool for_feed = level_ >= feed_level && !canary("CELL_ROW_HIDES_CHANGES");
  const bool had_spill = after.spill.valid();
  auto spills = plan_parts(at, before, cmd, after, cache_, for_feed && had_spill);
  if (for_feed && !had_spill && after.spill.valid()) {
    after = outline_after(before, cmd, source);
    spills = plan_parts(at, before, cmd, after, cache_, true);
  }
  if (after.part_bytes == 0 && after.wake_ms() == 0) {
    erase(cmd.kind, cmd.key);
    return {};
  }
  if (after.part_bytes > after.max_bytes())
    return {status::invalid, "the state of one key is over "
                               + std::to_string(after.max_bytes() >> 20U)
                               + " MiB; spread it over several keys"};
  if (cmd.by_operator && !is_well_formed(cmd.kind, after))
    return {status::invalid, "a singleton's state needs its type and schema, and for an alarm the "
                             "spec of that type; take them from paxtor state export"};
  if (auto refused =
        check_room(cmd, exists ? quota_size(cmd.key, before) : 0, quota_size(cmd.key, after));
      refused.code != status::ok)
    return refused;

  after.content.version = at;
  after.at = now_ms;
  if (cmd.replace)
    discard_spill(before);
  note_for_feed(cmd.kind, cmd.key, before, &after);
  const bool continues = for_feed && cmd.kind == state_kind::singleton && exists && !cmd.replace;
  const auto changed =
    continues ? recent_saves::changed_parts(before, after, cmd.parts) : std::nullopt;
  const auto old_stamp = changed ? cache_.stamp_of(cmd.kind, cmd.key) : index{};
  if (continues)
    note_sweep(at, before.spill, spills, cache_, saves_);
  if (journal_.is_recording() && has_large_row(after)) {
    row_journal::edit edit;
    if (!cmd.replace && has_large_row(before))
      edit = {cache_.stamp_of(cmd.kind, cmd.key),
              changed_in_cell_row(before.content.parts, cmd.parts, spills)};
    journal_.add({at.value, row_key(cmd.kind, cmd.key.text())}, std::move(edit));
  }
  const auto change_cell = [&](std::optional<kept_cell>& kept) {
    auto& parts = after.content.parts;
    if (kept && !cmd.replace)
      parts = std::move(kept->content.parts);
    change_parts(parts, cmd.parts);
    for (const auto& change : spills) {
      if (!change.bytes.empty())
        parts.erase(parts.find(name_of_part(change.before)));
      cache_.replace_part(change.before, at, change.bytes);
    }
    kept = std::move(after);
    if (changed)
      saves_.add(cmd.key.text(), old_stamp, at, *changed, *kept);
    else if (cmd.kind == state_kind::singleton)
      saves_.forget(cmd.key.text());
  };
  cache_.edit(cmd.kind, cmd.key, at, std::cref(change_cell));
  return {};
}

void cells::erase(state_kind kind, const term& key) {
  const auto* known = find(kind, key);
  if (known == nullptr)
    return;
  discard_spill(*known);
  note_for_feed(kind, key, *known, nullptr);
  cache_.edit(kind, key, entry_, [](std::optional<kept_cell>& kept) { kept.reset(); });
}

void cells::discard_spill(const kept_cell& kept) {
  if (kept.spill.valid() && !canary("SPILLED_PARTS_STAY"))
    discarded_.try_emplace(kept.spill);
}

void cells::note_for_feed(state_kind kind, const term& key, const kept_cell& before,
                          kept_cell* after) {
  if (kind != state_kind::singleton || level_ < feed_level)
    return;
  if (tracks_changes_)
    changed_.push_back(key_number(key));
  if (after == nullptr)
    saves_.forget(key.text());
  if (!before.type.empty() && (after == nullptr || after->type != before.type))
    erasures_.add(entry_, key.text(), before.type);
  const bool keeps_spill = after != nullptr && after->spill == before.spill;
  if (before.spill.valid() && !keeps_spill)
    cache_.set_owner(before.spill, nullptr, entry_);
  if (after == nullptr || !after->spill.valid())
    return;
  if (!keeps_spill || !before.spill_has_owner)
    cache_.set_owner(after->spill, &key, entry_);
  after->spill_has_owner = true;
}

feed_page cells::read_feed(const feed_filter& filter, const feed_position& from,
                           std::size_t page_bytes, bool keeps_shortcuts) const {
  if (filter.key == all_rows_key)
    return read_row_feed(cache_, journal_, entry_, from, page_bytes);
  return registry::read_feed({cache_, erasures_, saves_, entry_}, filter, from, page_bytes,
                             keeps_shortcuts);
}

void cells::remove_discarded_parts(std::uint64_t most) {
  while (most > 0 && !discarded_.empty()) {
    auto& [spill, next_name] = *discarded_.begin();
    std::vector<cell_row> rows;
    cache_.scan_parts(spill, {}, next_name, false, [&rows, most](const cell_row& row) {
      rows.push_back(row);
      return rows.size() < most;
    });
    for (const auto& row : rows)
      cache_.replace_part(row, entry_, {});
    if (rows.size() < most)
      discarded_.erase(discarded_.begin());
    else
      next_name = name_of_part(rows.back());
    most -= std::max<std::uint64_t>(rows.size(), 1);
  }
}

void cells::amend(const term& name, const std::function<void(kept_cell&)>& change) {
  const auto version = cache_.find(state_kind::singleton, name, true)->content.version;
  const auto old_stamp = cache_.stamp_of(state_kind::singleton, name);
  // Image 9 has no stamps, so until level 2 a stamp is the version.
  cache_.edit(state_kind::singleton, name, level_ >= stored_cells_level ? entry_ : version,
              [&](std::optional<kept_cell>& kept) {
                if (kept)
                  change(*kept);
                // One entry may complete a stop and take it back. The first has noted the row.
                if (kept && level_ >= feed_level && old_stamp != entry_)
                  saves_.add(name.text(), old_stamp, entry_, {}, *kept);
                if (kept && journal_.is_recording() && has_large_row(*kept))
                  journal_.add({entry_.value, row_key(state_kind::singleton, name.text())},
                               {old_stamp, std::vector<std::string>{}});
              });
}

std::optional<singleton_spec> cells::spec_of(const term& name) const {
  const auto* kept = find(state_kind::singleton, name);
  singleton_spec spec;
  if (kept == nullptr || kept->spec.empty() || !decode(kept->spec.view(), spec))
    return std::nullopt;
  return spec;
}

void cells::on_started(const term& name, const singleton_spec& spec) {
  const auto stored = level_ >= redefinition_level ? spec_of(name) : std::nullopt;
  if (stored && stored->starts_unlike(spec))
    amend(name, [&spec](kept_cell& kept) { kept.spec = spec_to_wake(spec); });
}

void cells::set_awake(const term& name, bool awake) {
  cache_.set_awake(name, awake);
}

void cells::set_stopped(const term& name, bool stopped) {
  const auto* known = find(state_kind::singleton, name);
  if (known == nullptr || known->stopped == stopped)
    return;
  // Its next instance replaces the text.
  const bool strands_messages = stopped && level_ >= message_orders_level
                                && known->content.extension && has_messages(name)
                                && !canary("STOP_HIDES_MESSAGES");
  amend(name, [stopped, strands_messages](kept_cell& kept) {
    kept.stopped = stopped;
    if (strands_messages && kept.content.extension)
      kept.content.extension->stuck = stopped_with_messages;
  });
}

bool cells::has_messages(const term& name) const {
  return cache_.has_part(*cache_.find(state_kind::singleton, name, true), outbox_prefix);
}

bool cells::wakes_for_expiry() const {
  return level_ < receipt_expiry_level || canary("EXPIRY_STARTS_SINGLETON");
}

std::uint64_t cells::next_wake_ms() const {
  return wake_time(cache_.earliest_ms(cell_order::sleepers_by_alarm),
                   wakes_for_expiry() ? cache_.earliest_ms(cell_order::sleepers_by_expiry) : 0);
}

std::optional<term> cells::next_to_wake(std::uint64_t unix_ms) const {
  const auto* first = cache_.first(cell_order::sleepers_by_alarm);
  const auto* expiry = wakes_for_expiry() ? cache_.first(cell_order::sleepers_by_expiry) : nullptr;
  if (expiry != nullptr && (first == nullptr || *expiry <= *first))
    first = expiry;
  if (first == nullptr || first->number > unix_ms)
    return std::nullopt;
  return key_of_row(first->key);
}

std::uint64_t cells::next_receipt_expiry_ms() const {
  return level_ < receipt_expiry_level ? 0 : cache_.earliest_ms(cell_order::sleepers_by_expiry);
}

void cells::expire_receipts(index at, std::uint64_t now_ms, std::uint64_t most) {
  constexpr std::size_t receipts_per_step = 16;
  constexpr std::size_t max_spilled_at_once = 1024;
  constexpr std::size_t bytes_per_step = std::size_t{8} << 10U;
  while (most > 0 && level_ >= receipt_expiry_level) {
    const auto* first = cache_.first(cell_order::sleepers_by_expiry);
    if (first == nullptr || first->number > now_ms)
      return;
    registry::save cmd;
    cmd.key = key_of_row(first->key);
    const auto* found = cache_.find(cmd.kind, cmd.key, true);
    PAXTOR_CHECK("I69", found != nullptr);
    const auto& kept = *found;
    most -=
      std::min<std::uint64_t>(most, 1 + kept.receipts / receipts_per_step
                                      + (kept.part_bytes - kept.spilled_bytes) / bytes_per_step);
    cmd.schema = kept.content.schema;
    cmd.alarm_ms = kept.content.alarm_ms;
    cmd.extension = kept.content.extension;
    cache_.scan_parts(kept.spill, receipt_prefix, {}, false, [&cmd](const cell_row& row) {
      cmd.parts.emplace(name_of_part(row), blob{});
      return cmd.parts.size() < max_spilled_at_once;
    });
    if (cmd.parts.size() == max_spilled_at_once)
      cmd.tidy_ms = kept.content.tidy_ms;
    for (const auto& [name, bytes] : kept.content.parts)
      if (name.starts_with(receipt_prefix))
        cmd.parts.emplace(name, blob{});
    if (write(at, kept.at, cmd, {}).code != status::ok)
      return; // Only a canary refuses a cell that shrinks.
  }
}

void cells::complete(start_singleton& order, std::size_t& budget) const {
  const auto* kept = find(state_kind::singleton, order.name);
  if (kept == nullptr || canary("STARTS_WITHOUT_STATE"))
    return;
  const auto& content = kept->content;
  if (kept->spill.valid() || kept->part_bytes > std::min(budget, max_cell_in_order)) {
    order.state = {content.version,  content.schema, content.alarm_ms, content.tidy_ms, {},
                   content.extension};
    order.bytes_to_fetch = kept->part_bytes;
    return;
  }
  order.state = cache_.find(state_kind::singleton, order.name, true)->content;
  budget -= kept->part_bytes;
}

stored_state cells::report_of(state_kind kind, const term& key, const kept_cell& kept) {
  stored_state report;
  report.kind = kind;
  report.key = key.text();
  report.version = kept.content.version.value;
  report.at = wall_time_of(kept.at);
  report.bytes = quota_size(key, kept);
  report.type = kept.type;
  report.schema = kept.content.schema;
  report.alarm = wall_time_of(kept.content.alarm_ms);
  report.tidy_at = wall_time_of(kept.content.tidy_ms);
  report.stopped = kept.stopped;
  report.receipts = kept.receipts;
  report.near_limit = kept.near_limit();
  if (const auto& extension = kept.content.extension) {
    report.extended = true;
    report.tag = extension->tag;
    report.wake_at = wall_time_of(extension->wake_ms);
    report.stuck = extension->stuck;
  }
  return report;
}

stored_state cells::page_of(state_kind kind, const term& key, const kept_cell& kept,
                            std::string_view next_part, std::size_t page_bytes) const {
  auto report = report_of(kind, key, kept);
  report.spec = kept.spec.view();
  if (next_part.empty()) {
    for (const auto& [name, bytes] : kept.content.parts)
      report.parts.emplace_hint(report.parts.end(), name, bytes.view());
  }
  const auto most = page_bytes != 0 ? std::min(page_bytes, max_cell_bytes) : max_cell_bytes;
  std::size_t bytes = 0;
  cache_.scan_parts(kept.spill, {}, next_part, true, [&](const cell_row& row) {
    const auto name = name_of_part(row);
    if (bytes >= most) {
      report.next_part = name;
      return false;
    }
    bytes += part_size(name, row.parts.size());
    report.parts.emplace(name, row.parts.view());
    return true;
  });
  return report;
}

void cells::count(cluster_counts& counts) const {
  const auto& totals = cache_.totals();
  counts.states = totals.cells;
  counts.state_bytes = totals.bytes;
  counts.state_quota = quota_;
  counts.states_near_limit = totals.near_limit;
  counts.stuck_outboxes = totals.stuck;
  counts.alarms = totals.alarms;
  const auto* next = cache_.first(cell_order::all_by_alarm);
  counts.next_alarm = shown_wake_time(wall_time_of(next != nullptr ? next->number : 0));
  if (next != nullptr && counts.next_alarm)
    counts.next_alarm_key = key_of_row(next->key).text();
}

std::uint64_t cells::effort(const registry::save& cmd, std::uint64_t /*batch_limit*/) {
  std::size_t bytes = 0;
  for (const auto& [name, part] : cmd.parts)
    bytes += part_size(name, part.size());
  return bytes / 4096;
}

const char* cells::audit() const {
  return cache_.is_consistent() ? nullptr : "I69";
}

void cells::save(image_writer& out) const {
  if (!out.has(level_1_image))
    return;
  out.number(quota_);
  if (out.has(level_2_image)) {
    out.number(discarded_.size());
    for (const auto& [spill, next_name] : discarded_) {
      out.id(spill);
      out.text(next_name);
    }
    return;
  }
  // The quota counts more than is written. Pages that stay unused cost no memory, and the image is
  // not copied while it grows.
  out.reserve(cache_.totals().bytes);
  for (const auto kind : {state_kind::singleton, state_kind::lock}) {
    std::uint64_t count = 0;
    cache_.for_each_in_memory(kind, [&count](const term&, const kept_cell&) { ++count; });
    out.number(count);
    cache_.for_each_in_memory(kind, [&out](const term& key, const kept_cell& kept) {
      out.text(key.text());
      save_cell(out, kept);
    });
  }
}

bool cells::load(image_reader& in) {
  erasures_ = recent_erasures{entry_};
  saves_.start_after(entry_);
  if (!in.has(level_1_image))
    return true;
  quota_ = in.number_upto(in.has(level_2_image) ? max_quota : max_memory_quota);
  if (in.has(level_2_image)) {
    for (auto left = in.count(); left > 0 && in.ok(); --left) {
      const auto spill = in.id<index>();
      if (!spill.valid() || (!discarded_.empty() && discarded_.rbegin()->first >= spill))
        return false;
      discarded_.emplace(spill, in.text(max_text_bytes));
    }
    return in.ok();
  }
  for (const auto kind : {state_kind::singleton, state_kind::lock}) {
    std::optional<term> before;
    for (auto left = in.count(); left > 0 && in.ok(); --left) {
      auto key = term::from_canonical(std::string{in.text(max_term_bytes)});
      if (before && *before >= key)
        return false;
      auto loaded = load_cell(in);
      cache_.edit(kind, key, loaded.content.version,
                  [&loaded](std::optional<kept_cell>& kept) { kept = std::move(loaded); });
      before = std::move(key);
    }
  }
  return in.ok();
}

} // namespace paxtor::registry
