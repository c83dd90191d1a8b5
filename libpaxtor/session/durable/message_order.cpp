#include "libpaxtor/session/durable/message_order.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"

namespace paxtor::session {

std::optional<outgoing_message> after_order(const message_order& order, outgoing_message message) {
  switch (order.action) {
    case message_order::kind::retry:
      if (std::exchange(message.is_refused, false))
        message.error.clear();
      break;
    case message_order::kind::relabel:
      if (registry::singleton_spec spec; registry::decode(message.spec.view(), spec)) {
        spec.labels = order.labels;
        message.spec = blob{registry::encode(spec)};
      }
      break;
    case message_order::kind::drop:
      // Its receiver knows nothing of this id, and no handler waits for its outcome.
      if (message.is_refused)
        return std::nullopt;
      if (!message.answered)
        return as_withdrawn(std::move(message), withdrawal::dropped);
      // Its sender has had the outcome. The row goes by itself, unless its ack keeps failing.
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

registry::save save_without_change(const stored_state& state) {
  const auto saved = registry::cell_of(state);
  return {.from = {},
          .key = term::from_canonical(state.key),
          .by_operator = true,
          .if_version = state.version,
          .schema = saved.schema,
          .alarm_ms = saved.alarm_ms,
          .tidy_ms = saved.tidy_ms,
          .extension = saved.extension};
}

registry::save save_of_order(const stored_state& sender,
                             const std::map<std::string, outgoing_message>& messages,
                             const message_order& order) {
  auto command = save_without_change(sender);
  for (const auto& [name, id] : order.ids) {
    const auto message = messages.find(name);
    if (message == messages.end() || message->second.id != id)
      continue;
    const auto changed = after_order(order, message->second);
    const auto content = changed ? content_of_message(*changed) : blob{};
    command.parts[name] = changed ? blob{paxtor::encode(stored_row{content})} : blob{};
    command.credit += content.size();
  }
  return command;
}

void collect_answers(const stored_state& page, std::map<std::string, saved_answers>& by_sender) {
  for (const auto& [name, bytes] : page.parts)
    if (stored_answer row;
        name.starts_with(inbox_prefix) && paxtor::decode(bytes, row) && term::parse(row.sender))
      by_sender[row.sender].emplace(name.substr(inbox_prefix.size()), std::move(row.content));
}

std::map<std::string, outgoing_message> messages_of(const stored_state& page) {
  const row_table rows{registry::cell_of(page).parts};
  std::map<std::string, outgoing_message> found;
  for (const auto& [name, row] : rows.all())
    if (auto message = read_message(rows, name))
      found.emplace(name, std::move(*message));
  return found;
}

message_order order_to_keep(const saved_answers& answers,
                            const std::map<std::string, outgoing_message>& messages) {
  message_order order{message_order::kind::keep_answers};
  for (const auto& [name, message] : messages) {
    const auto answer = answers.find(message.id);
    if (answer == answers.end() || message.answered || message.answer)
      continue;
    order.ids.emplace(name, message.id);
    order.answers.insert(*answer);
  }
  return order;
}

std::string encode_order(const message_order& order) {
  return paxtor::encode(order);
}

bool decode_order(std::string_view bytes, message_order& order) {
  return paxtor::decode(bytes, order) && order.action <= message_order::kind::keep_answers;
}

} // namespace paxtor::session
