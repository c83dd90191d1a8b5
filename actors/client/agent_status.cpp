// What the session agent says of itself: when it is asked, and as numbers all the time.

#include <chrono>
#include <string>

#include "actors/client/agent_actor.hpp"

namespace paxtor::actors {

node_status agent_actor::status() const {
  using std::chrono::duration_cast;
  using std::chrono::milliseconds;
  const auto now = boot_now();
  node_status result;
  result.node = setup_.info.name;
  result.node_id = setup_.info.id.value;
  const auto self = setup_.peers->self().voter;
  if (self.valid())
    result.role = node_->voters().voters.contains(self) ? node_role::voter : node_role::standby;
  result.endpoint = setup_.info.endpoint;
  result.cluster_id = node_->cluster().value;
  for (const auto& who : node_->voters().voters.members) {
    result.voters.push_back(who.name);
    if (who.id == agent().leader())
      result.leader = who.name;
  }
  result.lease.valid = agent().valid(now);
  if (result.lease.valid)
    result.lease.left = duration_cast<milliseconds>(agent().lease().lease_end - now);
  else
    result.problem = setup_.progress->problem(setup_.info.name);
  result.cluster_replaced = node_->is_orphaned();
  result.lease.left_least = duration_cast<milliseconds>(agent().least_left());
  result.lease.fences = fences_;
  result.requests_waiting = waiting_.size();
  result.slow_starts = slow_starts_;
  result.dropped_messages = setup_.names->dropped();
  result.lost_messages = setup_.names->lost();
  return result;
}

agent_counters agent_actor::counters() const {
  return {.session = agent().session(),
          .guarded = agent().lease().armed,
          .owners_watched = owners_.size(),
          .names_in_use = node_->names().size(),
          .dropped_frames = setup_.peers->dropped(),
          .bad_frames = bad_frames_ + strangers()};
}

void agent_actor::count_lease() {
  auto& to = setup_.peers->numbers().agent;
  const auto lease = agent().lease();
  if (lease.lease_end > counted_lease_)
    to.renewals.add();
  counted_lease_ = lease.lease_end;
  to.guarded.set(static_cast<std::int64_t>(lease.guarded));
  to.least_left.set(std::chrono::nanoseconds{agent().least_left()}.count());
  to.clock_offset.set(agent().clock_offset().value_or(std::chrono::milliseconds{0}).count());
  // Requests are numbered as they come.
  to.oldest_request.set(waiting_.empty() ? 0 : to_ns(waiting_.begin()->second.since));
}

} // namespace paxtor::actors
