#pragma once

#include <chrono>

#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/message.hpp>

namespace paxtor::net {

/// Sends an actor delayed messages. Unlike `delayed_send`, a message that waits does not keep the
/// actor, so all that an actor owns is freed when it ends.
class weak_timer {
public:
  /// The message has no sender. REQUIRES: `self` is the same in each call, and makes the call.
  void send_after(caf::local_actor& self, std::chrono::milliseconds delay, caf::message what);

private:
  /// What CAF's clock holds in place of the actor.
  caf::strong_actor_ptr relay_;
};

} // namespace paxtor::net
