#pragma once

/// \file
/// The steps of an orderly stop that let `with_lock` functions finish. `locked_calls` has the
/// rules. Several threads may take each step. `end` is the end of the grace period.

#include <chrono>

#include <caf/error.hpp>

#include "actors/node/node.hpp"

namespace paxtor::actors {

/// Withdraws the calls that no singleton can depend on, and does not block. Call it on the thread
/// that asks for the stop, before that waits for anything: it may run a `with_lock` function.
void begin_locked_stop(node& leaver, std::chrono::steady_clock::time_point end);

/// Waits for the functions that ran when the stop began, for half of the grace period at most. Call
/// it before singletons stop that have no successor, because those functions may still call them.
void await_running_functions(node& leaver);

/// Withdraws the remaining calls, and waits for all functions. If the process `exits` after the
/// stop, it also waits until their callers have handled the results. Call it when the singletons
/// have stopped. ERRORS: timed_out or ownership_lost, with the keys of the unfinished functions.
[[nodiscard]] caf::error finish_locked_work(node& leaver, std::chrono::steady_clock::time_point end,
                                            bool exits);

} // namespace paxtor::actors
