#pragma once

/// \file
/// The table of cells (cell.hpp): their sizes, the quota, and which singletons are to be woken.
/// Who may write a cell is decided by the machine, which knows the owners.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/cells/cell_cache.hpp"
#include "libpaxtor/registry/cells/recent_erasures.hpp"
#include "libpaxtor/registry/cells/recent_saves.hpp"
#include "libpaxtor/registry/cells/row_journal.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/registry/durable/feed_messages.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

/// A start order carries a cell of this size at most, and all orders of one entry or sync together
/// the second size. The host reads the others at its own pace, so that fail-overs of much state do
/// not hold up renewals on its link.
inline constexpr std::size_t max_cell_in_order = std::size_t{16} << 10U;
inline constexpr std::size_t max_cells_in_orders = std::size_t{512} << 10U;

/// What a save takes from the singleton that the cell belongs to.
struct cell_source {
  /// Null: the writer is not a singleton's host.
  const singleton_spec* spec = nullptr;
  token grant{};
  bool awake = false;
  /// C20: its record only stands in during a hold, and will not start it.
  bool is_stand_in = false;
};

/// I69 the sizes are the sums of what is kept. No cell is empty. A cell with a wake time is awake,
/// stopped, or in the queues of sleepers, and has a spec of its type.
class cells {
public:
  /// `entry` is the log entry that is being applied, and must outlive this.
  cells(const index& entry, cell_storage storage, cell_cache::awake_test is_awake)
      : entry_(entry), cache_(std::move(storage), std::move(is_awake)) {}

  /// Null if there is none. It may lack its parts, and lives until the cache is trimmed.
  [[nodiscard]] const kept_cell* find(state_kind kind, const term& key) const {
    return cache_.find(kind, key, false);
  }
  /// Reading cells changes what is in memory, but no state.
  [[nodiscard]] cell_cache& cache() const { return cache_; }

  /// Carries out a save whose writer may write (C1), or refuses it and changes nothing.
  [[nodiscard]] refusal write(index at, std::uint64_t now_ms, const registry::save& cmd,
                              const cell_source& source);
  void erase(state_kind kind, const term& key);
  void set_quota(std::uint64_t bytes) { quota_ = bytes; }
  /// The cluster has reached this feature level.
  void use_level(std::uint64_t level);

  /// The spec with which its alarm would start the singleton. None if it has no wake time.
  [[nodiscard]] std::optional<singleton_spec> spec_of(const term& name) const;
  /// C10: the singleton has started with this spec, so its alarm will too, even if it never saves.
  void on_started(const term& name, const singleton_spec& spec);

  /// These two do nothing if the singleton has no cell.
  void set_awake(const term& name, bool awake);
  void set_stopped(const term& name, bool stopped);

  /// C5: no singleton that sleeps is due before this time. 0: none ever is. It reads no store, so
  /// it may be too early, and no rule may depend on it.
  [[nodiscard]] std::uint64_t next_wake_ms() const;
  /// The first singleton that sleeps and is due at this time of day.
  [[nodiscard]] std::optional<term> next_to_wake(std::uint64_t unix_ms) const;
  /// C6: the same as `next_wake_ms`, for `expire_receipts`.
  [[nodiscard]] std::uint64_t next_receipt_expiry_ms() const;
  /// Erases the receipts of at most `most` singletons that sleep, if all have expired by `now_ms`.
  /// Starting them for it would run users' code, which may write a state that was erased.
  void expire_receipts(index at, std::uint64_t now_ms, std::uint64_t most);

  /// D8: removes at most `most` spilled parts of cells that were erased or replaced.
  void remove_discarded_parts(std::uint64_t most);
  [[nodiscard]] bool has_discarded_parts() const { return !discarded_.empty(); }

  /// C2: puts the singleton's cell into its start order, and takes its size from `budget`.
  void complete(start_singleton& order, std::size_t& budget) const;

  [[nodiscard]] static stored_state report_of(state_kind kind, const term& key,
                                              const kept_cell& kept);
  /// The same with a page of its parts, as `query_state` says. REQUIRES: `kept` has its parts.
  [[nodiscard]] stored_state page_of(state_kind kind, const term& key, const kept_cell& kept,
                                     std::string_view next_part = {},
                                     std::size_t page_bytes = 0) const;
  /// D9, D10: as in cell_feed.hpp and row_feed.hpp.
  [[nodiscard]] feed_page read_feed(const feed_filter& filter, const feed_position& from,
                                    std::size_t page_bytes, bool keeps_shortcuts) const;
  /// As machine::track_cells.
  void track_changes(bool on) { tracks_changes_ = on; }
  [[nodiscard]] std::vector<std::uint64_t> take_changes() { return std::exchange(changed_, {}); }
  [[nodiscard]] const cell_totals::format_counts& formats() const {
    return cache_.totals().formats;
  }
  /// Sets the members that count state and alarms.
  void count(cluster_counts& counts) const;

  [[nodiscard]] static std::uint64_t effort(const registry::save& cmd, std::uint64_t batch_limit);

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;
  /// From level 2 on, these two leave the cells to the cache's section.
  void save(image_writer& out) const;
  /// REQUIRES: empty.
  [[nodiscard]] bool load(image_reader& in);

private:
  /// C7, D5: the quota and the disks. The sizes are the cell's `quota_size`, or 0 without a cell.
  [[nodiscard]] refusal check_room(const registry::save& cmd, std::size_t size_before,
                                   std::size_t size_after) const;
  /// REQUIRES: the singleton has a cell.
  [[nodiscard]] bool has_messages(const term& name) const;
  void discard_spill(const kept_cell& kept);
  /// D9: keeps the owner row of the cell's spill, and notes the change for the feed. `after` is
  /// null if the cell is erased.
  void note_for_feed(state_kind kind, const term& key, const kept_cell& before, kept_cell* after);
  /// Changes a singleton's cell without a save. REQUIRES: it has one.
  void amend(const term& name, const std::function<void(kept_cell&)>& change);
  [[nodiscard]] bool wakes_for_expiry() const;

  const index& entry_;
  mutable cell_cache cache_;
  std::uint64_t quota_ = first_quota;
  std::uint64_t level_ = 0;
  /// The spills that no cell has any more, each with the name from which its parts are left.
  std::map<index, std::string> discarded_;
  recent_erasures erasures_;
  recent_saves saves_;
  mutable row_journal journal_;
  bool tracks_changes_ = false;
  std::vector<std::uint64_t> changed_;
};

} // namespace paxtor::registry
