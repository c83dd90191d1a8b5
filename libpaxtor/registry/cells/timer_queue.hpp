#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::registry {

/// Cells in the order of one of their timers, whether they are in memory or only in the store. It
/// has the timers of all cells in memory, and a window of the earliest stored ones. So finding the
/// next one does not depend on how many there are. Owned by `cell_cache`.
///
/// The store's row of a cell that is in memory may be out of date, so it never counts.
class timer_queue {
public:
  /// True if the store's row with this key counts for this queue.
  using row_filter = std::function<bool(const std::string& key)>;

  explicit timer_queue(cell_timer timer) : timer_(timer) {}

  /// The timer of a cell in memory. These four ignore a position whose time is 0.
  void add(const row_position& timer);
  void remove(const row_position& timer);
  /// A stored cell has come into memory. Call `add` too, if its timer counts.
  void on_loaded(const row_position& timer);
  /// A cell whose timer was added has left memory. The window keeps `window_size` timers at most.
  void on_evicted(const row_position& timer, std::size_t window_size);

  /// The store has timers that this queue has never seen.
  void forget_store();

  /// The earliest timer; null if there is none. It lives until the next change.
  [[nodiscard]] const row_position* first(const cell_store* store, std::size_t window_size,
                                          const row_filter& counts);
  /// Reads nothing, and is never later than the time of `first`. 0: there is no timer.
  [[nodiscard]] std::uint64_t earliest_ms() const;

  [[nodiscard]] const std::set<row_position>& in_memory() const { return in_memory_; }
  [[nodiscard]] const std::set<row_position>& window() const { return window_; }

private:
  [[nodiscard]] const row_position* first_known() const;

  cell_timer timer_;
  std::set<row_position> in_memory_;
  /// All stored timers that count, up to `frontier_`, or all of them if `complete_`.
  std::set<row_position> window_;
  row_position frontier_;
  bool complete_ = true;
};

} // namespace paxtor::registry
