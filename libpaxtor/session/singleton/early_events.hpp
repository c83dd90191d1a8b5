#pragma once

/// \file
/// Keeps the first events of a topic's instance for the subscribers of its predecessor.

#include <set>
#include <utility>
#include <vector>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// How long an instance keeps its events, from the end of its initialization. A subscriber
/// *returns* by telling the host so. Its subscription may then still wait behind a backlog.
[[nodiscard]] duration early_events_last(bool has_returning_reader);

/// A new subscriber has missed none, because it begins with the state. A renewal or a connection
/// reset must not repeat any.
[[nodiscard]] bool has_missed_early_events(bool is_first_add, bool returns);

/// R26: a new instance handles its buffered messages before its readers have subscribed again. So
/// each set of subscribers keeps what it publishes at first. Not thread-safe.
template <class Reader, class Event>
class early_events {
public:
  /// REQUIRES: `is_open`.
  void keep(Event event) { events_.push_back(std::move(event)); }

  /// The events that `reader` has missed, oldest first.
  [[nodiscard]] std::vector<Event> on_added(const Reader& reader, bool returns) {
    const bool is_first_add = is_open_ && added_.insert(reader).second;
    return has_missed_early_events(is_first_add, returns) ? events_ : std::vector<Event>{};
  }

  /// Its time is over, or an event has no room. It gives up all events, and returns them.
  [[nodiscard]] std::vector<Event> close() {
    is_open_ = false;
    added_.clear();
    return std::exchange(events_, {});
  }

  [[nodiscard]] bool is_open() const { return is_open_; }

private:
  std::vector<Event> events_;
  std::set<Reader> added_;
  bool is_open_ = true;
};

} // namespace paxtor::session
