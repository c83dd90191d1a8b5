#include "net/caf/runtime/mailbox_mark.hpp"

#include <memory>
#include <utility>

#include <caf/message_id.hpp>
#include <caf/scheduled_actor.hpp>

#include <paxtor/message_type.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

struct mailbox_mark {
  std::shared_ptr<void> on_dropped;
};

} // namespace paxtor::net

PAXTOR_MESSAGE_TYPE(paxtor::net::mailbox_mark)

namespace paxtor::net {

void put_mark(caf::scheduled_actor& actor, std::function<void()> on_reached,
              caf::message_priority priority) {
  auto on_dropped = [&actor, on_reached = std::move(on_reached)](void*) {
    // CAF also drops the mailbox of an actor that ends, or whose last handle has gone.
    if (!actor.getf(caf::abstract_actor::is_terminated_flag) && !actor.mailbox().closed()
        && actor.ctrl()->strong_refs > 0)
      on_reached();
  };
  const auto last_request = caf::make_message_id(caf::message_id::request_id_mask);
  const auto id = priority == caf::message_priority::high ? last_request.with_high_priority()
                                                          : last_request.with_normal_priority();
  // In a statement of its own, so that no temporary of this thread outlives the element.
  auto mark = make_element(nullptr, id.response_id(),
                           caf::make_message(mailbox_mark{{nullptr, std::move(on_dropped)}}));
  actor.enqueue(std::move(mark), nullptr);
}

} // namespace paxtor::net
