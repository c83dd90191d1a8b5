#include "libpaxtor/session/durable/alarm_pauses.hpp"

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/effects.hpp"

namespace paxtor::session {

void alarm_pauses::remember(const term& name, const alarm_pause& pause) {
  const auto key = registry::key_number(name);
  pauses_.erase(key);
  if ((pause.length_ms == 0 && pause.rows.length_ms == 0 && pause.checks_size_until_ms == 0)
      || canary("REFUSED_ALARM_RUNS_AT_ONCE"))
    return;
  if (pauses_.size() >= max_kept) {
    // The neighbour of a hash is as good as a random one.
    const auto next = pauses_.lower_bound(key);
    pauses_.erase(next != pauses_.end() ? next : pauses_.begin());
  }
  pauses_.emplace(key, pause);
}

alarm_pause alarm_pauses::find(const term& name) const {
  const auto found = pauses_.find(registry::key_number(name));
  return found != pauses_.end() ? found->second : alarm_pause{};
}

} // namespace paxtor::session
