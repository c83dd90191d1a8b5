#include "libpaxtor/session/singleton/early_events.hpp"

#include <chrono>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

duration early_events_last(bool has_returning_reader) {
  return std::chrono::seconds{has_returning_reader ? 35 : 5};
}

bool has_missed_early_events(bool is_first_add, bool returns) {
  return is_first_add && returns && !canary("MOVE_LOSES_EVENTS");
}

} // namespace paxtor::session
