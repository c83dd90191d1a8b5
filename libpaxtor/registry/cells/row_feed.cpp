#include "libpaxtor/registry/cells/row_feed.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::registry {

namespace {

/// Each row or edit that a page looks at counts so much, so that a page takes a bounded time.
constexpr std::size_t row_feed_look_bytes = 32;
/// Sorts behind the keys of all rows.
constexpr const char* after_all_row_keys = "z";

/// Makes one page. In its position, `next_key` is the key of a row, and `shortcuts.next_stamp` is
/// the entry from which the reader has followed a journal without a break.
class row_feed_reader {
public:
  row_feed_reader(cell_cache& cache, const row_journal& journal, index last, std::size_t page_bytes)
      : cache_(cache), journal_(journal), last_(last), room_(page_bytes) {}

  [[nodiscard]] feed_page read(const feed_position& from) {
    page_.next = from;
    if (!from.since.valid() || from.since > last_)
      start_over();
    if (!page_.next.next_key) {
      page_.current = read_changes();
      // Only after the scan, because a merge may forget erased rows meanwhile.
      if (!cache_.knows_erasures_from(from.next_change.number) && !canary("ROW_FEED_MISSES_ERASES"))
        start_over();
    }
    // Nothing can have changed since a copy of one page began.
    if (page_.next.next_key)
      page_.current = copy_rows() && page_.reset;
    if (page_.current)
      page_.next = {last_, std::nullopt, {}, after_last()};
    else
      page_.behind = after_last().number - std::min(page_.next.next_change.number, last_.value);
    rows_.cells = cache_.totals().cells;
    rows_.bytes = cache_.totals().bytes;
    page_.changes = {wrap_rows(rows_)};
    return std::move(page_);
  }

private:
  [[nodiscard]] row_position after_last() const { return {last_.value + 1, {}}; }
  void spend(std::size_t bytes) { room_ -= std::min(room_, bytes); }

  void start_over() {
    page_.reset = true;
    page_.next = {last_, std::string{}, {}, after_last()};
    rows_ = {};
    row_numbers_.clear();
  }

  // -- by key -------------------------------------------------------------------------------------

  /// Returns whether the copy is complete.
  [[nodiscard]] bool copy_rows() {
    auto& next_key = page_.next.next_key;
    rows_.copy_begin = std::exchange(next_key, std::nullopt);
    copy_cells(state_kind::lock);
    if (!next_key)
      cache_.scan_part_rows(*rows_.copy_begin, [this](const cell_row& row) {
        if (!has_room_to_copy(row.key))
          return false;
        add_part_row(row.key, row.parts);
        return true;
      });
    if (!next_key)
      copy_cells(state_kind::singleton);
    rows_.copy_end = next_key.value_or(after_all_row_keys);
    return !next_key;
  }

  void copy_cells(state_kind kind) {
    const auto mark = row_key(kind, {});
    const auto first = std::max(mark, *rows_.copy_begin);
    if (!first.starts_with(mark))
      return;
    cache_.scan(kind, first.substr(1), true, {}, [&](const term& name, const kept_cell* kept) {
      const auto key = row_key(kind, name.text());
      if (!has_room_to_copy(key))
        return false;
      if (kept != nullptr)
        add_whole_row(key, *kept);
      return true;
    });
  }

  [[nodiscard]] bool has_room_to_copy(const std::string& key) {
    if (room_ == 0)
      page_.next.next_key = key;
    spend(row_feed_look_bytes);
    return !page_.next.next_key;
  }

  // -- by stamp -----------------------------------------------------------------------------------

  /// Merges the rows with the journal's edits. Returns whether it has come to the end.
  [[nodiscard]] bool read_changes() {
    const auto from = page_.next.next_change;
    auto& joined = page_.next.shortcuts.next_stamp;
    // At the journal's end, because its beginning may be forgotten before the reader gets there.
    if (std::max(index{from.number}, joined) < journal_.first())
      joined = last_.next();
    const auto& edits = journal_.edits();
    auto edit = edits.lower_bound(std::max(from, row_position{joined.value, {}}));
    bool done = true;
    const auto has_room_for = [&](const row_position& position) {
      done = room_ > 0;
      if (!done)
        page_.next.next_change = position;
      spend(row_feed_look_bytes);
      return done;
    };
    // No edit comes after the present place of its row.
    cache_.scan_changes(from, [&](const changed_row& row) {
      for (; edit != edits.end() && edit->first < row.position; ++edit) {
        if (!has_room_for(edit->first))
          return false;
        read_cell(edit->first.key, &edit->second);
      }
      if (!has_room_for(row.position))
        return false;
      const auto& key = row.position.key;
      if (edit != edits.end() && edit->first == row.position)
        read_cell(key, &(edit++)->second);
      else if (row.part != nullptr)
        add_part_row(key,
                     row.stored && !row.part->erased() ? cache_.read_part(key) : row.part->parts);
      else if (!row.outdated)
        read_cell(key, nullptr);
      return true;
    });
    return done;
  }

  /// The reader may have missed an edit that came before it joined the journal.
  [[nodiscard]] bool has_row_before(const row_journal::edit& edit) const {
    return edit.before <= page_.next.since || edit.before >= page_.next.shortcuts.next_stamp
           || canary("ROW_FEED_TRUSTS_NEW_JOURNAL");
  }

  void read_cell(const std::string& key, const row_journal::edit* edit) {
    const auto name = key_of_row(key);
    const bool reads_store = cache_.needs_read(kind_of_row(key), name);
    const auto* kept = cache_.find(kind_of_row(key), name, true);
    if (kept == nullptr)
      return add_row({key});
    spend(reads_store ? 2 * row_feed_look_bytes + (kept->part_bytes - kept->spilled_bytes) / 64
                      : 0);
    if (edit == nullptr || !edit->changed_parts || !has_large_row(*kept) || !has_row_before(*edit))
      return add_whole_row(key, *kept);
    auto& change = change_of(key, *kept);
    if (!change.is_partial)
      return;
    for (const auto& part_name : *edit->changed_parts) {
      const auto part = kept->content.parts.find(part_name);
      const auto bytes = part != kept->content.parts.end() ? part->second : blob{};
      if (change.parts.emplace(part_name, bytes).second)
        spend(wire_size(part_name, bytes.size()));
    }
  }

  // -- the page -----------------------------------------------------------------------------------

  void add_row(row_change change) {
    spend(change.key.size() + change.bytes.size());
    rows_.rows.push_back(std::move(change));
  }

  /// A cell's head names its spill, so this reader needs no owner rows.
  void add_part_row(const std::string& key, const blob& bytes) {
    if (!is_owner_row(key))
      add_row({key, bytes});
  }

  /// All edits of one cell share a change, which begins without parts.
  row_change& change_of(const std::string& key, const kept_cell& kept) {
    const auto [known, is_new] = row_numbers_.try_emplace(key, rows_.rows.size());
    if (is_new)
      add_row({key, head_of(kept), {}, true});
    return rows_.rows.at(known->second);
  }

  void add_whole_row(const std::string& key, const kept_cell& kept) {
    auto& change = change_of(key, kept);
    if (!std::exchange(change.is_partial, false))
      return;
    change.parts = kept.content.parts;
    for (const auto& [name, bytes] : change.parts)
      spend(wire_size(name, bytes.size()));
  }

  cell_cache& cache_;
  const row_journal& journal_;
  index last_;
  std::size_t room_;
  feed_page page_;
  row_page rows_;
  /// Where `rows_` has the change of each cell.
  std::map<std::string, std::size_t> row_numbers_;
};

} // namespace

feed_page read_row_feed(cell_cache& cache, row_journal& journal, index last,
                        const feed_position& from, std::size_t page_bytes) {
  journal.on_read(last);
  return row_feed_reader{cache, journal, last, std::max<std::size_t>(page_bytes, 1)}.read(from);
}

} // namespace paxtor::registry
