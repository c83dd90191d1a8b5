#pragma once

/// \file
/// R22: tells a host which local actors hold a lock, because a move would release it.

#include <mutex>
#include <set>

#include <caf/fwd.hpp>

namespace paxtor::actors {

/// The agent writes it, and the host reads it. Thread-safe.
class lock_holders {
public:
  void add(caf::actor_id actor) {
    const std::lock_guard guard{mutex_};
    actors_.insert(actor);
  }
  void remove(caf::actor_id actor) {
    const std::lock_guard guard{mutex_};
    actors_.erase(actor);
  }
  [[nodiscard]] bool contains(caf::actor_id actor) const {
    const std::lock_guard guard{mutex_};
    return actors_.contains(actor);
  }

private:
  mutable std::mutex mutex_;
  std::set<caf::actor_id> actors_;
};

} // namespace paxtor::actors
