#include "libpaxtor/session/durable/alarm_queue.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

std::uint64_t run_time_of(const alarm_queue::timer& alarm) {
  return std::max(alarm.due_ms, alarm.pause.until_ms());
}

} // namespace

void alarm_queue::set(const std::string& name, std::uint64_t due_ms, std::uint64_t afterwards_ms) {
  if (const auto old = by_name_.extract(name)) {
    by_run_.erase({run_time_of(old.mapped()), name});
    if (!name.empty())
      named_times_.erase(named_times_.find(old.mapped().due_ms));
  }
  if (due_ms == 0)
    return;
  by_name_.emplace(name, timer{due_ms, afterwards_ms});
  by_run_.emplace(due_ms, name);
  if (!name.empty())
    named_times_.insert(due_ms);
}

auto alarm_queue::find(const std::string& name) const -> const timer* {
  const auto known = by_name_.find(name);
  return known != by_name_.end() ? &known->second : nullptr;
}

std::uint64_t alarm_queue::first_named_ms() const {
  return named_times_.empty() || canary("NAMED_ALARMS_WAKE_NOBODY") ? 0 : *named_times_.begin();
}

std::uint64_t alarm_queue::next_run_ms() const {
  return by_run_.empty() ? 0 : by_run_.begin()->first;
}

void alarm_queue::pause_next(std::uint64_t now_ms, const back_off_limits& limits) {
  auto next = by_run_.extract(by_run_.begin());
  auto& paused = by_name_.at(next.value().second);
  paused.pause.on_failure(now_ms, limits);
  next.value().first = run_time_of(paused);
  by_run_.insert(std::move(next));
  paused_at_ms_ = std::max(paused_at_ms_, now_ms);
}

void alarm_queue::follow_clock(std::uint64_t now_ms) {
  if (now_ms >= paused_at_ms_ || canary("ALARM_PAUSE_KEEPS_OLD_CLOCK"))
    return;
  paused_at_ms_ = now_ms;
  for (auto& [name, known] : by_name_) {
    if (known.pause.length_ms() == 0)
      continue;
    by_run_.erase({run_time_of(known), name});
    known.pause.follow_clock(now_ms);
    by_run_.emplace(run_time_of(known), name);
  }
}

} // namespace paxtor::session
