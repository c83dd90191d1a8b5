#pragma once

#include "libpaxtor/base/random.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// V3: writes a log of the knobs `old_slots` and `old_level` into the voters' stores, as a cluster
/// leaves them that was stopped for an upgrade. It has open and expired sessions, bounded and
/// strict locks with waiters, entries and singletons. Some voters lack its end, and some have a
/// snapshot. The checkers judge it like any other log. Its nodes become earlier lives of the
/// processes. REQUIRES: no process has started.
void write_old_log(sim_context& all, const process_list& processes, generator random);

} // namespace paxtor::sim
