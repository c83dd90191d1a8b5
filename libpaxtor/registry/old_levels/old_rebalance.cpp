// R22 below feature level 6: where `paxtor rebalance` sent a singleton, and which crashes counted.

#include <cstddef>
#include <utility>

#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singletons/balance_round.hpp"
#include "libpaxtor/registry/singletons/old_rules.hpp"

namespace paxtor::registry {

const session* emptier_host(const sessions& among, const session& from, const host_needs& needs) {
  const session* best = nullptr;
  std::size_t peers = 1;
  std::size_t peers_load = settled_load(from);
  for (const auto& [id, host] : among.all()) {
    if (id == from.id || host.drained || !can_host(host, needs)
        || unhandled_messages(host, needs) > unhandled_messages(from, needs))
      continue;
    if (votes(host) == votes(from)) {
      ++peers;
      peers_load += settled_load(host);
    }
    if (best == nullptr
        || std::pair{votes(host), settled_load(host)}
             < std::pair{votes(*best), settled_load(*best)})
      best = &host;
  }
  if (best == nullptr)
    return nullptr;
  if (votes(*best) != votes(from))
    return votes(from) ? best : nullptr;
  // Only hosts above the mean give, or some singletons would move twice.
  const auto load = settled_load(from);
  return load * peers > peers_load && load >= settled_load(*best) + 2 ? best : nullptr;
}

std::uint64_t crashes_in_a_row(const sessions& hosts, const session& host) {
  std::uint64_t crashes = 0;
  for (const auto& end : hosts.ended()) {
    if (end.name != host.name)
      continue;
    const bool was_asked = end.drained || end.reason == end_reason::left
                           || end.detail.ends_with("(SIGTERM)") || end.detail.ends_with("(SIGINT)");
    crashes = was_asked ? 0 : crashes + 1;
  }
  return crashes;
}

} // namespace paxtor::registry
