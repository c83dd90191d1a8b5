// How an outbox gives a message or a job up, and tells its sender the outcome (C17).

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

void outbox::hear(const std::string& name, entry& known, const blob& answer) {
  if (answer.view() != withdrawn_answer) {
    known.answer = answer;
    return apply(name, known, message_event::answer_arrives);
  }
  apply(name, known,
        known.message.is_imported ? message_event::doubtful_denial_arrives
                                  : message_event::denial_arrives);
}

bool outbox::needs_job_result(const std::string& lane_name) const {
  const auto found = entries_.find(lane_name.substr(1));
  return found != entries_.end() && outcome_of(found->second.state) == message_outcome::answer;
}

void outbox::plan_give_up(const std::string& name, entry& known) {
  const auto& message = known.message;
  auto& timers = is_waiting(known.state) ? deadlines_ : withdrawn_;
  if (known.due_ms != 0)
    timers.erase({known.due_ms, name});
  if (is_given_up(known.state)) {
    // Nothing can tell more about a job that does not run.
    const bool may_learn_more =
      outcome_of(known.state) == message_outcome::open
      && (!message.is_job() || !lanes_.at(lane_of(message, name)).sent.empty());
    known.due_ms =
      std::max<std::uint64_t>({may_learn_more ? known.overdue_ms : 0, known.pause.until_ms(), 1});
  } else {
    known.due_ms = is_waiting(known.state) ? message.deadline_ms : 0;
  }
  if (known.due_ms != 0)
    timers.emplace(known.due_ms, name);
}

std::uint64_t outbox::next_give_up_ms() const {
  return registry::wake_time(deadlines_.empty() ? 0 : deadlines_.begin()->first,
                             withdrawn_.empty() ? 0 : withdrawn_.begin()->first);
}

void outbox::give_up_next(row_table& rows, std::uint64_t now_ms, const job_recaller& recall,
                          const outcome_handler& tell) {
  if (!deadlines_.empty() && deadlines_.begin()->first <= now_ms) {
    const auto& name = deadlines_.begin()->second;
    rows.put(name,
             content_of_message(as_withdrawn(entries_.at(name).message, withdrawal::deadline)));
    return;
  }
  const auto name = withdrawn_.begin()->second;
  auto& known = entries_.at(name);
  const auto lane_name = lane_of(known.message, name);
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  if (known.overdue_ms == 0) {
    known.overdue_ms = now_ms + limits_.withdrawal_ms;
    if (known.message.is_job() && !lanes_.at(lane_name).sent.empty() && recall(known.message.id))
      close_try(now_ms, lane_name, {}, {}, false);
    return retry_now(now_ms, name);
  }
  apply(name, known, message_event::patience_ends);
  (void)tell_given_up(rows, now_ms, name, tell);
  schedule(lane_name);
}

bool outbox::tell_given_up(row_table& rows, std::uint64_t now_ms, const std::string& name,
                           const outcome_handler& tell) {
  auto& known = entries_.at(name);
  const auto state = known.state;
  auto message = known.message;
  message.error = known.last_failure;
  const bool is_dropped = message.withdrawn == withdrawal::dropped;
  if (const auto why = tell(message, outcome_of(state), blob{known.answer})) {
    if (known.overdue_ms == 0)
      known.overdue_ms = now_ms;
    // The operator wants to get rid of it, so the handler of errors gets its turn.
    if (is_dropped && state == message_state::has_run) {
      known.last_failure = why->text;
      apply(name, known, message_event::answer_dropped);
      return false;
    }
    known.pause.on_failure(now_ms, limits_.pauses);
    known.handler_error = why->text;
    note_error(now_ms, name, known.pause, why->text);
    plan_give_up(name, known);
    return false;
  }
  // The receiver keeps its word until it gets an ack, also one that this sender has never heard.
  // That needs no host (C19), so the row of a receiver that is gone for good goes too.
  if (message.is_job() || state == message_state::never_sent)
    rows.erase(name);
  else
    rows.put(name, content_of_message(as_answered(message, now_ms)));
  return true;
}

} // namespace paxtor::session
