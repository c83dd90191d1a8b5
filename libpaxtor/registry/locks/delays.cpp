#include "libpaxtor/registry/locks/delays.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::registry {

void delay_timers::add(const delayed_slot& delayed) {
  const slot_id id{delayed.key, delayed.slot};
  auto& timer = slots_[id] = delayed;
  timer.started = timer.started || canary("DELAY_COUNTS_EARLIER_TIME");
  if (!timer.started) {
    to_start_.push_back(id);
    return;
  }
  timer.left_ms += now_ms_;
  by_time_.emplace(timer.left_ms, id);
}

void delay_timers::advance(std::uint64_t elapsed_ms) {
  now_ms_ += elapsed_ms;
  for (const auto& id : std::exchange(to_start_, {})) {
    auto timer = slots_.at(id);
    timer.started = true;
    add(timer);
  }
  for (auto next = by_time_.lower_bound({1, {}}); next != by_time_.end() && next->first <= now_ms_;
       next = by_time_.erase(next))
    by_time_.emplace(0, next->second);
}

delayed_slot delay_timers::take_due() {
  const auto id = by_time_.begin()->second;
  by_time_.erase(by_time_.begin());
  return slots_.extract(id).mapped();
}

std::vector<delayed_slot> delay_timers::list(std::optional<std::string_view> key) const {
  std::vector<delayed_slot> result;
  for (auto next = slots_.lower_bound({key.value_or(""), 0});
       next != slots_.end() && (!key || next->first.first == *key); ++next) {
    auto& timer = result.emplace_back(next->second);
    timer.left_ms -= timer.started ? std::min(timer.left_ms, now_ms_) : 0;
  }
  return result;
}

} // namespace paxtor::registry
