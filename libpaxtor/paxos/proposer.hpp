#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/election.hpp"
#include "libpaxtor/paxos/loss_probe.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/paxos/phase_one.hpp"
#include "libpaxtor/paxos/pipeline.hpp"
#include "libpaxtor/paxos/succession.hpp"

namespace paxtor::paxos {

/// The heartbeat rounds of one epoch, and who waits for one (S1). A reply to round n confirms every
/// round up to n, since the acceptor was asked after all of them had started. Owned by the
/// proposer; lives for one epoch.
class rounds {
public:
  /// Someone waits for a round that starts after this call, and then for `upto` to be applied.
  void ask(std::uint64_t id, slot upto);

  /// True if someone waits for a round that has not started, and none is in flight.
  [[nodiscard]] bool wanted() const {
    return !open_.empty() && open_.back().round > started_ && confirmed_ == started_;
  }

  /// Starts a round; returns its number.
  std::uint64_t start() { return ++started_; }

  /// Counts a reply. Returns false if that round never started.
  bool reply(voter_id from, std::uint64_t round);

  /// Sees which rounds a majority of each of `all` has confirmed. Returns true if that became more.
  bool settle(const std::vector<configuration>& all);

  /// Those whose round is confirmed, in the order in which they asked.
  [[nodiscard]] std::vector<proposer_output::confirmed> take_confirmed();

private:
  struct waiting {
    std::uint64_t id = 0;
    std::uint64_t round = 0;
    slot upto;
  };

  [[nodiscard]] std::uint64_t confirmed_by(const configuration& voters) const;

  std::uint64_t started_ = 0;
  std::uint64_t confirmed_ = 0;
  std::map<voter_id, std::uint64_t> replied_;
  std::deque<waiting> open_;
};

/// The proposer: election (class election, L3), phase 1 recovery, phase 2 with batching and
/// pipelining, heartbeats and confirmation rounds. Owned by the proposer actor.
/// Blank voters do not run one before formation.
///
/// The first entry of each epoch is `epoch(ballot)` (S2); it is proposed by this class itself.
/// I5 in one ballot, one value per slot. I6 nothing is proposed in a slot before phase 1 has
/// covered it.
/// I7 nothing is proposed beyond a `configure` until that is decided (L6).
class proposer {
public:
  proposer(voter_id self, configuration voters, slot decided_upto, ballot highest_seen,
           timing times, limits bounds, generator random, time_point now);

  /// Handles what is addressed to role::proposer; anything else, and malformed input, is counted
  /// and dropped.
  void step(time_point now, voter_id from, const message& what);

  /// Call at least every `timing::tick`.
  void tick(time_point now);

  /// The time of day, for the entry that begins an epoch: see entry::unix_ms.
  void time_of_day(std::uint64_t unix_ms) { unix_ms_ = unix_ms; }

  /// Queues an entry for the next batch, which is cut by take_output(). Returns false if this
  /// proposer does not lead, its queue is full, or the entry is longer than max_entry_bytes; the
  /// caller tells its client to try elsewhere. An entry that was taken may still be lost with the
  /// leadership, or be decided much later as a ghost (R1 and S3 make that harmless).
  [[nodiscard]] bool propose(const entry& what);

  /// This `epoch` entry is in force. An own epoch must be above it, else its entry is a ghost (S2,
  /// S3). While the voters stay the same that follows from the promises; a voter that has come
  /// since (L6) may never have been asked for one.
  void epoch_in_force(time_point now, ballot at);

  /// Asks for a heartbeat round that starts after this call (S1, reads). Several calls share a
  /// round; at most one round is in flight per round trip. `id` is the caller's. REQUIRES: leading;
  /// else it is never answered, as any confirmation that is open when the leadership is lost.
  void confirm(time_point now, std::uint64_t id);

  /// L7: offers the leader's role to these followers, and leads on until one has taken it. Does
  /// nothing unless it leads.
  void hand_over(time_point now, std::vector<voter_id> successors);

  /// L7: this voter is about to stop. It campaigns no more, and offers its role if it has one.
  void retire(time_point now);

  /// L7: true from an offer until another leader is heard, or the offer has run out.
  [[nodiscard]] bool hands_over() const { return succession_.offers(now_); }

  /// L8: the seal of this process (F4), for the heartbeats. Its secret must stay unknown
  /// while this proposer runs.
  void set_seal(process_seal seal) { seal_ = std::move(seal); }

  /// L8: starts an election if this proves the end of the followed leader.
  void process_ended(time_point now, const death_proof& proof);

  /// L8: the highest ballot whose leader is known here to have ended.
  [[nodiscard]] ballot ended_leader() const { return succession_.ended(); }

  /// All that is to be sent since the last call. Call it after each turn: batches and rounds are
  /// cut here.
  [[nodiscard]] proposer_output take_output();

  [[nodiscard]] const leadership& state() const { return state_; }
  /// The voters of the first slot that is not known to be decided.
  [[nodiscard]] const configuration& voters() const { return voters_; }
  /// True if it leads, all that it took over from earlier epochs is decided, and no `configure` is
  /// in flight: who proposes a change of the voters now knows what it changes (L6).
  [[nodiscard]] bool settled() const;
  /// True if it leads, and all that was proposed is decided.
  [[nodiscard]] bool idle() const;
  /// The slot that the last entry from propose() has or will get. REQUIRES: leading.
  [[nodiscard]] slot last_slot() const { return pipeline_->bound(); }
  [[nodiscard]] slot decided_upto() const { return decided_upto_; }
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

private:
  enum class phase : std::uint8_t { following, asking, preparing, leading };

  void on_prevote_request(voter_id from, const prevote_request& asked);
  void on_prevote_reply(voter_id from, const prevote_reply& told);
  void on_promise(voter_id from, const promise& told);
  void on_rejected(voter_id from, const rejected& told);
  void on_heartbeat_reply(voter_id from, const heartbeat_reply& told);
  void on_observed(const observed& told);
  void on_advanced(const advanced& told);
  void on_offer(const observed& offer);

  /// False: it does not prove that the followed leader has ended.
  bool note_leader_ended(const death_proof& proof);
  [[nodiscard]] bool may_campaign() const { return voters_.contains(self_) && !retiring_; }
  void ask_votes();
  void start_phase_one();
  void send_prepares(bool repeated = false);
  void ask_on(voter_id from);
  void try_finish_phase_one();
  void lead_on();
  void repeat_lost_accepts();
  void start_round();
  void send_accepts(const std::vector<pipeline::proposal>& all, bool first_time);
  void stand_down();
  void saw(ballot at);
  [[nodiscard]] std::vector<configuration> in_force() const;
  [[nodiscard]] std::vector<voter_id> others() const;
  void send(std::vector<voter_id> to, role to_role, message what);

  voter_id self_;
  configuration voters_;
  slot decided_upto_;
  ballot highest_seen_;
  timing times_;
  limits bounds_;
  time_point now_;
  std::uint64_t unix_ms_ = 0;

  election election_;
  succession succession_;
  process_seal seal_;
  bool retiring_ = false;
  phase phase_ = phase::following;
  ballot ballot_; // ours, while preparing or leading
  std::optional<phase_one> phase_one_;
  time_point prepared_at_;

  // One epoch.
  std::optional<pipeline> pipeline_;
  rounds rounds_;
  std::map<voter_id, loss_probe> probes_;
  time_point round_at_;
  time_point majority_at_;
  slot announced_upto_;

  leadership state_;
  leadership reported_;
  std::uint64_t dropped_ = 0;
  proposer_output out_;
};

} // namespace paxtor::paxos
