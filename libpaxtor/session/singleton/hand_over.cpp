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
    leave_ = {now + grace * 2 / 3, now + grace - grace / 16, now + grace * 3 / 4,
              now + grace * 4 / 5, now + grace};
    full_leave_.reset();
  }
}

void hand_over_limits::hand_over_all_now(time_point now, bool keeps_durable) {
  keeps_durable_ = keeps_durable;
  for (auto* times : {&leave_, &full_leave_})
    if (*times && (*times)->hand_over_plain_at)
      (*times)->hand_over_plain_at = now;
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
    leave_ = {now, std::min(leave_->hand_over_durable_at.value_or(now), now + left * 8 / 10),
              std::min(leave_->exit_at, now + left / 2),
              std::min(leave_->let_go_by, now + left * 6 / 10), now + left};
  }
}

bool hand_over_limits::take_hand_over_all(time_point now, bool has_plain_instances) {
  if (!leave_ || now < leave_->hand_over_plain_at.value_or(now))
    return false;
  const bool takes_plain = std::exchange(leave_->hand_over_plain_at, std::nullopt).has_value();
  auto& durable_at = leave_->hand_over_durable_at;
  const bool is_needed = (has_plain_instances || keeps_durable_) && !canary("DURABLE_ENDS_FIRST");
  if (!durable_at || (is_needed && now < *durable_at))
    return takes_plain;
  durable_at.reset();
  return true;
}

time_point hand_over_limits::next_wake() const {
  return std::min({leave().hand_over_plain_at.value_or(time_point::max()),
                   leave().hand_over_durable_at.value_or(time_point::max()),
                   lease_short_at_.value_or(time_point::max())});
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
  restart_clock(now); // The order gets its whole time, however long the offer has waited.
  return no_change{};
}

void hand_over::restart_clock(time_point now) {
  attempt_->fed_at = now;
  attempt_->progress_at.reset();
  attempt_->least_open.reset();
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
  has_ignored_exit_ = false;
}

auto hand_over::on_timer(time_point now, const hand_over_limits& limits,
                         const std::vector<awaited_peer>& peers) -> decision {
  return std::visit(
    paxos::overloaded{
      [&](const letting_go&) -> decision { return on_silent_peers(now, limits, peers); },
      [&](const answering&) -> decision { return check_work{round_}; },
      [&](const exiting& step) -> decision {
        return step.is_overdue ? decision{no_change{}} : check_work{round_};
      },
      [](const unreported&) -> decision { return no_change{}; },
    },
    attempt_->step);
}

// -- step 1: letting go ---------------------------------------------------------------------------

time_point hand_over::let_go_by(const hand_over_limits& limits) const {
  return std::max(limits.leave().let_go_by, limits.halfway_from(attempt_->began_at));
}

auto hand_over::begin_letting_go(time_point now, const hand_over_limits& limits) -> decision {
  const bool ends_passage = is_answering();
  attempt_->step = letting_go{};
  const auto rule = limits.rule(kind(), hand_over_obstacle::silent_peer);
  return close_handles{std::min(now + rule.after, let_go_by(limits)), ends_passage};
}

auto hand_over::on_silent_peers(time_point now, const hand_over_limits& limits,
                                const std::vector<awaited_peer>& peers) -> decision {
  using reaction = hand_over_rule::reaction;
  const auto rule = limits.rule(kind(), hand_over_obstacle::silent_peer);
  if (rule.then == reaction::call_off && !canary("OFFER_GIVES_UP_PEER"))
    return end_offer(silent_caller_text);
  const auto latest = let_go_by(limits);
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
    restart_clock(now);
    state.round_trip = now - state.began_at;
    state.passage_seed = seed;
  } else {
    // Such a passage has brought new work, which gets as much time as the old.
    if (state.passages->current() == passage_for::all_singletons)
      restart_clock(now);
    state.passages->on_closed(now);
    ++round_;
  }
  return check_work{round_};
}

// -- step 2: answering ----------------------------------------------------------------------------

auto hand_over::on_checked(time_point now, const hand_over_limits& limits, work_left work,
                           std::uint32_t round, bool wants_passage) -> decision {
  if (const auto* step = step_if<exiting>(); step != nullptr && !step->is_overdue)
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
  auto& state = *attempt_;
  const auto rule = limits.rule(kind(), hand_over_obstacle::work_left);
  if (!state.progress_at && (work == work_left::waiting || canary("MOVE_CUTS_BACKLOG")))
    state.progress_at = now;
  const auto due = state.progress_at ? *state.progress_at + rule.after : time_point::max();
  auto& step = std::get<answering>(state.step);
  const bool is_unhurried = is_offered() || canary("MOVE_IGNORES_GRACE");
  const auto exit_at = is_unhurried ? time_point::max() : limits.leave().exit_at;
  const auto overtake_at =
    is_unhurried ? time_point::max() : limits.halfway_from(std::max(exit_at, step.changed_at));
  // Its messages to itself may be a list that is nearly done, just like a backlog.
  const bool feeds_itself = state.work == work_kind::messages;
  const auto latest = work == work_left::backlog || feeds_itself ? overtake_at : exit_at;
  // Only the result of a survey shows that work is left. Until then, the row `stall` counts.
  const bool is_certain =
    (work == work_left::waiting && !is_surveyed()) || canary("MOVE_CUTS_BACKLOG");
  const bool is_over = (is_certain && now >= due) || now >= latest || state.has_stalled_child;
  const bool has_work = work != work_left::none;
  const bool waits = has_work && !is_over && !canary("MOVE_IGNORES_REQUESTS");
  if (has_work && !waits && rule.then == hand_over_rule::reaction::call_off
      && !canary("OFFER_GIVES_UP_WORK"))
    return end_offer(feeds_itself ? "it keeps sending messages to itself"
                                  : "it waits for a reply, a lock or a stream, or owes a reply");
  const auto& passages = state.passages;
  if (passages && passages->current() && (!waits || now >= passages->next_change()))
    return begin_letting_go(now, limits);
  if (!waits)
    return begin_exiting(now, limits, work, work == work_left::backlog && now >= overtake_at);
  // Each passage makes a running survey worthless, so passages must end too.
  const bool may_pass = work == work_left::waiting && wants_passage && now < due;
  const auto senders =
    may_pass && !canary("MOVE_HOLDS_BACK_ALL") ? try_passage(now, limits) : std::nullopt;
  if (senders)
    step.changed_at = now;
  auto next = std::min(
    {now + std::min(check_interval(now - step.changed_at), check_interval(limits.move_timeout())),
     due > now ? due : time_point::max(), exit_at > now ? exit_at : overtake_at});
  // An old survey must not make a loss of a list that has ended since.
  if (feeds_itself && limits.is_leaving() && !is_unhurried)
    next = std::min(next, now + check_interval(overtake_at - now));
  if (passages && passages->next_change() > now)
    next = std::min(next, passages->next_change());
  if (senders)
    return open_passage{next, *senders};
  return keep_waiting{next};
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
                           stall_cause cause) -> decision {
  if (!attempt_ || is_letting_go())
    return no_change{};
  const auto rule = limits.rule(kind(), hand_over_obstacle::stall);
  since = std::max(since, attempt_->fed_at);
  if (now - since < rule.after)
    return no_change{};
  if (is_past_work()) {
    // No survey can show that it has got to its exit message.
    if (!attempt_->progress_at && cause != stall_cause::handler)
      attempt_->progress_at = since;
    return no_change{};
  }
  if (rule.then == hand_over_rule::reaction::call_off)
    return end_offer("it makes no progress");
  switch (cause) {
    case stall_cause::handler:
      return no_change{};
    case stall_cause::child:
      attempt_->has_stalled_child = true;
      return check_work{round_};
    case stall_cause::await:
      break;
  }
  attempt_->step = exiting{.is_overdue = true};
  return kill_instance{};
}

void hand_over::on_handle_overflow(const std::string& node) {
  if (attempt_->overflowed_node.empty())
    attempt_->overflowed_node = node;
}

// -- how a check finds work -----------------------------------------------------------------------

auto hand_over::on_read(time_point now, std::uint32_t round, const instance_reading& reading)
  -> finding {
  finding result{.round = round};
  // A durable instance cannot ignore its exit message, however long its last save takes.
  if (!attempt_ || (is_offered() && is_past_work() && reading.is_durable))
    return result;
  if (is_offered() && !is_past_work())
    result.cost = cost_of_move(reading);
  if (!result.cost.empty())
    return result;
  if (!surveyed_round_) {
    surveyed_round_ = round;
    result.survey = survey_pass(1, reading);
  } else if (reading.is_blocked
             && (has_awaiting_child(reading) || (is_past_work() && !reading.has_children))) {
    result.work = work_left::waiting;
  }
  if (is_past_work() && attempt_->progress_at)
    note_open_work(now, reading);
  return result;
}

survey_order hand_over::survey_pass(int pass, const instance_reading& reading) const {
  // Behind the exit message, a survey only waits for backlogs, such as a child's last writes.
  const bool seeks_work = attempt_ && !is_past_work();
  // An instance may send itself messages for ever. The next one goes on with an alarm that is due.
  const auto& alarm = reading.alarm;
  const bool is_patient = seeks_work && (alarm.due_ms == 0 || alarm.due_ms > alarm.now_ms);
  return {.is_for_hand_over = true,
          .pass = pass,
          .asks_children = !seeks_work || !reading.quits_when_ready,
          .counts_new_messages = is_patient,
          .returns_waiters = seeks_work && reading.is_durable && pass == 1};
}

auto hand_over::on_surveyed(time_point now, const survey_result& result,
                            const instance_reading& reading) -> finding {
  auto work = work_that_counts(result.found, reading);
  if (is_offered() && !is_past_work() && reading.runs_jobs)
    work |= work_kind::own_requests;
  finding found{.work = work == 0 ? work_left::none : work_left::waiting,
                .round = std::exchange(surveyed_round_, std::nullopt).value_or(0)};
  // It may have begun before a passage, or in an offer that was called off.
  if (!attempt_ || found.round != round_)
    return found;
  attempt_->work = work;
  attempt_->awaited_replies = result.awaited_replies;
  if (found.work == work_left::waiting || is_past_work())
    note_open_work(now, reading);
  return found;
}

void hand_over::note_open_work(time_point now, const instance_reading& reading) {
  auto& state = *attempt_;
  const auto open = reading.open_work + state.awaited_replies;
  if (state.least_open && (open >= *state.least_open || canary("MOVE_IGNORES_PROGRESS")))
    return;
  // In step 3, the time begins with `on_exit_checked`, and the first measure is no progress.
  if (state.least_open || !is_past_work())
    state.progress_at = now;
  state.least_open = open;
}

// -- step 3: exiting ------------------------------------------------------------------------------

auto hand_over::begin_exiting(time_point now, const hand_over_limits& limits, work_left work,
                              bool overtakes) -> decision {
  const bool is_finished = work == work_left::none;
  attempt_->step =
    exiting{.is_finished = is_finished,
            .cuts_own_messages = !is_finished && (attempt_->work & work_kind::messages) != 0};
  ++round_;
  restart_clock(now);
  const auto rule = limits.rule(kind(), hand_over_obstacle::ignored_exit);
  const auto time_left = std::clamp(limits.leave().kill_at, now, now + rule.after) - now;
  send_exit result{now + limits.exit_check_interval(), !is_finished, time_left,
                   overtakes && !canary("EXIT_WAITS_BEHIND_BACKLOG")};
  if (canary("MOVE_HAS_NO_TIME_LIMIT") && !is_offered())
    result.wake_at.reset();
  return result;
}

// The time to quit begins when the instance has got to its exit message, and its children through
// their backlogs. In an offer, a message that is still in the mailbox would also end the instance
// after its handles have opened again.
auto hand_over::on_exit_checked(time_point now, const hand_over_limits& limits, bool has_taken_exit)
  -> decision {
  auto& progress_at = attempt_->progress_at;
  if (!progress_at && has_taken_exit)
    progress_at = now;
  const auto rule = limits.rule(kind(), hand_over_obstacle::ignored_exit);
  const auto due = progress_at ? *progress_at + rule.after : time_point::max();
  if (now < due)
    return keep_waiting{std::min(now + limits.exit_check_interval(), due)};
  if (rule.then == hand_over_rule::reaction::kill || canary("OFFER_KILLS")) {
    std::get<exiting>(attempt_->step).is_overdue = true;
    return kill_instance{};
  }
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
  return hand_over_kind::order;
}

std::string hand_over::describe_work(const instance_reading& reading, bool is_called_back) const {
  return describe_work_kinds(attempt_ ? attempt_->work : 0, reading, is_called_back);
}

std::string hand_over::describe_step(const instance_reading& reading, bool is_called_back) const {
  if (!attempt_)
    return {};
  const std::string waits = "its hand-over waits for ";
  if (is_past_work())
    return waits + "the instance to quit: its exit message is sent";
  if (is_letting_go() && attempt_->work == 0)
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
  else if (step == nullptr ? lost.own_work
                           : step->cuts_own_messages || (lost.own_work && !step->is_finished))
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
