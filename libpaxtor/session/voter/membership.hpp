#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/session/voter/founding.hpp"
#include "libpaxtor/session/voter/voter_news.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// What a leader adds to its answers about the voters. The members are those of voter_set.
struct grant_terms {
  std::optional<std::chrono::milliseconds> min_ttl{};
  std::optional<std::chrono::milliseconds> max_ttl{};
  std::optional<std::uint64_t> needs_token_floor_above{};
};

struct membership_output {
  /// For proposer::propose, as a `configure` entry; if it is refused, call `refused`.
  std::optional<paxos::configuration> proposal;
  /// V1: the feature level to propose; if it is refused, call `refused`.
  std::optional<std::uint64_t> level;
  /// L7: for proposer::hand_over, unless it is empty.
  std::vector<voter_id> successors;
  /// Answers to nodes.
  std::vector<to_node> send;
  /// What this voter says of itself to other voters, and asks of the leader.
  std::vector<to_voter> reports;
};

/// Who votes, and how that changes (L6). One per voter and standby, beside the lessor. On
/// each it reports how far its own log is; on the leader it knows from those reports who lives and
/// who has caught up, carries out what operators ask for, and puts a new store of a node in the
/// place of its lost one. It keeps nothing that a new leader would miss: who wants a change asks
/// until it is done.
///
/// I45 a change is proposed only by a leader that knows all that its predecessors left, one at a
///     time, and only when the one before it is complete: a majority of the voters has stored an
///     image that covers it.
/// I46 what is proposed can decide (paxos::usable), and a majority of it was heard of after the
///     change was first asked for: who died just before does not count.
class membership {
public:
  /// Voters and standbys that are remembered; reports of more are dropped.
  static constexpr std::size_t max_known = 256;
  /// How far behind the leader's log a standby may be when it becomes a voter, in slots: it has the
  /// rest from the other voters' logs within a round trip or two.
  static constexpr std::uint64_t max_behind = 256;
  /// Different changes that are asked for at once; with more, the oldest begins anew.
  static constexpr std::size_t max_wishes = 16;
  /// Bytes of a name or an address.
  static constexpr std::size_t max_text = 255;

  /// `own_level`: the highest feature level that this voter applies.
  membership(voter_id self, const paxos::timing& times,
             std::uint64_t own_level = registry::newest_level);

  /// V1: the cluster's level as applied here. `current`: this voter has applied the entry of the
  /// leader's epoch, and its `founding` is not about to raise the level.
  void level_is(std::uint64_t level, bool current);

  /// What the voters have reported of their builds.
  [[nodiscard]] voter_levels levels() const;

  /// What this voter says of itself: its node's name and where it listens.
  void introduce(std::string name, std::string address);

  /// The proposer's `changed`.
  void leadership_changed(time_point now, const paxos::leadership& state);

  /// The learner's voters, and the slot of the `configure` that made them so.
  void voters_are(slot since, const paxos::configuration& voters);

  /// For a standby, whose part of the log may not tell yet who votes now: these do.
  void ask_of(std::vector<voter_id> voters);

  /// How far this voter is: handed out, covered by a durable snapshot; and proposer::settled().
  void progress(slot decided_upto, slot stored_upto, bool settled);

  void store_is(const store_condition& own) { store_ = own; }
  /// As this voter and the live ones have reported it. Standbys do not count.
  [[nodiscard]] store_pressure pressure() const;

  /// `unheard_node` is as in `lessor`.
  void step(time_point now, node_id from, const change_voters& what, const grant_terms& terms = {},
            const std::string& unheard_node = {});
  /// Who it is of, it says itself.
  void step(time_point now, const voter_report& what);

  /// The proposer did not take the proposal.
  void refused() {
    pending_.reset();
    raising_ = false;
  }

  void tick(time_point now);

  [[nodiscard]] membership_output take_output();

  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

private:
  /// Another voter or standby, as it reported last.
  struct known {
    voter_report what;
    time_point heard;
    /// When its merges last kept up, or it stored another snapshot.
    time_point merged_at{};
  };
  /// A change that somebody asks for again and again.
  struct wish {
    change_voters what;
    time_point since;
    time_point asked;
    /// L7: since when this leader, which the change removes, has offered its role.
    std::optional<time_point> offered{};
  };
  using outcome = change_state;
  struct ruling {
    outcome what = outcome::done;
    std::string why;
    std::optional<paxos::configuration> next;
    bool raises = false;
    std::vector<voter_id> successors{};
  };

  /// The wish for this change; a new one unless it has been asked for lately.
  [[nodiscard]] wish& wish_for(const change_voters& what);
  [[nodiscard]] ruling judge(const change_voters& what) const;
  [[nodiscard]] ruling add(const change_voters& what) const;
  [[nodiscard]] ruling remove(const change_voters& what) const;
  [[nodiscard]] ruling replace(const change_voters& what) const;
  [[nodiscard]] ruling raise_level() const;
  [[nodiscard]] ruling move_leader(const std::string& name) const;
  /// L7: a leader hands its role over before it is removed. Returns `verdict` if that does not
  /// remove it, or if nobody takes the role in time.
  [[nodiscard]] ruling hand_over_first(ruling verdict, wish& removal) const;
  [[nodiscard]] ruling admit(const std::string& name, const std::string& address,
                             const std::string& leaves) const;
  /// As `next` if it may be proposed now.
  [[nodiscard]] ruling propose(paxos::configuration next) const;
  [[nodiscard]] ruling in_force(std::string why) const;
  void replace_lost_or_moved();
  void put_forward(paxos::configuration next);

  [[nodiscard]] const paxos::member* member(const std::string& name) const;
  /// Of several the one at `address`, else the one that knows most.
  [[nodiscard]] const known* standby(const std::string& name, const std::string& address) const;
  /// It was heard of within `alive_within_`.
  [[nodiscard]] bool alive(voter_id id) const;
  /// It was heard of since then.
  [[nodiscard]] bool heard_since(time_point since, voter_id id) const;
  /// Where this voter listens, in its own words; empty: nowhere, or it is not heard of.
  [[nodiscard]] std::string says_address(voter_id id) const;
  [[nodiscard]] std::size_t living(const paxos::configuration& voters) const;
  [[nodiscard]] std::uint64_t behind(const known& who) const;
  [[nodiscard]] std::size_t stored_by() const;
  [[nodiscard]] bool complete() const;
  [[nodiscard]] voter_set describe(ruling what) const;
  void report();
  /// V3: a leader of 0.9.0 raises an old level only when it is asked to.
  void ask_for_served_level();

  voter_id self_;
  duration report_every_;
  duration alive_within_;
  std::string name_;
  std::string address_;
  std::uint64_t own_level_;
  std::uint64_t level_ = 0;
  bool level_is_current_ = true;
  /// A `set_level` was proposed in this epoch, and is not applied yet.
  bool raising_ = false;
  /// Since when this voter has followed a leader that keeps a level at which no node serves.
  std::optional<time_point> old_level_since_;

  paxos::leadership state_;
  time_point now_{};
  time_point leading_since_{};
  /// Since when the change that is judged has been asked for.
  time_point judging_since_{};
  /// Of the change that is judged: who was heard of since then is alive.
  time_point fresh_since_{};
  std::vector<wish> wishes_;
  bool settled_ = false;
  slot decided_upto_;
  slot stored_upto_;
  store_condition store_;
  slot since_;
  paxos::configuration voters_;
  std::vector<voter_id> ask_of_;
  std::map<voter_id, known> known_;
  /// Proposed in this epoch, and not in force yet.
  std::optional<paxos::configuration> pending_;
  time_point report_at_{};
  membership_output out_;
  std::uint64_t dropped_ = 0;
};

} // namespace paxtor::session
