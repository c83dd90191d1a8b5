// How an outbox begins and ends the tries of its lanes (C14).

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/durable/outbox.hpp"

namespace paxtor::session {

std::uint64_t outbox::next_try_ms(const lane_queue& queue) const {
  return queue.ready.empty() || queue.open >= limits_.open_tries ? 0 : queue.ready.begin()->first;
}

std::uint64_t outbox::next_try_ms() const {
  return registry::wake_time(next_try_ms(messages_), next_try_ms(jobs_));
}

auto outbox::head_of(const lane& known) const -> const entry& {
  if (known.has_only_acks())
    return entries_.at(*known.answered.begin());
  // A withdrawal for a type that is gone would hold up the messages to the type that has its key.
  for (const auto& name : known.asking)
    if (const auto& row = entries_.at(name);
        known.waiting.empty() || row.state == message_state::asking)
      return row;
  return entries_.at(*known.waiting.begin());
}

delivery outbox::fill_delivery(lane& known) {
  delivery next{progress_.version, {}, {}, known.challenge};
  if (known.challenge_save > progress_.committed && !canary("CHALLENGE_NEEDS_NO_SAVE"))
    return next;
  const auto& head = head_of(known).message;
  std::size_t bytes = 0;
  const auto add = [&](const std::string& name) {
    auto& row = entries_.at(name);
    const auto& message = row.message;
    const bool waits = is_waiting(row.state);
    const bool saved = row.save <= progress_.committed
                       || (waits ? canary("SENT_BEFORE_SAVE") : canary("WITHDRAWN_BEFORE_SAVE"));
    if (!waits && !have_same_receiver_type(head, message))
      return true;
    if (!saved || !have_same_receiver_type(head, message)
        || next.messages.size() >= limits_.delivery_messages || bytes >= limits_.delivery_bytes)
      return false;
    known.sent.push_back({name});
    bytes += message.id.size() + message.body.size();
    // It stays in its set.
    row.state = state_after(row.state, message_event::try_begins);
    next.messages.push_back(
      {message.id, message.body,
       message.answer_handler.empty() ? answer_use::unwanted : answer_use::wanted, !waits,
       message.trace});
    return true;
  };
  if (std::ranges::all_of(known.asking, add) && known.leaving_save <= progress_.committed)
    (void)std::ranges::all_of(known.waiting, add);
  add_acks(known, next);
  return next;
}

auto outbox::make_try(const std::string& lane_name, delivery content) const -> attempt {
  const auto& known = lanes_.at(lane_name);
  const auto& head = head_of(known);
  const auto& first = head.message;
  if (!known.is_job) {
    // The labels of an old message may be those of hosts that are gone.
    const auto& newest = known.waiting.empty() || canary("OLD_LABELS_STAY")
                           ? first
                           : entries_.at(*known.waiting.rbegin()).message;
    return {lane_name, message_try{first.receiver, spec_with_labels_of(first, newest),
                                   std::move(content), known.repeats_acks}};
  }
  if (head.state == message_state::has_answer && !canary("FAILED_ANSWER_RERUNS_JOB"))
    return {lane_name, job_result_try{first.id}};
  return {lane_name, job_try{first.receiver, first.id, first.body, first.trace}};
}

auto outbox::take_try(std::uint64_t now_ms, bool with_jobs) -> std::optional<attempt> {
  const auto is_due = [now_ms](std::uint64_t retry_ms) {
    return retry_ms != 0 && retry_ms <= now_ms;
  };
  for (auto* queue : {&messages_, &jobs_}) {
    while (is_due(next_try_ms(*queue)) && (with_jobs || queue != &jobs_)) {
      const auto lane_name = queue->ready.extract(queue->ready.begin()).value().second;
      auto& known = lanes_.at(lane_name);
      known.ready_ms = 0;
      auto content = fill_delivery(known);
      if (!known.sent.empty()) {
        ++queue->open;
        return make_try(lane_name, std::move(content));
      }
      lanes_awaiting_save_.insert(lane_name);
    }
  }
  return std::nullopt;
}

bool outbox::on_reply(row_table& rows, deferred_save& deferred, std::uint64_t now_ms,
                      const std::string& lane_name, const delivery_reply& reply,
                      const outcome_handler& tell) {
  auto& known = lanes_.at(lane_name);
  on_acks_replied(rows, deferred, now_ms, known, reply.is_pending);

  // All answers count before any handler runs, because that may fail, or cancel the next message.
  struct heard_row {
    std::string name;
    bool was_smooth = false;
  };
  std::vector<heard_row> heard;
  std::string unanswered;
  auto answer = reply.answers.begin();
  for (const auto& [name, was_answered] : known.sent) {
    if (was_answered)
      continue;
    if (answer == reply.answers.end()) {
      unanswered = name;
      break;
    }
    const auto& bytes = *answer++;
    const auto found = entries_.find(name);
    if (found == entries_.end())
      continue;
    auto& row = found->second;
    // Its sender has had the outcome, and must get no second one.
    if (row.state == message_state::answered && !canary("TWO_OUTCOMES"))
      continue;
    heard.push_back({name, row.state == message_state::in_flight && known.last_error.empty()
                             && !reply.wants_ack_now});
    hear(name, row, bytes);
  }

  bool is_all_handled = unanswered.empty();
  for (const auto& [name, was_smooth] : heard) {
    const auto& row = entries_.at(name);
    if (is_given_up(row.state)) {
      is_all_handled = tell_given_up(rows, now_ms, name, tell) && is_all_handled;
      continue;
    }
    // Copies: the handler of the answer before may have cancelled it, and `tell` ends that turn.
    if (const auto why =
          tell(outgoing_message{row.message}, message_outcome::answer, blob{row.answer})) {
      close_try(now_ms, lane_name, why->text, name);
      return false;
    }
    known.pause.on_success(now_ms);
    if (known.is_job)
      rows.erase(name);
    else
      mark_answered(rows, deferred, now_ms, name, was_smooth);
  }
  if (reply.challenge != 0) {
    known.challenge = reply.challenge;
    proof_save_ = known.challenge_save = progress_.next;
  }
  close_try(now_ms, lane_name, reply.problem, unanswered);
  return is_all_handled;
}

void outbox::on_failed(std::uint64_t now_ms, const std::string& lane_name, const std::string& why,
                       bool may_have_run) {
  const auto& sent = lanes_.at(lane_name).sent;
  const auto blamed = std::ranges::find(sent, false, &sent_row::was_answered);
  close_try(now_ms, lane_name, why.empty() ? "the try has failed" : why,
            std::string{(blamed != sent.end() ? *blamed : sent.front()).name}, may_have_run);
}

void outbox::close_try(std::uint64_t now_ms, const std::string& lane_name, const std::string& why,
                       const std::string& failed_row, bool may_have_run) {
  auto& known = lanes_.at(lane_name);
  --queue_of(known).open;
  for (const auto& sent : std::exchange(known.sent, {})) {
    const auto found = entries_.find(sent.name);
    if (found != entries_.end() && !sent.was_answered)
      apply(sent.name, found->second,
            may_have_run ? message_event::try_ended : message_event::try_refused);
  }
  // An instance that began with a stuck message has only now heard why, or that cause is gone.
  if (known.last_error.empty() != why.empty() && !stuck_.empty())
    next_tick_ms_ = 0;
  known.last_error = why;
  if (why.empty()) {
    known.pause.on_success(now_ms);
  } else {
    auto pauses = limits_.pauses;
    // Only a job that has thrown takes its own pause: it may have called another service.
    const auto* job =
      known.is_job && may_have_run && !known.waiting.empty() ? &head_of(known) : nullptr;
    if (job != nullptr && job->state != message_state::has_answer)
      if (const auto own = limits_.first_job_pauses_ms.find(job->message.receiver);
          own != limits_.first_job_pauses_ms.end())
        pauses = {own->second, std::max(own->second, pauses.longest_ms)};
    known.pause.on_failure(now_ms, pauses);
    note_error(now_ms, failed_row, known.pause, why);
  }
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  schedule(lane_name);
}

void outbox::recall_jobs(std::uint64_t now_ms, const job_recaller& recall) {
  std::vector<std::string> recalled;
  for (const auto& [lane_name, known] : lanes_) {
    if (!known.is_job || known.sent.empty())
      continue;
    if (const auto job = entries_.find(known.sent.front().name);
        job != entries_.end() && recall(job->second.message.id))
      recalled.push_back(lane_name);
  }
  for (const auto& lane_name : recalled)
    close_try(now_ms, lane_name, {}, {}, false);
}

} // namespace paxtor::session
