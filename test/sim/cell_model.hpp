#pragma once

/// \file
/// The saved state of locks and singletons, as the log says.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// A lock and a singleton with the same key have a cell each.
using cell_key = std::pair<state_kind, term>;

[[nodiscard]] std::string name_of_cell(const cell_key& key);

/// A save or an erase has taken effect.
struct cell_change {
  index at;
  cell_key key;
  /// The cell afterwards. The value is empty if it has none.
  blob value{};
  std::uint64_t alarm_ms = 0;
  bool by_operator = false;
  /// Of the singleton that has saved.
  token grant{};
  /// Not 0: the registry has only erased receipts, by this time.
  std::uint64_t expired_ms = 0;
  /// The parts that a save has named.
  registry::cell_parts written{};
  /// The whole cell afterwards. It has no version if it is erased.
  registry::cell content{};
  std::string type{};
  /// C19: a sender has only erased answers. It counts as an operator.
  bool is_ack = false;
  /// C20: it is an erase whose operator has handed all answers to their senders.
  bool keeps_answers = false;
};

/// Judges the registry's cells entry by entry. It is naive, and shares no code with the registry.
/// - C1: only the owner saves, and an operator only while there is no owner. Of two saves of a
///   lock's holder the later stays.
/// - C2: a start order has the last save, and goes to a host that reads its schema. An erase takes
///   effect with the end of the instance, and not before.
/// - C6: the registry erases receipts only when all have expired, and no instance runs.
/// - C7: a save is refused for room if and only if it grows beyond a limit. New keys get only
///   95 % of the quota. No cell is empty.
/// - C17: a stop marks the messages of its singleton as stuck.
/// - C18: a save may grow by its credit. Whatever credit its host claims, a save
///   that grows only by the answers to durable messages is never refused for room.
class cell_model {
public:
  /// What the models of locks and singletons say of a save's key.
  struct ownership {
    bool has_owner = false;
    bool writer_owns = false;
    /// False: the registry may see an owner where they see none, because it has not finished the
    /// end of a session (S5), or holds a start order back (B1).
    bool certain = true;
    /// Of the singleton that runs.
    registry::singleton_spec spec{};
  };

  struct kept {
    registry::cell content;
    std::string type;
    /// The size of the spec that wakes its singleton.
    std::uint64_t spec_bytes = 0;
  };

  [[nodiscard]] verdict saved(index at, const registry::save& command, const ownership& owner,
                              const registry::answer& reply);
  void set_quota(std::uint64_t bytes) { quota_ = bytes; }
  /// This entry may erase the receipts that have expired by `cluster_ms`.
  void reaped(index at, std::uint64_t cluster_ms);
  /// The registry has accepted an operator's order.
  void ordered(const registry::control& order);
  /// `held_back`: the order was decided before the cluster's `begin` entry.
  [[nodiscard]] verdict started(const registry::open_session& host,
                                const registry::start_singleton& order, bool held_back);
  /// Its host has reported that the instance runs.
  void runs(const term& name);

  /// The keys that `look_at` should be shown after this entry.
  [[nodiscard]] std::set<cell_key> take_touched();
  /// Compares a cell with what the registry says of it. An erase or a stop that was ordered
  /// takes effect here, if `owner` allows that.
  [[nodiscard]] verdict look_at(index at, const cell_key& key,
                                const std::optional<stored_state>& says, const ownership& owner);
  [[nodiscard]] verdict look_at(const cluster_counts& says) const;

  [[nodiscard]] std::vector<cell_change> take_changes() { return std::exchange(changes_, {}); }
  [[nodiscard]] const std::map<cell_key, kept>& all() const { return all_; }
  /// An operator has stopped the singleton since its last start, so its alarm may wait.
  [[nodiscard]] bool is_stopped(const term& name) const { return stopped_.contains(name); }

private:
  [[nodiscard]] kept find(const cell_key& key) const;
  [[nodiscard]] std::uint64_t bytes() const;
  /// The registry has changed a cell without an owner. Follows it if `reaped` allows that.
  void expire_if_due(index at, const cell_key& key);
  void erase_if_ordered(index at, const cell_key& key);
  void stop_if_ordered(const cell_key& key);
  [[nodiscard]] registry::status expected(const registry::save& command, const kept& before,
                                          const kept& after) const;

  std::map<cell_key, kept> all_;
  std::uint64_t quota_ = std::uint64_t{64} << 20U;
  /// The newest command of each session that has replaced the state of a lock.
  std::map<std::pair<session_id, term>, seq> replaced_;
  index reaped_at_;
  std::uint64_t reaped_ms_ = 0;
  std::set<term> to_erase_;
  /// Of these, the ones whose orders all had a version.
  std::set<term> exact_erases_;
  std::set<term> to_stop_;
  std::set<term> stopped_;
  /// As of the entry before. Another stop changes nothing in these, even if they have no mark, as
  /// after an import.
  std::set<term> shown_as_stopped_;
  std::set<cell_key> touched_;
  std::vector<cell_change> changes_;
};

} // namespace paxtor::sim
