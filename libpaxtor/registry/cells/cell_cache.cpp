#include "libpaxtor/registry/cells/cell_cache.hpp"

#include <algorithm>
#include <iterator>
#include <limits>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

namespace {

/// Bounds how long one `trim` holds up the log.
constexpr int max_evictions_at_once = 512;
/// What an entry takes beside what the quota counts for its cell.
constexpr std::size_t entry_overhead = 256;

constexpr std::array<cell_order, 3> all_cell_orders{
  cell_order::sleepers_by_alarm, cell_order::sleepers_by_expiry, cell_order::all_by_alarm};

/// The cell's time in this order. 0: it does not stand in it.
std::uint64_t time_in(cell_order order, const kept_cell& kept) {
  if (kept.awake && order != cell_order::all_by_alarm)
    return 0;
  return order == cell_order::sleepers_by_expiry ? kept.active_expiry_ms() : kept.active_alarm_ms();
}

void add_to_totals(cell_totals& totals, state_kind kind, const term& key, index stamp,
                   const kept_cell& kept) {
  ++totals.cells;
  totals.bytes += quota_size(key, kept);
  totals.alarms += kept.active_alarm_ms() != 0 ? 1 : 0;
  totals.near_limit += kept.near_limit() ? 1 : 0;
  totals.stuck += kept.stuck() ? 1 : 0;
  totals.checksum += checksum_term(row_key(kind, key.text()), stamp);
  ++totals.formats[{kept.type, kept.content.schema}];
}

void take_from_totals(cell_totals& totals, state_kind kind, const term& key, index stamp,
                      const kept_cell& kept) {
  --totals.cells;
  totals.bytes -= quota_size(key, kept);
  totals.alarms -= kept.active_alarm_ms() != 0 ? 1 : 0;
  totals.near_limit -= kept.near_limit() ? 1 : 0;
  totals.stuck -= kept.stuck() ? 1 : 0;
  totals.checksum -= checksum_term(row_key(kind, key.text()), stamp);
  const auto format = totals.formats.find({kept.type, kept.content.schema});
  if (format != totals.formats.end() && --format->second == 0)
    totals.formats.erase(format);
}

[[noreturn]] void fail_on_row(const term& key, const char* problem) {
  throw cell_damage{"the saved state of the key " + brief(key.text()) + " " + problem};
}

kept_cell decode_stored(const term& key, const cell_row& row, bool with_parts) {
  auto kept = cell_of_row(row, with_parts);
  if (!kept)
    fail_on_row(key, "is damaged");
  return std::move(*kept);
}

/// False: the visitor has had enough.
bool visit_in_order(std::vector<changed_row>& rows, const row_position& from,
                    const std::function<bool(const changed_row&)>& visit) {
  std::ranges::sort(rows, {}, &changed_row::position);
  return std::ranges::all_of(
    rows, [&](const changed_row& row) { return row.position < from || visit(row); });
}

} // namespace

// -- parts ----------------------------------------------------------------------------------------

cell_cache::entry_map& cell_cache::map_of(state_kind kind) {
  return kind == state_kind::lock ? all_.back() : all_.front();
}

const cell_cache::entry_map& cell_cache::map_of(state_kind kind) const {
  return kind == state_kind::lock ? all_.back() : all_.front();
}

timer_queue& cell_cache::queue_of(cell_order order) {
  return queues_.at(static_cast<std::size_t>(order));
}

const timer_queue& cell_cache::queue_of(cell_order order) const {
  return queues_.at(static_cast<std::size_t>(order));
}

void cell_cache::for_each_timer(
  const term& key, const kept_cell& kept,
  const std::function<void(timer_queue&, const row_position&)>& update) {
  if (kept.wake_ms() == 0)
    return;
  row_position timer{0, row_key(state_kind::singleton, key.text())};
  for (const auto order : all_cell_orders) {
    timer.number = time_in(order, kept);
    update(queue_of(order), timer);
  }
}

void cell_cache::account(const term& key, entry& held, bool unmerged, std::size_t more) {
  (held.unmerged ? unmerged_bytes_ : cached_bytes_) -= held.bytes;
  auto& to = unmerged ? unmerged_ : cached_;
  to.splice(to.end(), held.unmerged ? unmerged_ : cached_, held.place);
  held.unmerged = unmerged;
  held.bytes =
    entry_overhead + more + (held.kept ? quota_size(key, *held.kept) : key.text().size());
  if (held.kept)
    held.bytes -= held.has_parts ? held.kept->spilled_bytes : held.kept->part_bytes;
  (unmerged ? unmerged_bytes_ : cached_bytes_) += held.bytes;
}

// -- reading --------------------------------------------------------------------------------------

auto cell_cache::insert(state_kind kind, const term& key) -> entry_map::iterator {
  const auto pos = map_of(kind).try_emplace(key).first;
  pos->second.place = cached_.emplace(cached_.end(), kind, pos);
  return pos;
}

auto cell_cache::lookup(state_kind kind, const term& key) -> std::optional<entry_map::iterator> {
  if (const auto pos = map_of(kind).find(key); pos != map_of(kind).end()) {
    if (!pos->second.unmerged)
      cached_.splice(cached_.end(), cached_, pos->second.place);
    return pos;
  }
  if (!stored_upto_.valid())
    return std::nullopt;
  // Without its parts: one entry may look at hundreds of cells with a MiB each.
  ++reads_;
  const auto wanted = row_key(kind, key.text());
  const auto rows = storage_.store->scan_keys(cell_area::main, wanted, {1, 1, false});
  const auto pos = insert(kind, key);
  auto& held = pos->second;
  if (!rows.empty() && rows.front().key == wanted && !rows.front().erased()) {
    auto& kept = held.kept.emplace(decode_stored(key, rows.front(), false));
    held.stamp = rows.front().stamp;
    held.has_parts = kept.part_bytes == 0;
    for_each_timer(key, kept, &timer_queue::on_loaded);
    kept.awake = kind == state_kind::singleton && is_awake_(key);
    for_each_timer(key, kept, &timer_queue::add);
  }
  account(key, held, false);
  return pos;
}

void cell_cache::load_parts(state_kind kind, entry_map::iterator pos) {
  auto& [key, held] = *pos;
  ++reads_;
  const auto row = storage_.store->find(row_key(kind, key.text()));
  if (!row || row->stamp != held.stamp || !held.kept)
    fail_on_row(key, "has changed on the disk");
  held.kept->content.parts = decode_stored(key, *row, true).content.parts;
  held.has_parts = true;
  account(key, held, false);
}

const kept_cell* cell_cache::find(state_kind kind, const term& key, bool with_parts) {
  const auto pos = lookup(kind, key);
  if (!pos)
    return nullptr;
  auto& held = (*pos)->second;
  if (with_parts && !held.has_parts)
    load_parts(kind, *pos);
  return held.kept ? &*held.kept : nullptr;
}

bool cell_cache::needs_read(state_kind kind, const term& key) const {
  if (!stored_upto_.valid())
    return false;
  const auto pos = map_of(kind).find(key);
  return pos == map_of(kind).end() || !pos->second.has_parts;
}

bool cell_cache::may_have_prefix(state_kind kind, const std::string& prefix) const {
  const auto next = map_of(kind).lower_bound(term::from_canonical(prefix));
  if (next != map_of(kind).end() && next->first.text().starts_with(prefix))
    return true;
  const auto* store = store_in_use();
  if (store == nullptr)
    return false;
  const auto from = row_key(kind, prefix);
  const auto rows =
    store->scan_keys(cell_area::main, from, {1, storage_.limits.batch_bytes, false});
  return !rows.empty() && rows.front().key.starts_with(from);
}

void cell_cache::scan_rows(state_kind kind, const std::string& from, bool with_parts,
                           const row_labels& filter, const row_visitor& visit) const {
  const auto& in_memory = map_of(kind);
  auto next = in_memory.lower_bound(term::from_canonical(from));
  // Visits the unmerged cells up to `key`, and returns false if the visitor has had enough.
  const auto visit_unmerged = [&](const term* key) {
    for (; next != in_memory.end() && (key == nullptr || next->first <= *key); ++next)
      if (next->second.unmerged && !visit(next->first, &next->second, nullptr))
        return false;
    return true;
  };
  // A short list should not pay for a whole batch.
  scan_limit limit{1, storage_.limits.batch_bytes, with_parts, filter};
  auto cursor = row_key(kind, from);
  for (bool more = stored_upto_.valid(); more;) {
    limit.rows = std::min(limit.rows * 16, storage_.limits.batch_rows);
    const auto rows = storage_.store->scan_keys(cell_area::main, cursor, limit);
    more = limit.reached_by(rows) && kind_of_row(rows.back().key) == kind;
    for (const auto& row : rows) {
      if (kind_of_row(row.key) != kind)
        break;
      const auto key = key_of_row(row.key);
      if (!visit_unmerged(&key))
        return;
      const auto* same = next != in_memory.begin() ? &*std::prev(next) : nullptr;
      const bool hidden = same != nullptr && same->first == key && same->second.unmerged;
      if ((!hidden || canary("LISTS_SHOW_OLD_ROWS")) && !visit(key, nullptr, &row))
        return;
      cursor = row.key + '\0';
    }
  }
  visit_unmerged(nullptr);
}

void cell_cache::scan(state_kind kind, const std::string& from, bool with_parts,
                      const row_labels& filter, const visitor& visit) const {
  scan_rows(kind, from, with_parts, filter,
            [&](const term& key, const entry* held, const cell_row* row) {
              if (held != nullptr)
                return visit(key, held->kept ? &*held->kept : nullptr);
              if (row->erased())
                return visit(key, nullptr);
              const auto kept = decode_stored(key, *row, with_parts);
              return visit(key, &kept);
            });
}

// -- by stamp -------------------------------------------------------------------------------------

void cell_cache::scan_changes(const row_position& from,
                              const std::function<bool(const changed_row&)>& visit) const {
  const auto visit_stored = [&](const cell_row& row) {
    changed_row changed{{row.stamp.value, row.key}};
    changed.stored = true;
    if (is_part_row(row.key)) {
      changed.outdated = spilled_.is_unmerged(row.key);
      changed.part = changed.outdated ? nullptr : &row;
      return visit(changed);
    }
    const auto key = key_of_row(row.key);
    const auto& in_memory = map_of(kind_of_row(row.key));
    const auto held = in_memory.find(key);
    changed.outdated = held != in_memory.end() && held->second.unmerged;
    if (changed.outdated || row.erased())
      return visit(changed);
    const auto kept = decode_stored(key, row, false);
    changed.kept = &kept;
    return visit(changed);
  };
  scan_limit limit{1, storage_.limits.batch_bytes, false};
  auto cursor = from;
  for (bool more = stored_upto_.valid() && from.number <= stored_upto_.value; more;) {
    limit.rows = std::min(limit.rows * 16, storage_.limits.batch_rows);
    const auto rows = storage_.store->scan_changes(cursor, stored_upto_, limit);
    if (!std::ranges::all_of(rows, visit_stored))
      return;
    more = limit.reached_by(rows);
    if (more)
      cursor = {rows.back().stamp.value, rows.back().key + '\0'};
  }
  if (!canary("FEED_MISSES_UNMERGED"))
    scan_unmerged_changes(from, visit);
}

void cell_cache::scan_unmerged_changes(const row_position& from,
                                       const std::function<bool(const changed_row&)>& visit) const {
  const auto stamp_of_cell = [](const auto& held) { return held.second->second.stamp.value; };
  const auto stamp_of_part = [](const cell_row* row) { return row->stamp.value; };
  // Readers are mostly near the end.
  const auto first_of = [&from](const auto& all, const auto& stamp_of) {
    auto first = all.end();
    while (first != all.begin() && stamp_of(*std::prev(first)) >= from.number)
      --first;
    return first;
  };
  const auto& parts = spilled_.by_stamp();
  auto cell = first_of(unmerged_, stamp_of_cell);
  auto part = first_of(parts, stamp_of_part);
  constexpr auto no_stamp = std::numeric_limits<std::uint64_t>::max();
  std::vector<changed_row> rows;
  while (cell != unmerged_.end() || part != parts.end()) {
    const auto stamp = std::min(cell != unmerged_.end() ? stamp_of_cell(*cell) : no_stamp,
                                part != parts.end() ? stamp_of_part(*part) : no_stamp);
    rows.clear();
    for (; cell != unmerged_.end() && stamp_of_cell(*cell) == stamp; ++cell) {
      const auto& [key, held] = *cell->second;
      rows.push_back(
        {{stamp, row_key(cell->first, key.text())}, held.kept ? &*held.kept : nullptr});
    }
    for (; part != parts.end() && stamp_of_part(*part) == stamp; ++part)
      rows.push_back({{stamp, (*part)->key}, nullptr, *part});
    if (!visit_in_order(rows, from, visit))
      return;
  }
}

void cell_cache::scan_changes_of(const term& name, const row_position& from,
                                 const std::function<bool(const changed_row&)>& visit) const {
  const auto pos = map_of(state_kind::singleton).find(name);
  const auto* held = pos != map_of(state_kind::singleton).end() ? &pos->second : nullptr;
  if (held == nullptr || !held->unmerged || !held->kept
      || (held->stored_stamp.value >= from.number && !canary("KEY_FEED_SKIPS_STORE")))
    return scan_changes(from, visit);
  const auto& kept = *held->kept;
  std::vector<changed_row> rows{
    {{held->stamp.value, row_key(state_kind::singleton, name.text())}, &kept}};
  for (const auto& prefix : {owner_row_key(kept.spill), part_row_key(kept.spill, {})})
    for (const auto* part : spilled_.unmerged_with(prefix))
      if (part->stamp.value >= from.number)
        rows.push_back({{part->stamp.value, part->key}, nullptr, part});
  visit_in_order(rows, from, visit);
}

bool cell_cache::knows_erasures_from(std::uint64_t entry) const {
  return entry > forgotten_upto_.value
         && (entry > stored_upto_.value || entry > storage_.store->marks().horizon.value);
}

// -- by time --------------------------------------------------------------------------------------

const row_position* cell_cache::first(cell_order order) {
  const auto counts = [this, order](const std::string& key) {
    const auto name = key_of_row(key);
    return (!map_of(state_kind::singleton).contains(name) || canary("OLD_ROWS_RING"))
           && (order == cell_order::all_by_alarm || !is_awake_(name));
  };
  return queue_of(order).first(storage_.store.get(), storage_.limits.batch_rows, counts);
}

std::uint64_t cell_cache::earliest_ms(cell_order order) const {
  return queue_of(order).earliest_ms();
}

std::vector<std::string> cell_cache::stored_due(cell_order order, std::uint64_t unix_ms) const {
  std::vector<std::string> keys;
  for (const auto& timer : queue_of(order).window()) {
    if (timer.number > unix_ms)
      break;
    keys.push_back(timer.key);
  }
  return keys;
}

void cell_cache::for_each_in_memory(
  state_kind kind, const std::function<void(const term&, const kept_cell&)>& visit) const {
  for (const auto& [key, held] : map_of(kind))
    if (held.kept)
      visit(key, *held.kept);
}

// -- spilled parts --------------------------------------------------------------------------------

const cell_store* cell_cache::store_in_use() const {
  return stored_upto_.valid() ? storage_.store.get() : nullptr;
}

bool cell_cache::has_spill(state_kind kind, const term& key) const {
  if (totals_.part_rows == 0)
    return false;
  const auto pos = map_of(kind).find(key);
  return pos != map_of(kind).end() && pos->second.kept && pos->second.kept->spill.valid();
}

cell_row cell_cache::find_part(index spill, std::string_view name) {
  const auto key = part_row_key(spill, name);
  reads_ += stored_upto_.valid() && !spilled_.is_unmerged(key) ? 1 : 0;
  return spilled_.find(store_in_use(), key);
}

void cell_cache::scan_parts(index spill, std::string_view prefix, std::string_view from,
                            bool with_parts, const spilled_parts::visitor& visit) const {
  if (spill.valid())
    spilled_.scan(store_in_use(), storage_.limits, part_row_key(spill, prefix),
                  part_row_key(spill, std::max(prefix, from)), with_parts, visit);
}

void cell_cache::scan_part_rows(const std::string& from,
                                const spilled_parts::visitor& visit) const {
  const auto first = part_row_key({}, {});
  spilled_.scan(store_in_use(), storage_.limits, first.substr(0, 1), std::max(first, from), true,
                visit);
}

bool cell_cache::has_part(const kept_cell& kept, std::string_view prefix) const {
  const auto first = kept.content.parts.lower_bound(prefix);
  bool found = first != kept.content.parts.end() && first->first.starts_with(prefix);
  if (!found)
    scan_parts(kept.spill, prefix, {}, false, [&found](const cell_row&) {
      found = true;
      return false;
    });
  return found;
}

void cell_cache::replace_part(const cell_row& before, index stamp, const blob& bytes) {
  spilled_.replace(before, stamp, bytes, may_merge_, totals_);
  if (bytes.empty() && !may_merge_)
    forgotten_upto_ = stamp;
}

blob cell_cache::read_part(const std::string& key) const {
  return spilled_.find(store_in_use(), key, true).parts;
}

std::optional<term> cell_cache::owner_of(index spill) const {
  const auto key = read_part(owner_row_key(spill));
  if (key.empty())
    return std::nullopt;
  return term::from_canonical(std::string{key.view()});
}

void cell_cache::set_owner(index spill, const term* key, index stamp) {
  // The first spill of a cell must not wait for the disk.
  const bool is_new = key != nullptr && spill == stamp;
  reads_ += !is_new && stored_upto_.valid() && !spilled_.is_unmerged(owner_row_key(spill)) ? 1 : 0;
  const auto before = spilled_.find(is_new ? nullptr : store_in_use(), owner_row_key(spill));
  if (before.erased() == (key != nullptr))
    replace_part(before, stamp, key != nullptr ? blob{key->text()} : blob{});
}

void cell_cache::save_part_rows(image_writer& out, bool whole, bool with_erased) const {
  const auto save = [&](const cell_row& row) {
    if (with_erased || !row.erased())
      save_section_row(out, row);
    return true;
  };
  if (!whole)
    return spilled_.for_each_unmerged(save);
  scan_part_rows({}, save);
}

// -- changing -------------------------------------------------------------------------------------

void cell_cache::edit(state_kind kind, const term& key, index stamp,
                      const std::function<void(std::optional<kept_cell>&)>& change) {
  const auto found = lookup(kind, key);
  const auto pos = found ? *found : insert(kind, key);
  auto& held = pos->second;
  const auto size_before = held.kept ? quota_size(key, *held.kept) - held.kept->spilled_bytes : 0;
  if (held.kept) {
    take_from_totals(totals_, kind, key, held.stamp, *held.kept);
    for_each_timer(key, *held.kept, &timer_queue::remove);
  }
  change(held.kept);
  if (!held.unmerged)
    held.stored_stamp = held.stamp;
  held.stamp = stamp;
  held.has_parts = true;
  if (held.kept) {
    add_to_totals(totals_, kind, key, stamp, *held.kept);
    for_each_timer(key, *held.kept, &timer_queue::add);
  }
  if (!held.kept && (!may_merge_ || canary("ERASED_CELLS_RETURN"))) {
    forgotten_upto_ = stamp;
    return evict(kind, pos);
  }
  // An erased cell counts with its old size, so that a merge soon frees its disk space.
  account(pos->first, held, true, held.kept ? 0 : size_before);
}

void cell_cache::set_awake(const term& name, bool awake) {
  const auto pos = lookup(state_kind::singleton, name);
  if (!pos)
    return;
  auto& kept = (*pos)->second.kept;
  if (!kept || kept->awake == awake)
    return;
  for_each_timer(name, *kept, &timer_queue::remove);
  kept->awake = awake;
  for_each_timer(name, *kept, &timer_queue::add);
}

void cell_cache::on_merged(index upto, bool any_rows) {
  PAXTOR_CHECK("I180", may_merge_ && upto >= stored_upto_);
  stored_upto_ = any_rows ? upto : index{};
  if (!any_rows && !canary("EMPTY_STORE_HIDES_ERASES"))
    forgotten_upto_ = std::max(forgotten_upto_, upto);
  spilled_.on_merged(upto);
  for (auto next = unmerged_.begin(); next != unmerged_.end();) {
    auto& [key, held] = *(next++)->second;
    if (held.stamp <= upto || canary("UNMERGED_CELLS_LEAVE"))
      account(key, held, false);
    else
      held.stored_stamp = upto;
  }
}

void cell_cache::evict(state_kind kind, entry_map::iterator pos) {
  auto& [key, held] = *pos;
  if (held.kept)
    for_each_timer(key, *held.kept, [this](timer_queue& queue, const row_position& timer) {
      queue.on_evicted(timer, storage_.limits.batch_rows);
    });
  (held.unmerged ? unmerged_bytes_ : cached_bytes_) -= held.bytes;
  (held.unmerged ? unmerged_ : cached_).erase(held.place);
  map_of(kind).erase(pos);
}

void cell_cache::trim() {
  for (int done = 0; done < max_evictions_at_once && cached_bytes_ > storage_.limits.cache_bytes;
       ++done)
    evict(cached_.front().first, cached_.front().second);
}

// -- audit and image ------------------------------------------------------------------------------

bool cell_cache::is_consistent() const {
  cell_totals counted;
  std::array<std::size_t, all_cell_orders.size()> timers{};
  for (const auto kind : {state_kind::singleton, state_kind::lock}) {
    for (const auto& [key, held] : map_of(kind)) {
      if (!held.kept)
        continue;
      if (!is_sound(kind, *held.kept, held.has_parts))
        return false;
      add_to_totals(counted, kind, key, held.stamp, *held.kept);
      for (const auto order : all_cell_orders) {
        const row_position timer{time_in(order, *held.kept), row_key(kind, key.text())};
        if (timer.number != 0 && !queue_of(order).in_memory().contains(timer))
          return false;
        timers.at(static_cast<std::size_t>(order)) += timer.number != 0 ? 1 : 0;
      }
    }
  }
  spilled_.for_each_unmerged([&counted](const cell_row& row) {
    counted.part_rows += row.erased() ? 0 : 1;
    counted.checksum += row.erased() ? 0 : checksum_term(row.key, row.stamp);
  });
  const auto has_no_others = [&](cell_order order) {
    return queue_of(order).in_memory().size() == timers.at(static_cast<std::size_t>(order));
  };
  return (stored_upto_.valid() || counted == totals_)
         && std::ranges::all_of(all_cell_orders, has_no_others);
}

void cell_cache::save_section(image_writer& out, bool whole) const {
  // An image without cells needs no store, so a cluster that only has locks never copies rows.
  const auto stored_upto = whole || totals_.rows() == 0 ? index{} : stored_upto_;
  save_section_front(out, stored_upto, totals_);
  // Pages that stay unused cost no memory, and the image is not copied while it grows.
  out.reserve(stored_upto.valid() ? unmerged_bytes() : totals_.bytes);
  for (const auto kind : {state_kind::lock, state_kind::singleton}) {
    const auto save = [&](const term& key, const entry* held, const cell_row* row) {
      if (held != nullptr && (held->kept || stored_upto.valid()))
        save_section_row(out, row_of(kind, key, held->stamp, held->kept ? &*held->kept : nullptr));
      else if (row != nullptr && !row->erased())
        save_section_row(out, *row);
      return true;
    };
    // The keys of part rows lie between those of the two kinds.
    if (kind == state_kind::singleton)
      save_part_rows(out, whole, stored_upto.valid());
    if (whole) {
      scan_rows(kind, {}, true, {}, save);
      continue;
    }
    for (const auto& [key, held] : map_of(kind))
      if (held.unmerged)
        save(key, &held, nullptr);
  }
  save_section_end(out);
}

bool cell_cache::load_section(const cell_section& section) {
  if (section.stored_upto.valid() && !may_merge_)
    return false;
  totals_ = section.totals;
  stored_upto_ = section.stored_upto;
  // Such an image has no erased rows.
  if (!stored_upto_.valid() && !canary("IMAGE_HIDES_ERASES"))
    forgotten_upto_ = section.last;
  const auto marks = may_merge_ ? storage_.store->marks() : store_marks{};
  const bool merged = marks.merged == section.last && marks.reach == section.last;
  if (merged && totals_.rows() > 0)
    stored_upto_ = section.last;
  if (stored_upto_.valid())
    for (auto& queue : queues_)
      queue.forget_store();
  if (stored_upto_ == section.last)
    return true;
  for (const auto& row : section.rows) {
    if (!is_valid_row(row))
      return false;
    if (is_part_row(row.key)) {
      spilled_.load(row);
      continue;
    }
    const auto kind = kind_of_row(row.key);
    auto& [key, held] = *insert(kind, key_of_row(row.key));
    held.stamp = row.stamp;
    held.stored_stamp = stored_upto_;
    held.kept = cell_of_row(row, true);
    if (held.kept) {
      held.kept->awake = kind == state_kind::singleton && is_awake_(key);
      for_each_timer(key, *held.kept, &timer_queue::add);
    }
    account(key, held, true);
  }
  spilled_.on_loaded();
  unmerged_.sort([](const auto& one, const auto& other) {
    return one.second->second.stamp < other.second->second.stamp;
  });
  return true;
}

} // namespace paxtor::registry
