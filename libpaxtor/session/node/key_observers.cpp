#include "libpaxtor/session/node/key_observers.hpp"

#include <algorithm>
#include <variant>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

/// Each query makes the leader list all holders. So an observer of a busy key asks less often if
/// the key has many: it reads at most 4,000 holders a second.
duration pause_after_report(const std::optional<holder_report>& last) {
  constexpr std::chrono::microseconds per_holder{250};
  const auto holders = last ? static_cast<std::int64_t>(last->holders.size()) : 0;
  return std::max<duration>(key_observers::min_observer_pause, holders * per_holder);
}

} // namespace

// The two times add up to the ttl, after which an observer knows that it has lost the cluster.
key_observers::key_observers(agent& asker, duration ttl)
    : agent_(asker),
      refresh_(std::min<duration>(ttl / 3, std::chrono::seconds{1})),
      patience_(ttl - refresh_) {}

void key_observers::next(time_point now, std::uint64_t observer, const term& key) {
  const auto known = observations_.try_emplace(observer, observation{key, {}, now, now}).first;
  due_.emplace(known->second.due_at, observer);
}

void key_observers::stop(std::uint64_t observer) {
  if (const auto gone = observations_.extract(observer))
    due_.erase({gone.mapped().due_at, observer});
}

void key_observers::stop_all() {
  observations_.clear();
  due_.clear();
}

void key_observers::on_changed(std::uint64_t observer) {
  const auto known = observations_.find(observer);
  if (known == observations_.end())
    return;
  auto& state = known->second;
  const bool waits = due_.erase({state.due_at, observer}) != 0;
  // Also while a query is open: this message may have overtaken an answer from before the change.
  if (waits || !canary("EARLY_CHANGE_IS_DROPPED"))
    state.due_at =
      std::min<time_point>(state.due_at, state.asked_at + pause_after_report(state.last));
  if (waits)
    due_.emplace(state.due_at, observer);
}

void key_observers::on_leader(voter_id leader) {
  if (std::exchange(leader_, leader) != leader && leader.valid())
    for (const auto& [observer, state] : observations_)
      on_changed(observer);
}

bool key_observers::on_replied(const replied& outcome) {
  const auto query = queries_.extract(outcome.id);
  if (!query)
    return false;
  auto holders = std::get<lock_report>(*outcome.what).holders();
  // The registry forgets old ends, and that is no change of the holder.
  for (auto& holder : holders)
    holder.taken_from.reset();
  conclude(query.mapped(), {.holders = std::move(holders), .current = true});
  return true;
}

bool key_observers::on_failed(const failed& outcome) {
  const auto query = queries_.extract(outcome.id);
  if (!query)
    return false;
  conclude(query.mapped(),
           {.current = canary("OBSERVER_HIDES_LOSS"),
            .problem = outcome.code == errc::timed_out
                         ? "the cluster does not answer: check that a majority of the voters is up"
                         : outcome.detail});
  return true;
}

void key_observers::conclude(std::uint64_t observer, holder_report report) {
  const auto known = observations_.find(observer);
  if (known == observations_.end())
    return;
  auto& state = known->second;
  report.key = state.key.text();
  if (!report.current && state.last)
    report.holders = state.last->holders;
  if (state.last == report) {
    due_.emplace(state.due_at, observer);
    return;
  }
  state.last = report;
  out_.push_back({observer, std::move(report)});
}

void key_observers::tick(time_point now) {
  while (!due_.empty() && due_.begin()->first <= now) {
    const auto observer = due_.begin()->second;
    due_.erase(due_.begin());
    auto& state = observations_.at(observer);
    state.asked_at = now;
    state.due_at = canary("OBSERVER_WAITS_TO_BE_TOLD") ? time_point::max() : now + refresh_;
    queries_.emplace(agent_.ask(now, registry::query_holders{state.key, observer}, now + patience_),
                     observer);
  }
}

std::optional<time_point> key_observers::next_wake() const {
  return due_.empty() ? std::nullopt : std::optional{due_.begin()->first};
}

} // namespace paxtor::session
