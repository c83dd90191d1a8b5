#pragma once

/// \file
/// Judges the maps, named alarms and durable messages of singletons by what the log has saved.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "test/sim/state_checker.hpp"

namespace paxtor::sim {

/// A *deed* is one thing that a handler has done. An instance saves the number of its last deed in
/// this row, and each deed knows the one before. So each save tells which deeds it has made true.
inline const std::string deed_row{"map:deeds\0last", 14};
using deed_id = std::uint64_t;

/// - C12: an instance begins with the map of the turn whose value it has.
/// - C13: an alarm that was set rings once at most.
/// - C14, C15: a message takes effect only after it was saved, once, and after the one before. Its
///   answer takes effect once, and is the one that the receiver has saved.
class row_checker {
public:
  using map_content = std::map<std::string, std::string>;

  struct deed {
    enum class kind : std::uint8_t { sent, received, answered, alarm_set, rang };

    kind what = kind::sent;
    /// sent: the message before it that the outbox has for the same receiver. received, answered:
    /// the message. rang: the deed that has set the alarm.
    deed_id about = 0;
    /// answered: the deed that its answer names.
    deed_id answer = 0;
    deed_id parent = 0;
  };

  [[nodiscard]] deed_id did(const deed& done);
  [[nodiscard]] verdict saved(cluster_id cluster, const cell_change& change);

  /// The map after this turn. It is empty until the turn's owner changes it.
  [[nodiscard]] map_content& map_after(turn_id state) { return maps_[state]; }

  /// The answers and named alarms that were saved.
  [[nodiscard]] std::uint64_t effects_checked() const { return effects_; }

private:
  [[nodiscard]] verdict judge(const state_checker::place& where, deed_id id);

  std::vector<deed> deeds_{1};
  std::map<turn_id, map_content> maps_;
  std::set<std::pair<cluster_id, deed_id>> saved_;
  std::set<std::pair<cluster_id, deed_id>> ever_received_;
  /// What each cell's deeds were about, since an operator last erased it.
  std::map<state_checker::place, std::set<std::pair<deed::kind, deed_id>>> done_;
  std::uint64_t effects_ = 0;
};

} // namespace paxtor::sim
