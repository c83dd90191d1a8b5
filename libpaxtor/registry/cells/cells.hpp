#pragma once

/// \file
/// The table of cells (cell.hpp): their sizes, the quota, and which singletons are to be woken.
/// Who may write a cell is decided by the machine, which knows the owners.

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/cell.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

/// A start order carries a cell of this size at most, and all orders of one entry or sync together
/// the second size. The host reads the others at its own pace, so that fail-overs of much state do
/// not hold up renewals on its link.
inline constexpr std::size_t max_cell_in_order = std::size_t{16} << 10U;
inline constexpr std::size_t max_cells_in_orders = std::size_t{512} << 10U;

struct kept_cell {
  cell content;
  std::string type;
  /// The encoded spec of its singleton. It is kept only while there is a wake time.
  blob spec;
  std::uint64_t at = 0; ///< of the last save; as event_recorder::now
  /// The sum of `part_size`.
  std::size_t part_bytes = 0;
  std::size_t receipts = 0;
  /// The table of singletons has its singleton, so no alarm needs to start that.
  bool awake = false;
  /// An operator has stopped its singleton. Only a message starts it again.
  bool stopped = false;

  [[nodiscard]] std::uint64_t wake_ms() const {
    return wake_time(content.alarm_ms, content.tidy_ms);
  }
};

/// What a save takes from the singleton that the cell belongs to.
struct cell_source {
  /// Null: the writer is not a singleton's host.
  const singleton_spec* spec = nullptr;
  token grant{};
  bool awake = false;
};

/// I69 the sizes are the sums of what is kept. No cell is empty. A cell with a wake time is awake,
/// stopped, or in the queues of sleepers, and has a spec of its type.
class cells {
public:
  using cell_map = std::map<term, kept_cell>;

  /// Null if there is none.
  [[nodiscard]] const kept_cell* find(state_kind kind, const term& key) const;
  [[nodiscard]] const cell_map& all(state_kind kind) const;

  /// Carries out a save whose writer may write (C1), or refuses it and changes nothing.
  [[nodiscard]] refusal write(index at, std::uint64_t now_ms, const registry::save& cmd,
                              const cell_source& source);
  void erase(state_kind kind, const term& key);
  void set_quota(std::uint64_t bytes) { quota_ = bytes; }
  /// The cluster has reached this feature level.
  void use_level(std::uint64_t level) { level_ = level; }

  /// The spec with which its alarm would start the singleton. None if it has no wake time.
  [[nodiscard]] std::optional<singleton_spec> spec_of(const term& name) const;
  /// C10: the singleton has started with this spec, so its alarm will too, even if it never saves.
  void on_started(const term& name, const singleton_spec& spec);

  /// These two do nothing if the singleton has no cell.
  void set_awake(const term& name, bool awake);
  void set_stopped(const term& name, bool stopped);

  /// C5: when the first singleton that sleeps is due. 0: never.
  [[nodiscard]] std::uint64_t next_wake_ms() const;
  /// REQUIRES: there is a next wake time.
  [[nodiscard]] const term& next_to_wake() const { return first_to_wake()->second; }
  /// C6: from this time on, `expire_receipts` has something to do. 0: never.
  [[nodiscard]] std::uint64_t next_receipt_expiry_ms() const;
  /// Erases the receipts of at most `most` singletons that sleep, if all have expired by `now_ms`.
  /// Starting them for it would run users' code, which may write a state that was erased.
  void expire_receipts(index at, std::uint64_t now_ms, std::uint64_t most);

  /// C2: puts the singleton's cell into its start order, and takes its size from `budget`.
  void complete(start_singleton& order, std::size_t& budget) const;

  [[nodiscard]] static stored_state report_of(state_kind kind, const term& key,
                                              const kept_cell& kept, bool with_parts);
  /// How many cells there are of each type and schema. Those of locks have neither.
  using format_counts = std::map<std::pair<std::string, std::uint64_t>, std::uint64_t>;
  [[nodiscard]] const format_counts& formats() const { return formats_; }
  /// Sets the members that count state and alarms.
  void count(cluster_counts& counts) const;

  [[nodiscard]] static std::uint64_t effort(const registry::save& cmd, std::uint64_t batch_limit);

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;
  void save(image_writer& out) const;
  /// REQUIRES: empty.
  [[nodiscard]] bool load(image_reader& in);

private:
  using sleeper_queue = std::set<std::pair<std::uint64_t, term>>;

  /// Null if there is none.
  [[nodiscard]] const sleeper_queue::value_type* first_to_wake() const;
  [[nodiscard]] cell_map& map_of(state_kind kind);
  /// A cell is changed only between these two. They keep the sums and the queues right.
  void take_out(const cell_map::value_type& entry);
  void put_in(const cell_map::value_type& entry);
  void set_flag(const term& name, bool kept_cell::*flag, bool value);

  std::array<cell_map, 2> all_;
  std::uint64_t bytes_ = 0;
  std::uint64_t quota_ = first_quota;
  std::uint64_t level_ = 0;
  format_counts formats_;
  /// Singletons that sleep, by their alarm and by the expiry of their last receipt.
  sleeper_queue sleepers_by_alarm_;
  sleeper_queue sleepers_by_expiry_;
  /// The times of all alarms that can ring, for reports.
  std::multiset<std::uint64_t> alarms_;
};

} // namespace paxtor::registry
