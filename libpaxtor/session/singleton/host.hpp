#pragma once

/// \file
/// The life of singletons on their host: start, restart, hand-over and stop (R5).

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <paxtor/options.hpp>
#include <paxtor/reports.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/singleton/hand_over.hpp"
#include "libpaxtor/session/singleton/host_output.hpp"
#include "libpaxtor/session/singleton/late_peers.hpp"
#include "libpaxtor/session/singleton/work_survey.hpp"

namespace paxtor::session {

struct host_limits {
  /// In a move, a peer has this long to let go, counted from its last answer about any key. A new
  /// instance also waits this long for its first peer before it may be passivated, and an early
  /// request for a handle at most this long for its start order.
  duration peer_timeout = std::chrono::seconds{5};
  /// A step of a hand-over ends when the instance has made no progress for this long.
  duration move_timeout = std::chrono::seconds{30};
  /// Unanswered `ask_to_let_go`, shared among the peers. Each peer may always have one.
  std::size_t open_let_gos = 1000;
  /// One `tick` handles at most so many timers, so that a stop does not wait behind all of them.
  std::size_t timers_at_once = 500;
  /// The most singletons that the cluster places here. 0: no limit.
  std::uint64_t capacity = 0;
  /// No idle timeout is longer than this while the host makes room.
  duration idle_when_full = std::chrono::seconds{1};
  /// The same for a singleton that has started beyond the capacity, in the spare room (C18).
  duration idle_in_spare_room = std::chrono::milliseconds{100};
  /// How long instances may run after a renewal of the node's lease.
  duration lease{};
};

/// The times that a singleton's caller has chosen. They travel with its packed arguments, so the
/// host learns them from the spawn.
struct singleton_times {
  duration min_backoff = std::chrono::milliseconds{100};
  duration max_backoff = std::chrono::seconds{30};
  duration idle_timeout{}; ///< zero: none
};

/// Decides what happens to the singletons that the cluster has placed on one node. A *singleton*
/// is a name under one token. It has at most one *instance*, an actor, at a time.
///
/// **Restart.** If its policy says so, a failed instance is followed by a new one after a pause,
/// under the same token. Requests for its handle wait meanwhile.
///
/// **State.** An instance of a durable type begins with its cell (C2). The host loads the cell if
/// the start order lacks it, and before each restart.
///
/// **Hand-over.** An order, an offer, an idle timeout or `on_retire` ends a singleton without loss.
/// hand_over.hpp has the steps and the rules. If work is lost all the same, the reason of the end
/// begins with `ended_with_loss`.
///
/// **Passivation** gives up on no peer, and callers wait meanwhile. Therefore an idle instance runs
/// on until each of its peers has answered a recent probe. If a slow link had messages for it,
/// those have arrived, and it is not idle.
///
/// **Room.** A host that is full shortens all idle timeouts until a tenth of its capacity is free.
/// Otherwise alarms and callers would wait for instances that have nothing to do.
///
/// No input costs more than O(log n) for each singleton that it concerns.
///
/// I34 a singleton has at most one instance, and is reported as started before it is reported as
/// ended.
/// I56 an instance is asked to exit only when every peer that got the handle has let go, is gone,
/// or has timed out.
/// I58 nobody gets the handle of a singleton that is being handed over, except for a passage.
class host {
public:
  explicit host(host_limits limits = {}, std::set<std::string> durable_types = {})
      : limits_(limits),
        hand_over_limits_(limits.peer_timeout, limits.move_timeout, limits.lease),
        durable_types_(std::move(durable_types)) {}

  // -- from the node's agent; orders may be repeated (R4) -----------------------------------------
  void on_start(const registry::start_singleton& order);
  void on_state_loaded(time_point now, const term& name, token grant, registry::cell state);
  /// Also ends a singleton that waits for its restart. `cost`: what the instance would lose in a
  /// move, for people. Unless that is empty, an offer is declined.
  void on_hand_over(time_point now, const registry::hand_over& order, const std::string& cost = {});
  /// F1: kills the singleton that `started` has named so, and does not restart it. `cause` is for
  /// the instance, `reason` for people.
  void on_stop(time_point now, local_actor_id first_instance, stop_reason cause,
               const std::string& reason);

  /// R18: the agent will stop the singletons that are still being started, so nobody gets their
  /// handles.
  void on_session_over();
  /// The node drains itself, and kills what is left after `grace`. Every instance is asked to exit
  /// in time for its last save, also one that the cluster does not move.
  void on_leaving(time_point now, duration grace) { hand_over_limits_.on_leaving(now, grace); }
  /// After `on_leaving`: the next `tick` hands over every singleton, also those without an order.
  /// Durable ones follow when the plain ones have ended, and a call is without `keeps_durable`.
  void on_no_successor(time_point now, bool keeps_durable = false) {
    hand_over_limits_.hand_over_all_now(now, keeps_durable);
  }
  /// The instances are killed after `left` unless the lease is renewed. If the voters stop along
  /// with this node, that comes long before the end of its grace period. So a host that leaves
  /// hands over all singletons in the last third of its lease. One with work left gets its exit
  /// message only halfway through that, because the voters may come back. Call it before `tick`.
  void on_lease(time_point now, duration left) { hand_over_limits_.on_lease(now, left); }

  // -- from instances -----------------------------------------------------------------------------
  /// REQUIRES: each `spawn` is answered once, by one of these two.
  /// `initializing`: its actor function may still throw, so nobody gets its handle before
  /// `on_initialized`. A request in its mailbox would fail without the reason.
  void on_spawned(time_point now, const term& name, token grant, local_actor_id instance,
                  const singleton_times& times, bool initializing = false);
  void on_spawn_failed(time_point now, const term& name, token grant, const std::string& reason);
  void on_initialized(time_point now, local_actor_id instance);
  /// The instance takes no more messages, and `on_exited` will follow. Optional.
  void on_terminating(local_actor_id instance);
  /// F9: the instance and all its children have ended. Returns what its hand-over has lost, for
  /// people. Empty: nothing.
  std::string on_exited(time_point now, local_actor_id instance, bool failed,
                        const std::string& reason, const lost_work& lost = {});
  /// The instance wants to be passivated.
  void on_retire(time_point now, local_actor_id instance);
  /// An alarm that is due within the idle timeout counts as activity. Otherwise the cluster would
  /// have to start the singleton again at once, and the alarm would be late.
  void on_idle_checked(time_point now, local_actor_id instance, bool active,
                       const alarm_reading& alarm = {});
  void on_requests_checked(time_point now, local_actor_id instance, work_left work,
                           std::uint32_t round = 0);
  /// The instance or a child has got to no further message since then. Repeat it while that lasts.
  void on_stalled(time_point now, local_actor_id instance, time_point since, stall_cause cause);
  /// A move has got a cost, as in `on_hand_over`. It calls off an offer, and nothing else.
  void on_cost(time_point now, local_actor_id instance, const std::string& cost);

  // -- checks; the driver begins the survey that they return --------------------------------------
  /// `active`: the instance has had a message since the last check, or is busy.
  [[nodiscard]] std::optional<survey_order> on_idle_read(time_point now,
                                                         const host_output::check_idle& check,
                                                         bool active,
                                                         const instance_reading& reading);
  [[nodiscard]] std::optional<survey_order> on_work_read(time_point now,
                                                         const host_output::check_requests& check,
                                                         const instance_reading& reading);
  [[nodiscard]] std::optional<survey_order> on_surveyed(time_point now, local_actor_id instance,
                                                        const survey_result& result,
                                                        const instance_reading& reading);

  // -- from peers ---------------------------------------------------------------------------------
  /// Answered once, by `give_handle` or `deny_handle`, unless the peer is gone before. R18: the
  /// request may come before the start order.
  void on_handle_request(time_point now, peer_id peer, std::uint64_t question, const term& name,
                         token grant);
  void on_let_go(time_point now, peer_id peer, const term& name, token grant);
  /// R20: the peer holds back a singleton's request to this one. It has no answer but a passage.
  void on_passage_request(time_point now, peer_id peer, const term& name, token grant);
  /// A handle on `node` has dropped messages that waited for the end of this hand-over. False: the
  /// singleton has ended already, so the reason of its end could not tell that.
  [[nodiscard]] bool on_handle_overflow(const term& name, token grant, const std::string& node);
  /// The peer or its link has ended. REQUIRES: all that it sent is in the mailboxes.
  void on_peer_gone(time_point now, peer_id peer);

  void tick(time_point now);
  /// When `tick` has something to do; nullopt: nothing.
  [[nodiscard]] std::optional<time_point> next_wake() const;
  [[nodiscard]] std::vector<host_output::any> take_output() { return std::exchange(output_, {}); }

  /// Not valid() if no instance runs.
  [[nodiscard]] local_actor_id instance_of(const term& name, token grant) const;
  /// nullopt: the singleton is not here.
  [[nodiscard]] std::optional<singleton_failures> failures_of(time_point now, const term& name,
                                                              token grant) const;
  [[nodiscard]] bool is_leaving() const { return hand_over_limits_.is_leaving(); }
  /// True if an instance runs, or is being made.
  [[nodiscard]] bool has_instances() const;
  [[nodiscard]] bool has_plain_instances() const { return plain_instances_ > 0; }
  [[nodiscard]] bool is_handed_over(local_actor_id instance) const;
  [[nodiscard]] bool is_offered(local_actor_id instance) const;
  /// A survey for a hand-over is under way.
  [[nodiscard]] bool is_surveyed(local_actor_id instance) const;
  /// For people: the work that holds up its hand-over, and what to do if it never ends.
  [[nodiscard]] std::string describe_work(local_actor_id instance,
                                          const instance_reading& reading) const;
  /// For people: what its hand-over waits for. Empty: it has none.
  [[nodiscard]] std::string describe_hand_over(local_actor_id instance,
                                               const instance_reading& reading) const;
  /// Singletons that have started and not ended.
  [[nodiscard]] std::size_t size() const { return by_first_instance_.size(); }
  /// R6: nothing is kept of any singleton or peer.
  [[nodiscard]] bool empty() const;

private:
  enum class phase : std::uint8_t { spawning, initializing, running, terminating, backing_off };

  struct handle_request {
    peer_id peer;
    std::uint64_t question;
  };

  struct singleton {
    std::uint64_t number = 0;
    registry::start_singleton order;
    singleton_times times;
    phase state = phase::spawning;
    local_actor_id first_instance;
    /// Its one timer. `state` and `hand_over` say what it is for.
    std::optional<time_point> due;

    local_actor_id instance;
    time_point spawned_at;
    /// When the host last saw that the instance was in use.
    time_point active_at;
    /// A peer has got the handle of this instance.
    bool used = false;
    /// The latest idle check was a last one.
    bool may_passivate = false;
    bool retires = false;
    bool is_in_spare_room = false;

    std::uint64_t failures = 0;
    std::string last_failure;
    duration pause{};

    session::hand_over hand_over;
    /// F1: it is killed, and is not restarted.
    bool stopped = false;
    stop_reason stop_cause = stop_reason::none;
    /// Its session has ended before its first instance was made.
    bool is_orphan = false;

    /// The peers that have asked for its handle, and when each was asked to let go.
    std::map<peer_id, std::optional<time_point>> holders;
    /// Requests that wait for the next instance.
    std::vector<handle_request> waiting;

    /// Its instance runs, and nobody has asked for its end.
    [[nodiscard]] bool is_serving() const {
      return state == phase::running && !hand_over.is_under_way() && !stopped && !retires;
    }
  };

  struct peer_state {
    /// The singletons that list it among their holders.
    std::set<std::uint64_t> holds;
    /// It must still be asked to let go of these.
    std::deque<std::uint64_t> to_ask;
    std::size_t unanswered = 0;
    time_point answered_at = time_point::min();
    /// When the last probe was sent. All that the peer had sent before has arrived, unless
    /// singletons still await that probe.
    time_point probed_at = time_point::min();
    std::set<std::uint64_t> await_probe;
  };

  [[nodiscard]] singleton* find(const term& name, token grant);
  [[nodiscard]] const singleton* find(const term& name, token grant) const;
  [[nodiscard]] singleton* find(local_actor_id instance);
  [[nodiscard]] const singleton* find(local_actor_id instance) const;
  [[nodiscard]] bool is_durable(const singleton& hosted) const {
    return durable_types_.contains(hosted.order.spec.type);
  }
  void set_timer(singleton& hosted, std::optional<time_point> due);
  void on_timer(time_point now, singleton& hosted);

  /// Begins to make the singleton's next instance.
  void start_instance(singleton& hosted);
  /// Tells the agent of the first instance, unless it knows already or there is none.
  void report_start(singleton& hosted);
  /// Every failure passes here. Either the singleton backs off, or it ends.
  void fail(time_point now, singleton& hosted, const std::string& reason);
  /// Every end passes here. Destroys `hosted`, unless its report awaits an order.
  void finish(time_point now, singleton& hosted, bool failed, std::string reason);

  void add_waiting(singleton& hosted, handle_request request);
  void deny_early_requests();
  void answer_waiting(time_point now, singleton& hosted);
  void deny_waiting(singleton& hosted);
  [[nodiscard]] bool lacks_room() const;
  void make_room_if_full(time_point now);
  /// Shortens a time for which an unused instance stays, if the host makes room.
  [[nodiscard]] duration shortened(duration usual) const;
  /// Zero: it is never passivated.
  [[nodiscard]] duration idle_timeout_of(const singleton& hosted) const;
  /// True if a peer of the singleton must answer a probe first. That answer sets its timer.
  [[nodiscard]] bool awaits_probe(time_point now, const singleton& hosted);
  void end_probe(time_point now, peer_state& peer);
  /// Sets the timer for the next idle check, or retires the instance.
  void plan_passivation(time_point now, singleton& hosted);

  // -- host_hand_over.cpp -------------------------------------------------------------------------
  /// These five may destroy `hosted`.
  void begin_hand_over(time_point now, singleton& hosted, const hand_over::origin& from);
  void carry_out(time_point now, singleton& hosted, const hand_over::decision& decision);
  void close_handles(time_point now, singleton& hosted, const hand_over::close_handles& decision);
  void continue_hand_over(time_point now, singleton& hosted);
  void on_hand_over_timer(time_point now, singleton& hosted);
  void open_passages(singleton& hosted, passage_for senders);
  /// Begins the hand-overs that the node's leave wants by now.
  void hand_over_all(time_point now);
  /// The peers that wait for a passage to it. It forgets them.
  std::set<peer_id> take_passage_requests(const singleton& hosted);
  void release(time_point now, singleton& hosted, peer_id peer);
  void ask_to_let_go(time_point now, peer_id peer);
  void on_offer(time_point now, singleton& hosted, index offer, const std::string& cost);
  void call_off(time_point now, singleton& hosted, const hand_over::call_off& decision);
  void on_late_answer(const term& name, token grant);

  host_limits limits_;
  hand_over_limits hand_over_limits_;
  std::set<std::string> durable_types_;
  std::map<std::uint64_t, singleton> all_;
  std::uint64_t last_number_ = 0;
  std::map<std::pair<term, token>, std::uint64_t> by_name_;
  std::map<local_actor_id, std::uint64_t> by_first_instance_;
  std::map<local_actor_id, std::uint64_t> by_instance_;
  std::set<std::pair<time_point, std::uint64_t>> timers_;
  std::map<peer_id, peer_state> peers_;
  late_peers late_;
  /// By the singleton's number. A request may come before the order to hand over.
  std::map<std::uint64_t, std::set<peer_id>> passage_requests_;
  /// Requests for tokens above those of all start orders so far, and when they are denied.
  std::multimap<std::pair<term, token>, handle_request> early_;
  time_point early_until_;
  token newest_order_;
  /// How many peers have an unanswered `ask_to_let_go`.
  std::size_t peers_asked_ = 0;
  /// How many singletons are being handed over.
  std::size_t leaving_ = 0;
  std::size_t plain_instances_ = 0;
  /// It was full, and has lacked room ever since.
  bool makes_room_ = false;
  std::vector<host_output::any> output_;
};

} // namespace paxtor::session
