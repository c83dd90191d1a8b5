// How an outbox lets other traffic carry the last steps of a message (C19).

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/durable/outbox.hpp"

namespace paxtor::session {

void outbox::mark_answered(row_table& rows, std::uint64_t now_ms, lane& known,
                           const std::string& name, const blob& answer, bool is_in_a_hurry) {
  auto& row = entries_.at(name);
  const auto& message = row.message;
  // After a crash or a failure, operators may be waiting for it to go.
  const bool was_smooth = message.is_waiting() && !row.may_have_run && known.last_error.empty();
  const bool takes_little_room = message.body.size() + answer.size() <= max_resting_bytes
                                 && known.resting.size() < limits_.delivery_messages;
  row.rests = lets_messages_rest_ && was_smooth && !is_in_a_hurry
              && (takes_little_room || canary("BACKLOG_RESTS"));
  if (row.rests)
    known.tidy_ms = now_ms + limits_.tidies_after_ms;
  // A crash before the save delivers it again. That runs nothing, except an answer's handler.
  if (row.rests && (message.answer_handler.empty() || canary("HANDLED_ANSWER_IS_NOT_SAVED")))
    let_change_wait(now_ms, row);
  rows.put(name, content_of_message(as_answered(message, now_ms)));
}

void outbox::erase_forgotten(row_table& rows, std::uint64_t now_ms, const lane& known,
                             const std::string& name) {
  const auto found = entries_.find(name);
  const bool may_be_shown = !known.last_error.empty() || !stuck_.empty();
  if (rows.erase(name) && found != entries_.end() && found->second.rests && lets_messages_rest_
      && !may_be_shown)
    let_change_wait(now_ms, found->second);
}

void outbox::let_change_wait(std::uint64_t now_ms, entry& row) {
  row.change_can_wait = true;
  if (tidy_save_ms_ == 0)
    tidy_save_ms_ = now_ms + limits_.tidies_after_ms;
}

void outbox::add_resting(lane& known, delivery& next) {
  const auto is_saved = [this](const std::string& name) {
    return entries_.at(name).save <= progress_.committed || canary("RESTING_FORGOTTEN_BEFORE_SAVE");
  };
  // A save is due that lets one delivery take them all.
  if (known.only_rests() ? !std::ranges::all_of(known.resting, is_saved) : known.sent.empty())
    return;
  const auto& first = entries_.at(known.first()).message;
  const auto others = std::ssize(known.sent);
  for (const auto& name : known.resting) {
    const auto& message = entries_.at(name).message;
    if (is_saved(name) && have_same_receiver_type(first, message)) {
      known.sent.push_back({name, true});
      next.answered.push_back(message.id);
    }
  }
  // In front, so that they go even if the handler of an answer fails.
  std::ranges::rotate(known.sent, known.sent.begin() + others);
}

void outbox::stop_resting() {
  lets_messages_rest_ = false;
  tidy_save_ms_ = 0;
  for (auto& [lane_name, known] : lanes_)
    known.tidy_ms = 0;
  reorder_lanes();
}

} // namespace paxtor::session
