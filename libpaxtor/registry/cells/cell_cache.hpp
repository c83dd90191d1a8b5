#pragma once

/// \file
/// Keeps the cells of one registry: some in memory, and the others in a store (D1). Where a cell is
/// makes no difference to any rule, so voters with different caches have the same state.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/registry/cells/cell_section.hpp"
#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/registry/cells/spilled_parts.hpp"
#include "libpaxtor/registry/cells/timer_queue.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::registry {

/// The orders in which cells are found by a time.
enum class cell_order : std::uint8_t {
  sleepers_by_alarm,
  sleepers_by_expiry,
  /// Also of singletons that run. Only reports need it.
  all_by_alarm,
};

/// A row as it is now, at the place of its last change.
struct changed_row {
  row_position position;
  /// Of a cell's row. Null if it was erased.
  const kept_cell* kept = nullptr;
  /// Set if it is a part row.
  const cell_row* part = nullptr;
  /// It is from the store, and so lacks its parts. Most rows of a busy singleton are of no use to
  /// the visitor, and a cell's row may have a MiB.
  bool stored = false;
  /// The row has changed again since the last merge, and comes at a later place. It has no content
  /// here, and is only visited so that the visitor can bound its work.
  bool outdated = false;
};

/// A cell that changed after the last merge is *unmerged*. It stays in memory, also if it was
/// erased, and hides its row. So a merge may write that row at any moment. Each function that looks
/// for a cell may read the store, and throws cell_store_error then.
///
/// I180 a cell that is not unmerged equals its row in the store.
class cell_cache {
public:
  using awake_test = std::function<bool(const term& name)>;
  /// Gets null for a cell that was erased. Returns whether to go on.
  using visitor = std::function<bool(const term& key, const kept_cell* kept)>;

  cell_cache(cell_storage storage, awake_test is_awake)
      : storage_(std::move(storage)), is_awake_(std::move(is_awake)) {}
  cell_cache(const cell_cache&) = delete;
  cell_cache& operator=(const cell_cache&) = delete;
  ~cell_cache() = default;

  /// Null if there is none. Without `with_parts`, it may lack its parts. It lives until `trim`.
  [[nodiscard]] const kept_cell* find(state_kind kind, const term& key, bool with_parts);
  /// The stamp of the cell's row. REQUIRES: `find` has returned it since the last `trim`.
  [[nodiscard]] index stamp_of(state_kind kind, const term& key) const {
    return map_of(kind).at(key).stamp;
  }
  /// True if `find` would read the store.
  [[nodiscard]] bool needs_read(state_kind kind, const term& key) const;
  /// True if `find` would return null without reading the store that is in use.
  [[nodiscard]] bool is_known_absent(state_kind kind, const term& key) const {
    const auto pos = map_of(kind).find(key);
    return pos != map_of(kind).end() && !pos->second.kept;
  }
  /// False only if no cell's key begins so. It may count cells that are gone, so voters can differ.
  [[nodiscard]] bool may_have_prefix(state_kind kind, const std::string& prefix) const;
  /// Visits the cells from the canonical text `from` on, and keeps none of them in memory. It
  /// skips most of those that do not match `filter`, but not all.
  void scan(state_kind kind, const std::string& from, bool with_parts, const row_labels& filter,
            const visitor& visit) const;
  /// D9: visits the rows of cells and of parts from `from` on, by stamp and key, erased ones too.
  /// The visitor returns whether to go on, and may call the functions that only read.
  void scan_changes(const row_position& from,
                    const std::function<bool(const changed_row&)>& visit) const;
  /// The same, but it leaves out the rows of other cells if this singleton's changes since `from`
  /// are all in memory. REQUIRES: it has a spill.
  void scan_changes_of(const term& name, const row_position& from,
                       const std::function<bool(const changed_row&)>& visit) const;
  /// Whether each row that this entry or a later one has erased is still known.
  [[nodiscard]] bool knows_erasures_from(std::uint64_t entry) const;
  /// The first cell in this order; null if there is none. It lives until the next change.
  [[nodiscard]] const row_position* first(cell_order order);
  /// As timer_queue::earliest_ms.
  [[nodiscard]] std::uint64_t earliest_ms(cell_order order) const;
  /// The keys of the rows that are next in this order and due by then, as far as they are known.
  [[nodiscard]] std::vector<std::string> stored_due(cell_order order, std::uint64_t unix_ms) const;

  /// Lets `change` make, alter or reset the cell, which then has `stamp`. If it keeps the parts,
  /// it REQUIRES a `find` with parts since the last `trim`.
  void edit(state_kind kind, const term& key, index stamp,
            const std::function<void(std::optional<kept_cell>&)>& change);
  /// This is no change of the cell's row.
  void set_awake(const term& name, bool awake);

  /// D8: whether the cell is in memory and has spilled parts, so that using it may read the store.
  [[nodiscard]] bool has_spill(state_kind kind, const term& key) const;
  /// These three are as in `spilled_parts`. `prefix` and `from` are names of parts.
  [[nodiscard]] cell_row find_part(index spill, std::string_view name);
  void scan_parts(index spill, std::string_view prefix, std::string_view from, bool with_parts,
                  const spilled_parts::visitor& visit) const;
  void replace_part(const cell_row& before, index stamp, const blob& bytes);
  /// D10: visits the rows of all spills from the row key `from` on, with their bytes.
  void scan_part_rows(const std::string& from, const spilled_parts::visitor& visit) const;
  /// Whether the name of a part begins so, in the cell's row or in its spill. REQUIRES: `kept` has
  /// its parts.
  [[nodiscard]] bool has_part(const kept_cell& kept, std::string_view prefix) const;
  /// The bytes of the part row with this key. Empty if it is erased.
  [[nodiscard]] blob read_part(const std::string& key) const;
  /// D9: the key in the spill's owner row. None if it has no such row.
  [[nodiscard]] std::optional<term> owner_of(index spill) const;
  /// Writes that row unless it exists. A null `key` erases it.
  void set_owner(index spill, const term* key, index stamp);

  /// From now on snapshots may leave cells to the store, if there is one.
  void allow_merges() { may_merge_ = storage_.store != nullptr; }
  /// D2: the store has all cells as they were at `upto`; `any_rows`: there were some.
  void on_merged(index upto, bool any_rows);
  /// Drops some cells that the store has too, if they take too much memory.
  void trim();

  [[nodiscard]] const cell_storage& storage() const { return storage_; }
  /// Not valid(): all cells are in memory.
  [[nodiscard]] index stored_upto() const { return stored_upto_; }
  /// How often it has read the store.
  [[nodiscard]] std::uint64_t reads() const { return reads_; }
  /// The memory of unmerged cells, and the size of those among them that were erased. 0 if nothing
  /// is ever merged.
  [[nodiscard]] std::size_t unmerged_bytes() const {
    return may_merge_ ? unmerged_bytes_ + spilled_.unmerged_bytes() : 0;
  }
  [[nodiscard]] std::size_t cached_bytes() const { return cached_bytes_; }
  [[nodiscard]] const cell_totals& totals() const { return totals_; }
  void for_each_in_memory(state_kind kind,
                          const std::function<void(const term&, const kept_cell&)>& visit) const;

  /// I69, as far as it can be checked without reading the store.
  [[nodiscard]] bool is_consistent() const;

  /// `whole`: with the stored cells too.
  void save_section(image_writer& out, bool whole) const;
  /// REQUIRES: empty. False if a row is malformed, or the section needs a store that is not there.
  [[nodiscard]] bool load_section(const cell_section& section);

private:
  struct entry;
  using entry_map = std::map<term, entry>;
  using entry_list = std::list<std::pair<state_kind, entry_map::iterator>>;

  struct entry {
    /// None: it was erased, or the store was asked for it in vain.
    std::optional<kept_cell> kept;
    index stamp;
    /// While it is unmerged: the store has no row of it with a higher stamp that is not hidden.
    index stored_stamp;
    bool has_parts = true;
    bool unmerged = false;
    /// What it adds to `unmerged_bytes_` or `cached_bytes_`.
    std::size_t bytes = 0;
    /// In `unmerged_` or `cached_`.
    entry_list::iterator place;
  };

  using row_visitor = std::function<bool(const term& key, const entry* held, const cell_row* row)>;

  [[nodiscard]] entry_map& map_of(state_kind kind);
  [[nodiscard]] const entry_map& map_of(state_kind kind) const;
  [[nodiscard]] timer_queue& queue_of(cell_order order);
  [[nodiscard]] const timer_queue& queue_of(cell_order order) const;

  /// Reads it if it is not in memory. None: it is not there, and there is no store to ask.
  [[nodiscard]] std::optional<entry_map::iterator> lookup(state_kind kind, const term& key);
  [[nodiscard]] entry_map::iterator insert(state_kind kind, const term& key);
  void load_parts(state_kind kind, entry_map::iterator pos);
  void evict(state_kind kind, entry_map::iterator pos);
  /// Gets each unmerged cell as an entry, and each other one as a row.
  void scan_rows(state_kind kind, const std::string& from, bool with_parts,
                 const row_labels& filter, const row_visitor& visit) const;
  void scan_unmerged_changes(const row_position& from,
                             const std::function<bool(const changed_row&)>& visit) const;
  /// Null while no row is stored.
  [[nodiscard]] const cell_store* store_in_use() const;
  void save_part_rows(image_writer& out, bool whole, bool with_erased) const;

  /// `more`: bytes that it counts beside its own.
  void account(const term& key, entry& held, bool unmerged, std::size_t more = 0);
  /// Calls `update` with each queue, and the cell's position in it.
  void for_each_timer(const term& key, const kept_cell& kept,
                      const std::function<void(timer_queue&, const row_position&)>& update);

  cell_storage storage_;
  awake_test is_awake_;
  bool may_merge_ = false;
  index stored_upto_;
  /// Rows that were erased up to this entry may be neither in memory nor in the store.
  index forgotten_upto_;
  cell_totals totals_;
  std::array<entry_map, 2> all_;
  spilled_parts spilled_;
  /// In the order of their stamps.
  entry_list unmerged_;
  /// The least recently used first.
  entry_list cached_;
  std::size_t unmerged_bytes_ = 0;
  std::size_t cached_bytes_ = 0;
  std::uint64_t reads_ = 0;
  std::array<timer_queue, 3> queues_{timer_queue{cell_timer::alarm},
                                     timer_queue{cell_timer::expiry},
                                     timer_queue{cell_timer::alarm}};
};

} // namespace paxtor::registry
