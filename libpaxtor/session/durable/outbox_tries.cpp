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

delivery outbox::fill_delivery(lane& known) {
  const auto& first = entries_.at(known.first()).message;
  delivery next{progress_.version, {}, {}, known.challenge};
  if ((known.challenge_save > progress_.committed && !canary("CHALLENGE_NEEDS_NO_SAVE"))
      || known.erasing_save > progress_.committed)
    return next;
  std::size_t bytes = 0;
  const auto add = [&](const std::string& name) {
    auto& row = entries_.at(name);
    const auto& message = row.message;
    const bool saved = row.save <= progress_.committed
                       || (message.answered       ? canary("FORGOTTEN_BEFORE_SAVE")
                           : message.is_waiting() ? canary("SENT_BEFORE_SAVE")
                                                  : canary("WITHDRAWN_BEFORE_SAVE"));
    // No receiver has seen it, and it goes as soon as its sender's handler succeeds.
    const bool stays_here = !message.answered && !message.is_waiting() && !row.may_have_run;
    if (!saved || stays_here || !have_same_receiver_type(first, message)
        || next.messages.size() >= limits_.delivery_messages || bytes >= limits_.delivery_bytes)
      return false;
    known.sent.push_back({name, message.answered});
    bytes += message.id.size() + message.body.size();
    row.is_under_way = message.is_waiting();
    if (message.answered)
      next.answered.push_back(message.id);
    else
      next.messages.push_back(
        {message.id, message.body,
         message.answer_handler.empty() ? answer_use::unwanted : answer_use::wanted,
         !message.is_waiting()});
    return true;
  };
  (void)(std::ranges::all_of(known.settling, add) && std::ranges::all_of(known.waiting, add));
  add_resting(known, next);
  return next;
}

auto outbox::make_try(const std::string& lane_name, delivery content) const -> attempt {
  const auto& known = lanes_.at(lane_name);
  const auto& first = entries_.at(known.first()).message;
  if (!known.is_job) {
    // The labels of an old message may be those of hosts that are gone.
    const auto& newest = known.waiting.empty() || canary("OLD_LABELS_STAY")
                           ? first
                           : entries_.at(*known.waiting.rbegin()).message;
    return {lane_name,
            message_try{first.receiver, spec_with_labels_of(first, newest), std::move(content)}};
  }
  if (known.job_has_run && !canary("FAILED_ANSWER_RERUNS_JOB"))
    return {lane_name, job_result_try{first.id}};
  return {lane_name, job_try{first.receiver, first.id, first.body}};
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
      if (known.is_job && known.waiting.empty() && !known.job_has_run
          && !canary("WITHDRAWN_JOB_BEGINS"))
        continue;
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

bool outbox::on_reply(row_table& rows, std::uint64_t now_ms, const std::string& lane_name,
                      const delivery_reply& reply, const answer_handler& run) {
  auto& known = lanes_.at(lane_name);
  known.job_has_run = known.is_job && !reply.answers.empty();
  auto answer = reply.answers.begin();
  std::string unanswered;
  for (const auto& [name, was_answered] : known.sent) {
    if (was_answered) {
      erase_forgotten(rows, now_ms, known, name);
      continue;
    }
    if (answer == reply.answers.end()) {
      unanswered = unanswered.empty() ? name : unanswered;
      continue;
    }
    const auto& bytes = *answer++;
    const auto found = entries_.find(name);
    // Its sender has had the outcome, and must get no second one.
    if (found == entries_.end() || (found->second.message.answered && !canary("TWO_OUTCOMES")))
      continue;
    // A copy: the handler of the answer before may have cancelled it, and `run` ends that turn.
    const auto message = found->second.message;
    if (const auto why = run(message, bytes)) {
      close_try(now_ms, lane_name, why->text, std::string{name});
      return false;
    }
    known.pause.on_success(now_ms);
    if (known.is_job)
      rows.erase(name);
    else
      mark_answered(rows, now_ms, known, name, bytes, reply.is_in_a_hurry);
  }
  if (reply.challenge != 0) {
    known.challenge = reply.challenge;
    proof_save_ = known.challenge_save = progress_.next;
  }
  close_try(now_ms, lane_name, reply.problem, unanswered);
  return unanswered.empty();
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
    if (found == entries_.end())
      continue;
    auto& row = found->second;
    if (std::exchange(row.is_under_way, false) && may_have_run && !canary("LOST_TRY_HAS_NOT_RUN"))
      row.may_have_run = true;
    if (!row.message.is_waiting())
      plan_give_up(sent.name, row);
  }
  // An instance that began with a stuck message has only now heard why, or that cause is gone.
  if (known.last_error.empty() != why.empty() && !stuck_.empty())
    next_tick_ms_ = 0;
  known.last_error = why;
  if (why.empty()) {
    known.pause.on_success(now_ms);
  } else {
    known.pause.on_failure(now_ms, limits_.pauses);
    note_error(now_ms, failed_row, known.pause, why);
  }
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  schedule(lane_name);
}

void outbox::recall_jobs(std::uint64_t now_ms,
                         const std::function<bool(const std::string& id)>& recall) {
  std::vector<std::string> recalled;
  for (const auto& [lane_name, known] : lanes_)
    if (known.is_job && !known.sent.empty() && !known.empty()
        && recall(entries_.at(known.first()).message.id))
      recalled.push_back(lane_name);
  for (const auto& lane_name : recalled)
    close_try(now_ms, lane_name, {}, {}, false);
}

} // namespace paxtor::session
