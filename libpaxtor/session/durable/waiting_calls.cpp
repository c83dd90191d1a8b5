#include "libpaxtor/session/durable/waiting_calls.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/durable/turn_runner.hpp"

namespace paxtor::session {

bool has_hung_up(const std::shared_ptr<hang_up_flag>& flag) {
  return flag && flag->is_set() && !canary("HUNG_UP_CALL_RUNS");
}

void waiting_calls::add(const terms& wait, std::unique_ptr<waiter> call) {
  // An earlier try must not run after this one has told its caller that nothing was done.
  const auto ticket_of = [](const entry& waiting) { return waiting.wait.ticket; };
  if (const auto copy = std::ranges::find(calls_, wait.ticket, ticket_of);
      copy != calls_.end() && !canary("EARLIER_TRY_KEEPS_WAITING")) {
    end(*copy->call, wait_end::returned);
    erase(copy);
  }
  after_turn();
  // It is no timeout: a try may have run at an earlier instance, which only its node knows.
  if (has_hung_up(wait.hung_up) || call->has_left())
    return end(*call, wait_end::returned);
  if (call->run())
    return;
  for (auto next = calls_.begin(); calls_.size() >= max_waiting_calls && next != calls_.end();)
    next = next->call->has_left() ? erase(next) : std::next(next);
  if (calls_.size() >= max_waiting_calls)
    return end(*call, wait_end::no_room);
  // A call that has come from another instance keeps its age.
  auto place = calls_.end();
  while (place != calls_.begin() && std::prev(place)->wait.since > wait.since)
    --place;
  calls_.insert(place, {wait, std::move(call), turns_->changes()});
  ++kinds_[wait.kind];
  first_end_ = std::min(first_end_, wait.until);
}

void waiting_calls::end(std::uint64_t ticket) {
  const auto found =
    std::ranges::find(calls_, ticket, [](const entry& waiting) { return waiting.wait.ticket; });
  if (found == calls_.end())
    return;
  end(*found->call, wait_end::timed_out);
  erase(found);
}

void waiting_calls::return_all() {
  kinds_.clear();
  for (const auto& waiting : std::exchange(calls_, {}))
    end(*waiting.call, wait_end::returned);
}

void waiting_calls::after_turn() {
  // The change of one call may let the oldest of another kind through, which has run before it.
  while (may_run() && oldest_have_seen_ != turns_->changes())
    run_oldest();
}

void waiting_calls::settle(const std::function<time_point()>& read_clock) {
  if (const auto began = read_clock();
      may_run() && all_have_seen_ != turns_->changes() && began >= next_pass_) {
    run_all();
    const auto ended = read_clock();
    next_pass_ = ended + 2 * (ended - began);
  }
  end_late_calls(read_clock());
}

std::optional<time_point> waiting_calls::next_wake() const {
  if (calls_.empty())
    return std::nullopt;
  // The end of a backlog comes with a save, and the driver settles after that.
  const bool has_pass =
    all_have_seen_ != turns_->changes() && !turns_->refusal_of(turn_cause::request);
  return has_pass ? std::min(first_end_, next_pass_) : first_end_;
}

bool waiting_calls::may_run() {
  const auto refusal = turns_->refusal_of(turn_cause::request);
  if (refusal == call_refusal::closing)
    return_all();
  return !refusal;
}

bool waiting_calls::run(entry& waiting) {
  if (waiting.seen == turns_->changes())
    return false;
  if (waiting.call->has_left())
    return true;
  if (has_hung_up(waiting.wait.hung_up)) {
    end(*waiting.call, wait_end::timed_out);
    return true;
  }
  if (waiting.call->run())
    return true;
  waiting.seen = turns_->changes();
  return false;
}

void waiting_calls::run_oldest() {
  const auto changes = turns_->changes();
  std::vector<std::uint64_t> held_up;
  for (auto next = calls_.begin(); held_up.size() < kinds_.size() && next != calls_.end();) {
    if (turns_->refusal_of(turn_cause::request))
      return;
    if (std::ranges::find(held_up, next->wait.kind) != held_up.end()) {
      ++next;
    } else if (run(*next)) {
      next = erase(next);
    } else {
      held_up.push_back(next->wait.kind);
      ++next;
    }
  }
  oldest_have_seen_ = changes;
}

void waiting_calls::run_all() {
  const auto changes = turns_->changes();
  for (auto next = calls_.begin(); next != calls_.end();) {
    if (turns_->refusal_of(turn_cause::request))
      return;
    const auto earlier_changes = turns_->changes();
    next = next->seen < changes && run(*next) ? erase(next) : std::next(next);
    if (turns_->changes() != earlier_changes) {
      // The calls behind this one must not overtake the oldest ones. That may erase any call, so
      // the pass begins again, and skips those that it has run.
      after_turn();
      next = calls_.begin();
    }
  }
  // If one of them has changed something, those before it get another pass.
  all_have_seen_ = changes;
}

void waiting_calls::end_late_calls(time_point now) {
  if (now < first_end_)
    return;
  first_end_ = time_point::max();
  for (auto next = calls_.begin(); next != calls_.end();) {
    if (now < next->wait.until) {
      first_end_ = std::min(first_end_, next->wait.until);
      ++next;
    } else {
      end(*next->call, wait_end::timed_out);
      next = erase(next);
    }
  }
}

void waiting_calls::end(waiter& call, wait_end why) {
  // The other two also say that no earlier try has run, which only the key's owner can know.
  const bool needs_gate = why != wait_end::returned && !canary("END_OF_WAIT_SKIPS_GATE");
  call.end(why, needs_gate ? turns_->hold_reply() : std::nullopt);
}

auto waiting_calls::erase(position place) -> position {
  if (const auto kind = kinds_.find(place->wait.kind); --kind->second == 0)
    kinds_.erase(kind);
  return calls_.erase(place);
}

} // namespace paxtor::session
