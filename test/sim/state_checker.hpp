#pragma once

/// \file
/// Judges in true time what the owners of saved state do and answer.

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/ids.hpp"
#include "test/sim/cell_model.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// A *turn* is one change of an owner's state in memory. The model's state is the number of its
/// last turn. Each turn knows the one before, so that number stands for the whole history.
/// 0 is the state of a key that has none.
using turn_id = std::uint64_t;

/// The value that stands for a state, made `padding` bytes longer.
[[nodiscard]] blob value_of_turn(turn_id state, std::size_t padding);
[[nodiscard]] turn_id turn_of_value(std::string_view value);

/// It hears of each save at the instant when the log chooses it, and demands:
/// - Each save continues the one before. So what was answered is in every later life.
/// - C2: a life begins with the last save. C3: one that ends in good order has saved everything.
/// - C4: an answer tells a state that is saved, and that was not replaced before the request was
///   sent. So answers are linearizable, reads too. What was refused is never saved.
/// - C5: the alarm is saved with its turn. It changes the state once, and not early.
/// - C6: an idempotency key counts once while it is remembered, and a repeat gets the first answer.
///   If its caller is told that it has not run, it does not count at all.
class state_checker {
public:
  /// A restored cluster has the same keys as the one before, and may have older state.
  struct place {
    cluster_id cluster;
    cell_key key;
    auto operator<=>(const place&) const = default;
  };

  struct turn {
    turn_id parent = 0;
    /// The alarm that is set after it. 0: none.
    std::uint64_t alarm_ms = 0;
    /// The value is empty after it.
    bool erases = false;
    /// Its idempotency key, if any, which must be remembered until a host's clock says this time.
    std::string key{};
    std::uint64_t keep_until_ms = 0;
  };

  /// Orders the sending of a request among the saves.
  using instant = std::uint64_t;
  [[nodiscard]] instant now() const { return now_; }

  // -- owners -------------------------------------------------------------------------------------
  [[nodiscard]] turn_id ran(const cell_key& key, turn change);
  /// A host of this singleton, or the registry, may forget the keys that expire by this time.
  void read_clock(const cell_key& key, std::uint64_t now_ms);
  /// The handler of the alarm `due_ms` runs on this state.
  [[nodiscard]] verdict rings(const cell_key& key, turn_id state, std::uint64_t due_ms,
                              std::uint64_t now_ms) const;
  /// A singleton saves this state. An empty value would not tell it.
  void saves(const cell_key& key, token grant, turn_id state) { sent_[{key, grant}] = state; }
  /// REQUIRES: the log names this instance as the singleton.
  [[nodiscard]] verdict begins(const place& where, turn_id state);
  [[nodiscard]] verdict ends_in_order(const place& where, turn_id state);

  // -- what callers are told ----------------------------------------------------------------------
  [[nodiscard]] verdict answered(const place& where, turn_id state, instant asked);
  /// The request with `key` has seen `state` and changed nothing. Its repeat may be told so.
  void read(turn_id state, const std::string& key);
  [[nodiscard]] verdict repeated(const place& where, turn_id state, const std::string& key);
  /// The caller is told that nothing was changed.
  [[nodiscard]] verdict refused(const place& where, turn_id change);
  /// R11: a read has told the caller how this change ended. So it is saved by now, or never.
  void settled(const place& where, turn_id change) { histories_[where].settled.insert(change); }
  /// The only caller with this idempotency key is told that none of its tries has run.
  [[nodiscard]] verdict told_not_run(const place& where, const std::string& key);

  // -- the log ------------------------------------------------------------------------------------
  [[nodiscard]] verdict saved(cluster_id cluster, const cell_change& change);

  [[nodiscard]] std::uint64_t saves_checked() const { return now_; }
  [[nodiscard]] std::uint64_t answers_checked() const { return answers_; }

private:
  struct known_turn {
    turn change;
    bool refused = false;
    /// Turns from this number on may use its key again. 0: none may.
    turn_id forgotten_from = 0;
  };

  struct history {
    turn_id last = 0;
    /// The saved turns, and when each ceased to be the last. For 0: when the value ceased to be
    /// empty.
    std::map<turn_id, instant> replaced_at{{0, 0}};
    std::map<std::string, turn_id> by_key{};
    std::set<std::string> keys_not_run{};
    std::set<turn_id> settled{};
  };

  [[nodiscard]] bool is_empty(turn_id state) const;
  [[nodiscard]] bool is_last(const history& past, turn_id state) const;
  [[nodiscard]] turn_id state_in(const cell_change& change);
  [[nodiscard]] verdict advance(const cell_key& key, history& past, turn_id state);

  std::vector<known_turn> turns_{1};
  std::map<place, history> histories_;
  /// The turns whose keys must be remembered, by until when.
  std::map<cell_key, std::multimap<std::uint64_t, turn_id>> remembered_;
  std::map<std::pair<cell_key, token>, turn_id> sent_;
  /// The states behind empty values, by entry: a restored cluster applies the entries again.
  std::map<std::pair<index, token>, turn_id> emptied_;
  std::set<std::pair<turn_id, std::string>> reads_;
  instant now_ = 0;
  std::uint64_t answers_ = 0;
};

} // namespace paxtor::sim
