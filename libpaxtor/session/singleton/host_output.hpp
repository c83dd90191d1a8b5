#pragma once

/// \file
/// The outputs of session::host. Its driver carries them out in order.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include <paxtor/options.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/singleton/passage_plan.hpp"

namespace paxtor::session {

/// A node that asks this host for handles, for as long as one link to it lasts. The driver picks
/// the numbers, and gives a node a new one for each link.
enum class peer_id : std::uint64_t {};

/// The reasons with which a host reports a passivation. They reach callers' nodes in `name_gone`.
inline constexpr std::string_view ended_idle = "it was idle";
inline constexpr std::string_view ended_retired = "it retired";
/// The reason of a *task*: an instance that has ended normally, and has never had a message.
inline constexpr std::string_view ended_task = "it finished without taking a message";
/// Begins the reason of an instance whose hand-over has lost work. A drain looks for it.
inline constexpr std::string_view ended_with_loss = registry::singleton_exited::loss_prefix;
/// Follows the name of a node in the description of a loss.
inline constexpr std::string_view dropped_in_handle =
  " dropped messages that did not fit into its handle_buffer";

namespace host_output {

// -- for instances --------------------------------------------------------------------------------

/// Make an instance. The driver answers with `on_spawned` or `on_spawn_failed`.
struct spawn {
  registry::start_singleton order;
};

/// Read the cell of a durable singleton through the node's save_queue. The driver answers with
/// `on_state_loaded` or `on_spawn_failed`.
struct load_state {
  term name;
  token grant;
  /// The most that it is expected to have.
  std::uint64_t bytes = 0;
};

/// Has the instance had a message since the last check, or has it work left? When is its alarm?
/// The driver answers with `on_idle_read`, or with `on_idle_checked` if it knows.
struct check_idle {
  local_actor_id instance;
  /// The idle timeout is over, so the instance is passivated unless this check finds work.
  bool is_last = false;
};

/// Has the instance requests that it has not answered, or other work? The driver answers with
/// `on_work_read`, or with `on_requests_checked` if it knows.
struct check_requests {
  local_actor_id instance;
  /// Counts the passages that have closed. The answer repeats the number that its check began with.
  std::uint32_t round = 0;
};

/// Send the instance an exit message behind everything in its mailbox.
struct ask_to_exit {
  term name;
  local_actor_id instance;
  stop_reason reason;
  /// The host has stopped waiting for requests that are still open.
  bool requests_open = false;
  /// Until it is killed.
  duration time_left{};
  /// The message goes ahead of the mailbox instead, and what handles have put there is dropped.
  bool overtakes = false;
};

/// End the instance at once.
struct kill {
  term name;
  local_actor_id instance;
  stop_reason reason;
  /// It was asked to exit, and its time is up.
  bool overdue = false;
};

// -- for peers ------------------------------------------------------------------------------------

/// The answers to `on_handle_request`. After a denial, this token takes no more messages.
struct give_handle {
  peer_id peer;
  std::uint64_t question;
  local_actor_id instance;
};
struct deny_handle {
  peer_id peer;
  std::uint64_t question;
};

/// R20: the peer may pass on the requests of these senders, until it is asked to let go again.
struct open_passage {
  peer_id peer;
  term name;
  token grant;
  local_actor_id instance;
  passage_for senders;
};

/// No singleton has this token. A peer that is asked to let go of it only answers, behind all that
/// it has sent before. So the question is a *probe* of its link.
inline constexpr token probe_token{~std::uint64_t{0}};

/// Ask the peer to stop sending. The driver passes its answer to `on_let_go`.
struct ask_to_let_go {
  peer_id peer;
  term name;
  token grant;
};

// -- for the node's agent -------------------------------------------------------------------------

/// The agent knows a singleton by its first instance, also after restarts.
struct started {
  term name;
  token grant;
  local_actor_id first_instance;
  std::string type;
  /// R18: a node has asked for the handle already, and so does not wait for this report.
  bool can_wait = false;
};
struct start_failed {
  term name;
  token grant;
  std::string reason;
};
/// R22: as registry::move_declined.
struct declined {
  term name;
  token grant;
  index offer;
  std::string reason;
  /// If valid(), the hand-over of this instance had begun, and is called off.
  local_actor_id instance{};
};
/// No instance runs under this token any more, and none will.
struct ended {
  term name;
  token grant;
  bool failed = false;
  std::string reason;
};

// -- news -----------------------------------------------------------------------------------------

/// The singleton has failed, and the host restarts it after `pause`.
struct backing_off {
  term name;
  token grant;
  std::uint64_t failures = 0; ///< in a row, with this one
  std::string reason;
  duration pause{};
};

/// The singleton runs again. The other members repeat the last `backing_off`.
struct restarted {
  term name;
  token grant;
  std::uint64_t failures = 0;
  std::string reason;
  duration pause{};
  local_actor_id instance;
};

/// A hand-over has begun, or has got another reason.
struct handing_over {
  term name;
  token grant;
  local_actor_id instance; ///< not valid() if none runs
  stop_reason reason;
  std::size_t peers = 0; ///< those that must still let go
  /// It may yet be called off, so the instance must not hear of it.
  bool is_offered = false;
};

/// A peer has not let go in time. Messages that it still sends may be lost.
struct peer_timed_out {
  term name;
  token grant;
  peer_id peer;
};

using any =
  std::variant<spawn, check_idle, check_requests, ask_to_exit, kill, give_handle, deny_handle,
               ask_to_let_go, started, start_failed, ended, backing_off, restarted, handing_over,
               peer_timed_out, load_state, open_passage, declined>;

} // namespace host_output

} // namespace paxtor::session
