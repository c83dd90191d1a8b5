#pragma once

/// \file
/// R3: would a new wait close a cycle? An owner waits for the owners of its wanted keys and for the
/// owners of earlier places in the same queues. A nested request is also a wait of each owner that
/// encloses it.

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
  owner_map* owners;
  const remains_map* ended;
  const seat_table* seats;
  const nested_waits* nested;
};

/// Steps of one search: some milliseconds, in which no lease is served.
inline constexpr std::size_t max_cycle_steps = 20'000;

/// The cycle that a request would close by standing at the end of the queues of `wanted`; empty if
/// there is none; nothing if that is not known after max_cycle_steps. `waiters`: its owner, if that
/// exists yet, and its enclosing owners. The cycle starts with one of them. `wanted`: keys that its
/// owner neither holds nor has a place for, held or with a queue.
///
/// Searches forward from them and backward to them, one edge each in turn, and stops when either
/// side is exhausted: an owner for whom nobody waits, or who waits for somebody that waits for
/// nobody, costs a few steps, however long the queues are. A queue is walked once at most.
[[nodiscard]] std::optional<std::vector<cycle_hop>> find_cycle(const lock_graph& graph,
                                                               const std::vector<owner_it>& waiters,
                                                               const std::vector<lock_it>& wanted);

} // namespace paxtor::registry
