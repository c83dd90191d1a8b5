#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/session/voter/proposal_queue.hpp"
#include "libpaxtor/session/voter/service_io.hpp"

namespace paxtor::session {

/// Keeps the sessions' leases on the leader (S1, S2, S3): it answers renewals, and proposes to
/// expire silent sessions. A read needs the same proof of leadership as a renewal, so both wait
/// here and share a confirmation round. A part of `leader_service`.
///
/// I16 `renewed` leaves only in the epoch that confirmed it, after the own epoch entry is applied,
///     for a session that is open and that no expire is in flight for.
/// I17 expire is proposed only after ttl * (1 + rho) + tick of silence within this epoch, with the
///     session's own ttl (S8).
class lessor {
public:
  /// Renewals and reads that wait for a confirmation; one more is answered `overloaded`.
  static constexpr std::size_t max_waiting = 65536;
  /// Expires proposed in one tick; the others follow with the next.
  static constexpr std::size_t max_expires_per_tick = 1024;

  lessor(service_io& io, proposal_queue& proposals) : io_(io), proposals_(proposals) {}

  /// `now` is the moment at which phase 1 ended (S1).
  void begin_epoch(time_point now);
  /// Sends all nodes that wait here to the next leader.
  void end_epoch();
  /// S7: tells the node of every session that this voter leads.
  void announce();

  void on_opened(time_point now, const registry::session_opened& what);
  void on_closed(const registry::session_closed& what);
  /// Call it after the note's events.
  void on_applied(const applied_note& note);
  /// Answers the confirmed renewals that need wait no longer.
  void settle_held();

  /// Both REQUIRE that this voter leads.
  void on_renew(time_point now, node_id from, const renew& what);
  void on_read(node_id from, read&& what);

  /// Asks for one confirmation for all that has arrived, unless proposals must go first.
  void start_round();
  void on_confirmed(time_point now, const paxos::proposer_output::confirmed& done);

  /// REQUIRES: the barrier is passed.
  void expire_silent(time_point now);
  /// The proposer did not take it.
  void on_expire_refused(const registry::expire_session& expire);

  /// Call it with each tick.
  void time_of_day_is(wall_reading wall);
  /// C8: the median of the nodes' times of day, in ms since 1970. 0: it is not known.
  [[nodiscard]] std::uint64_t cluster_ms(time_point now) const { return cluster_time_.ms_at(now); }

  /// True if this is an open session of that node, as far as the log is applied here.
  [[nodiscard]] bool is_open(session_id session, node_id node) const;
  /// The name of a session's node. REQUIRES: the session is open.
  [[nodiscard]] const std::string& name_of(session_id session) const;
  /// As in registry::session_opened. REQUIRES: the session is open.
  [[nodiscard]] bool is_host(session_id session) const { return sessions_.at(session).is_host; }
  /// The name of a node that has a session, else its id.
  [[nodiscard]] std::string name_of(node_id node) const;
  /// The name of a node that has not renewed since this epoch began. Empty: all have.
  [[nodiscard]] std::string unheard_node() const;

  struct ttl_range {
    duration shortest;
    duration longest;
  };
  /// Over all open sessions and this voter's own ttl.
  [[nodiscard]] ttl_range ttls_in_use() const;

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
    bool is_host = false;
    /// As in node_report, by the last renewal.
    std::optional<std::chrono::milliseconds> clock_offset{};
    /// The node's time of day by its last renewal. nullopt: its session is older than this epoch,
    /// and it has not renewed since.
    std::optional<wall_reading> clock = wall_reading{};
    /// By the last renewal.
    std::vector<std::uint64_t> unreachable_owners{};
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

  /// S8: how long the lease of this session lasts.
  [[nodiscard]] duration ttl_of(const open& session) const;
  /// How far the time of day `node_ms` is ahead of this voter's, if both are known.
  [[nodiscard]] std::optional<std::chrono::milliseconds> clock_offset(time_point now,
                                                                      std::uint64_t node_ms) const;
  /// Answers it, or keeps it until it can be answered.
  void settle(confirmed_renew&& what);
  [[nodiscard]] registry::silences silences(time_point now) const;

  service_io& io_;
  proposal_queue& proposals_;
  /// As in registry::ttl_record.
  std::uint64_t shared_ttl_ms_ = 0;
  wall_reading wall_;
  wall_reading cluster_time_;
  std::map<session_id, open> sessions_;
  std::uint64_t last_round_ = 0;
  /// S11: the ticks that still count as renewals of the own node when its promise has ended. The
  /// first one may have read its time before that end.
  int spared_ticks_ = 2;
  round gathering_;
  std::map<std::uint64_t, round> rounds_;
  std::size_t waiting_ = 0;
  std::vector<confirmed_renew> held_;
};

} // namespace paxtor::session
