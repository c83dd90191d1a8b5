#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/agent_requests.hpp"
#include "libpaxtor/session/client/session_owners.hpp"
#include "libpaxtor/session/client/session_state.hpp"
#include "libpaxtor/session/client/used_names.hpp"
#include "libpaxtor/session/join/name_wait.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

/// A node's way from one session to the next: opens, renews (S4), fences (F1), closes (F3). Owned
/// by the agent; changes its session_state.
///
/// I21 a new session is asked for only when every bounded owner and singleton of the old one has
///     ended (F3).
class session_cycle {
public:
  /// What a session owns, and what is asked of it.
  struct parts {
    session_owners& owners;
    hosted_singletons& hosted;
    used_names& names;
    agent_requests& requests;
  };

  /// REQUIRES: `io`, `session` and all parts outlive this.
  session_cycle(agent_io& io, session_state& session, parts all, node_info info,
                lease_options options);

  /// F1: fences if it is time. Before any other input is looked at, so that none can be taken under
  /// a lease that is over.
  void fence_if_due();
  /// Sends what this phase needs answered: open_session, a renewal, close_session.
  void drive();
  void drive_if_due();
  /// A leader was found: renewals that are unanswered went to voters that do not lead. `other`: it
  /// is not the one before.
  void found_leader(bool other);
  /// R4: asks for a sync soon, by a renewal that carries the watermark.
  void ask_for_sync();

  // -- from the cluster ---------------------------------------------------------------------------
  /// V3: see agent::level_is.
  void level_is(std::uint64_t level);
  void opened(const registry::answer& what);
  void renewed(std::uint64_t number);
  /// It says that the session is not open any more.
  void over();
  /// F5: a renewal that did not reach the leader keeps no session open, so another may follow at
  /// once.
  void renewal_unheard();

  // -- from the node ------------------------------------------------------------------------------
  /// Returns whether the cluster gets a report of this end.
  bool owner_ended(local_actor_id actor, std::string reason);
  void leave();
  /// Gives up if leaving takes too long.
  void leave_if_due();
  /// Goes on to the next phase if everything that had to end has ended.
  void progress();

  /// What silence takes from this node (F1, F2): bounded owners, and singletons.
  [[nodiscard]] std::size_t guarded() const { return all_.owners.guarded() + all_.hosted.alive(); }
  /// I120: the one question behind every proof of an end that this node gives itself. Nobody that
  /// owned something in `which` may still act; nullopt: in any session.
  [[nodiscard]] bool all_ended(std::optional<session_id> which) const;
  /// When one of the functions .._if_due has something to do.
  [[nodiscard]] time_point next_wake() const;

private:
  void send_renewal();
  void on_name_taken(const registry::answer& refusal);
  void lose(const std::string& reason, bool over);
  /// Orders the end of everything this session owns. Strict owners are spared unless `strict_too`.
  void stop_all(const std::string& reason, bool strict_too);
  void next_session();
  void finish_leaving();
  /// Everything has ended, and the cluster has heard of each end that it needs to hear of.
  [[nodiscard]] bool all_told() const { return all_ended({}) && io_.commands.idle(); }
  /// Until what this phase sends is sent again; longer each time.
  [[nodiscard]] duration retry_after();
  /// F5: after this much silence the leader has expired the session.
  [[nodiscard]] duration silence() const;

  agent_io& io_;
  session_state& session_;
  parts all_;
  node_info info_;
  lease_options options_;
  bool awaits_level_ = false;
  time_point drive_at_;
  unsigned tries_ = 0;
  name_wait name_wait_;
  /// Ends of owners that are not told, as the end of the session in good order tells them.
  std::vector<registry::command> left_to_closing_;
};

} // namespace paxtor::session
