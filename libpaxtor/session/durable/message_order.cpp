#include "libpaxtor/session/durable/message_order.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::session {

std::optional<outgoing_message> after_order(const message_order& order, outgoing_message message) {
  switch (order.action) {
    case message_order::kind::retry:
      break;
    case message_order::kind::relabel:
      if (registry::singleton_spec spec; registry::decode(message.spec.view(), spec)) {
        spec.labels = order.labels;
        message.spec = blob{registry::encode(spec)};
      }
      break;
    case message_order::kind::drop:
      if (!message.answered)
        return as_withdrawn(std::move(message), withdrawal::dropped);
      // Its sender has had the outcome. The row goes by itself, unless its receiver is gone.
      if (!message.error.empty())
        return std::nullopt;
      break;
    case message_order::kind::erase:
      return std::nullopt;
    case message_order::kind::keep_answers:
      if (const auto found = order.answers.find(message.id);
          found != order.answers.end() && !message.answered && !canary("ERASE_LOSES_ANSWERS"))
        message.answer = found->second;
      break;
  }
  return message;
}

std::string encode_order(const message_order& order) {
  return paxtor::encode(order);
}

bool decode_order(std::string_view bytes, message_order& order) {
  return paxtor::decode(bytes, order) && order.action <= message_order::kind::keep_answers;
}

} // namespace paxtor::session
