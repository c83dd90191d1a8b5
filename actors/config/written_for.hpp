#pragma once

/// \file
/// Where two releases contradict each other, a program gets the behavior that it was written for.

#include <string>

#include "libpaxtor/base/result.hpp"

namespace paxtor::actors {

/// The defaults are today's behavior. docs/reference/compatibility.md describes both sides.
struct release_policies {
  /// A named handle is the sender of its singleton's replies, and not the instance.
  bool handle_is_sender = true;
  /// A thrown app error is the handler's answer, and no failure.
  bool app_errors_refuse = true;
  /// The feed leaves out a large value that a save has not changed.
  bool feed_omits_values = true;
  /// Moves and passivation wait for all that an instance and its children wait for, and not only
  /// for the replies that it owes.
  bool waits_for_all_work = true;
  /// A raised `handle_buffer` is no limit of a mailbox, and the content of a local message counts
  /// only while memory is short.
  bool mailboxes_follow_memory = true;
  /// A durable behavior with a catch-all gets no message that has an idempotency key. Some such
  /// programs work, so only a program that names 0.7 or later has this.
  bool refuses_catch_all = false;
  /// After a reset, the actors that the peer has kept stay while this node has a lock owner. Only
  /// 0.6 ended them: earlier releases kept each actor whose handle they had sent.
  bool reset_keeps_owners = true;
  /// In a move, a request does not overtake the one-way messages of other senders. Only 0.7 let it,
  /// and so moved a singleton quickly even if each such message makes it call itself.
  bool handle_is_one_queue = true;
  /// The connection of an HTTP call stays open, and a process that stops closes that port early.
  bool keeps_http_connections = true;
  /// An instance that subscribes, or has subscribers, is not idle.
  bool subscription_is_activity = true;
  /// A passivation kills an instance whose `.await` outlasts `move_timeout`. Only 0.8 waited.
  bool passivation_ends_await = true;
  /// The automatic rebalance moves singletons to this host only if the leader can dial it.
  bool moves_need_probe = true;
  /// An automatic move is declined for a job or a child's lock, waits only briefly for replies, and
  /// sets `reason()` with the exit message. Otherwise it waits for replies as a drain does, and
  /// sets the reason at once. An instance that has read it, or runs a job, moves at any cost.
  bool offers_are_brief = true;
  /// A host that drains hands over everything when its lease runs short, without a successor.
  bool drain_watches_lease = true;
  /// An idle HTTP connection is closed if its place or its descriptor is needed.
  bool closes_idle_connections = true;
  /// An overloaded key may drop a late HTTP call that has no idempotency key.
  bool sheds_calls_without_key = true;
};

/// `written_for` is that node option. If it is empty, the version counts that the program has asked
/// for in `find_package`, or else 0.8. ERRORS: it is no version.
[[nodiscard]] result<release_policies> policies_for(const std::string& written_for);

} // namespace paxtor::actors
