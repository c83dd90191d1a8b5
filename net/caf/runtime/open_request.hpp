#pragma once

/// \file
/// A request that an actor of this process has got, and has not answered yet.

#include <memory>

#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>
#include <caf/fwd.hpp>
#include <caf/mailbox_element.hpp>

#include "net/caf/runtime/instance_traffic.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// Passes `what` on to `to`, an actor of this process. A request gets exactly one answer: that of
/// the actor, of whom it delegates to, or, once nobody can answer any more (the actor ended, or its
/// promise was dropped), an error. CAF alone answers only what still lay in the mailbox.
/// I59 what watches over a request is used for the next one only when this one was answered (R8).
/// `counted`: the traffic of `to`, or null.
void pass_on(caf::mailbox_element_ptr what, caf::actor_control_block* to, executor* context,
             instance_traffic* counted = nullptr);

/// Answers a request by an error. REQUIRES: it has a sender.
void refuse(caf::mailbox_element& request, caf::error why, executor* context);

/// What a host gives out in place of a singleton: it passes each message on by `pass_on`. Ends with
/// the singleton.
[[nodiscard]] caf::strong_actor_ptr front_of(const caf::strong_actor_ptr& singleton,
                                             std::shared_ptr<instance_traffic> counted = nullptr,
                                             std::shared_ptr<mailbox_limit> limit = nullptr);

[[nodiscard]] bool is_front(const caf::strong_actor_ptr& actor);

/// As `to->enqueue`, for a message from another node. A front gives `known` to its mailbox_limit.
void enqueue_arrived(const caf::strong_actor_ptr& to, caf::mailbox_element_ptr message,
                     const arrival& known, executor* context);

struct front_target {
  caf::strong_actor_ptr actor;
  std::shared_ptr<instance_traffic> counted;
  std::shared_ptr<mailbox_limit> limit{};
};

/// Lets a handle of the host's own node skip the front. Any other actor is its own target.
[[nodiscard]] front_target behind_front(const caf::strong_actor_ptr& given);

#if CAF_VERSION_MAJOR < 1
/// Sends an answer on its way back: to the stage behind this one, or else to who asked. REQUIRES:
/// `answer` has the sender, id and remaining stages of the request. `from`: who answers.
void hand_back(caf::mailbox_element_ptr answer, caf::strong_actor_ptr from, executor* context);
#endif

} // namespace paxtor::net
