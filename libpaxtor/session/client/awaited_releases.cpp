#include "libpaxtor/session/client/awaited_releases.hpp"

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

void awaited_releases::add(time_point now, local_actor_id owner, registry::ownership kind,
                           bool is_reported) {
  const bool is_strict = kind == registry::ownership::strict;
  if (is_strict && is_reported)
    undecided_strict_.insert(owner);
  else if (is_strict)
    news_.stored.push_back(owner);
  if (!is_reported || is_overdue_ || canary("RELEASE_RETURNS_UNSENT")) {
    news_.returned.push_back(owner);
    return;
  }
  waiting_.emplace(owner, kind);
  strict_waiting_ += is_strict ? 1 : 0;
  deadlines_.emplace_back(now + longest_wait, owner);
}

void awaited_releases::on_received(local_actor_id owner) {
  if (!undecided_strict_.contains(owner))
    let_return(owner);
}

void awaited_releases::on_decided(local_actor_id owner) {
  is_overdue_ = false;
  if (undecided_strict_.erase(owner) != 0)
    news_.stored.push_back(owner);
  let_return(owner);
}

void awaited_releases::on_session_lost() {
  let_all_return();
  // The next session may have no report of these owners, whose answer would end that state.
  is_overdue_ = false;
}

void awaited_releases::tick(time_point now) {
  if (deadlines_.empty() || now < deadlines_.front().first)
    return;
  let_all_return();
  is_overdue_ = true;
}

std::optional<time_point> awaited_releases::next_wake() const {
  return deadlines_.empty() ? std::nullopt : std::optional{deadlines_.front().first};
}

void awaited_releases::let_return(local_actor_id owner) {
  const auto found = waiting_.extract(owner);
  if (!found)
    return;
  strict_waiting_ -= found.mapped() == registry::ownership::strict ? 1 : 0;
  news_.returned.push_back(owner);
  while (!deadlines_.empty() && !waiting_.contains(deadlines_.front().second))
    deadlines_.pop_front();
}

void awaited_releases::let_all_return() {
  while (!waiting_.empty())
    let_return(waiting_.begin()->first);
}

} // namespace paxtor::session
