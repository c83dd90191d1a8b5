#include "libpaxtor/registry/cells/cell_feed.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/key_prefix.hpp"

namespace paxtor::registry {

namespace {

/// Work counts towards the size of a page too: to look at a row in memory, to scan one in the
/// store, and to find one there. So a page takes a bounded time, however few rows fit the filter. A
/// reader gets one page in each round trip, so with larger numbers it falls behind a busy cluster.
constexpr std::size_t feed_look_bytes = 8;
constexpr std::size_t feed_scan_bytes = 48;
constexpr std::size_t feed_find_bytes = 96;

/// One page looks at so many rows at most to find out whether maps were cleared.
constexpr std::size_t max_rows_seen_for_clear = 8192;

/// All rows of this row's map begin so.
std::string_view map_prefix_of(std::string_view name) {
  return name.substr(0, name.find('\0') + 1);
}

/// Makes one page.
class feed_reader {
public:
  feed_reader(const feed_source& source, const feed_filter& filter, std::size_t page_bytes,
              bool keeps_shortcuts)
      : source_(source),
        filter_(filter),
        head_(key_head(filter.prefix)),
        room_(page_bytes),
        sends_parts_(keeps_shortcuts && !canary("FEED_RESENDS_CELLS")) {}

  [[nodiscard]] feed_page read(const feed_position& from) {
    page_.next = from;
    if (!from.since.valid() || from.since > source_.last)
      start_over();
    page_.current = filter_.key.empty() ? read_rows() : read_one_key();
    if (page_.current)
      page_.next = {source_.last, std::nullopt, {}, after_last(), page_.next.has_key};
    else
      page_.behind =
        after_last().number - std::min(page_.next.next_change.number, source_.last.value);
    return std::move(page_);
  }

private:
  /// The singleton that a spill or a place belongs to.
  struct cell_owner {
    term key;
    const kept_cell* kept = nullptr;
  };

  [[nodiscard]] row_position after_last() const { return {source_.last.value + 1, {}}; }

  void start_over() {
    page_.reset = true;
    page_.changes.clear();
    change_numbers_.clear();
    page_.next = {source_.last, std::string{}, {}, after_last()};
  }

  [[nodiscard]] bool fits_key(const term& key) const {
    return (filter_.key.empty() || key.text() == filter_.key) && begins_with(key.text(), head_);
  }

  [[nodiscard]] bool fits(const term& key, const kept_cell* kept) const {
    return kept != nullptr && fits_key(key) && (filter_.type.empty() || kept->type == filter_.type);
  }

  /// Whether the reader may find this key in its cursor.
  [[nodiscard]] bool may_name(const term& key, const kept_cell* kept) const {
    return (filter_.type.empty() ? fits_key(key) : fits(key, kept))
           || canary("CURSOR_NAMES_ANY_KEY");
  }

  /// A singleton that was erased, or never edited, keeps a cell for its receipts or its alarm.
  /// Users would count it as one that exists.
  [[nodiscard]] bool has_data(const kept_cell& kept) const {
    return kept.value_bytes != 0 || canary("FEED_SHOWS_EMPTY_CELLS")
           || (kept.content.extension && !kept.content.extension->tag.empty())
           || source_.cells.has_part(kept, map_prefix)
           || source_.cells.has_part(kept, outbox_prefix);
  }

  void spend(std::size_t bytes) { room_ -= std::min(room_, bytes); }

  // Each function that returns a bool returns whether it has come to its end.

  /// A thousand followers of single keys must not cost a thousand scans of all changes.
  [[nodiscard]] bool read_one_key() {
    const auto key = term::from_canonical(filter_.key);
    const auto* kept = source_.cells.find(state_kind::singleton, key, true);
    const auto& from = page_.next;
    if (kept == nullptr || !fits(key, kept) || !has_data(*kept)) {
      if (from.has_key)
        add_erasure(key);
      return true;
    }
    if (!from.next_key && from.has_key && kept->content.version <= from.since)
      return true;
    only_spill_ = kept->spill;
    if (kept->spill.valid())
      return read_rows();
    add_cell_row(key, *kept, from.has_key && !from.next_key ? from.since.next() : index{});
    return true;
  }

  [[nodiscard]] bool read_rows() {
    if (!page_.next.next_key) {
      const auto first = page_.next.next_change.number;
      const bool done = read_changes();
      // Only after the scan, because a merge may forget erased rows meanwhile.
      if (!must_start_over_
          && (source_.cells.knows_erasures_from(first) || canary("FEED_MISSES_ERASES")))
        return done;
      start_over();
    }
    // The next page checks the erasures. Nothing can have changed since a copy of one page began.
    return copy_cells() && (page_.reset || canary("FEED_ENDS_WITH_COPY"));
  }

  // -- by key -------------------------------------------------------------------------------------

  [[nodiscard]] bool copy_cells() {
    const auto first_key = page_.next.next_key.value_or("");
    const auto first_part = page_.next.next_part;
    bool done = true;
    const auto copy = [&](const term& key, const kept_cell* kept) {
      const auto from = key.text() == first_key ? first_part : std::string{};
      done = copy_cell(key, kept, from);
      return done;
    };
    const auto copy_range = [&](const std::string& head) {
      source_.cells.scan(state_kind::singleton, std::max(first_key, head), true,
                         {.type = filter_.type}, [&](const term& key, const kept_cell* kept) {
                           return key.text().starts_with(head) && copy(key, kept);
                         });
    };
    if (!filter_.key.empty()) {
      const auto key = term::from_canonical(filter_.key);
      copy(key, source_.cells.find(state_kind::singleton, key, true));
    } else {
      copy_range(head_);
      if (done && !head_.empty())
        copy_range("[" + head_);
    }
    if (done) {
      page_.next.next_key.reset();
      page_.next.next_part.clear();
    }
    return done;
  }

  /// If the cell has changed since its first page, the rows by stamp make up for that.
  [[nodiscard]] bool copy_cell(const term& key, const kept_cell* kept, const std::string& from) {
    const auto stop_at = [&](std::string_view part) {
      page_.next.next_key = key.text();
      page_.next.next_part = part;
      return false;
    };
    if (room_ == 0 && may_name(key, kept))
      return stop_at(from);
    spend(feed_scan_bytes);
    if (kept == nullptr || !fits(key, kept) || !has_data(*kept))
      return true;
    if (from.empty())
      add_whole_row(key, *kept);
    bool done = true;
    bool moved_on = from.empty();
    for (const auto prefix : {map_prefix, outbox_prefix}) {
      if (done)
        source_.cells.scan_parts(kept->spill, prefix, from, true, [&](const cell_row& row) {
          done = room_ > 0 || !moved_on || stop_at(name_of_part(row));
          if (done)
            add_row(key, *kept, name_of_part(row), row.parts);
          spend(feed_scan_bytes);
          moved_on = true;
          return done;
        });
    }
    return done;
  }

  // -- by stamp -----------------------------------------------------------------------------------

  [[nodiscard]] bool read_changes() {
    bool done = true;
    auto& next = page_.next.next_change;
    first_change_ = next;
    take_shortcuts();
    const auto visit = [&](const changed_row& row) {
      const bool begins_stamp = row.position.number > next.number;
      if (begins_stamp)
        next = {row.position.number, {}};
      if (!read_places_before(index{next.number}))
        return done = false;
      if (room_ == 0 && (begins_stamp || stop_within_stamp(row)))
        return done = false;
      spend(row.stored ? feed_scan_bytes : feed_look_bytes);
      if (row.outdated)
        return true;
      if (row.part != nullptr)
        read_part_change(*row.part, row.stored);
      else if (kind_of_row(row.position.key) == state_kind::singleton)
        read_cell_change(key_of_row(row.position.key), row.kept, index{next.number});
      return true;
    };
    if (only_spill_.valid())
      source_.cells.scan_changes_of(term::from_canonical(filter_.key), first_change_, visit);
    else
      source_.cells.scan_changes(first_change_, visit);
    return done;
  }

  void take_shortcuts() {
    auto& shortcuts = page_.next.shortcuts;
    if (!shortcuts.cleared.empty())
      clears_.emplace(shortcuts.cleared, shortcuts.cleared_at);
    if (!reads_places() || shortcuts.memory == source_.saves.id())
      return;
    // The voter that made the last page may have had other places, or none.
    shortcuts.memory = source_.saves.id();
    shortcuts.next_stamp =
      canary("FEED_TRUSTS_OTHER_VOTER") ? index{first_change_.number} : page_.next.since.next();
    shortcuts.next_key_hash = 0;
  }

  /// False if the position would name what the reader must not see. The page then goes on, at most
  /// to the end of this log entry.
  [[nodiscard]] bool stop_within_stamp(const changed_row& row) {
    const auto& key = row.position.key;
    auto& next = page_.next.next_change.key;
    if (!is_part_row(key)) {
      if (kind_of_row(key) != state_kind::singleton || !may_name(key_of_row(key), row.kept))
        return false;
      next = key;
      return true;
    }
    if (is_owner_row(key))
      return false;
    const auto spill = spill_of_row(key);
    if (owner_of(spill).kept == nullptr)
      next = part_row_key(spill.next(), {});
    else if (is_shown_row(std::string_view{key}.substr(part_row_key(spill, {}).size())))
      next = key;
    else
      return false;
    return true;
  }

  /// The follower of one key gets its row's parts with the row, which is the last that it reads.
  [[nodiscard]] bool reads_places() const { return sends_parts_ && filter_.key.empty(); }

  /// Adds the parts that have changed before `stamp`, in rows that a later save has moved on. If
  /// they came with the row, a reader that is behind would get them again after each save.
  [[nodiscard]] bool read_places_before(index stamp) {
    auto& next = page_.next.shortcuts;
    if (!reads_places() || next.next_stamp >= stamp)
      return true;
    const auto& places = source_.saves.places();
    const recent_saves::place* previous = nullptr;
    cell_owner owner;
    for (auto place = places.lower_bound({next.next_stamp, next.next_key_hash});
         place != places.end() && place->stamp < stamp; ++place) {
      if (place->stamp == place->cell->last || canary("FEED_MISSES_EARLIER_PARTS"))
        continue;
      const bool is_full = room_ == 0;
      const bool begins_stamp = previous == nullptr || previous->stamp != place->stamp;
      if (begins_stamp || previous->cell != place->cell)
        owner = find_fitting(term::from_canonical(std::string{place->key}));
      if (is_full
          && (begins_stamp || (previous->key_hash != place->key_hash && owner.kept != nullptr))) {
        next.next_stamp = place->stamp;
        next.next_key_hash = begins_stamp ? 0 : place->key_hash;
        return false;
      }
      previous = &*place;
      spend(feed_look_bytes);
      if (owner.kept != nullptr)
        add_part(owner.key, *owner.kept, *place->cell, place->name, place->stamp);
    }
    next.next_stamp = stamp;
    next.next_key_hash = 0;
    return true;
  }

  void read_cell_change(const term& key, const kept_cell* head, index stamp) {
    if (!fits_key(key))
      return;
    if (!fits(key, head)) {
      if (filter_.hides_other_types && !filter_.type.empty() && filter_.key.empty()
          && !source_.erasures.knows_all_after(page_.next.since))
        must_start_over_ = true;
      else if (filter_.type.empty()
               || source_.erasures.may_have(key.text(), filter_.type, page_.next.since))
        add_erasure(key);
      return;
    }
    const auto* kept = find_whole(key);
    if (kept == nullptr || !has_data(*kept))
      add_erasure(key);
    else
      add_cell_row(key, *kept, filter_.key.empty() ? stamp : page_.next.since.next());
  }

  void read_part_change(const cell_row& row, bool lacks_bytes) {
    const bool names_owner = is_owner_row(row.key);
    if (!names_owner && !is_shown_row(name_of_part(row)))
      return;
    const auto spill = spill_of_row(row.key);
    if (only_spill_.valid() && spill != only_spill_)
      return;
    const auto& [key, kept] = owner_of(spill);
    if (kept == nullptr)
      return;
    if (!names_owner) {
      const auto name = name_of_part(row);
      if (row.erased() && name.starts_with(map_prefix))
        return read_erased_row(key, *kept, row);
      const bool must_read = lacks_bytes && !row.erased();
      spend(must_read ? feed_find_bytes : 0);
      add_row(key, *kept, name, must_read ? source_.cells.read_part(row.key) : row.parts);
      if (!row.erased() && name.starts_with(clear_mark_prefix))
        note_clear(spill, name.substr(clear_mark_prefix.size()));
    } else if (row.stamp == spill && !canary("FEED_KEEPS_OLD_ROWS")) {
      // All rows of a new spill come after this one. One of level 2 got its owner row later.
      change_of(key, *kept).replaces_rows = true;
      add_value(key, *kept);
    }
  }

  // -- clears -------------------------------------------------------------------------------------

  /// The saves after a `clear` erase its rows one by one, and then its mark (C12). A reader needs
  /// none of these erasures once it has dropped the map.
  void read_erased_row(const term& key, const kept_cell& kept, const cell_row& row) {
    const auto name = name_of_part(row);
    const auto map = map_prefix_of(name);
    // The reader has no row that was erased or hidden by then.
    auto known = page_.next.since;
    for (const auto prefix : {map, map_prefix})
      if (const auto clear = clears_.find(part_row_key(kept.spill, prefix)); clear != clears_.end())
        known = std::max(known, clear->second);
    if (row.stamp <= known || source_.saves.was_hidden(row, known))
      return;
    add_row(key, kept, name, {});
    if (is_second_erasure(key, map) && has_only_later_rows(kept.spill, map)) {
      add_clear(key, kept, map);
      note_clear(kept.spill, map);
    }
  }

  /// A single erasure stays one, and a page asks once for each map whether it was cleared.
  [[nodiscard]] bool is_second_erasure(const term& key, std::string_view map) {
    return !map.empty() && ++erased_rows_[{key.text(), std::string{map}}] == 2;
  }

  /// Whether this page and the following ones have all rows of the map.
  [[nodiscard]] bool has_only_later_rows(index spill, std::string_view map) {
    bool are_later = true;
    spend(feed_find_bytes);
    source_.cells.scan_parts(spill, map, {}, false, [&](const cell_row& row) {
      are_later = ++rows_seen_for_clear_ <= max_rows_seen_for_clear
                  && (row_position{row.stamp.value, row.key} >= first_change_
                      || canary("FEED_CLEARS_OLD_ROWS"));
      return are_later;
    });
    return are_later;
  }

  /// The same for a map in the cell's row, of which the reader gets the changes from `from` on.
  /// The clear comes with all rows, because another voter may not send them again.
  void clear_if_renewed(const term& key, const kept_cell& kept, const recent_saves::history& saves,
                        std::string_view map, index from) {
    const auto& parts = kept.content.parts;
    const auto first = parts.lower_bound(map);
    auto end = first;
    for (; end != parts.end() && end->first.starts_with(map); ++end)
      if (const auto known = saves.parts.find(end->first);
          known == saves.parts.end() || known->second < from)
        return;
    add_clear(key, kept, map);
    for (auto row = first; row != end; ++row)
      add_row(key, kept, row->first, row->second);
  }

  /// Readers of all releases take any bytes under a mark's name for a `clear`.
  void add_clear(const term& key, const kept_cell& kept, std::string_view map) {
    change_of(key, kept).rows.insert_or_assign(std::string{clear_mark_prefix}.append(map),
                                               blob{"-"});
  }

  void note_clear(index spill, std::string_view prefix) {
    if (!prefix.starts_with(map_prefix))
      return;
    auto& shortcuts = page_.next.shortcuts;
    shortcuts.cleared = part_row_key(spill, prefix);
    clears_[shortcuts.cleared] = shortcuts.cleared_at = source_.last;
  }

  // -- cells --------------------------------------------------------------------------------------

  /// The singleton's cell with its parts.
  [[nodiscard]] const kept_cell* find_whole(const term& key) {
    const bool reads = source_.cells.needs_read(state_kind::singleton, key);
    const auto* kept = source_.cells.find(state_kind::singleton, key, true);
    if (reads && kept != nullptr)
      spend(feed_find_bytes + (kept->part_bytes - kept->spilled_bytes) / 64);
    return kept;
  }

  /// It has no cell if the singleton does not fit the filter.
  [[nodiscard]] cell_owner find_fitting(const term& key) {
    if (!fits_key(key))
      return {};
    spend(source_.cells.needs_read(state_kind::singleton, key) ? feed_find_bytes : 0);
    if (!fits(key, source_.cells.find(state_kind::singleton, key, false)))
      return {};
    return {key, find_whole(key)};
  }

  /// It has no cell if the spill was discarded, or if its singleton does not fit the filter. One
  /// without data counts: it may have new data before the reader has come to its erasure.
  [[nodiscard]] const cell_owner& owner_of(index spill) {
    const auto [known, is_new] = owners_.try_emplace(spill);
    auto& owner = known->second;
    if (!is_new)
      return owner;
    spend(2 * feed_find_bytes);
    if (const auto key = source_.cells.owner_of(spill))
      owner = find_fitting(*key);
    return owner;
  }

  // -- the page -----------------------------------------------------------------------------------

  /// A page has one change for each key. The order of its rows does not matter, because each row
  /// is as it is now, and marks sort before the rows that they do not hide.
  cell_change& place_of(const term& key) {
    const auto [known, is_new] = change_numbers_.try_emplace(key.text(), page_.changes.size());
    if (is_new) {
      page_.changes.push_back({.key = key.text()});
      spend(cell_overhead + key.text().size());
    }
    return page_.changes.at(known->second);
  }

  /// A cell's row comes after all its part rows, so nothing is added to an erasure.
  void add_erasure(const term& key) {
    place_of(key) = {.key = key.text(), .erased = true};
    page_.next.has_key = false;
  }

  cell_change& change_of(const term& key, const kept_cell& kept) {
    auto& change = place_of(key);
    if (change.version.valid())
      return change;
    change.type = kept.type;
    change.tag = kept.content.extension ? kept.content.extension->tag : "";
    change.schema = kept.content.schema;
    change.version = kept.content.version;
    spend(change.type.size() + change.tag.size());
    page_.next.has_key = !filter_.key.empty();
    return change;
  }

  void add_value(const term& key, const kept_cell& kept) {
    auto& change = change_of(key, kept);
    if (std::exchange(change.has_value, true))
      return;
    if (const auto part = kept.content.parts.find(value_part); part != kept.content.parts.end())
      change.value = part->second;
    spend(change.value.size());
  }

  void add_row(const term& key, const kept_cell& kept, std::string_view name, const blob& bytes) {
    auto& change = change_of(key, kept);
    if (change.rows.empty())
      change.marks = marks_of(kept);
    if (change.rows.emplace(name, bytes).second)
      spend(wire_size(name, bytes.size()));
  }

  /// The value, and the rows that are not spilled. They replace all that the reader has.
  void add_whole_row(const term& key, const kept_cell& kept) {
    change_of(key, kept).replaces_rows = true;
    add_value(key, kept);
    for (const auto& [name, bytes] : kept.content.parts)
      if (is_shown_row(name) && !name.starts_with(clear_mark_prefix))
        add_row(key, kept, name, bytes);
  }

  /// What has changed in the cell's row from the entry `from` on, or more.
  void add_cell_row(const term& key, const kept_cell& kept, index from) {
    const auto* saves = sends_parts_ ? source_.saves.find(key.text()) : nullptr;
    if (saves == nullptr)
      return kept.spill.valid() ? add_value(key, kept) : add_whole_row(key, kept);
    for (const auto& [name, stamp] : saves->parts)
      if (stamp >= from)
        add_part(key, kept, *saves, name, from);
    // Each save tells its version. A small value costs little more.
    if (has_large_value(kept))
      change_of(key, kept);
    else
      add_value(key, kept);
  }

  void add_part(const term& key, const kept_cell& kept, const recent_saves::history& saves,
                std::string_view name, index from) {
    if (name == recent_saves::whole_row && !kept.spill.valid())
      return add_whole_row(key, kept);
    if (name == recent_saves::whole_row || name == value_part)
      return add_value(key, kept);
    if (const auto part = kept.content.parts.find(name); part != kept.content.parts.end())
      return add_row(key, kept, name, part->second);
    add_row(key, kept, name, {});
    if (const auto map = map_prefix_of(name);
        name.starts_with(map_prefix) && is_second_erasure(key, map))
      clear_if_renewed(key, kept, saves, map, from);
  }

  [[nodiscard]] cell_parts marks_of(const kept_cell& kept) {
    cell_parts marks;
    const auto& parts = kept.content.parts;
    for (auto next = parts.lower_bound(clear_mark_prefix);
         next != parts.end() && next->first.starts_with(clear_mark_prefix); ++next)
      marks.insert(*next);
    source_.cells.scan_parts(kept.spill, clear_mark_prefix, {}, true, [&](const cell_row& row) {
      marks.emplace(name_of_part(row), row.parts);
      return true;
    });
    spend(kept.spill.valid() ? feed_find_bytes : 0);
    for (const auto& [name, bytes] : marks)
      spend(wire_size(name, bytes.size()));
    return marks;
  }

  const feed_source& source_;
  const feed_filter& filter_;
  std::string head_;
  std::size_t room_;
  /// A cell's row may come in parts.
  bool sends_parts_;
  /// An erasure in this page could name a key of another type.
  bool must_start_over_ = false;
  feed_page page_;
  /// Where the page has the change of each key.
  std::map<std::string, std::size_t> change_numbers_;
  /// With `feed_filter::key`: the spill of that singleton.
  index only_spill_;
  std::map<index, cell_owner> owners_;
  /// Where this page has begun to read by stamp.
  row_position first_change_;
  /// As `feed_shortcuts::cleared` and `cleared_at`, with all clears of this page.
  std::map<std::string, index> clears_;
  /// How many erasures the page has, by key and map.
  std::map<std::pair<std::string, std::string>, std::size_t> erased_rows_;
  std::size_t rows_seen_for_clear_ = 0;
};

} // namespace

feed_page read_feed(const feed_source& source, const feed_filter& filter, const feed_position& from,
                    std::size_t page_bytes, bool keeps_shortcuts) {
  return feed_reader{source, filter, std::max<std::size_t>(page_bytes, 1), keeps_shortcuts}.read(
    from);
}

} // namespace paxtor::registry
