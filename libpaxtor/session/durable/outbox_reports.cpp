// What an outbox tells the registry and operators: its errors, its wake time, and what is stuck.

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/cells/stuck_text.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/session/durable/outbox.hpp"

namespace paxtor::session {

namespace {

constexpr std::size_t max_stuck_causes = 16;

} // namespace

void outbox::note_error(std::uint64_t now_ms, const std::string& name, const back_off& pause,
                        const std::string& why) {
  const auto found = entries_.find(name);
  if (found == entries_.end())
    return;
  const auto& message = found->second.message;
  const auto first_try_ms =
    message.queued_ms + (found->second.delays_ack ? limits_.tidies_after_ms : 0);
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

std::set<std::string> outbox::some_refusal_causes() const {
  std::set<std::string> causes;
  for (auto next = refusal_causes_.begin();
       next != refusal_causes_.end() && causes.size() < max_stuck_causes; ++next)
    causes.insert(next->first);
  return causes;
}

std::string outbox::describe_refused() const {
  if (refused_.empty())
    return {};
  return registry::stuck_text("refused messages wait for a retry or a drop ("
                                + std::to_string(refused_.size()) + " in the outbox)",
                              refused_.begin()->second, some_refusal_causes());
}

std::string outbox::describe_oldest(std::uint64_t now_ms) const {
  const auto& [name, oldest] = *entries_.begin();
  const auto& message = oldest.message;
  const auto& lane_error = lanes_.at(lane_of(message, name)).last_error;
  const auto& error = oldest.handler_error.empty() ? lane_error : oldest.handler_error;
  const auto age_s = (now_ms - message.queued_ms) / 1000;
  auto causes = some_refusal_causes();
  const auto max_causes = causes.size() + max_stuck_causes;
  for (const auto& [lane_name, known] : lanes_)
    if (!known.last_error.empty() && causes.size() < max_causes)
      causes.insert(registry::cause_of(known.last_error));
  for (const auto& [due_ms, row] : withdrawn_)
    if (const auto& why = entries_.at(row).handler_error;
        !why.empty() && causes.size() < max_causes)
      causes.insert(registry::cause_of(why));
  return registry::stuck_text(
    (message.is_job() ? "the job " : "a message to ") + registry::brief(message.receiver)
      + " has waited for " + std::to_string(age_s) + " s ("
      + std::to_string(entries_.size() + refused_.size()) + " in the outbox)",
    error.empty() ? "no answer yet" : error, causes);
}

void outbox::tick(std::uint64_t now_ms, std::uint64_t ahead_ms) {
  follow_clock(now_ms);
  // C19: after a jump of the clock, a message can be old before its receiver is asked to forget it.
  const auto awaits_ack_time = [this](const std::string& name, const entry& row) {
    const auto& known = lanes_.at(lane_of(row.message, name));
    return row.delays_ack && known.sent.empty() && known.last_error.empty();
  };
  const auto oldest = entries_.begin();
  const bool is_stuck = !entries_.empty()
                        && now_ms >= oldest->second.message.queued_ms + limits_.stuck_after_ms
                        && !awaits_ack_time(oldest->first, oldest->second);
  const bool has_news = std::exchange(has_new_refusals_, false);
  if (!is_stuck && (std::exchange(describes_oldest_, false) || has_news))
    stuck_ = describe_refused();
  if (entries_.empty() || canary("MESSAGES_WAKE_NOBODY")) {
    next_tick_ms_ = 0;
    // A refused message needs no instance. But only a cell with a wake time is searched for
    // messages, and keeps the definition that starts its sender after a retry.
    wake_ms_ = refused_.empty() ? 0 : registry::latest_alarm_ms;
    return;
  }
  const auto newest_age_ms = now_ms - std::min(now_ms, entries_.rbegin()->second.message.queued_ms);
  const auto sleep_ms =
    std::clamp(newest_age_ms / 6, limits_.wake_every_ms, limits_.longest_sleep_ms);
  if (has_news || next_tick_ms_ <= now_ms || next_tick_ms_ > now_ms + sleep_ms) {
    next_tick_ms_ = now_ms + sleep_ms;
    // A host whose clock is years ahead must not let the messages sleep for years.
    wake_ms_ = next_tick_ms_ - ahead_ms;
    describes_oldest_ = is_stuck;
    if (is_stuck)
      stuck_ = describe_oldest(now_ms);
  }
}

} // namespace paxtor::session
