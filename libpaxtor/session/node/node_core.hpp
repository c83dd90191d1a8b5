#pragma once

/// \file
/// A node's side of the protocol, as `leader_side` is the leader's.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/durable/save_queue.hpp"
#include "libpaxtor/session/node/node_output.hpp"
#include "libpaxtor/session/singleton/name_resolver.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

struct node_setup {
  node_info info;
  lease_options leases{};
  save_limits saves{};
  /// How long the node follows a name that no handle uses.
  duration names_linger = name_lingers;
  /// V3: the level that the cluster is known to have reached. See `agent::level_is`.
  std::uint64_t level = registry::oldest_served_level;
};

/// Owns a node's session agent, name resolver, save queue, observers and followers. The others make
/// requests of the agent, and this class returns each outcome to the part that asked. It also holds
/// the rules that concern all of them: a replaced cluster (L5), a stalled host (R8), and proofs of
/// ends (F4).
///
/// There is one per node. The agent's actor owns it in production, and test/sim/node_side.hpp in
/// the simulator. The driver gives it inputs, calls `flush` after each turn, and calls `tick` at
/// `next_wake`.
class node_core {
public:
  /// REQUIRES: `links` outlives this.
  node_core(const node_setup& setup, name_links& links, generator random, time_point now);

  // -- the parts ----------------------------------------------------------------------------------
  // For inputs and questions that concern only one part. If this class has a function for the same
  // purpose, call that one. Only this class takes a part's output.

  [[nodiscard]] agent& get_agent() { return agent_; }
  [[nodiscard]] const agent& get_agent() const { return agent_; }
  [[nodiscard]] name_resolver& names() { return names_; }
  [[nodiscard]] const name_resolver& names() const { return names_; }
  [[nodiscard]] save_queue& saves() { return saves_; }
  [[nodiscard]] key_observers& observers() { return observers_; }
  [[nodiscard]] feed_followers& followers() { return followers_; }

  // -- requests -----------------------------------------------------------------------------------

  /// As `agent::submit`. A name that is resolved in this way is forgotten later, like one that no
  /// handle uses (R6).
  request_id submit(time_point now, registry::command command, std::optional<time_point> deadline,
                    local_actor_id asker = {});
  /// F4: gives an operator's word that the holder of `key` has ended. The node asks who that is,
  /// and then sends the proof for that session. Each of the two steps may take `patience`. The
  /// request ends as `replied` with a release_report, as `failed`, or as `nothing_to_release`.
  /// `node` names the holder's node. It may be empty, unless the key has shared holders.
  request_id force_release(time_point now, const term& key, std::string operator_name,
                           std::optional<duration> patience, local_actor_id asker = {},
                           std::string node = {});
  /// F4: proves that an earlier process of this node has ended. `proof_settled` follows, unless
  /// this node leaves first or its cluster is replaced. The next start then needs the proof again.
  void prove_earlier_end(time_point now, registry::certify_end proof);
  /// As `agent::leave`. It also stops all observers and followers.
  void leave(time_point now);

  // -- the cluster --------------------------------------------------------------------------------

  /// The node sends and accepts frames only for this cluster, and none before it knows one.
  void on_cluster(cluster_id cluster) { cluster_ = cluster; }
  /// L5: `why` is not empty while this node's voters belong to another cluster.
  void on_replaced(std::string why);
  /// Returns false, and does nothing, if the node knows these voters or later ones.
  bool on_voters(time_point now, const voters_now& news);
  /// `voter` is not valid() if that node runs none.
  void on_link_up(time_point now, node_id peer, voter_id voter);
  void on_link_down(time_point now, node_id peer);
  /// Returns false, and does nothing, if the frame is for another node or cluster.
  bool on_frame(time_point now, const voter_frame& frame);
  /// Tells whether users' messages are stuck on this node. See `is_silent`.
  void on_io_stalled(bool stalled) { io_stalled_ = stalled; }

  // -- turns --------------------------------------------------------------------------------------

  void tick(time_point now);
  /// When `tick` must be called at the latest. It may be in the past.
  [[nodiscard]] time_point next_wake() const;
  /// Passes the parts' outputs to each other, and the rest to `driver`. Call it once after a turn,
  /// however many inputs that had: what came together shares a frame.
  void flush(time_point now, node_driver& driver);

  // -- state --------------------------------------------------------------------------------------

  [[nodiscard]] cluster_id cluster() const { return cluster_; }
  [[nodiscard]] const voters_now& voters() const { return voters_; }
  /// F1: when grants stop being valid, unless the lease is renewed. nullopt: none is valid now.
  [[nodiscard]] std::optional<time_point> valid_until(time_point now) const;
  /// L5: the cluster has been replaced, and the session is lost. No voter will answer, so every
  /// request fails with `wrong_cluster`, or with `outcome_unknown` if it may have taken effect.
  [[nodiscard]] bool is_orphaned() const { return !replaced_.empty() && session_lost_; }
  /// R8: the node can host singletons, but they get no messages. Renewals would keep them here for
  /// ever, so it sends no frames unless it leaves. It loses its lease as if it were cut off.
  [[nodiscard]] bool is_silent() const { return io_stalled_ && can_host_; }
  [[nodiscard]] bool is_leaving() const { return leaving_; }
  /// F4: the node leaves, and all its owners and singletons have ended. No new one can come.
  [[nodiscard]] bool has_ended() const { return leaving_ && agent_.all_ended(); }

private:
  struct open_release {
    /// The driver knows both steps under the id of the first.
    request_id id;
    term key;
    std::string operator_name;
    std::optional<duration> patience;
    local_actor_id asker;
    std::string node;
    /// Set in the second step.
    std::optional<lock_holder> holder{};
  };

  void send(std::vector<to_voter>& messages, node_driver& driver) const;
  void route(time_point now, notice& news, node_driver& driver);
  void route_failed(time_point now, failed& outcome, node_driver& driver);
  void route_replied(time_point now, replied& outcome, node_driver& driver);
  void continue_release(time_point now, open_release release, const registry::report& report,
                        node_driver& driver);

  node_id self_;
  bool can_host_;
  duration margin_;
  agent agent_;
  name_resolver names_;
  save_queue saves_;
  key_observers observers_;
  cluster_id cluster_;
  feed_followers followers_;

  voters_now voters_;
  /// The linked nodes that run a voter.
  std::map<node_id, voter_id> linked_voters_;
  /// By the request of the current step.
  std::map<request_id, open_release> releases_;
  std::map<request_id, node_id> proofs_;
  std::string replaced_;
  /// True from the loss of a session until the next one is up.
  bool session_lost_ = false;
  bool io_stalled_ = false;
  bool leaving_ = false;
};

} // namespace paxtor::session
