#include "libpaxtor/session/durable/recent_refusals.hpp"

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/effects.hpp"

namespace paxtor::session {

void recent_refusals::remember(const term& name, const after_refusal& next) {
  const auto key = registry::key_number(name);
  by_key_.erase(key);
  if (next.pause.length_ms() == 0 || canary("REFUSED_ALARM_RUNS_AT_ONCE"))
    return;
  if (by_key_.size() >= max_kept) {
    // The neighbour of a hash is as good as a random one.
    const auto neighbour = by_key_.lower_bound(key);
    by_key_.erase(neighbour != by_key_.end() ? neighbour : by_key_.begin());
  }
  by_key_.emplace(key, next);
}

after_refusal recent_refusals::find(const term& name) const {
  const auto found = by_key_.find(registry::key_number(name));
  return found != by_key_.end() ? found->second : after_refusal{};
}

} // namespace paxtor::session
