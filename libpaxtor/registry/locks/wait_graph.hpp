#pragma once

/// \file
/// R3: would a new wait close a cycle? An owner waits for the owners of its wanted keys and for the
/// owners of earlier places in the same queues.

#include <cstddef>
#include <optional>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/locks/lock_state.hpp"
#include "libpaxtor/registry/locks/seats.hpp"

namespace paxtor::registry {

/// One owner of a cycle: `who` waits for `key` because of the next one in the cycle.
struct cycle_hop {
  owner_id who;
  lock_it key;
};

/// What gives "none" its value, and who has ended: they wait for nobody.
struct lock_graph {
  lock_it no_lock;
  owner_it no_owner;
  const remains_map* ended;
  const seat_table* seats;
};

/// Steps of one search: some milliseconds, in which no lease is served.
inline constexpr std::size_t max_cycle_steps = 20'000;

/// The cycle that `who` would close by standing at the end of the queues of `wanted`, starting with
/// `who`; empty if there is none; nothing if that is not known after max_cycle_steps. `wanted`:
/// keys that `who` neither holds nor has a place for, held or with a queue.
///
/// Searches forward from `who` and backward to it, one edge each in turn, and stops when either
/// side is exhausted: an owner for whom nobody waits, or who waits for somebody that waits for
/// nobody, costs a few steps, however long the queues are. A queue is walked once at most.
[[nodiscard]] std::optional<std::vector<cycle_hop>>
find_cycle(const lock_graph& graph, owner_it who, const std::vector<lock_it>& wanted);

} // namespace paxtor::registry
