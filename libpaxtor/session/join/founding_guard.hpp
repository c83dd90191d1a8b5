#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/join/cluster_choice.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// L5: keeps a node with an empty store from founding a cluster while an older cluster counts it
/// among its voters. That happens when a cluster has grown beyond the --voters list of a founder,
/// and the founder loses its store. The older cluster's voters keep calling the lost voter, so the
/// guard listens for them first.
///
/// Pure. The hub owns one for each node that keeps a log and has no cluster yet.
class founding_guard {
public:
  /// A voter calls a missing voter again within 1 s, and a call may take 1 s to fail.
  static constexpr std::chrono::milliseconds usual_wait{2500};

  struct ruling {
    bool may_found = false;
    /// valid(): more than half of this cluster's voters call, so the node rejoins it.
    cluster_id rejoin{};
    /// Not empty: an older cluster forbids founding. One line with the cause and the next command.
    std::string why{};
  };

  /// `self`: this node's hello. `wait`: how long it listens before it may found; zero for the
  /// option first_start. `replaces_damaged`: as in voter_start.
  founding_guard(const hello_frame& self, duration wait, bool replaces_damaged = false);

  /// It need not listen for anybody.
  [[nodiscard]] bool may_found_at_once() const {
    return wait_ == duration::zero() && !replaces_damaged_;
  }

  /// The node's port is open: the wait begins.
  void listening(time_point now);

  /// A hello has arrived. If it shows a cluster that counts on this node and has voters outside
  /// this node's list, founding stays forbidden after the caller has gone: those voters may be cut
  /// off and still grant locks.
  void heard(const hello_frame& caller);

  /// `given`: the state of the --voters list. `linked`: the hellos of all linked nodes.
  [[nodiscard]] ruling decide(time_point now, const std::vector<given_voter>& given,
                              const std::vector<const hello_frame*>& linked) const;

private:
  /// The sender keeps the log of a cluster that has a voter of this node's name with another store.
  [[nodiscard]] bool claims_this_node(const hello_frame& caller) const;
  [[nodiscard]] std::string explain(const hello_frame& caller) const;

  std::string name_;
  voter_id self_;
  paxos::configuration listed_;
  duration wait_;
  bool replaces_damaged_;
  std::optional<time_point> until_;
  /// The hello that forbids founding for good.
  std::optional<hello_frame> claim_;
};

} // namespace paxtor::session
