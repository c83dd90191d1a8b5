#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// R13, D9: the observers that the leader tells of a key's next change. Observers also ask
/// regularly, so anything here may be forgotten, and the log knows none of it. The registrar has
/// one for locks, and one for the followers of cells.
class observed_keys {
public:
  /// Further observers learn of a change only by their regular query.
  static constexpr std::size_t max_observers = 65536;
  /// An observer that has not asked for this many ticks, or at most twice as many, is forgotten.
  static constexpr unsigned sweep_ticks = 256;

  [[nodiscard]] bool empty() const { return observers_.empty(); }

  /// Its query has just been answered. `key` is a `key_number`.
  void add(std::uint64_t key, node_id node, std::uint64_t observer);
  /// Tells the observers of the key with this `key_number`, and forgets them. So a busy key costs
  /// one message for each query, and not one for each change.
  void on_changed(std::uint64_t key, std::vector<to_node>& send);
  void tick();

private:
  /// By key, node and observer: whether it has asked since the last sweep.
  std::map<std::tuple<std::uint64_t, node_id, std::uint64_t>, bool> observers_;
  unsigned ticks_ = 0;
};

} // namespace paxtor::session
