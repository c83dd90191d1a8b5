#include "libpaxtor/session/durable/outbox.hpp"

#include <algorithm>
#include <charconv>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::session {

namespace {

/// No canonical key begins with a space.
std::string lane_of(const outgoing_message& message, const std::string& row_name) {
  return message.is_job() ? ' ' + row_name : message.receiver;
}

} // namespace

// -- following the rows ---------------------------------------------------------------------------

std::pair<std::string, blob> outbox::make_row(outgoing_message message) {
  ++last_number_;
  message.id = sixteen_hex_digits(nonce_) + '-' + std::to_string(last_number_);
  return {name_of_message(last_number_), content_of_message(message)};
}

void outbox::on_changed(const row_table& rows, const std::string& name, std::uint64_t save) {
  if (auto message = read_message(rows, name)) {
    std::uint64_t number = 0;
    std::from_chars(name.data() + outbox_prefix.size(), name.data() + name.size(), number, 16);
    last_number_ = std::max(last_number_, number);
    const auto lane_name = lane_of(*message, name);
    lanes_.try_emplace(lane_name, lane{message->is_job()}).first->second.rows.insert(name);
    entries_.insert_or_assign(name, entry{std::move(*message), save});
    schedule(lane_name);
  } else if (const auto old = entries_.extract(name)) {
    const auto lane_name = lane_of(old.mapped().message, name);
    lanes_.at(lane_name).rows.erase(name);
    schedule(lane_name);
  }
}

void outbox::on_progress(const save_progress& progress) {
  if (std::exchange(progress_, progress).committed != progress.committed)
    for (const auto& lane_name : std::exchange(lanes_awaiting_save_, {}))
      schedule(lane_name);
}

void outbox::schedule(const std::string& lane_name) {
  const auto found = lanes_.find(lane_name);
  if (found == lanes_.end() || !found->second.sent.empty())
    return;
  auto& ready = queue_of(found->second).ready;
  if (found->second.rows.empty()) {
    ready.erase({found->second.retry_ms(), lane_name});
    lanes_.erase(found);
  } else {
    ready.emplace(found->second.retry_ms(), lane_name);
  }
}

// -- tries ----------------------------------------------------------------------------------------

std::uint64_t outbox::next_try_ms(const lane_queue& queue) const {
  return queue.ready.empty() || queue.open >= limits_.open_tries ? 0 : queue.ready.begin()->first;
}

std::uint64_t outbox::next_try_ms() const {
  return registry::wake_time(next_try_ms(messages_), next_try_ms(jobs_));
}

delivery outbox::fill_delivery(lane& known) const {
  const auto& first = entries_.at(*known.rows.begin()).message;
  delivery next{progress_.version, {}, {}, known.challenge};
  if (known.challenge_save > progress_.committed && !canary("CHALLENGE_NEEDS_NO_SAVE"))
    return next;
  std::size_t bytes = 0;
  for (const auto& name : known.rows) {
    const auto& [message, save] = entries_.at(name);
    const bool saved =
      save <= progress_.committed
      || (message.answered ? canary("FORGOTTEN_BEFORE_SAVE") : canary("SENT_BEFORE_SAVE"));
    if (!saved || message.spec != first.spec || next.messages.size() >= limits_.delivery_messages
        || bytes >= limits_.delivery_bytes)
      break;
    known.sent.push_back(name);
    bytes += message.id.size() + message.body.size();
    if (message.answered)
      next.answered.push_back(message.id);
    else
      next.messages.push_back(
        {message.id, message.body,
         message.answer_handler.empty() ? answer_use::unwanted : answer_use::wanted});
  }
  return next;
}

auto outbox::make_try(const std::string& lane_name, delivery content) const -> attempt {
  const auto& known = lanes_.at(lane_name);
  const auto& first = entries_.at(*known.rows.begin()).message;
  if (!known.is_job)
    return {lane_name, message_try{first.receiver, first.spec, std::move(content)}};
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
  bool is_complete = true;
  for (const auto& name : known.sent) {
    auto message = entries_.at(name).message;
    if (!message.answered) {
      is_complete = answer != reply.answers.end();
      if (!is_complete)
        break;
      if (const auto why = run(message, *answer++)) {
        close_try(now_ms, lane_name, why->text);
        return false;
      }
      known.pause.on_success(now_ms);
    }
    if (message.answered || message.is_job())
      rows.erase(name);
    else
      rows.put(name, content_of_message({.receiver = message.receiver,
                                         .spec = message.spec,
                                         .queued_ms = now_ms,
                                         .id = message.id,
                                         .answered = true}));
  }
  if (reply.challenge != 0) {
    known.challenge = reply.challenge;
    proof_save_ = known.challenge_save = progress_.next;
  }
  close_try(now_ms, lane_name, reply.problem);
  return is_complete;
}

void outbox::on_failed(std::uint64_t now_ms, const std::string& lane_name, const std::string& why) {
  close_try(now_ms, lane_name, why.empty() ? "the try has failed" : why);
}

void outbox::close_try(std::uint64_t now_ms, const std::string& lane_name, const std::string& why) {
  auto& known = lanes_.at(lane_name);
  --queue_of(known).open;
  known.sent.clear();
  // An instance that began with a stuck message has only now heard why.
  if (known.last_error.empty() && !why.empty() && !stuck_.empty())
    next_tick_ms_ = 0;
  known.last_error = why;
  if (why.empty())
    known.pause.on_success(now_ms);
  else
    known.pause.on_failure(now_ms, limits_.pauses);
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  schedule(lane_name);
}

void outbox::follow_clock(std::uint64_t now_ms) {
  if (now_ms >= closed_at_ms_ || canary("LANE_PAUSE_KEEPS_OLD_CLOCK"))
    return;
  closed_at_ms_ = now_ms;
  for (auto& [lane_name, known] : lanes_) {
    auto& ready = queue_of(known).ready;
    const bool was_ready = ready.erase({known.retry_ms(), lane_name}) != 0;
    known.pause.follow_clock(now_ms);
    if (was_ready)
      ready.emplace(known.retry_ms(), lane_name);
  }
}

// -- what the registry is told --------------------------------------------------------------------

std::string outbox::describe_oldest(std::uint64_t now_ms) const {
  const auto& [name, oldest] = *entries_.begin();
  const auto& message = oldest.message;
  const auto& error = lanes_.at(lane_of(message, name)).last_error;
  const auto age_s = (now_ms - message.queued_ms) / 1000;
  return (message.is_job() ? "the job " : "a message to ") + registry::brief(message.receiver)
         + " has waited for " + std::to_string(age_s) + " s (" + std::to_string(entries_.size())
         + " in the outbox): " + (error.empty() ? "no answer yet" : registry::brief(error));
}

void outbox::tick(std::uint64_t now_ms, std::uint64_t ahead_ms) {
  follow_clock(now_ms);
  const bool is_stuck =
    !entries_.empty()
    && now_ms >= entries_.begin()->second.message.queued_ms + limits_.stuck_after_ms;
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
