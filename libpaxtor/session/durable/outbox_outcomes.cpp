// How an outbox gives a message or a job up (C17).

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/durable/outbox.hpp"

namespace paxtor::session {

std::vector<std::string> outbox::find_requests(const row_table& rows, const std::string& handler,
                                               const std::string& id) const {
  const auto matches = [&](const outgoing_message& message) {
    return message.is_waiting() && message.answer_id == id && message.answer_handler == handler;
  };
  auto names = rows.changed_in_turn();
  for (const auto& [name, known] : entries_)
    if (matches(known.message))
      names.push_back(name);
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  std::erase_if(names, [&](const std::string& name) {
    const auto message = read_message(rows, name);
    return !message || !matches(*message);
  });
  return names;
}

void outbox::plan_give_up(const std::string& name, entry& known) {
  const auto& message = known.message;
  auto& timers = message.is_waiting() ? deadlines_ : withdrawn_;
  if (known.due_ms != 0)
    timers.erase({known.due_ms, name});
  if (message.is_waiting() || message.answered) {
    known.due_ms = message.is_waiting() ? message.deadline_ms : 0;
  } else {
    // Nothing can tell more about a job that does not run, and has no result.
    const bool may_learn_more =
      known.is_under_way
      || (message.is_job() ? lanes_.at(lane_of(message, name)).job_has_run : known.may_have_run);
    known.due_ms = std::max<std::uint64_t>(
      {may_learn_more ? known.unknown_at_ms : 0, known.pause.until_ms(), 1});
  }
  if (known.due_ms != 0)
    timers.emplace(known.due_ms, name);
}

std::uint64_t outbox::next_give_up_ms() const {
  return registry::wake_time(deadlines_.empty() ? 0 : deadlines_.begin()->first,
                             withdrawn_.empty() ? 0 : withdrawn_.begin()->first);
}

void outbox::give_up_next(row_table& rows, std::uint64_t now_ms, const give_up_calls& calls) {
  if (!deadlines_.empty() && deadlines_.begin()->first <= now_ms) {
    const auto& name = deadlines_.begin()->second;
    rows.put(name,
             content_of_message(as_withdrawn(entries_.at(name).message, withdrawal::deadline)));
    return;
  }
  const auto name = withdrawn_.begin()->second;
  auto& known = entries_.at(name);
  const auto message = known.message;
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  if (known.unknown_at_ms == 0) {
    known.unknown_at_ms = now_ms + limits_.withdrawal_ms;
    if (message.is_job() && known.is_under_way && calls.recall_job(message.id))
      close_try(now_ms, lane_of(message, name), {}, {}, false);
    return retry_now(now_ms, name);
  }
  const bool may_have_run =
    known.may_have_run || (known.is_under_way && !canary("OPEN_TRY_HAS_NOT_RUN"));
  // The driver drops the result of a job.
  lanes_.at(lane_of(message, name)).job_has_run = false;
  if (const auto why = calls.tell_sender(message, may_have_run)) {
    known.pause.on_failure(now_ms, limits_.pauses);
    note_error(now_ms, name, known.pause, why->text);
    lanes_.at(lane_of(message, name)).last_error = why->text;
    return plan_give_up(name, known);
  }
  // The receiver may keep an answer until it is told to forget it. But an operator's drop must also
  // get rid of a message whose receiver is gone for good.
  if (may_have_run && !message.is_job() && message.withdrawn != withdrawal::dropped)
    rows.put(name, content_of_message(as_answered(message, now_ms)));
  else
    rows.erase(name);
}

} // namespace paxtor::session
