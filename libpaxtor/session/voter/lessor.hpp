#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/session/voter/rights.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// A question that may be answered now: the registrar answers once `upto` is applied.
struct ready_read {
  node_id node;
  std::uint64_t id = 0;
  registry::query what;
  slot upto;
  /// As known when it was confirmed; null if the question does not show it.
  std::shared_ptr<const registry::silences> silent;
};

/// A renewal said that its session has missed effects, perhaps: the registrar compares and syncs
/// (R4).
struct watermark_note {
  session_id session;
  index watermark;
};

/// What the registrar applied: local, registrar -> lessor, in log order.
struct applied_note {
  slot upto;
  std::vector<registry::session_event> events;
  /// Acquires that wait for a lock now.
  std::uint64_t waiting = 0;
  /// S5: an end is not done yet; how much of one an entry does.
  bool to_reap = false;
  std::uint64_t reaped_at_once = registry::reaped_at_first;
  registry::standing standing{};
  /// R9: a singleton's timer runs.
  bool needs_clock = false;
  /// C5: the time of day at which the first singleton that sleeps is due. 0: none is.
  std::uint64_t next_wake_ms = 0;
};

struct lease_output {
  /// For proposer::propose, in order, with the node to tell if it is refused.
  struct proposal {
    node_id node;
    std::string command; ///< encode(registry::command)
  };
  std::vector<proposal> proposals;
  /// For proposer::confirm.
  std::vector<std::uint64_t> confirms;
  std::vector<to_node> send;
  /// For the registrar.
  std::vector<ready_read> reads;
  std::vector<watermark_note> watermarks;
  /// S6: lines for this voter's log.
  std::vector<std::string> notices;
};

/// The leader's side of sessions (S1, S2, S3) and where commands and reads come in. It sits beside
/// the proposer, in the same actor; on a voter that does not lead it answers `not_leading`.
///
/// I16 `renewed` leaves only in the epoch that confirmed it, after the own epoch entry is applied,
///     for a session that is open and that no expire is in flight for.
/// I17 expire is proposed only after ttl * (1 + rho) + tick of silence within this epoch, with the
///     session's own ttl (S8).
/// I62 a release rests only while this voter leads and nobody is known to wait for a lock, an
///     acquire only while one of its keys has another owner for sure; nothing that came later
///     leaves before them.
class lessor {
public:
  /// Renewals and reads that wait for a confirmation; one more is answered `overloaded`.
  static constexpr std::size_t max_waiting = 65536;
  /// Certificates that are in the log and not applied yet; one more is answered `overloaded`.
  static constexpr std::size_t max_certifying = 4096;
  /// Nodes whose request for a session waits until the cluster is founded.
  static constexpr std::size_t max_joining = 4096;
  /// Askers of one certificate: a guardian and its successor, seldom more.
  static constexpr std::size_t max_askers = 16;
  /// Expires proposed in one tick; the others follow with the next.
  static constexpr std::size_t max_expires_per_tick = 1024;
  /// Commands that rest; with one more all go.
  static constexpr std::size_t max_resting = 256;
  /// Contended keys that are known here at a time; of others no acquire rests.
  static constexpr std::size_t max_crowds = 1024;

  lessor(voter_id self, lease_options options);

  /// The proposer's `changed`. `now` of becoming leader is the moment phase 1 ended (S1).
  void leadership_changed(time_point now, const paxos::leadership& state);

  /// From the registrar.
  void applied(time_point now, const applied_note& note);

  /// From a node that is no operator.
  void step(time_point now, node_id from, node_message what) {
    step(now, caller{from}, std::move(what));
  }
  void step(time_point now, const caller& from, node_message what);

  /// S6: false if this voter leads and `message` is an operator's call that `from` may not make.
  /// The message is then answered or dropped. `step` checks this itself.
  [[nodiscard]] bool permits(time_point now, const caller& from, const node_message& message);

  /// The proposer's confirmations.
  void confirmed(time_point now, const paxos::proposer_output::confirmed& done);

  /// The proposer refused this proposal: its queue is full or it does not lead.
  void refused(const lease_output::proposal& what);

  /// `unix_ms`: the time of day, for alarms (C5) and for people. 0: it is not known.
  void tick(time_point now, std::uint64_t unix_ms = 0);

  /// While `admitted` is false, requests to open a session wait here.
  void admit_sessions(bool admitted);

  /// S2: this voter leads, and its own epoch entry is applied here.
  [[nodiscard]] bool barrier_passed() const;

  /// True if all that was proposed in this epoch is decided. Call it before take_output().
  void log_is_idle(bool idle) { log_idle_ = idle; }

  /// Call it again after proposals: what is to be confirmed then counts them in.
  [[nodiscard]] lease_output take_output();

  /// The epoch in force as far as it is applied here: for proposer::epoch_in_force.
  [[nodiscard]] ballot epoch() const { return epoch_; }

  /// Commands and messages that were refused without an answer.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

private:
  /// What is known of an open session.
  struct open {
    node_id node;
    /// S1: when it was last heard of within this epoch.
    time_point heard{};
    /// S2: an expire was proposed in this epoch and may be decided; never taken back within the
    /// epoch unless the proposer refused it.
    bool expiring = false;
    std::string name{};
    /// As in registry::session_opened.
    std::uint64_t ttl_ms = 0;
    /// As in node_report, by the last renewal.
    std::optional<std::chrono::milliseconds> clock_offset{};
  };
  struct waiting_renew {
    node_id node;
    session_id session;
    std::uint64_t n = 0;
  };
  struct waiting_read {
    node_id node;
    std::uint64_t id = 0;
    registry::query what;
  };
  /// All that arrived in one turn and shares a confirmation.
  struct round {
    std::vector<waiting_renew> renews;
    std::vector<waiting_read> reads;

    [[nodiscard]] std::size_t size() const { return renews.size() + reads.size(); }
  };
  /// A renewal that is confirmed, and waits until `upto` (or the own epoch) is applied.
  struct confirmed_renew {
    waiting_renew what;
    slot upto;
  };

  // One per message of a node.
  void handle(time_point now, const caller& sender, submit&& what);
  void handle(time_point now, node_id from, renew&& what);
  void handle(time_point now, node_id from, read&& what);
  void handle(time_point now, node_id from, certify&& what);
  // For class membership.
  void handle(time_point, node_id, change_voters&&) { ++dropped_; }
  void handle(time_point, node_id, voter_report&&) { ++dropped_; }

  // One per event of the registry.
  void handle(time_point now, const registry::session_opened& what);
  void handle(time_point now, const registry::session_closed& what);
  void handle(time_point now, const registry::epoch_began& what);
  void handle(time_point now, const registry::end_certified& what);
  void handle(time_point now, const registry::lock_wanted& what);
  void handle(time_point, const registry::reaped&) { reaping_ = false; }
  void handle(time_point, const registry::key_collision&) {}

  enum class admission : std::uint8_t {
    refused,
    proposed,
    release, ///< a lock's owner has ended: `proposed`, but it may rest
    waiter   ///< an acquire that can only be queued: likewise
  };
  /// Whether `from` may have this command proposed; answers or counts it if not. It completes the
  /// ttl in the bytes of an `open_session`.
  admission admit(time_point now, const caller& sender, std::string& bytes, bool patient);
  /// S8: the part of `admit` for the ttl of a new session.
  [[nodiscard]] bool admit_ttl(const caller& sender, registry::open_session request,
                               std::string& bytes);
  /// S8: how long the lease of this session lasts.
  [[nodiscard]] duration ttl_of(const open& session) const;
  /// How far the time of day `node_ms` is ahead of this voter's, if both are known.
  [[nodiscard]] std::optional<std::chrono::milliseconds> clock_offset(time_point now,
                                                                      std::uint64_t node_ms) const;
  /// S6: as `permits`. REQUIRES: the command is valid, and of an open session of `from`.
  [[nodiscard]] bool permits_command(time_point now, const caller& from,
                                     const registry::command& command);
  /// S6: asks `rights_`, and records the call.
  [[nodiscard]] rights::verdict judge_call(time_point now, const caller& from,
                                           const std::string& summary, seq number);
  /// Proposes it, and before it what rests.
  void propose(node_id from, std::string command);
  /// A command alone in the log costs a write and a round of messages that the next one would wait
  /// for: often the next lock of a key that was released, or the release of one that was asked for.
  /// If nobody waits for what it does, it goes along with that.
  [[nodiscard]] bool may_rest(admission what) const;
  /// Whatever of the log takes effect, somebody else owns one of its keys where it will stand.
  [[nodiscard]] bool can_only_queue(const registry::acquire& what) const;
  /// Proposes what rests.
  void wake();
  /// S5: proposes the next part of an end that is not done yet.
  void reap(std::uint64_t unix_ms);
  /// R9: tells the registry now and then how much time has passed, while it needs to know.
  void advance_clock(time_point now);
  /// S7: tells the node of every session that this voter leads.
  void announce();
  void say_not_leading(node_id to);
  void say_overloaded(node_id to);
  void void_confirmations();
  /// Answers it, or keeps it until it can be answered.
  void settle(confirmed_renew&& what);
  void settle_held();
  [[nodiscard]] registry::silences silences(time_point now) const;

  voter_id self_;
  lease_options options_;
  paxos::leadership state_;
  /// Last epoch that was applied here.
  ballot epoch_;
  slot applied_;
  /// V1: the feature level, as far as the log is applied here.
  std::uint64_t level_ = 0;
  /// As in registry::ttl_record.
  std::uint64_t shared_ttl_ms_ = 0;
  wall_reading wall_;
  std::map<session_id, open> sessions_;
  std::uint64_t last_round_ = 0;
  round gathering_;
  std::map<std::uint64_t, round> rounds_;
  std::size_t waiting_ = 0;
  std::vector<confirmed_renew> held_;
  /// F4: certificates that are proposed and not applied yet, by their command, and who asked.
  std::map<std::string, std::set<node_id>> certifying_;
  /// Encoded `open_session` commands that wait for `admit_sessions`.
  std::map<node_id, std::string> joining_;
  bool admits_sessions_ = true;
  /// All of one kind.
  std::vector<lease_output::proposal> resting_;
  admission resting_kind_ = admission::release;
  std::uint64_t lock_waits_ = 0;
  /// Ends that were proposed in this epoch (registry::most_ended).
  std::uint64_t ends_ = 0;
  /// A contended key, and how many ends there must have been before it can be free.
  struct crowd {
    std::uint64_t key = 0;
    std::uint64_t free_at = 0;
  };
  std::vector<crowd> crowds_{max_crowds};
  bool log_idle_ = false;
  /// S5: something is to be reaped; a `reap` of this epoch is in flight.
  bool to_reap_ = false;
  bool reaping_ = false;
  bool needs_clock_ = false;
  std::uint64_t next_wake_ms_ = 0;
  /// Up to when this leader has told the registry of the time; none: it does not now.
  std::optional<time_point> clock_told_;
  /// Nodes that were told something of this kind in this turn: once is enough.
  std::set<node_id> told_not_leading_;
  std::set<node_id> told_overloaded_;
  rights rights_;
  lease_output out_;
  std::uint64_t dropped_ = 0;
};

} // namespace paxtor::session
