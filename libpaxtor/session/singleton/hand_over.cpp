#include "libpaxtor/session/singleton/hand_over.hpp"

#include <chrono>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::session {

namespace {

constexpr const char* silent_caller_text = "the node of a caller does not answer";
constexpr const char* ignores_exit_text = "it did not quit at its exit message";

std::string describe_overflow(const std::string& node) {
  return "node " + node + std::string{dropped_in_handle};
}

} // namespace

duration check_interval(duration span) {
  return std::max<duration>(span / 4, std::chrono::milliseconds{1});
}

// -- the node's leave -----------------------------------------------------------------------------

void hand_over_limits::on_leaving(time_point now, duration grace) {
  if (!leave_ || now + grace < leave_->kill_at) {
    leave_ = {now + grace * 2 / 3, now + grace * 3 / 4, now + grace * 4 / 5, now + grace};
    full_leave_.reset();
  }
}

void hand_over_limits::on_lease(time_point now, duration left) {
  lease_short_at_.reset();
  if (!leave_ || left <= duration::zero() || canary("LEAVE_IGNORES_LEASE"))
    return;
  if (const auto spare = left - lease_ / 3; spare > duration::zero()) {
    if (full_leave_)
      leave_ = std::exchange(full_leave_, std::nullopt);
    if (now + left < leave_->kill_at)
      lease_short_at_ = now + spare;
  } else if (!full_leave_ && now + left < leave_->kill_at) {
    full_leave_ = leave_;
    leave_ = {now, std::min(leave_->exit_at, now + left * 7 / 10),
              std::min(leave_->let_go_by, now + left * 8 / 10), now + left};
  }
}

bool hand_over_limits::take_hand_over_all(time_point now) {
  if (!leave_ || !leave_->hand_over_all_at || now < *leave_->hand_over_all_at)
    return false;
  leave_->hand_over_all_at.reset();
  return true;
}

time_point hand_over_limits::next_wake() const {
  return std::min(leave().hand_over_all_at.value_or(time_point::max()),
                  lease_short_at_.value_or(time_point::max()));
}

// -- the beginning --------------------------------------------------------------------------------

auto hand_over::begin(time_point now, const hand_over_limits& limits, const origin& from)
  -> decision {
  if (!attempt_) {
    attempt_ = std::make_unique<attempt>(attempt{.from = from, .began_at = now});
    return begin_letting_go(now, limits);
  }
  attempt_->from.reason = from.reason;
  if (!is_offered())
    return no_change{};
  attempt_->from.offer = {};
  // The order gets its whole time limit, however long the offer has waited for a backlog.
  attempt_->counts_from = now;
  if (!is_past_work())
    return no_change{};
  return keep_waiting{now + limits.rule(kind(), hand_over_obstacle::ignored_exit).after};
}

std::string hand_over::reason_to_decline(const hand_over_limits& limits, bool is_serving,
                                         bool has_silent_peer, const std::string& cost) const {
  if (!is_serving || limits.is_leaving())
    return "it is about to end or to restart";
  if (has_ignored_exit_)
    return ignores_exit_text;
  return has_silent_peer ? silent_caller_text : cost;
}

void hand_over::on_spawned() {
  surveyed_round_.reset();
  work_ = 0;
  has_ignored_exit_ = false;
}

auto hand_over::on_timer(time_point now, const hand_over_limits& limits,
                         const std::vector<awaited_peer>& peers) -> decision {
  const auto at_exit = limits.rule(kind(), hand_over_obstacle::ignored_exit);
  return std::visit(
    paxos::overloaded{
      [&](const letting_go&) -> decision { return on_silent_peers(now, limits, peers); },
      [&](const answering&) -> decision { return check_work{round_}; },
      [&](exiting& step) -> decision {
        if (at_exit.then != hand_over_rule::reaction::kill && !canary("OFFER_KILLS"))
          return check_work{round_};
        step.is_overdue = true;
        return kill_instance{};
      },
      [](const unreported&) -> decision { return no_change{}; },
    },
    attempt_->step);
}

// -- step 1: letting go ---------------------------------------------------------------------------

auto hand_over::begin_letting_go(time_point now, const hand_over_limits& limits) -> decision {
  const bool ends_passage = is_answering();
  attempt_->step = letting_go{};
  const auto rule = limits.rule(kind(), hand_over_obstacle::silent_peer);
  return close_handles{std::min(now + rule.after, limits.leave().let_go_by), ends_passage};
}

auto hand_over::on_silent_peers(time_point now, const hand_over_limits& limits,
                                const std::vector<awaited_peer>& peers) -> decision {
  using reaction = hand_over_rule::reaction;
  const auto rule = limits.rule(kind(), hand_over_obstacle::silent_peer);
  if (rule.then == reaction::call_off && !canary("OFFER_GIVES_UP_PEER"))
    return end_offer(silent_caller_text);
  const auto latest = limits.leave().let_go_by;
  auto next = std::min(now + rule.after, latest);
  if (rule.then == reaction::wait && now < latest && !canary("PASSIVATION_GIVES_UP_PEER"))
    return keep_waiting{next}; // An order may still make a move of it.
  std::vector<peer_id> silent;
  for (const auto& [peer, silent_since] : peers) {
    const auto deadline = silent_since + rule.after;
    if (std::min(deadline, latest) <= now)
      silent.push_back(peer);
    else
      next = std::min(next, deadline);
  }
  attempt_->has_silent_peer = attempt_->has_silent_peer || !silent.empty();
  return give_up_peers{next, std::move(silent)};
}

auto hand_over::on_released(time_point now, std::uint64_t seed) -> decision {
  auto& state = *attempt_;
  state.step = answering{now};
  if (!state.passages) {
    state.counts_from = now;
    state.round_trip = now - state.began_at;
    state.passage_seed = seed;
  } else {
    // Such a passage has brought new work, which gets as much time as the old.
    if (state.passages->current() == passage_for::all_singletons)
      state.counts_from = now;
    state.passages->on_closed(now);
    ++round_;
  }
  return check_work{round_};
}

// -- step 2: answering ----------------------------------------------------------------------------

auto hand_over::on_checked(time_point now, const hand_over_limits& limits, work_left work,
                           std::uint32_t round, bool wants_passage) -> decision {
  if (is_offered() && is_past_work())
    return on_exit_checked(now, limits, work != work_left::backlog && round == round_);
  if (!is_answering())
    return no_change{};
  // A request may have passed behind an earlier check.
  if (round != round_ && !canary("OLD_CHECK_COUNTS"))
    work = work_left::backlog;
  if (is_offered() && !attempt_->overflowed_node.empty() && work != work_left::none)
    return end_offer(describe_overflow(attempt_->overflowed_node));
  return on_work_checked(now, limits, work, wants_passage);
}

auto hand_over::on_work_checked(time_point now, const hand_over_limits& limits, work_left work,
                                bool wants_passage) -> decision {
  const auto end = end_of_answering(now, limits, work);
  const bool has_work = work != work_left::none;
  const bool waits = has_work && now < end && !canary("MOVE_IGNORES_REQUESTS");
  const auto rule = limits.rule(kind(), hand_over_obstacle::work_left);
  if (has_work && !waits && rule.then == hand_over_rule::reaction::call_off
      && !canary("OFFER_GIVES_UP_WORK"))
    return end_offer("it waits for a reply, a lock or a stream, or owes a reply");
  const auto& passages = attempt_->passages;
  if (passages && passages->current() && (!waits || now >= passages->next_change()))
    return begin_letting_go(now, limits);
  if (!waits)
    return begin_exiting(now, limits, !has_work);
  const auto senders = work == work_left::waiting && wants_passage && !canary("MOVE_HOLDS_BACK_ALL")
                         ? try_passage(now, limits)
                         : std::nullopt;
  auto& step = std::get<answering>(attempt_->step);
  if (senders)
    step.changed_at = now;
  auto next = std::min(now + check_interval(now - step.changed_at), end);
  if (passages && passages->next_change() > now)
    next = std::min(next, passages->next_change());
  if (senders)
    return open_passage{next, *senders};
  return keep_waiting{next};
}

time_point hand_over::end_of_answering(time_point now, const hand_over_limits& limits,
                                       work_left work) {
  auto& state = *attempt_;
  const auto at_backlog = limits.rule(kind(), hand_over_obstacle::backlog);
  const bool was_past_backlog = state.is_past_backlog;
  state.is_past_backlog = was_past_backlog || work != work_left::backlog;
  // The backlog has ended between two checks. An offer counts from the later one, because its time
  // for other work may be shorter than their interval.
  if (at_backlog.then == hand_over_rule::reaction::wait
      && !(is_offered() ? was_past_backlog : state.is_past_backlog))
    state.counts_from = now;
  const auto rule =
    state.is_past_backlog ? limits.rule(kind(), hand_over_obstacle::work_left) : at_backlog;
  const auto end = state.counts_from + rule.after;
  return is_offered() || canary("MOVE_IGNORES_GRACE") ? end : std::min(end, limits.leave().exit_at);
}

std::optional<passage_for> hand_over::try_passage(time_point now, const hand_over_limits& limits) {
  auto& state = *attempt_;
  if (!state.passages) {
    const auto timeout = std::min(now + limits.move_timeout(), limits.leave().kill_at) - now;
    state.passages.emplace(now, state.round_trip, timeout, generator{state.passage_seed});
  }
  return state.passages->open(now);
}

auto hand_over::on_stalled(time_point now, const hand_over_limits& limits, time_point since,
                           bool may_kill) -> decision {
  const auto* step = step_if<answering>();
  // Behind the backlog, each hand-over has its time limit.
  if (step == nullptr || attempt_->is_past_backlog)
    return no_change{};
  const auto rule = limits.rule(kind(), hand_over_obstacle::stall);
  if (now - std::max(since, step->changed_at) < rule.after)
    return no_change{};
  if (rule.then == hand_over_rule::reaction::call_off)
    return end_offer("it makes no progress");
  if (rule.then != hand_over_rule::reaction::kill || !may_kill)
    return no_change{};
  // It would not see an exit message, so the timer kills it at once.
  attempt_->step = exiting{};
  return keep_waiting{now};
}

void hand_over::on_handle_overflow(const std::string& node) {
  if (attempt_->overflowed_node.empty())
    attempt_->overflowed_node = node;
}

// -- how a check finds work -----------------------------------------------------------------------

auto hand_over::on_read(time_point now, const hand_over_limits& limits, std::uint32_t round,
                        const instance_reading& reading) -> finding {
  finding result{.round = round};
  const bool awaits_exit = is_offered() && is_past_work();
  // A durable instance cannot ignore its exit message, however long its last save takes.
  if (!attempt_ || (awaits_exit && reading.is_durable))
    return result;
  if (is_offered() && !awaits_exit)
    result.cost = cost_of_move(reading);
  if (!result.cost.empty())
    return result;
  if (!attempt_->own_messages_until)
    attempt_->own_messages_until = now + limits.move_timeout() / 10;
  if (!surveyed_round_) {
    surveyed_round_ = round;
    result.survey = survey_pass(now, 1, reading);
  } else if (reading.is_blocked && (awaits_exit || has_awaiting_child(reading))) {
    result.work = work_left::waiting;
  }
  return result;
}

survey_order hand_over::survey_pass(time_point now, int pass,
                                    const instance_reading& reading) const {
  // An instance may send itself messages for ever. The next one goes on with an alarm that is due.
  const auto& alarm = reading.alarm;
  const bool is_patient = attempt_ && now < attempt_->own_messages_until.value_or(time_point::min())
                          && (alarm.due_ms == 0 || alarm.due_ms > alarm.now_ms);
  return {.is_for_hand_over = true,
          .pass = pass,
          .asks_children = !reading.quits_when_ready,
          .counts_new_messages = is_patient,
          .returns_waiters = reading.is_durable && pass == 1};
}

auto hand_over::on_surveyed(work_kinds found, const instance_reading& reading) -> finding {
  work_ = work_that_counts(found, reading);
  if (is_offered() && !is_past_work() && reading.runs_jobs)
    work_ |= work_kind::own_requests;
  finding result{.work = work_left::waiting,
                 .round = std::exchange(surveyed_round_, std::nullopt).value_or(0)};
  if (work_ == 0)
    result.work = work_left::none;
  else if (work_ == work_kind::messages)
    result.work = work_left::backlog;
  return result;
}

// -- step 3: exiting ------------------------------------------------------------------------------

auto hand_over::begin_exiting(time_point now, const hand_over_limits& limits, bool is_finished)
  -> decision {
  attempt_->step = exiting{.is_finished = is_finished};
  const auto rule = limits.rule(kind(), hand_over_obstacle::ignored_exit);
  const auto kill_at = std::max(attempt_->counts_from + rule.after, now + rule.after / 2);
  const auto time_left = std::clamp(limits.leave().kill_at, now, kill_at) - now;
  send_exit result{kill_at, !is_finished, time_left};
  if (rule.then == hand_over_rule::reaction::call_off) {
    ++round_;
    result.wake_at = now + limits.exit_check_interval();
  } else if (canary("MOVE_HAS_NO_TIME_LIMIT")) {
    result.wake_at.reset();
  }
  return result;
}

// An exit message that is still in the mailbox would end the instance after its handles have opened
// again. So the time to quit begins when the instance has got to that message.
auto hand_over::on_exit_checked(time_point now, const hand_over_limits& limits, bool has_taken_exit)
  -> decision {
  auto& taken_at = std::get<exiting>(attempt_->step).exit_taken_at;
  if (!taken_at && has_taken_exit)
    taken_at = now;
  if (!taken_at)
    return keep_waiting{now + limits.exit_check_interval()};
  const auto end = *taken_at + limits.rule(kind(), hand_over_obstacle::ignored_exit).after;
  if (now < end)
    return keep_waiting{end};
  has_ignored_exit_ = true;
  return end_offer(ignores_exit_text);
}

// -- the end --------------------------------------------------------------------------------------

auto hand_over::on_cost(const std::string& cost) -> decision {
  if (!is_offered())
    return no_change{};
  return end_offer(cost);
}

auto hand_over::end_offer(std::string why) -> decision {
  const auto offer = attempt_->from.offer;
  attempt_.reset();
  ++round_; // A check of this hand-over may still be on its way through the mailbox.
  work_ = 0;
  return call_off{offer, std::move(why)};
}

bool hand_over::may_report(bool failed, const std::string& reason) {
  if (!attempt_ || !attempt_->from.awaits_order)
    return true;
  attempt_->step = unreported{failed, reason};
  return false;
}

auto hand_over::on_order() -> std::optional<unreported> {
  if (attempt_)
    attempt_->from.awaits_order = false;
  const auto* end = step_if<unreported>();
  return end != nullptr ? std::optional{*end} : std::nullopt;
}

auto hand_over::on_stop(stop_reason cause) -> std::optional<unreported> {
  if (attempt_)
    attempt_->from = {.reason = cause};
  return on_order();
}

// -- queries --------------------------------------------------------------------------------------

stop_reason hand_over::reason() const {
  return attempt_ ? attempt_->from.reason : stop_reason::none;
}

hand_over_kind hand_over::kind() const {
  if (is_offered())
    return hand_over_kind::offer;
  if (reason() == stop_reason::idle || reason() == stop_reason::retire)
    return hand_over_kind::passivation;
  return reason() == stop_reason::drain ? hand_over_kind::drain : hand_over_kind::move;
}

std::string hand_over::describe_work(const instance_reading& reading, bool is_called_back) const {
  return describe_work_kinds(work_, reading, is_called_back);
}

std::string hand_over::describe_step(const instance_reading& reading, bool is_called_back) const {
  if (!attempt_)
    return {};
  const std::string waits = "its hand-over waits for ";
  if (is_past_work())
    return waits + "the instance to quit: its exit message is sent";
  if (is_letting_go() && work_ == 0)
    return waits + "the nodes of its callers to hold back their messages";
  return waits + describe_work(reading, is_called_back);
}

std::string hand_over::describe_loss(const lost_work& lost) const {
  if (!attempt_)
    return {};
  const auto* step = step_if<exiting>();
  std::vector<std::string> losses;
  if (step != nullptr && step->is_overdue)
    losses.emplace_back("it was killed at move_timeout");
  else if (lost.own_work && (step == nullptr || !step->is_finished))
    losses.emplace_back("it had to end with work left");
  if (attempt_->has_silent_peer)
    losses.emplace_back("a silent node may still have sent to it");
  // Callers' nodes know a passivation by its reason, and this is not the instance's fault.
  if (!attempt_->overflowed_node.empty() && kind() != hand_over_kind::passivation)
    losses.push_back(describe_overflow(attempt_->overflowed_node));
  if (lost.messages > 0)
    losses.push_back(std::to_string(lost.messages)
                     + (lost.messages == 1 ? " message was lost" : " messages were lost"));
  return join_text(losses, ", and ");
}

} // namespace paxtor::session
