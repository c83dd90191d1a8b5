#pragma once

/// \file
/// What the workers of CAF's work stealing do when they have no work.

#include <caf/fwd.hpp>

namespace paxtor::net {

/// A worker without work looks at the others' queues for some microseconds, and then sleeps until
/// it is given work, or for CAF's 10 ms. By default it would nap for 50 us, 500 times: that costs a
/// third of a core, and with CAF 0.17 new work waits for the end of the nap.
///
/// Does nothing if the config has any option of the group `work-stealing` when a system is made of
/// it, because these options only make sense together.
void let_idle_workers_sleep(caf::actor_system_config& cfg);

} // namespace paxtor::net
