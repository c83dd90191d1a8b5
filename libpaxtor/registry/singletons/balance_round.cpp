#include "libpaxtor/registry/singletons/balance_round.hpp"

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

void balance_round::on_step(std::uint64_t hosts_left_out, std::uint64_t level) {
  if (hosts_left_out < left_out)
    began_at = {};
  if (!began_at.valid() || level >= offer_level)
    left_out = hosts_left_out;
}

bool balance_view::is_new(const singleton& record) const {
  return round.began_at.valid() && record.grant.value > round.began_at.value
         && !canary("BALANCER_MOVES_TWICE");
}

std::uint64_t balance_view::crashes_of(const session& host) const {
  const auto known = crashes.all().find(host.name);
  return known != crashes.all().end() ? known->second.in_a_row : 0;
}

bool balance_view::may_move(const singleton& record) const {
  if (!records.can_be_told(record) || record.pinned_to == record.host())
    return false;
  // A move would cut its back-off short, or take a singleton that crashes to a healthy host.
  if (record.reported.waits || record.failures.crash_reported
      || records.timers().now_ms() < record.failures.deaths_expire_ms)
    return false;
  if (held.all_owners().contains({record.host(), record.actor()})
      && !canary("BALANCER_MOVES_LOCK_HOLDERS"))
    return false;
  return allows_rebalance(*records.host_of(record), record.spec.type);
}

std::size_t settled_load(const session& host) {
  return host.load() - host.of_hosted.moving;
}

std::uint64_t moves_under_way(const sessions& hosts) {
  std::uint64_t moves = 0;
  for (const auto& [id, host] : hosts.all())
    moves += host.outgoing.size() + (host.types.empty() ? 0 : host.of_hosted.moving);
  return moves;
}

} // namespace paxtor::registry
