#include "libpaxtor/session/durable/outbox.hpp"

#include <algorithm>
#include <charconv>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/registry/stuck_text.hpp"

namespace paxtor::session {

// -- following the rows ---------------------------------------------------------------------------

std::pair<std::string, blob> outbox::make_row(outgoing_message message) {
  ++last_number_;
  message.id = sixteen_hex_digits(nonce_) + '-' + std::to_string(last_number_);
  return {name_of_message(last_number_), content_of_message(message)};
}

bool outbox::on_changed(const row_table& rows, const std::string& name, std::uint64_t save) {
  auto message = read_message(rows, name);
  auto found = entries_.find(name);
  if (found == entries_.end() && !message)
    return true;
  if (found == entries_.end()) {
    std::uint64_t number = 0;
    std::from_chars(name.data() + outbox_prefix.size(), name.data() + name.size(), number, 16);
    last_number_ = std::max(last_number_, number);
    found = entries_.try_emplace(name).first;
    found->second.may_have_run = save == 0 && !canary("RESTART_FORGETS_TRIES");
  } else {
    unlink(name, found->second);
  }
  auto& known = found->second;
  const bool needs_save = !std::exchange(known.change_can_wait, false);
  const auto lane_name = lane_of(message ? *message : known.message, name);
  if (message) {
    known.message = std::move(*message);
    known.save = save;
    link(name, known);
  } else {
    const bool could_return = !known.message.answered || known.save > progress_.committed;
    if (could_return && !canary("LANE_PASSES_UNSAVED_DROP"))
      lanes_.at(lane_name).erasing_save = save;
    unsaved_errors_.erase(name);
    entries_.erase(found);
  }
  schedule(lane_name);
  return needs_save;
}

void outbox::link(const std::string& name, entry& known) {
  const auto& message = known.message;
  auto& into = lanes_.try_emplace(lane_of(message, name), lane{message.is_job()}).first->second;
  into.names_like(known).insert(name);
  plan_give_up(name, known);
}

void outbox::unlink(const std::string& name, entry& known) {
  lanes_.at(lane_of(known.message, name)).names_like(known).erase(name);
  if (known.due_ms != 0)
    (known.message.is_waiting() ? deadlines_ : withdrawn_).erase({known.due_ms, name});
  known.due_ms = 0;
}

void outbox::on_progress(const save_progress& progress) {
  if (progress.next != progress_.next)
    tidy_save_ms_ = 0;
  if (std::exchange(progress_, progress).committed != progress.committed)
    for (const auto& lane_name : std::exchange(lanes_awaiting_save_, {}))
      schedule(lane_name);
}

void outbox::schedule(const std::string& lane_name) {
  const auto found = lanes_.find(lane_name);
  if (found == lanes_.end() || !found->second.sent.empty())
    return;
  auto& known = found->second;
  auto& ready = queue_of(known).ready;
  const auto ready_ms = known.empty() ? 0 : known.retry_ms();
  if (known.ready_ms != 0 && known.ready_ms != ready_ms)
    ready.erase({known.ready_ms, lane_name});
  if (ready_ms == 0)
    lanes_.erase(found);
  else if (std::exchange(known.ready_ms, ready_ms) != ready_ms)
    ready.emplace(ready_ms, lane_name);
}

void outbox::reorder_lanes() {
  // None of these is empty, so none is erased.
  for (const auto& [lane_name, known] : lanes_)
    if (known.ready_ms != 0)
      schedule(lane_name);
}

// -- tries ----------------------------------------------------------------------------------------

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

void outbox::retry_now(std::uint64_t now_ms, const std::string& name) {
  const auto found = entries_.find(name);
  if (found == entries_.end())
    return;
  found->second.pause = {};
  plan_give_up(name, found->second);
  const auto lane_name = lane_of(found->second.message, name);
  auto& known = lanes_.at(lane_name);
  known.pause.on_success(now_ms);
  known.tidy_ms = 0;
  tidy_save_ms_ = std::min(tidy_save_ms_, now_ms);
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  schedule(lane_name);
}

void outbox::follow_clock(std::uint64_t now_ms) {
  if (now_ms >= closed_at_ms_ || canary("LANE_PAUSE_KEEPS_OLD_CLOCK"))
    return;
  closed_at_ms_ = now_ms;
  tidy_save_ms_ = std::min(tidy_save_ms_, now_ms + limits_.tidies_after_ms);
  for (auto& [lane_name, known] : lanes_) {
    known.pause.follow_clock(now_ms);
    known.tidy_ms = std::min(known.tidy_ms, now_ms + limits_.tidies_after_ms);
  }
  reorder_lanes();
  for (const auto& [due_ms, name] : std::set{withdrawn_}) {
    auto& known = entries_.at(name);
    known.pause.follow_clock(now_ms);
    known.unknown_at_ms = std::min(known.unknown_at_ms, now_ms + limits_.withdrawal_ms);
    plan_give_up(name, known);
  }
}

// -- what the registry is told --------------------------------------------------------------------

void outbox::note_error(std::uint64_t now_ms, const std::string& name, const back_off& pause,
                        const std::string& why) {
  const auto found = entries_.find(name);
  if (found == entries_.end())
    return;
  const auto& message = found->second.message;
  const auto first_try_ms = message.queued_ms + (found->second.rests ? limits_.tidies_after_ms : 0);
  // Each costs a save, and most errors pass within moments.
  if (message.error.empty() ? now_ms >= first_try_ms + limits_.saves_error_after_ms
                            : pause.length_ms() >= limits_.saves_error_after_ms)
    unsaved_errors_[name] = registry::brief(why);
}

bool outbox::save_next_error(row_table& rows) {
  if (unsaved_errors_.empty())
    return false;
  auto next = unsaved_errors_.extract(unsaved_errors_.begin());
  auto message = read_message(rows, next.key());
  // It is only for people, and must not take the room that the cell keeps for answers and receipts.
  if (!message || rows.bytes() > registry::max_singleton_bytes + registry::max_cell_bytes)
    return true;
  message->error = std::move(next.mapped());
  if (auto content = content_of_message(*message); content.size() < registry::max_cell_bytes / 2)
    rows.put(next.key(), std::move(content));
  return true;
}

std::uint64_t outbox::wake_ms() const {
  const bool has_deadline = !deadlines_.empty() && !canary("DEADLINE_WAKES_NOBODY");
  return registry::wake_time(wake_ms_, has_deadline ? deadlines_.begin()->first : 0);
}

std::string outbox::describe_oldest(std::uint64_t now_ms) const {
  constexpr std::size_t max_causes = 16;
  const auto& [name, oldest] = *entries_.begin();
  const auto& message = oldest.message;
  const auto& error = lanes_.at(lane_of(message, name)).last_error;
  const auto age_s = (now_ms - message.queued_ms) / 1000;
  std::set<std::string> causes;
  for (const auto& [lane_name, known] : lanes_)
    if (!known.last_error.empty() && causes.size() < max_causes)
      causes.insert(registry::cause_of(known.last_error));
  return registry::stuck_text((message.is_job() ? "the job " : "a message to ")
                                + registry::brief(message.receiver) + " has waited for "
                                + std::to_string(age_s) + " s (" + std::to_string(entries_.size())
                                + " in the outbox)",
                              error.empty() ? "no answer yet" : error, causes);
}

void outbox::tick(std::uint64_t now_ms, std::uint64_t ahead_ms) {
  follow_clock(now_ms);
  if (tidy_save_ms_ <= now_ms)
    tidy_save_ms_ = 0;
  // C19: after a jump of the clock, a message can be old before its receiver is asked to forget it.
  const auto only_rests = [this](const std::string& name, const entry& row) {
    const auto& known = lanes_.at(lane_of(row.message, name));
    return row.rests && known.sent.empty() && known.last_error.empty();
  };
  const auto oldest = entries_.begin();
  const bool is_stuck = !entries_.empty()
                        && now_ms >= oldest->second.message.queued_ms + limits_.stuck_after_ms
                        && !only_rests(oldest->first, oldest->second);
  if (!is_stuck)
    stuck_.clear();
  if (entries_.empty() || canary("MESSAGES_WAKE_NOBODY")) {
    next_tick_ms_ = wake_ms_ = 0;
    return;
  }
  const auto newest_age_ms = now_ms - std::min(now_ms, entries_.rbegin()->second.message.queued_ms);
  const auto sleep_ms =
    std::clamp(newest_age_ms / 6, limits_.wake_every_ms, limits_.longest_sleep_ms);
  if (next_tick_ms_ <= now_ms || next_tick_ms_ > now_ms + sleep_ms) {
    next_tick_ms_ = now_ms + sleep_ms;
    // A host whose clock is years ahead must not let the messages sleep for years.
    wake_ms_ = next_tick_ms_ - ahead_ms;
    if (is_stuck)
      stuck_ = describe_oldest(now_ms);
  }
}

} // namespace paxtor::session
