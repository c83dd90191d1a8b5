#include "libpaxtor/registry/singletons/singleton_timers.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/singletons/failure_policy.hpp"

namespace paxtor::registry {

namespace {

/// A host can also become available by ending a singleton. So a round begins this often.
constexpr std::uint64_t look_for_hosts_ms = 5'000;

} // namespace

void singleton_timers::advance(std::uint64_t elapsed_ms, std::uint64_t ttl_ms) {
  const auto before = std::exchange(now_ms_, now_ms_ + elapsed_ms);
  ttl_ms_ = ttl_ms;
  if (before / look_for_hosts_ms != now_ms_ / look_for_hosts_ms)
    begin_round();
}

void singleton_timers::begin_round() {
  if (!waiting_.empty())
    ++round_;
}

void singleton_timers::note_failures(const failure_record& failures) {
  last_probation_from_ms_ =
    std::max({last_probation_from_ms_, failures.probation_from_ms, failures.deaths_expire_ms});
}

bool singleton_timers::probation_may_run() const {
  // A silent host is found out a ttl after its death.
  return now_ms_ < last_probation_from_ms_ + probation_ms + ttl_ms_;
}

std::uint64_t singleton_timers::due_after(unhosted_reason why, std::uint64_t duration_ms) const {
  return why == unhosted_reason::waiting ? round_ : now_ms_ + duration_ms;
}

void singleton_timers::add(name_it entry, const lifecycle::unhosted& state) {
  (state.why == unhosted_reason::waiting ? waiting_ : paused_)
    .emplace(std::pair{state.due, entry->first}, entry);
  ++counts_.at(static_cast<std::size_t>(state.why));
}

void singleton_timers::remove(name_it entry, const lifecycle::unhosted& state) {
  (state.why == unhosted_reason::waiting ? waiting_ : paused_).erase({state.due, entry->first});
  --counts_.at(static_cast<std::size_t>(state.why));
}

std::optional<name_it> singleton_timers::next_due() const {
  if (!paused_.empty() && paused_.begin()->first.first <= now_ms_)
    return paused_.begin()->second;
  if (!waiting_.empty() && waiting_.begin()->first.first < round_)
    return waiting_.begin()->second;
  return std::nullopt;
}

std::vector<name_it> singleton_timers::quarantined_for(node_id silent_node) const {
  std::vector<name_it> result;
  if (count(unhosted_reason::quarantined) == 0)
    return result;
  for (const auto& [due, entry] : paused_)
    if (entry->second.is_unhosted(unhosted_reason::quarantined)
        && entry->second.failures.silent_node == silent_node)
      result.push_back(entry);
  return result;
}

std::size_t singleton_timers::count(unhosted_reason why) const {
  return counts_.at(static_cast<std::size_t>(why));
}

std::string singleton_timers::example_of(unhosted_reason why) const {
  constexpr std::size_t max_steps = 500;
  const auto& all = why == unhosted_reason::waiting ? waiting_ : paused_;
  // Short pauses are at the front, and quarantines at the back.
  auto front = all.begin();
  auto back = all.rbegin();
  for (auto left = count(why) > 0 ? std::min(all.size(), max_steps) : 0; left > 0; --left) {
    for (const auto entry : {front->second, back->second})
      if (entry->second.is_unhosted(why))
        return entry->first.text();
    ++front;
    ++back;
  }
  return {};
}

bool singleton_timers::agrees_with(const name_map& records) const {
  decltype(counts_) counted{};
  std::size_t total = 0;
  for (const auto& [name, record] : records) {
    const auto* state = record.as<lifecycle::unhosted>();
    if (state == nullptr)
      continue;
    if (!(state->why == unhosted_reason::waiting ? waiting_ : paused_).contains({state->due, name}))
      return false;
    ++counted.at(static_cast<std::size_t>(state->why));
    ++total;
  }
  return counted == counts_ && total == size();
}

void singleton_timers::save(image_writer& out) const {
  for (const auto number : {now_ms_, ttl_ms_, last_probation_from_ms_, round_})
    out.number(number);
}

void singleton_timers::load(image_reader& in) {
  for (auto* number : {&now_ms_, &ttl_ms_, &last_probation_from_ms_, &round_})
    *number = in.number_upto(max_clock_ms);
}

} // namespace paxtor::registry
