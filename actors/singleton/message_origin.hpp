#pragma once

/// \file
/// R20: which actor of this process has put a message into a handle.

#include <memory>

#include <caf/fwd.hpp>

#include "actors/common/instance_state.hpp"

namespace paxtor::actors {

struct message_origin {
  /// 0: no local actor waits for it.
  caf::actor_id actor = 0;
  /// Null unless it is a request of a singleton. While this lives, that instance
  /// `has_held_requests`.
  std::shared_ptr<detail::instance_state> held_request{};
};

/// Call it on the thread that sends. The origin is not always the sender: a singleton may delegate
/// a request or send without a name, and `request_once` goes through a relay.
[[nodiscard]] message_origin origin_of(caf::actor_system& system,
                                       const caf::mailbox_element& message);

} // namespace paxtor::actors
