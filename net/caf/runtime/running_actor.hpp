#pragma once

/// \file
/// Tells a signal handler which actor its thread runs. CAF notes that for its own log at every log
/// level, so a message costs nothing more.

#include <caf/fwd.hpp>

namespace paxtor::net {

struct running_actor {
  /// Stands for its actor system: see `belongs_to`.
  const void* logger = nullptr;
  /// 0: the thread runs no actor. While a `scoped_actor` lives on the thread, this is its id.
  caf::actor_id id = 0;

  [[nodiscard]] bool belongs_to(caf::actor_system& system) const;
};

/// Prepares each thread of this config's actor system for `actor_of_this_thread`, and gives it a
/// signal stack, on which a handler can run after a stack overflow.
void prepare_threads_for_crashes(caf::actor_system_config& config);

/// Whether an actor system that was prepared in this way has started the calling thread.
[[nodiscard]] bool is_thread_of_caf();

/// A signal handler may call it after `prepare_threads_for_crashes`: it allocates nothing, and
/// waits 200 ms at most. A thread that is not prepared runs no actor. With CAF 0.17, the id is also
/// 0 if CAF's table of ids stays locked for that long.
[[nodiscard]] running_actor actor_of_this_thread();

} // namespace paxtor::net
