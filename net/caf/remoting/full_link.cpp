#include "net/caf/remoting/full_link.hpp"

#include <caf/system_messages.hpp>

#include "net/caf/bytes/content_bytes.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/own_actor.hpp"

namespace paxtor::net {

namespace {

bool belongs_to_protocol(const caf::mailbox_element& message) {
  const auto& sender = message.sender;
  return is_own_actor(sender) || message.content().match_elements<caf::error>()
         || (sender && dynamic_cast<remote_requests*>(sender->get()) != nullptr);
}

/// A stream has its own flow control, and would hang or have a gap without one of its messages.
bool belongs_to_stream(const caf::mailbox_element& message) {
  const auto& values = message.content();
#if CAF_VERSION_MAJOR < 1
  return message.mid.is_stream_message() || values.match_elements<caf::open_stream_msg>();
#else
  return values.size() == 1 && caf::query_type_name(values.type_at(0)).starts_with("caf::stream_");
#endif
}

/// As in lost_message.
bool may_be_reply_to_stage([[maybe_unused]] const caf::mailbox_element& message,
                           [[maybe_unused]] caf::actor_id to) {
#if CAF_VERSION_MAJOR < 1
  return wants_answer(message) && message.stages.empty()
         && (is_secret_actor_id(to)
             || message.sender->node() != message.sender->home_system->node());
#else
  return false;
#endif
}

bool refuse_long_reply(caf::mailbox_element& reply, const caf::strong_actor_ptr& to,
                       executor* context) {
  if (is_known_to_fit(reply, max_unrefused_reply))
    return false;
  thread_local log_limiter refused;
  const lost_message lost{"sent",
                          names_of(*to->home_system, take_content(reply)),
                          "the link to its caller is full, and memory is short: ask for less at "
                          "once, or give the node that answers more memory",
                          reply.sender,
                          to,
                          reply.mid,
                          !reply.mid.is_response()};
  lost.refuse(refused, context);
  return true;
}

} // namespace

bool refuse_for_link(const backlog& queue, caf::mailbox_element& message,
                     const caf::strong_actor_ptr& to, executor* context) {
  if (queue.is_for_singletons()) {
    queue.turn_away(message, "the link to the singleton's host is full: reduce the send rate",
                    context);
    return true;
  }
  if (belongs_to_protocol(message) || belongs_to_stream(message))
    return false;
  if (message.mid.is_response() || may_be_reply_to_stage(message, to->id()))
    return refuse_long_reply(message, to, context);
  if (steers_actor(message))
    return false;
  if (is_lost_silently(message))
    if (const auto hub = links_module::hub_of(*to->home_system); hub.on_dropped)
      hub.on_dropped("dropped a message to an actor of another node, because the link is full and "
                     "memory is short: reduce the send rate");
  answer_overloaded(message, "the link to the receiver's node is full: reduce the send rate",
                    context);
  return true;
}

backlog::share admit_for_link(backlog& queue, caf::mailbox_element& message,
                              caf::actor_control_block* to, executor* context) {
  if (!queue.has_room() && refuse_for_link(queue, message, to, context))
    return {};
  const bool is_measured = queue.bytes() >= memory_gauge::measure_from();
  return backlog::share{&queue, waiting_message_bytes + (is_measured ? content_bytes(message) : 0)};
}

} // namespace paxtor::net
