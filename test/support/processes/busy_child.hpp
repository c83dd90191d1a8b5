#pragma once

/// \file
/// A child with a backlog, for owners whose work a judge of exclusion checks.

#include <chrono>
#include <cstdint>
#include <functional>

#include <caf/fwd.hpp>

namespace paxtor::tools {

enum class child_kind : std::uint8_t {
  none,
  adopted,
  linked, ///< a planted fault: the child works off its backlog beside the next owner
};

/// Gives `self` a child that has 100 ms of jobs in its mailbox for as long as `self` lives.
/// `on_end` is called when both have ended, and before the node hears of that. It gets the lease
/// clock's time at which the last job began, or zero. Functors that are attached later run first.
void spawn_busy_child(caf::event_based_actor* self, child_kind kind,
                      std::function<void(std::chrono::nanoseconds last_job)> on_end);

} // namespace paxtor::tools
