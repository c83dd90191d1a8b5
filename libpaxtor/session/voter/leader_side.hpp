#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/proposer.hpp"
#include "libpaxtor/session/voter/founding.hpp"
#include "libpaxtor/session/voter/kept_requests.hpp"
#include "libpaxtor/session/voter/leader_service.hpp"
#include "libpaxtor/session/voter/membership.hpp"
#include "libpaxtor/session/voter/pending_commands.hpp"
#include "libpaxtor/session/voter/voter_news.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

struct leader_output {
  /// For the own applier, before `send`: a learner that does not know that it sits beside the
  /// leader answers nobody.
  std::vector<leader_news> news;
  std::vector<paxos::outgoing> send;
  std::vector<to_node> to_nodes;
  /// What this voter says of itself, as a node does.
  std::vector<to_voter> to_voters;
  /// A node's frame, for the voter that leads.
  struct relay {
    voter_id leader;
    node_frame frame;
  };
  std::vector<relay> relays;
  /// Warnings for the operator's log.
  std::vector<std::string> notices;
  /// For `read_cells`, whose tickets go to `prefetched`.
  std::vector<cell_read> read_cells{};

  [[nodiscard]] bool empty() const {
    return news.empty() && send.empty() && to_nodes.empty() && to_voters.empty() && relays.empty()
           && notices.empty() && read_cells.empty();
  }
};

/// What a voter does to lead: proposer, service and membership, and the rule by which a voter
/// that does not lead passes on what nodes say. One per voter and standby. The proposer's actor
/// owns it in production, and test/support/ground/voter.hpp in the simulator.
class leader_side {
public:
  /// `initial`: the voters that the cluster was formed with.
  leader_side(const paxos::recovered& state, const paxos::configuration& initial,
              const paxos::timing& times, const paxos::limits& bounds, const lease_options& leases,
              generator random, time_point now);

  /// A message of another voter, or of the own acceptor and learner.
  void step(time_point now, voter_id from, const paxos::message& message);
  /// A node's request, or what another voter says of itself. `certificate` is that of the link with
  /// the node `frame.from`, if this voter has one (S6).
  void step(time_point now, node_frame frame, certificate_identity certificate = {});

  // -- from the own applier -----------------------------------------------------------------------
  void applied(time_point now, const std::vector<applied_note>& notes);
  void log_is(const log_news& news);
  /// From whoever runs `read_cells`.
  void prefetched(std::uint64_t ticket) { service_.prefetched(ticket); }

  /// What this voter says of itself to the leader: its node's name, and where it listens.
  void introduce(std::string name, std::string address);
  /// For a standby, whose part of the log may not tell yet who votes now: these do.
  void ask_of(std::vector<voter_id> voters) { membership_.ask_of(std::move(voters)); }

  /// L8: see paxos::proposer::set_seal.
  void set_seal(paxos::process_seal seal);
  /// L7: this voter is about to stop. It should run on while get_proposer().hands_over().
  void retire(time_point now);

  /// Call at least every `timing::tick`. `unix_ms`: the time of day, for people alone (I66); 0: not
  /// known, and the log has none.
  void tick(time_point now, std::uint64_t unix_ms = 0);

  /// Call it after each turn, however many inputs that had: what came together shares batches and
  /// rounds.
  [[nodiscard]] leader_output take_output();

  [[nodiscard]] const paxos::leadership& state() const { return proposer_.state(); }
  [[nodiscard]] const paxos::proposer& get_proposer() const { return proposer_; }
  /// What this voter grants on, as the leader.
  [[nodiscard]] grant_terms terms() const;
  /// Requests that were passed on, and proposals that the proposer did not take.
  [[nodiscard]] std::uint64_t relayed() const { return relayed_; }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }

private:
  /// An entry has the time only if the last one that had it is so old: a few bytes a second, and
  /// people need no better. Nothing is proposed for the time's sake.
  static constexpr std::chrono::milliseconds stamp_every{100};

  /// Serves a node's request, or passes it on to the leader.
  void route(node_frame frame);
  /// Proposes it, with the time if that is due.
  [[nodiscard]] bool propose(paxos::entry& what);
  [[nodiscard]] bool propose(paxos::entry&& what) { return propose(what); }
  /// Takes its content, or tells the service that it is refused.
  void propose_command(service_output::proposal& proposal);
  /// Carries what one part says to the others, until all are quiet.
  void pump();
  [[nodiscard]] bool pump_proposer();
  [[nodiscard]] bool pump_service();
  [[nodiscard]] bool pump_membership();
  /// S11: call it before `next_voters` are proposed.
  void keep_promise(const paxos::configuration& next_voters);
  [[nodiscard]] bool pump_founding();
  [[nodiscard]] bool voters_are_settled() const;
  /// The news of this turn that goes on being gathered.
  [[nodiscard]] leader_news& news();

  voter_id self_;
  time_point now_;
  lease_options leases_;
  paxos::proposer proposer_;
  leader_service service_;
  membership membership_;
  founding founding_;
  kept_requests kept_;
  pending_commands pending_;
  slot stored_upto_;
  paxos::configuration log_voters_;
  wall_reading wall_;
  std::optional<time_point> stamped_at_;
  std::uint64_t relayed_ = 0;
  std::uint64_t refused_ = 0;
  leader_output out_;
};

} // namespace paxtor::session
