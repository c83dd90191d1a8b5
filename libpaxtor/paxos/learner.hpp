#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/answer_wait.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/paxos/snapshots.hpp"

namespace paxtor::paxos {

/// The learner: counts acceptances of distinct voters of the slot's configuration (L2), concludes
/// decisions from what a leader observed, yields decided entries in order, catches up from other
/// learners by values or snapshot (L4). Owned by the learner actor. A standby runs
/// only this role.
///
/// A snapshot that was recovered is the first `install` it hands out.
///
/// I8 decided values of a slot never change. I9 entries come out in order, each index once.
/// I10 the log is cut only behind a durable snapshot.
class learner {
public:
  learner(voter_id self, const recovered& state, configuration voters, timing times, limits bounds,
          time_point now);

  /// Handles what is addressed to role::learner; anything else, and malformed input, is counted and
  /// dropped.
  void step(time_point now, voter_id from, const message& what);

  /// Call about every `timing::tick`: asks again for what did not come.
  void tick(time_point now);

  /// The driver made the image it was asked for by `want_snapshot`, of the task that ends with
  /// `upto`. One that is void by now is ignored.
  void snapshot_made(slot upto, blob image);

  /// Says whether a snapshot that `from` has sent may be installed now.
  using install_gate = std::function<bool(voter_id from, const write_snapshot& fetched)>;
  /// After a refusal of the gate, no snapshot is fetched until `resume_fetching`.
  void install_only_if(install_gate gate) { gate_ = std::move(gate); }
  /// Asks `peer` at once, if that is valid().
  void resume_fetching(time_point now, voter_id peer);

  /// A snapshot is due unless one covers this entry. REQUIRES: it is decided here.
  void want_snapshot_of(index entry) { wanted_ = std::max(wanted_, entry); }

  /// All writes up to and including `id` are durable.
  void persisted(write_id id);

  /// Send `send` before acting on `decided`: so whoever hears of a decision finds the proposer
  /// told.
  [[nodiscard]] learner_output take_output();

  /// The last slot whose entries were handed out.
  [[nodiscard]] slot decided_upto() const { return decided_upto_; }
  [[nodiscard]] index last_index() const { return last_index_; }
  /// Entries handed out since the start, without those that were in the store by then. Unlike the
  /// index, it jumps neither with a snapshot nor with `begin`.
  [[nodiscard]] std::uint64_t new_entries() const { return new_entries_; }
  /// The voters from the next slot on.
  [[nodiscard]] const configuration& voters() const { return voters_; }
  /// The slot of the `configure` that made them so; 0: they are the initial ones.
  [[nodiscard]] slot voters_since() const { return changed_at_; }
  /// The last slot that a durable snapshot covers.
  [[nodiscard]] slot stored_upto() const { return source_.upto(); }
  [[nodiscard]] const std::optional<write_snapshot>& stored() const { return source_.newest(); }
  /// D7: the last slot of the lost snapshot, until another one is durable. No older one may take
  /// its place in the store, so the gate must refuse these.
  [[nodiscard]] slot lost_upto() const { return lost_upto_; }
  /// No snapshot is being made or written.
  [[nodiscard]] bool snapshots_idle() const { return !making_ && writing_.empty(); }
  /// Whom to ask as well: those that vote now, which this part of the log may not tell yet.
  void ask_of(std::vector<voter_id> voters) { known_voters_ = std::move(voters); }
  /// The first slot of the decided log that is still kept here.
  [[nodiscard]] slot log_first() const { return log_first_; }
  /// The value of a decided slot; null if it is not decided, or gone behind a snapshot.
  [[nodiscard]] const batch* value_of(slot where) const {
    return where < log_first_ || where > decided_upto_ ? nullptr
                                                       : &log_[where.value - log_first_.value];
  }
  /// For a backup: a chunk of a durable snapshot, as snapshot_source::chunk returns it.
  [[nodiscard]] std::optional<snapshot_chunk> snapshot_part(const learn_snapshot& wanted,
                                                            std::size_t max_bytes) {
    return source_.chunk(wanted, max_bytes);
  }
  /// For a backup: delays the truncation of the log after `has`, as for a learner that catches up.
  void keep_log_after(slot has) { source_.serve_behind(has); }
  [[nodiscard]] voter_id self() const { return self_; }
  /// Within a tenth of the bound at which `want_snapshot` comes, and with it a long call.
  [[nodiscard]] bool snapshot_near() const { return log_has_grown(90); }
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

private:
  /// A slot that is not handed out yet.
  struct pending {
    ballot value_at;
    batch value;
    ballot votes_at;
    /// Bit i: the member i of `voters_` accepted in `votes_at`.
    std::uint64_t votes = 0;
    bool decided = false;
    /// Decided by another's word, not by votes counted here.
    bool told = false;
  };

  void on_value(time_point now, ballot at, slot where, const batch& value);
  void on_accepted(time_point now, voter_id from, const accepted& told);
  void on_already_decided(time_point now, const already_decided& found);
  void on_observed(time_point now, const observed& told);
  void on_learn(voter_id from, const learn& asked);
  void on_learned(time_point now, voter_id from, const learned_values& told);
  /// A peer has the next slots, but did not send them, because they are bulk data.
  void on_withheld(time_point now, voter_id from, const learned_values& told);
  void on_chunk(time_point now, voter_id from, const snapshot_chunk& part);

  [[nodiscard]] pending* find(time_point now, slot where);
  [[nodiscard]] bool settled(pending& front) const;
  [[nodiscard]] bool snapshot_due() const;
  /// Since the last snapshot began, by this share of what makes the next one due.
  [[nodiscard]] bool log_has_grown(std::uint64_t percent) const;
  void advance(time_point now);
  void hand_out(batch value);
  void install(time_point now, write_snapshot image);
  /// How many slots up to the end of a snapshot stay in the log.
  [[nodiscard]] std::size_t slots_to_keep(slot upto) const;
  void cut_log();
  void close_gap_in_store(time_point now);
  [[nodiscard]] snapshot_task begin_snapshot();
  /// `patience`: until the next question if this voter does not know that it is behind.
  /// `in_full`: the answer may be bulk data.
  void ask(time_point now, voter_id peer, duration patience, bool in_full);
  void ask_for_chunk(time_point now);
  [[nodiscard]] duration patience(const answer_wait& wait) const;
  [[nodiscard]] bool behind() const { return decided_upto_ < behind_upto_; }
  [[nodiscard]] voter_id next_peer();
  void send(voter_id to, role to_role, message what);

  voter_id self_;
  configuration voters_;
  slot changed_at_; // of the `configure` that made them so
  std::vector<voter_id> known_voters_;
  /// The last one that promised with a log cut beyond ours. It may vote only in slots that we lack.
  voter_id ahead_;
  timing times_;
  limits bounds_;
  std::size_t slots_kept_ = bounds_.slots_kept; ///< below the newest snapshot

  /// Voters that are remembered as asked: more than one configuration and the one before have.
  static constexpr std::size_t max_asked = 64;
  std::vector<voter_id> asked_;

  slot decided_upto_;
  index last_index_;
  slot recovered_upto_; // the last slot that the store had at the start
  std::uint64_t new_entries_ = 0;
  std::deque<pending> window_; // slots from decided_upto_ + 1 on
  std::deque<batch> log_;      // slots from log_first_ to decided_upto_
  slot log_first_{1};

  // The highest word of a leader, and how far anybody that is believed says it is decided.
  observed heard_;
  slot behind_upto_;
  time_point heard_at_;
  time_point progress_at_;
  time_point ask_again_at_;
  answer_wait learning_;
  std::size_t peer_turn_ = 0;

  // F8. The number rises with each question in full, so that an earlier probe proves no loss of it.
  std::uint64_t probe_ = 1;
  voter_id fetching_from_;
  /// The next question goes to this peer, in full, unless a slot is decided first.
  voter_id fetch_next_from_;
  /// When this voter last did not know of a slot that it lacks.
  time_point caught_up_at_;

  index handed_index_;
  // What was decided since the last snapshot that is durable, being written or being made.
  std::size_t entries_since_ = 0;
  std::size_t bytes_since_ = 0;
  /// The driver makes this one; its image is still empty.
  std::optional<write_snapshot> making_;

  write_id last_write_;
  std::deque<std::pair<write_id, write_snapshot>> writing_;
  snapshot_source source_;
  std::optional<snapshot_sink> sink_;
  install_gate gate_;
  bool fetching_paused_ = false;
  index wanted_;
  slot lost_upto_;
  /// Since then, only memory has some slots that a peer has taught.
  std::optional<time_point> gap_since_;

  slot advanced_upto_; // the last that the own proposer was told
  slot told_upto_;     // the last that was decided by another's word
  ballot told_by_;     // the highest whose leader's word has decided a slot
  slot taught_upto_;   // the last that was decided by another learner's word
  std::uint64_t dropped_ = 0;
  learner_output out_;
};

} // namespace paxtor::paxos
