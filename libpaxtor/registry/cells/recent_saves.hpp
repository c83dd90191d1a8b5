#pragma once

/// \file
/// D9: a cell's row has one stamp, so the store cannot tell what a save has changed in it. Nor can
/// it tell whether a `clear` had hidden an erased part. This class remembers both for recent saves,
/// so that a change costs a reader its own size. Without it, a reader gets more than it needs.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/cells/kept_cell.hpp"

namespace paxtor::registry {

/// A value up to this size comes with each save of its singleton. So do the maps and messages in a
/// cell's row, if they are no larger together.
inline constexpr std::size_t max_resent_bytes = 1024;

/// Whether readers get this part, beside the value. Named alarms are the rows of the map without a
/// name.
[[nodiscard]] bool is_shown_row(std::string_view name);
/// REQUIRES: `kept` has its parts.
[[nodiscard]] bool has_large_value(const kept_cell& kept);

/// It is in no image, and no rule of the registry depends on it. Owned by `cells`.
class recent_saves {
public:
  /// It forgets the cells that were saved longest ago to stay below this memory.
  static constexpr std::size_t max_remembered_save_bytes = std::size_t{8} << 20U;
  /// It forgets a cell that has more changed parts.
  static constexpr std::size_t max_remembered_parts = 1024;
  static constexpr std::size_t max_remembered_sweeps = 1024;

  /// In place of a part's name: all of the cell's row.
  static constexpr std::string_view whole_row{};

  struct history {
    /// The stamp of the cell's row.
    index last;
    /// The last change of each part. `whole_row` has the stamp that the row had before them all.
    std::map<std::string, index, std::less<>> parts;
  };

  /// Where the feed has a part of a cell's row. A later save of other parts does not move it.
  struct place {
    index stamp;
    /// Orders the cells of one stamp, and is shorter in a cursor than their keys.
    std::uint64_t key_hash = 0;
    std::string_view key{};
    std::string_view name{};
    const history* cell = nullptr;

    bool operator<(const place& other) const {
      return std::tie(stamp, key_hash, key, name)
             < std::tie(other.stamp, other.key_hash, other.key, other.name);
    }
  };

  /// A save has erased rows that the mark of a `clear` had hidden (C12).
  struct sweep {
    /// The stamp of the latest such mark.
    index mark;
    /// The keys of the other rows of maps that it has erased.
    std::set<std::string, std::less<>> others;
  };

  recent_saves() = default;
  recent_saves(const recent_saves&) = delete;
  recent_saves& operator=(const recent_saves&) = delete;
  ~recent_saves() = default;

  /// Forgets all. The next entry follows `last`.
  void start_after(index last);
  /// Two voters with the same id have the same places. It is never 0.
  [[nodiscard]] std::uint64_t id() const { return started_after_.value + 1; }

  /// The parts of the cell's row that a save of `written` changes. None: readers must get the whole
  /// row. `after` may lack its parts.
  [[nodiscard]] static std::optional<std::vector<std::string>>
  changed_parts(const kept_cell& before, const kept_cell& after, const cell_parts& written);
  /// The singleton's row has moved from the stamp `before` to `at`, and is now `after`.
  void add(const std::string& key, index before, index at, const std::vector<std::string>& changed,
           const kept_cell& after);
  void forget(std::string_view key);
  /// Null: only the whole row is known to be right.
  [[nodiscard]] const history* find(std::string_view key) const;
  [[nodiscard]] const std::set<place>& places() const { return places_; }

  /// `erased`: the rows of maps that the save `at` erases in one spill, as they were before it.
  void add_sweep(index at, const std::vector<const cell_row*>& erased,
                 const std::vector<cell_row>& marks);
  /// True only if a mark had hidden this erased row of a map by the entry `known`.
  [[nodiscard]] bool was_hidden(const cell_row& erased, index known) const;

private:
  using history_map = std::map<std::string, history, std::less<>>;

  void set_part(history_map::value_type& cell, std::string_view name, index stamp);

  index started_after_;
  history_map cells_;
  std::set<place> places_;
  std::set<std::pair<index, std::string_view>> by_last_save_;
  std::size_t bytes_ = 0;
  /// By the save's entry and the spill.
  std::map<std::pair<index, index>, sweep> sweeps_;
};

} // namespace paxtor::registry
