#pragma once

/// \file
/// What durable instances, their host and the agent tell each other, within one process.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include <caf/actor_addr.hpp>
#include <caf/message.hpp>

#include <paxtor/message_type.hpp>
#include <paxtor/trace.hpp>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/durable/message_order.hpp"
#include "libpaxtor/session/durable/save_queue.hpp"
#include "libpaxtor/session/singleton/host_output.hpp"

namespace paxtor::actors {

/// The outcome of an instance's one open save (C3). The instance looks here after each handler,
/// because a message would wait behind all requests in its mailbox.
struct save_slot {
  session::save_result outcome{};
  std::atomic<bool> is_filled = false;
};

/// Agent -> instance: its save_slot is filled. The instance also sends it to itself.
using catch_up_atom = detail::atom<"pxCatchUp">;

/// Instance -> agent, which fills the slot. It has no sender, so that the agent's thread never
/// holds the last reference to the instance (F6).
struct save_request {
  caf::actor_addr instance;
  registry::save command;
  std::shared_ptr<save_slot> slot;
};

/// The relay -> agent, for an instance. The reply is that of a public call.
struct cluster_request {
  /// The first page of a singleton's state, without its large rows.
  struct state_of {
    term name;
  };
  struct instance_of {
    term name;
    /// As in registry::query_name.
    std::optional<std::string> twin_of_type{};
  };

  std::variant<registry::command, state_of, instance_of> what;
};

/// The relay -> instance: a try of its outbox has ended.
struct try_ended {
  std::string lane;
  result<session::delivery_reply> reply = problem{};
  /// False: it has not reached its receiver's handlers, and never will.
  bool may_have_run = true;
};

/// A job's thread -> instance. The result stays in the process, so it may have any size and type.
struct job_ended {
  std::string lane;
  std::string id;
  std::string name;
  result<caf::message> outcome = problem{};
  trace_context trace{};
};

/// An operator's program -> instance: (message_order_atom, a session::message_order from
/// `encode_order`). The reply is (message_order_atom, a std::uint64_t that counts the messages).
using message_order_atom = detail::atom<"pxMsgOrder">;
/// Host -> an instance that its wake time has started, ahead of the first caller's messages.
using has_caller_atom = detail::atom<"pxCaller">;
/// Host -> an instance whose handles are closed for a hand-over (C21).
using return_waiters_atom = detail::atom<"pxUnwait">;
/// Test kit -> host -> its durable instances: the time of day has jumped.
using time_moved_atom = detail::atom<"pxTimeMove">;

} // namespace paxtor::actors

PAXTOR_MESSAGE_TYPE(paxtor::actors::save_request)
PAXTOR_MESSAGE_TYPE(paxtor::actors::cluster_request)
PAXTOR_MESSAGE_TYPE(std::optional<paxtor::singleton_report>)
PAXTOR_MESSAGE_TYPE(paxtor::actors::try_ended)
PAXTOR_MESSAGE_TYPE(paxtor::actors::job_ended)
// Host -> agent, and its answer.
PAXTOR_MESSAGE_TYPE(paxtor::session::host_output::load_state)
PAXTOR_MESSAGE_TYPE(paxtor::session::load_result)
