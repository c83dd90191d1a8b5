#pragma once

/// \file
/// Catches the replies that an actor's response promises and delegates send.

#include <cstddef>
#include <map>
#include <memory>
#include <vector>

#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/mailbox_element.hpp>

#include "libpaxtor/session/durable/promised_replies.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// To the actor: another thread has left a reply for `promise_catcher::take`.
using caught_reply_atom = detail::atom<"pxCaught">;

/// A promise takes the way back out of the current message, and CAF has no hook in it. So each
/// message gets a way back that leads to a *trap*, before its handler runs. The trap stands in for
/// the sender, and passes all else on. With CAF 0.17 it is a stage, and the sender only of a
/// request, because the error for one that does not reach its delegate skips all stages.
///
/// It drives session::promised_replies. Only the actor's thread may call it.
class promise_catcher {
public:
  using replies = std::vector<session::promised_replies::entry>;

  /// Call `disarm` when the turn of this message has ended.
  void arm(caf::local_actor& self, caf::mailbox_element& message);
  /// If a promise has taken the sender of a message whose turn `has_failed`, the message gets it
  /// back, and the promise reaches nobody. After a turn that `has_changed` the state, an error of
  /// the promise that says "nothing was changed" reaches the caller as `outcome_unknown`.
  void disarm(caf::mailbox_element& message, bool has_failed, bool has_changed);
  /// Never the trap.
  [[nodiscard]] caf::strong_actor_ptr& sender_of(caf::mailbox_element& message);

  /// True if `take` would return a reply.
  [[nodiscard]] bool has_replies() const;
  /// These four are as in session::promised_replies. `take` or `end` must follow `begin_turn`
  /// before the actor gives up its thread.
  void begin_turn();
  void undo_turn();
  [[nodiscard]] replies take();
  [[nodiscard]] replies end(bool passes_gate);

private:
  struct shared;
  class trap;
  class caught_reply;

  [[nodiscard]] static trap& trap_of(const caf::strong_actor_ptr& handle);
  /// Null if the sender of this one-way message has no trap to share.
  [[nodiscard]] caf::strong_actor_ptr known_trap(const caf::mailbox_element& message) const;
  void remember(const caf::strong_actor_ptr& one_way_trap);

  /// Null until the first message with a sender.
  std::shared_ptr<shared> shared_;
  /// Most handlers take no promise, so one trap serves them all.
  caf::strong_actor_ptr spare_;
  /// These four are of the current message.
  caf::strong_actor_ptr armed_;
  caf::strong_actor_ptr sender_;
  caf::message_id id_;
  stages behind_;
  /// The memory for the stage.
  [[maybe_unused]] stages spare_stages_;
  /// A one-way message may never be answered, and CAF keeps each trap that another node has seen.
  /// So the later messages of its sender share such a trap. By the sender, the oldest first.
  std::multimap<const caf::actor_control_block*, caf::weak_actor_ptr> one_way_traps_;
  std::size_t sweeps_at_ = 0;
};

} // namespace paxtor::net
