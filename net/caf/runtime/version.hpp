#pragma once

/// \file
/// What differs between versions of CAF, for those who are above this folder. Its README says what
/// another version would need.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include <caf/abstract_actor.hpp>
#include <caf/actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/actor_system.hpp>
#include <caf/error.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/exit_reason.hpp>
#include <caf/message.hpp>
#include <caf/response_promise.hpp>
#include <caf/spawn_options.hpp>

#include <paxtor/error.hpp>

#include "net/caf/remoting/settle.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// The spawn of an actor with a thread of its own has thrown std::system_error: the system has no
/// thread left. CAF 0.17 has counted both by then, and would wait for them at its end. `counted`:
/// it was not hidden.
void thread_failed(caf::actor_system& sys, bool counted = true);

/// F6: an actor with a thread of its own, so that no user's actor can starve it, and which keeps no
/// system alive.
template <class Actor, class... Ts>
[[nodiscard]] caf::actor spawn_own_thread(caf::actor_system& sys, Ts&&... xs) {
  try {
    caf::actor made = sys.spawn<Actor, caf::detached + caf::hidden>(std::forward<Ts>(xs)...);
    note_own_thread(made);
    return made;
  } catch (const std::system_error&) {
    thread_failed(sys, false);
    throw;
  }
}

/// Whether it has a thread that only it can end.
[[nodiscard]] inline bool blocks(const caf::strong_actor_ptr& who) {
  return who->get()->getf(caf::abstract_actor::is_blocking_flag);
}

/// F1: ends an event-based actor before all that waits in its mailbox, also while it awaits an
/// answer. It cannot be trapped, and fails its streams. A blocking actor only gets an exit_msg.
void kill(const caf::strong_actor_ptr& who);

/// A blocking actor gets the exit_msg of `kill` behind the messages that wait in its mailbox.
void kill_behind_backlog(const caf::strong_actor_ptr& who);

/// Call it right before `kill`. An event-based actor then tells, once and on its own thread, how
/// many one-way messages of other actors it will not handle.
void count_unhandled(const caf::strong_actor_ptr& actor,
                     std::function<void(std::uint64_t)> on_counted);

/// Makes an event-based actor call `fail_streams` before any exit message that is sent later.
void fail_streams_soon(const caf::strong_actor_ptr& who);

/// The end of the actor system no longer waits for an event-based actor, as with `caf::hidden`.
void hide_from_shutdown(const caf::strong_actor_ptr& actor);

/// An event-based actor calls `look` between two handlers, also while it awaits an answer. Like any
/// message, this restarts the timeout of its behavior.
void look_past_await(const caf::strong_actor_ptr& actor,
                     const std::function<void(caf::scheduled_actor&)>& look);

/// An actor of CAF 0.17 that awaits an answer skips the `kill` that a program has sent it.
inline constexpr bool await_skips_kill = caf_version < 10000;

/// Makes `who` handle such a kill, in its own turn. If it awaits an answer and has no kill, it sets
/// `still_awaits`. Like any message, this restarts the timeout of its behavior.
void look_for_kill(const caf::strong_actor_ptr& who,
                   const std::shared_ptr<std::atomic<bool>>& still_awaits);

/// Answers the request of a local actor in the name of `from`. If that actor has skipped a kill, it
/// ends instead, and no handler sees the answer.
void answer_unless_killed(caf::response_promise promise, const caf::strong_actor_ptr& from,
                          caf::message answer);

/// Whether it has ended; then it takes no message any more.
[[nodiscard]] inline bool has_ended(caf::actor_control_block* who) {
  return who->get()->getf(caf::abstract_actor::is_terminated_flag);
}

/// A thread of the scheduler lets go of `what`, whose destructor runs a user's code (F6).
void destroy_elsewhere(caf::actor_system& sys, std::shared_ptr<void> what);

/// A user's actor, as long as something of ours needs it. The last reference to an actor runs its
/// destructor, which may take any time: so if it has ended, a thread of the scheduler lets go of it
/// (F6).
class guest {
public:
  guest() = default;
  explicit guest(caf::strong_actor_ptr who) : who_(std::move(who)) {}
  guest(guest&&) = default;
  guest& operator=(guest&& other) noexcept {
    std::swap(who_, other.who_);
    return *this;
  }
  ~guest();

private:
  caf::strong_actor_ptr who_;
};

/// Calls `on_exited` with the exit reason when the `on_exit` of a local actor has returned, or its
/// constructor has thrown. A plain monitor of CAF 1.x tells before `on_exit`, while the actor's
/// state lives. So does this if the actor is ending already.
void after_exit(caf::abstract_actor& actor, std::function<void(const caf::error&)> on_exited);

/// Calls `fn` when `who` ends, on any thread, or at once if it has. `key` says who wants to know.
void watch_end(const caf::strong_actor_ptr& who, const void* key, std::function<void()> fn);

/// Takes that back: else an actor that lives long remembers all who ever watched it.
void forget_end(const caf::strong_actor_ptr& who, const void* key);

/// Links `proxy` with `local`, as the proxy's actor has asked. If `local` has ended, nothing
/// happens: the other node monitors it. CAF's `link_to` would send the proxy an exit message then,
/// while it holds a mutex that the proxy needs for that message.
void link_proxy(const caf::strong_actor_ptr& proxy, const caf::strong_actor_ptr& local);

/// True if nothing waits in the mailbox of the actor that runs now: the moment to let gathered
/// output go.
template <class Self>
[[nodiscard]] bool mailbox_drained(Self* self) {
  return self->mailbox().empty();
}

} // namespace paxtor::net
