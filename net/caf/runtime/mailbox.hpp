#pragma once

#include <cstddef>
#include <memory>

#include <caf/actor_system_config.hpp>
#include <caf/config.hpp>
#include <caf/fwd.hpp>

namespace paxtor::net {

/// Makes an urgent message overtake all normal ones in the mailboxes of this config's event-based
/// actors. A kill (F1) and the agent's frames (F6) depend on that. CAF 0.17 does it by itself. CAF
/// 1.x takes new messages in batches, and sees an urgent one only when it has finished a batch.
void let_urgent_messages_overtake(caf::actor_system_config& cfg);

/// `self` gets `message` before all that waits in its mailbox. Only its handlers may call it.
/// REQUIRES: another message of normal priority follows.
void handle_next(caf::scheduled_actor& self, caf::message message);

/// A local actor gets `message` ahead of its backlog, once it is in no `.await`. Any thread may
/// call it.
void send_ahead(const caf::strong_actor_ptr& actor, const caf::message& message);

/// It includes those that are skipped. Only `self` may call it, in `look_past_await`.
[[nodiscard]] std::size_t waiting_messages_of(caf::scheduled_actor& self);
/// The first message of normal priority that `self` has put aside, or null. As above.
[[nodiscard]] const caf::mailbox_element* oldest_message_of(caf::scheduled_actor& self);

/// True from when an event-based actor takes a message until it finds its mailbox empty. So it is
/// false for one that a message has woken, and that waits for a thread. With CAF 0.17 it is always
/// false. Any thread may call it.
[[nodiscard]] bool runs_handler(caf::abstract_actor& actor);

#if CAF_VERSION_MAJOR >= 1
/// Null if the actor has put no message aside. Only its own thread may call it.
[[nodiscard]] const caf::mailbox_element* last_skipped_by(caf::scheduled_actor& actor);

/// Sees what an actor takes from its mailbox, on that actor's thread.
class mailbox_filter {
public:
  virtual ~mailbox_filter() = default;
  /// False drops `next`. It is null if the mailbox is empty.
  [[nodiscard]] virtual bool lets_pass(caf::mailbox_element* next) = 0;
  virtual void on_closed() = 0;
};

/// Any thread may call it, once for an actor. False: the actor has CAF's own kind of mailbox.
[[nodiscard]] bool filter_mailbox(caf::scheduled_actor& actor,
                                  std::unique_ptr<mailbox_filter> filter);
#endif

} // namespace paxtor::net
