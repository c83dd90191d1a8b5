#pragma once

/// \file
/// What the actors of one node say to each other. Never leaves the process.

#include <memory>
#include <string>
#include <vector>

#include <caf/actor.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/effects.hpp"

namespace paxtor::actors {

/// Node -> its agent and its host, first of all: where this node listens, and who is who.
struct begin {
  std::string endpoint;
  caf::actor agent;
  caf::actor hub;
  caf::actor host;
  caf::actor voter; ///< null on a client node
};

/// Agent -> host. F1: stop these now.
struct stop_singletons {
  std::vector<local_actor_id> actors;
  std::string reason;
  stop_reason cause = stop_reason::lease_lost;
};

/// Host -> agent.
struct singleton_started {
  term name;
  token grant;
  local_actor_id actor;
  bool can_wait = false;
};
struct singleton_failed {
  term name;
  token grant;
  std::string error;
};
struct slow_starts {
  std::vector<std::string> names;
};
struct singleton_backs_off {
  registry::backing_off report;
  duration pause{};
};

struct singleton_ended {
  term name;
  token grant;
  bool failed = false;
  std::string reason;
};

/// The answers of the agent and of the host to net::status_atom.
struct agent_counters {
  session_id session;
  /// The watchdog is armed.
  bool guarded = false;
  std::uint64_t owners_watched = 0;
  std::uint64_t names_in_use = 0;
  std::uint64_t dropped_frames = 0;
  std::uint64_t bad_frames = 0;
};
struct host_counters {
  std::uint64_t singletons = 0;
  std::uint64_t starts_waiting = 0;
};

/// Agent -> host: what the session was told to start, and no starter has begun, is not started any
/// more. Until it is said so, each counts as one that lives, and the watchdog waits for its end.
using no_starts_atom = detail::atom<"pxNoStarts">;
using tick_atom = detail::atom<"pxTick">;
/// The host to itself: (overdue_atom, microseconds) the timer for this time is due.
using overdue_atom = detail::atom<"pxOverdue">;
/// The host to itself: do the starters get on?
using look_atom = detail::atom<"pxLook">;
/// The host to itself: check CAF's I/O thread.
using check_io_atom = detail::atom<"pxCheckIo">;
/// Host -> agent: (io_stalled_atom, bool) CAF's I/O thread has stalled, or works again.
using io_stalled_atom = detail::atom<"pxIoStall">;
/// To itself: let the outputs go.
using flush_atom = detail::atom<"pxFlush">;
using leave_atom = detail::atom<"pxLeave">;
using quit_atom = detail::atom<"pxQuit">;
/// The agent answers with a node_status.
using own_status_atom = detail::atom<"pxOwnStat">;

} // namespace paxtor::actors

PAXTOR_MESSAGE_TYPE(paxtor::actors::agent_counters)
PAXTOR_MESSAGE_TYPE(paxtor::actors::host_counters)
PAXTOR_MESSAGE_TYPE(paxtor::actors::begin)
PAXTOR_MESSAGE_TYPE(paxtor::actors::stop_singletons)
PAXTOR_MESSAGE_TYPE(paxtor::actors::singleton_started)
PAXTOR_MESSAGE_TYPE(paxtor::actors::singleton_failed)
PAXTOR_MESSAGE_TYPE(paxtor::actors::slow_starts)
PAXTOR_MESSAGE_TYPE(paxtor::actors::singleton_backs_off)
PAXTOR_MESSAGE_TYPE(paxtor::actors::singleton_ended)
PAXTOR_MESSAGE_TYPE(paxtor::registry::certify_end)
PAXTOR_MESSAGE_TYPE(paxtor::registry::start_singleton)
PAXTOR_MESSAGE_TYPE(paxtor::registry::hand_over)
PAXTOR_MESSAGE_TYPE(paxtor::registry::move_declined)
