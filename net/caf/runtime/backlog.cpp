#include "net/caf/runtime/backlog.hpp"

#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/open_request.hpp"

namespace paxtor::net {

bool steers_actor(const caf::mailbox_element& message) {
#if CAF_VERSION_MAJOR < 1
  if (message.mid.is_stream_message())
    return true;
#endif
  return message.mid.is_response() || message.content().match_elements<caf::exit_msg>()
         || message.content().match_elements<caf::down_msg>();
}

bool is_lost_silently(const caf::mailbox_element& message) {
  return !wants_answer(message) && !steers_actor(message)
         && !message.content().match_elements<forget_key_atom, std::string>();
}

void backlog::add(std::uint64_t bytes) {
  const auto before = bytes_.fetch_add(bytes, std::memory_order_relaxed);
  memory_gauge::on_queue_changed(before, before + bytes);
}

void backlog::remove(std::uint64_t bytes) {
  const auto before = bytes_.fetch_sub(bytes, std::memory_order_acq_rel);
  memory_gauge::on_queue_changed(before, before - bytes);
  if (before == bytes)
    delete this;
}

void backlog::turn_away(caf::mailbox_element& message, const std::string& why,
                        executor* context) const {
  if (is_lost_silently(message))
    settings_->on_dropped(key_.empty() ? "null" : key_, 1, why);
  answer_overloaded(message, why, context);
}

void answer_overloaded(caf::mailbox_element& message, const std::string& why, executor* context) {
  if (!wants_answer(message))
    return;
  auto sender = message.sender; // The answer takes it along, and this may be its last reference.
  refuse(message, make_error(errc::overloaded, why), context);
  message.sender = std::move(sender);
}

} // namespace paxtor::net
