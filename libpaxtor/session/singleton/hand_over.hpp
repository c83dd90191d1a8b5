#pragma once

/// \file
/// The hand-over: how a host ends a singleton without loss (R5, R20, R22). It has three steps.
/// 1. `letting_go`: every peer that got the handle is asked to let go. A peer answers over the link
///    that its messages took, so they are all in the instance's mailbox by then.
/// 2. `answering`: the host waits until the instance and its children have no work left. That work
///    may need a request that a peer holds back, so the host opens a passage, and repeats step 1.
/// 3. `exiting`: the instance gets its exit message. That overtakes a backlog only if the node must
///    stop.
///
/// No step is cut short while the instance makes progress, unless its node leaves. *Progress* is:
/// - It, or a child, handles a message that is ahead of a survey. Each survey has only so many.
/// - Its open work, which is requests and waiting messages, falls below its lowest level so far.
/// Neither can go on for ever, not even in an instance that feeds itself. The table in
/// `hand_over_limits::rule` says what happens without progress.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <paxtor/options.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/singleton/host_output.hpp"
#include "libpaxtor/session/singleton/passage_plan.hpp"
#include "libpaxtor/session/singleton/work_survey.hpp"

namespace paxtor::session {

/// The columns of the table.
enum class hand_over_kind : std::uint8_t {
  order,       ///< a drain, a move, a restart, a stop, or the leave of the host's node
  passivation, ///< the instance is idle, or retires; that is never urgent
  offer,       ///< R22: the leader's move, which must cost nothing
};

/// The rows of the table.
enum class hand_over_obstacle : std::uint8_t {
  silent_peer,
  stall,
  work_left,
  ignored_exit,
};

struct hand_over_rule {
  enum class reaction : std::uint8_t {
    wait,     ///< The host keeps waiting. If `after` is set, it looks again by then.
    go_on,    ///< The next step begins. The reason of the end says what that has lost.
    kill,     ///< The instance is killed. The reason of the end says so.
    call_off, ///< The instance serves on, and the log tells the peers so.
  };
  reaction then;
  duration after{};
};

/// The times that bound all hand-overs of one host, which owns this.
class hand_over_limits {
public:
  /// When the node leaves, these times cut the waits of the table short.
  struct leave_times {
    /// Every plain singleton begins a drain, and so does its offer. Reset once that has happened.
    std::optional<time_point> hand_over_plain_at{};
    /// The same for durable ones. Plain ones may save through them, so they serve until those have
    /// ended, or until then.
    std::optional<time_point> hand_over_durable_at{};
    /// Step 2 ends for an instance that waits. One with a backlog gets half of the rest.
    time_point exit_at = time_point::max();
    /// Step 1 ends, unless it has had less than half of its time. A passage may close only at
    /// `exit_at`, so peers get a little longer.
    time_point let_go_by = time_point::max();
    /// The node kills what is left.
    time_point kill_at = time_point::max();
  };

  /// The parameters are those of `host_limits`.
  hand_over_limits(duration peer_timeout, duration move_timeout, duration lease)
      : peer_timeout_(peer_timeout), move_timeout_(move_timeout), lease_(lease) {}

  [[nodiscard]] hand_over_rule rule(hand_over_kind kind, hand_over_obstacle obstacle) const {
    using enum hand_over_rule::reaction;
    const auto peer = peer_timeout_;
    const auto move = move_timeout_;
    const auto brief = std::min(peer, move) / 2;
    // clang-format off
    const std::array<std::array<hand_over_rule, 3>, 4> table{{
      // order             passivation        offer

      // silent_peer: a peer does not let go. Counts from the request. `go_on` also counts from the
      // peer's last answer about any key, because a peer that lets go of others is only busy.
      {{{go_on, peer},     {wait, peer},      {call_off, peer / 2}}},

      // stall: a survey does not end, and no message ahead of it is handled. `kill` is for an
      // instance in an `.await`, which would not see an exit message. For a child it means `go_on`.
      // For a handler that blocks it means `wait`: a kill would take effect no sooner.
      {{{kill, move},      {kill, move},      {call_off, move}}},

      // work_left: a survey has found that it owes a reply, waits for one, or has other work.
      {{{go_on, move},     {go_on, move},     {call_off, brief}}},

      // ignored_exit: it has got to its exit message, and does not quit.
      {{{kill, move},      {kill, move},      {call_off, move}}},
    }};
    // clang-format on
    return table.at(static_cast<std::size_t>(obstacle)).at(static_cast<std::size_t>(kind));
  }
  /// Passages take parts of this.
  [[nodiscard]] duration move_timeout() const { return move_timeout_; }
  /// How often the host checks an instance that has not quit at its exit message yet.
  [[nodiscard]] duration exit_check_interval() const {
    return std::min(peer_timeout_, move_timeout_) / 2;
  }

  /// The node kills what is left after `grace`. The `leave_times` are 2/3, 15/16, 3/4, 4/5 and all
  /// of it.
  void on_leaving(time_point now, duration grace);
  /// A node that leaves waits no longer for the orders of its drain. With `keeps_durable`, durable
  /// singletons outlast the plain ones until the next call, or `hand_over_durable_at`.
  void hand_over_all_now(time_point now, bool keeps_durable);
  /// The lease ends after `left`. In its last third, the `leave_times` of a node that leaves are
  /// at most 0, 8/10, 1/2, 6/10 and all of `left`. A renewal brings those of the grace period back.
  void on_lease(time_point now, duration left);
  /// True if `hands_over_all` has just become true for a kind of singleton.
  [[nodiscard]] bool take_hand_over_all(time_point now, bool has_plain_instances);

  [[nodiscard]] bool is_leaving() const { return leave_.has_value(); }
  /// True after `take_hand_over_all`: an instance that starts now is handed over at once.
  [[nodiscard]] bool hands_over_all(bool is_durable) const {
    return leave_ && !(is_durable ? leave_->hand_over_durable_at : leave_->hand_over_plain_at);
  }
  /// These times never come unless the node leaves.
  [[nodiscard]] leave_times leave() const { return leave_.value_or(leave_times{}); }
  /// The middle between `start` and `kill_at`.
  [[nodiscard]] time_point halfway_from(time_point start) const {
    return leave_ ? start + (leave_->kill_at - start) / 2 : time_point::max();
  }
  /// When `on_lease` or `take_hand_over_all` has something to do; time_point::max(): nothing.
  [[nodiscard]] time_point next_wake() const;

private:
  duration peer_timeout_;
  duration move_timeout_;
  duration lease_;
  std::optional<leave_times> leave_;
  /// The times of the grace period, while a short lease has replaced them in `leave_`.
  std::optional<leave_times> full_leave_;
  /// The last third of the lease begins then, unless it is renewed.
  std::optional<time_point> lease_short_at_;
  bool keeps_durable_ = false;
};

/// The time until the next check of an instance: a quarter of `span`, so that the host is late by
/// at most that much.
[[nodiscard]] duration check_interval(duration span);

/// Decides the hand-overs of one singleton: one at a time, and another only after an offer was
/// called off. Most inputs return a `decision`, which the host carries out at once. The host keeps
/// the singleton's timer, and its peers, because all singletons share those.
class hand_over {
public:
  // -- decisions; `wake_at` replaces the singleton's timer ----------------------------------------
  struct no_change {};
  struct keep_waiting {
    time_point wake_at;
  };
  /// Ask each peer to let go. Call `on_released` when none is left.
  struct close_handles {
    time_point wake_at;
    bool ends_passage = false;
  };
  /// Go on as if these peers had let go. There may be none.
  struct give_up_peers {
    time_point wake_at;
    std::vector<peer_id> silent;
  };
  /// Read the instance. Call `on_read`, or `on_checked` if its work is known.
  struct check_work {
    std::uint32_t round = 0;
  };
  /// R20: give the handle to the peers that hold back a singleton's request.
  struct open_passage {
    time_point wake_at;
    passage_for senders;
  };
  struct send_exit {
    std::optional<time_point> wake_at;
    bool has_work_left = false;
    duration time_left{};
    /// Its node has no time for the rest of its backlog, but it can still save.
    bool overtakes = false;
  };
  struct kill_instance {};
  /// The hand-over is over, and the instance serves on.
  struct call_off {
    index offer;
    std::string why;
  };
  using decision = std::variant<no_change, keep_waiting, close_handles, give_up_peers, check_work,
                                open_passage, send_exit, kill_instance, call_off>;

  // -- its beginning ------------------------------------------------------------------------------
  struct origin {
    stop_reason reason = stop_reason::none;
    /// If valid(), the entry that has offered this move.
    index offer{};
    /// The node's leave begins it. The cluster would take its end for the singleton's own, and
    /// would not start it elsewhere. So the report waits for an order, or for the leave.
    bool awaits_order = false;
  };
  /// A hand-over that is under way takes only the new reason, and stops being an offer.
  [[nodiscard]] decision begin(time_point now, const hand_over_limits& limits, const origin& from);
  /// Why an offer must not even begin, for people. Empty: it may. `cost`: see `cost_of_move`.
  [[nodiscard]] std::string reason_to_decline(const hand_over_limits& limits, bool is_serving,
                                              bool has_silent_peer, const std::string& cost) const;
  /// The singleton has a new instance.
  void on_spawned();

  // -- its steps ----------------------------------------------------------------------------------
  /// A peer that has not let go, and when it was asked, or has last answered about any key.
  struct awaited_peer {
    peer_id peer;
    time_point silent_since;
  };
  /// REQUIRES: `is_under_way`.
  [[nodiscard]] decision on_timer(time_point now, const hand_over_limits& limits,
                                  const std::vector<awaited_peer>& peers);
  /// An instance runs, and no peer has its handle. `seed` is for the lengths of passages.
  /// REQUIRES: `is_letting_go`.
  [[nodiscard]] decision on_released(time_point now, std::uint64_t seed);
  /// `round`: that of the check which has found `work`. `wants_passage`: the instance takes
  /// messages, and a peer holds back a singleton's request to it.
  [[nodiscard]] decision on_checked(time_point now, const hand_over_limits& limits, work_left work,
                                    std::uint32_t round, bool wants_passage);
  /// The instance or a child has got to no further message since then.
  [[nodiscard]] decision on_stalled(time_point now, const hand_over_limits& limits,
                                    time_point since, stall_cause cause);
  /// A move has got a cost. That calls off an offer, and nothing else.
  [[nodiscard]] decision on_cost(const std::string& cost);
  /// A handle on `node` has dropped messages. That calls off an offer whose instance has work left.
  /// REQUIRES: `is_under_way`.
  void on_handle_overflow(const std::string& node);

  // -- how a check finds work ---------------------------------------------------------------------
  struct finding {
    /// For `on_checked`.
    work_left work = work_left::backlog;
    std::uint32_t round = 0;
    /// Unless it is empty, call `on_cost` in place of `on_checked`.
    std::string cost{};
    /// Begin this survey.
    std::optional<survey_order> survey{};
  };
  /// Begins a survey unless one is under way. That may never end, so a check does not wait for it.
  [[nodiscard]] finding on_read(time_point now, std::uint32_t round,
                                const instance_reading& reading);
  /// The order for one pass of that survey.
  [[nodiscard]] survey_order survey_pass(int pass, const instance_reading& reading) const;
  /// Its last pass has found this.
  [[nodiscard]] finding on_surveyed(time_point now, const survey_result& result,
                                    const instance_reading& reading);

  // -- its end ------------------------------------------------------------------------------------
  /// The singleton has ended, and its report awaits an order.
  struct unreported {
    bool failed = false;
    std::string reason;
  };
  /// The singleton has ended. False: keep the report back until `on_order` or `on_stop` returns it.
  [[nodiscard]] bool may_report(bool failed, const std::string& reason);
  /// The cluster has ordered a hand-over, so the end may be reported.
  [[nodiscard]] std::optional<unreported> on_order();
  /// F1: the instance is killed in any step. The host passes on no more steps after this.
  [[nodiscard]] std::optional<unreported> on_stop(stop_reason cause);

  // -- queries ------------------------------------------------------------------------------------
  [[nodiscard]] bool is_under_way() const { return attempt_ != nullptr; }
  [[nodiscard]] bool is_letting_go() const { return step_if<letting_go>() != nullptr; }
  [[nodiscard]] bool is_answering() const { return step_if<answering>() != nullptr; }
  /// True from step 3 on.
  [[nodiscard]] bool is_past_work() const {
    return attempt_ && !is_letting_go() && !is_answering();
  }
  [[nodiscard]] bool is_offered() const { return attempt_ && attempt_->from.offer.valid(); }
  [[nodiscard]] bool is_surveyed() const { return surveyed_round_.has_value(); }
  [[nodiscard]] stop_reason reason() const;
  /// REQUIRES: `is_under_way`.
  [[nodiscard]] hand_over_kind kind() const;

  /// For people: the work that the last survey has found, and what to do if it never ends.
  [[nodiscard]] std::string describe_work(const instance_reading& reading,
                                          bool is_called_back) const;
  /// For people: what the present step waits for. Empty unless a hand-over is under way.
  [[nodiscard]] std::string describe_step(const instance_reading& reading,
                                          bool is_called_back) const;
  /// Empty unless a hand-over has lost something.
  [[nodiscard]] std::string describe_loss(const lost_work& lost) const;

private:
  struct letting_go {};
  struct answering {
    /// When the handles were last closed or opened.
    time_point changed_at;
  };
  struct exiting {
    /// The instance had no work left when it was asked to exit.
    bool is_finished = false;
    /// Its time was up, and it was killed.
    bool is_overdue = false;
    /// It still sent messages to itself.
    bool cuts_own_messages = false;
  };

  /// One hand-over. It is on the heap, because a host may have a million singletons that stay.
  struct attempt {
    origin from;
    time_point began_at;
    std::variant<letting_go, answering, exiting, unreported> step{};
    /// When the instance last got work from handles, or an order made more than an offer of this.
    time_point fed_at{};
    /// The rows `work_left` and `ignored_exit` count from then. None: they do not count yet.
    std::optional<time_point> progress_at{};
    /// The least open work since then.
    std::optional<std::uint64_t> least_open{};
    /// What the last survey has found.
    work_kinds work = 0;
    std::uint64_t awaited_replies = 0;
    /// A child has used up the time of the row `stall`.
    bool has_stalled_child = false;
    /// How long the peers took to let go for the first time.
    duration round_trip{};
    std::uint64_t passage_seed = 0;
    std::optional<passage_plan> passages{};
    bool has_silent_peer = false;
    /// The first node whose handle has overflowed.
    std::string overflowed_node{};
  };

  template <class Step>
  [[nodiscard]] const Step* step_if() const {
    return attempt_ ? std::get_if<Step>(&attempt_->step) : nullptr;
  }
  [[nodiscard]] decision begin_letting_go(time_point now, const hand_over_limits& limits);
  [[nodiscard]] decision on_silent_peers(time_point now, const hand_over_limits& limits,
                                         const std::vector<awaited_peer>& peers);
  [[nodiscard]] decision on_work_checked(time_point now, const hand_over_limits& limits,
                                         work_left work, bool wants_passage);
  [[nodiscard]] time_point let_go_by(const hand_over_limits& limits) const;
  void restart_clock(time_point now);
  void note_open_work(time_point now, const instance_reading& reading);
  [[nodiscard]] std::optional<passage_for> try_passage(time_point now,
                                                       const hand_over_limits& limits);
  [[nodiscard]] decision begin_exiting(time_point now, const hand_over_limits& limits,
                                       work_left work, bool overtakes);
  [[nodiscard]] decision on_exit_checked(time_point now, const hand_over_limits& limits,
                                         bool has_taken_exit);
  [[nodiscard]] decision end_offer(std::string why);

  std::unique_ptr<attempt> attempt_;

  // These outlast an offer that is called off, as its survey may.
  /// Only a check of this round proves that no work is left. It grows when a passage closes, when
  /// the exit message is sent, and when an offer is called off.
  std::uint32_t round_ = 0;
  /// While a survey is under way: the round of the check that began it.
  std::optional<std::uint32_t> surveyed_round_;
  bool has_ignored_exit_ = false;
};

} // namespace paxtor::session
