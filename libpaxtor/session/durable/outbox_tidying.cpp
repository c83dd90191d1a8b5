// How an outbox lets other traffic carry the last steps of a message (C19).

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/durable/outbox.hpp"

namespace paxtor::session {

void outbox::mark_answered(row_table& rows, deferred_save& deferred, std::uint64_t now_ms,
                           const std::string& name, bool was_smooth) {
  auto& row = entries_.at(name);
  const auto& message = row.message;
  auto& known = lanes_.at(message.receiver);
  const bool takes_little_room = message.body.size() + row.answer.size() <= max_delayed_ack_bytes
                                 && known.answered.size() < limits_.delivery_messages;
  // After a crash or a failure, operators may be waiting for it to go.
  row.delays_ack = delays_acks_ && was_smooth && message.is_waiting()
                   && (takes_little_room || canary("BACKLOG_RESTS"));
  if (row.delays_ack) {
    known.ack_ms = now_ms + limits_.tidies_after_ms;
    known.repeats_acks = false;
  }
  // A crash before the save delivers it again. That runs nothing, except an answer's handler.
  if (row.delays_ack && (message.answer_handler.empty() || canary("HANDLED_ANSWER_IS_NOT_SAVED")))
    deferred.defer(name, now_ms + limits_.marks_after_ms);
  rows.put(name, content_of_message(as_answered(message, now_ms)));
}

void outbox::add_acks(lane& known, delivery& next) {
  const auto is_saved = [this](const std::string& name) {
    return entries_.at(name).save <= progress_.committed || canary("FORGOTTEN_BEFORE_SAVE");
  };
  if (known.has_only_acks() ? !is_saved(*known.answered.begin()) : known.sent.empty())
    return;
  const auto& head = head_of(known).message;
  for (const auto& name : known.answered) {
    // Twice as many as one delivery brings, so that a backlog of them shrinks.
    if (next.answered.size() >= 2 * limits_.delivery_messages)
      break;
    const auto& message = entries_.at(name).message;
    if (is_saved(name) && have_same_receiver_type(head, message)) {
      known.sent.push_back({name, true});
      next.answered.push_back(message.id);
    }
  }
  next.can_wait =
    next.messages.empty() && delays_acks_ && !known.has_urgent_ack && !known.repeats_acks;
}

void outbox::on_acks_replied(row_table& rows, deferred_save& deferred, std::uint64_t now_ms,
                             lane& known, bool is_pending) {
  known.repeats_acks = is_pending;
  if (is_pending && !canary("PENDING_ACK_IS_DONE")) {
    const bool is_urgent = std::exchange(known.has_urgent_ack, false) || !delays_acks_;
    known.ack_ms = now_ms + limits_.tidies_after_ms / (is_urgent ? 4 : 1);
    return;
  }
  const bool may_be_shown = !known.last_error.empty() || !stuck_.empty();
  for (const auto& [name, was_answered] : known.sent) {
    const auto found = entries_.find(name);
    if (was_answered && rows.erase(name) && found != entries_.end() && found->second.delays_ack
        && !may_be_shown)
      deferred.defer(name, now_ms + limits_.tidies_after_ms);
  }
}

void outbox::stop_delaying_acks() {
  delays_acks_ = false;
  for (auto& [lane_name, known] : lanes_)
    known.ack_ms = 0;
  reorder_lanes();
}

bool outbox::needs_handlers() const {
  return std::ranges::any_of(
    entries_, [](const auto& named) { return !named.second.message.answer_handler.empty(); });
}

} // namespace paxtor::session
