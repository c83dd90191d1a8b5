#pragma once

/// \file
/// R24: the releases that a program waits for, so that the next process finds the key free.

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::session {

struct release_news {
  /// The caller of each of these releases may go on. Each owner is named once.
  std::vector<local_actor_id> returned;
  /// Strict owners whose end the cluster has stored. Each is named once.
  std::vector<local_actor_id> stored;

  [[nodiscard]] bool empty() const { return returned.empty() && stored.empty(); }
};

/// Pure; owned by the agent. A bounded lock's release returns at the leader's receipt: if that
/// leader dies, the ttl frees the key at the latest. Nothing but its release frees a strict lock,
/// so that one returns when it is decided. The agent sends a release again until it is decided,
/// also after it has returned.
class awaited_releases {
public:
  /// A release returns after this time if the cluster is silent. It covers an election.
  static constexpr duration longest_wait = std::chrono::seconds{1};

  /// `is_reported`: the agent has an `owner_exited` for it. Without one, there is nothing to await.
  void add(time_point now, local_actor_id owner, registry::ownership kind, bool is_reported);
  void on_received(local_actor_id owner);
  void on_decided(local_actor_id owner);
  /// All return, because their callers may hold other locks, which they must release now.
  void on_session_lost();
  void tick(time_point now);

  [[nodiscard]] std::optional<time_point> next_wake() const;
  [[nodiscard]] bool wants_receipt() const { return !waiting_.empty(); }
  [[nodiscard]] bool is_urgent() const { return strict_waiting_ > 0; }
  /// True from a release that has waited in vain until the cluster answers one. Meanwhile none
  /// waits, or a program with many locks would wait for each of them in turn.
  [[nodiscard]] bool is_overdue() const { return is_overdue_; }
  [[nodiscard]] release_news take_news() { return std::exchange(news_, {}); }

private:
  void let_return(local_actor_id owner);
  void let_all_return();

  std::map<local_actor_id, registry::ownership> waiting_;
  std::size_t strict_waiting_ = 0;
  /// The oldest first. The first one is in `waiting_`; later ones may have returned.
  std::deque<std::pair<time_point, local_actor_id>> deadlines_;
  std::set<local_actor_id> undecided_strict_;
  bool is_overdue_ = false;
  release_news news_;
};

} // namespace paxtor::session
