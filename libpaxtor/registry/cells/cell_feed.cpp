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

/// Named alarms are the rows of the map without a name.
bool is_shown_row(std::string_view name) {
  return is_followed_row(name)
         && !(name.starts_with(map_prefix) && name.substr(map_prefix.size()).starts_with('\0'));
}

/// Makes one page.
class feed_reader {
public:
  feed_reader(const feed_source& source, const feed_filter& filter, std::size_t page_bytes)
      : source_(source), filter_(filter), head_(key_head(filter.prefix)), room_(page_bytes) {}

  [[nodiscard]] feed_page read(const feed_position& from) {
    page_.next = from;
    if (!from.since.valid() || from.since > source_.last)
      start_over();
    page_.current = filter_.key.empty() ? read_rows() : read_one_key();
    if (page_.current)
      page_.next = {source_.last, std::nullopt, {}, after_last(), page_.next.has_key};
    return std::move(page_);
  }

private:
  /// The singleton that a spill belongs to.
  struct spill_owner {
    term key;
    const kept_cell* kept = nullptr;
  };

  [[nodiscard]] row_position after_last() const { return {source_.last.value + 1, {}}; }

  void start_over() {
    page_.reset = true;
    page_.changes.clear();
    places_.clear();
    page_.next = {source_.last, std::string{}, {}, after_last()};
  }

  [[nodiscard]] bool fits_key(const term& key) const {
    return (filter_.key.empty() || key.text() == filter_.key) && begins_with(key.text(), head_);
  }

  [[nodiscard]] bool fits(const term& key, const kept_cell* kept) const {
    return kept != nullptr && fits_key(key) && (filter_.type.empty() || kept->type == filter_.type);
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
    add_whole_row(key, *kept);
    return true;
  }

  [[nodiscard]] bool read_rows() {
    if (!page_.next.next_key) {
      const auto first = page_.next.next_change.number;
      const bool done = read_changes();
      // Only after the scan, because a merge may forget erased rows meanwhile.
      if (source_.cells.knows_erasures_from(first) || canary("FEED_MISSES_ERASES"))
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
    if (room_ == 0)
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
    const auto from = page_.next.next_change;
    const auto visit = [&](const changed_row& row) {
      if (room_ == 0) {
        page_.next.next_change = row.position;
        return done = false;
      }
      spend(row.stored ? feed_scan_bytes : feed_look_bytes);
      if (row.outdated)
        return true;
      if (row.part != nullptr)
        read_part_change(*row.part, row.stored);
      else if (kind_of_row(row.position.key) == state_kind::singleton)
        read_cell_change(key_of_row(row.position.key), row.kept);
      return true;
    };
    if (only_spill_.valid())
      source_.cells.scan_changes_of(term::from_canonical(filter_.key), from, visit);
    else
      source_.cells.scan_changes(from, visit);
    return done;
  }

  void read_cell_change(const term& key, const kept_cell* head) {
    if (!fits_key(key))
      return;
    if (!fits(key, head)) {
      if (filter_.type.empty()
          || source_.erasures.may_have(key.text(), filter_.type, page_.next.since))
        add_erasure(key);
      return;
    }
    const auto* kept = find_whole(key);
    if (kept == nullptr || !has_data(*kept))
      add_erasure(key);
    else if (kept->spill.valid())
      add_value(key, *kept);
    else
      add_whole_row(key, *kept);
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
      const bool must_read = lacks_bytes && !row.erased();
      spend(must_read ? feed_find_bytes : 0);
      add_row(key, *kept, name_of_part(row),
              must_read ? source_.cells.read_part(row.key) : row.parts);
    } else if (row.stamp == spill && !canary("FEED_KEEPS_OLD_ROWS")) {
      // All rows of a new spill come after this one. One of level 2 got its owner row later.
      change_of(key, *kept).replaces_rows = true;
      add_value(key, *kept);
    }
  }

  /// The singleton's cell with its parts.
  [[nodiscard]] const kept_cell* find_whole(const term& key) {
    const bool reads = source_.cells.needs_read(state_kind::singleton, key);
    const auto* kept = source_.cells.find(state_kind::singleton, key, true);
    if (reads && kept != nullptr)
      spend(feed_find_bytes + (kept->part_bytes - kept->spilled_bytes) / 64);
    return kept;
  }

  /// It has no cell if the spill was discarded, or if its singleton does not fit the filter. One
  /// without data counts: it may have new data before the reader has come to its erasure.
  [[nodiscard]] const spill_owner& owner_of(index spill) {
    const auto [known, is_new] = owners_.try_emplace(spill);
    auto& owner = known->second;
    if (!is_new)
      return owner;
    spend(2 * feed_find_bytes);
    const auto key = source_.cells.owner_of(spill);
    if (key && fits_key(*key) && fits(*key, source_.cells.find(state_kind::singleton, *key, false)))
      owner = {*key, find_whole(*key)};
    return owner;
  }

  // -- the page -----------------------------------------------------------------------------------

  /// A page has one change for each key. The order of its rows does not matter, because each row
  /// is as it is now, and marks sort before the rows that they do not hide.
  cell_change& place_of(const term& key) {
    const auto [known, is_new] = places_.try_emplace(key.text(), page_.changes.size());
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
    change.has_value = true;
    if (const auto part = kept.content.parts.find(value_part); part != kept.content.parts.end())
      change.value = part->second;
    spend(change.value.size());
  }

  void add_row(const term& key, const kept_cell& kept, std::string_view name, const blob& bytes) {
    auto& change = change_of(key, kept);
    if (change.rows.empty())
      change.marks = marks_of(kept);
    change.rows.emplace(name, bytes);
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
  feed_page page_;
  /// Where the page has the change of each key.
  std::map<std::string, std::size_t> places_;
  /// With `feed_filter::key`: the spill of that singleton.
  index only_spill_;
  std::map<index, spill_owner> owners_;
};

} // namespace

feed_page read_feed(const feed_source& source, const feed_filter& filter, const feed_position& from,
                    std::size_t page_bytes) {
  return feed_reader{source, filter, std::max<std::size_t>(page_bytes, 1)}.read(from);
}

} // namespace paxtor::registry
