// The steps in which a host ends a singleton without loss: see host.hpp.

#include <algorithm>
#include <string>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/singleton/host.hpp"

namespace paxtor::session {

namespace {

bool is_passivation(stop_reason reason) {
  return reason == stop_reason::idle || reason == stop_reason::retire;
}

} // namespace

void host::on_hand_over(time_point now, const registry::hand_over& order, const std::string& cost) {
  auto* hosted = find(order.name, order.grant);
  if (hosted == nullptr || hosted->stopped)
    return;
  if (order.offer.valid())
    return on_offer(now, *hosted, order.offer, cost);
  if (hosted->hand_over) {
    hosted->hand_over->awaits_order = false;
    if (const auto end = hosted->hand_over->unreported)
      return finish(now, *hosted, end->failed, end->reason);
  }
  if (hosted->step == hand_over_step::none || hosted->reason != order.reason
      || hosted->is_offered())
    begin_hand_over(now, *hosted, order.reason, {});
}

void host::on_leaving(time_point now, duration grace) {
  if (!leave_ || now + grace < leave_->kill_at) {
    leave_ = {now + grace * 2 / 3, now + grace * 3 / 4, now + grace * 4 / 5, now + grace};
    full_leave_.reset();
  }
}

void host::on_lease(time_point now, duration left) {
  lease_short_at_.reset();
  if (!leave_ || left <= duration::zero() || canary("LEAVE_IGNORES_LEASE"))
    return;
  if (const auto spare = left - limits_.lease / 3; spare > duration::zero()) {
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

void host::hand_over_all(time_point now) {
  leave_->hand_over_all_at.reset();
  // None is destroyed here, because each report awaits an order.
  for (auto& [number, hosted] : all_) {
    if (hosted.stopped || !hosted.instance.valid())
      continue;
    const bool has_begun = hosted.step != hand_over_step::none;
    if (!has_begun || hosted.is_offered())
      begin_hand_over(now, hosted, stop_reason::drain, {.awaits_order = true});
    if (has_begun && hosted.step != hand_over_step::exiting)
      set_timer(hosted, now); // It may be older than the leave.
  }
}

void host::begin_hand_over(time_point now, singleton& hosted, stop_reason reason,
                           hand_over_state state) {
  hosted.reason = reason;
  output_.emplace_back(host_output::handing_over{hosted.order.name, hosted.order.grant,
                                                 hosted.instance, reason, hosted.holders.size(),
                                                 state.offer.valid()});
  if (hosted.is_offered())
    insist(now, hosted);
  if (hosted.step != hand_over_step::none)
    return;
  state.began_at = now;
  state.round = hosted.first_round;
  hosted.hand_over = std::make_unique<hand_over_state>(std::move(state));
  ++leaving_;
  makes_room_ = makes_room_ && lacks_room();
  deny_waiting(hosted); // I58
  close_handles(now, hosted);
}

void host::close_handles(time_point now, singleton& hosted) {
  const bool ends_passage = hosted.step == hand_over_step::answering;
  hosted.step = hand_over_step::letting_go;
  if (ends_passage                    ? canary("PASSAGE_STAYS_OPEN")
      : is_passivation(hosted.reason) ? canary("PASSIVATES_WITHOUT_LET_GO")
                                      : canary("MOVES_WITHOUT_LET_GO"))
    while (!hosted.holders.empty())
      release(now, hosted, hosted.holders.begin()->first);
  for (const auto& [peer, asked_at] : hosted.holders) {
    peers_.at(peer).to_ask.push_back(hosted.number);
    ask_to_let_go(now, peer);
  }
  const auto patience = hosted.is_offered() ? offer_patience() : limits_.peer_timeout;
  set_timer(hosted, std::min(now + patience, leave_ ? leave_->let_go_by : time_point::max()));
  continue_hand_over(now, hosted);
}

void host::ask_to_let_go(time_point now, peer_id peer) {
  auto& state = peers_.at(peer);
  // A silent peer uses up only its own share, so it holds up nobody else.
  const auto share =
    std::max<std::size_t>(limits_.open_let_gos / std::max<std::size_t>(peers_asked_, 1), 1);
  for (; state.unanswered < share && !state.to_ask.empty(); state.to_ask.pop_front()) {
    if (!state.holds.contains(state.to_ask.front()))
      continue; // It has ended meanwhile.
    auto& hosted = all_.at(state.to_ask.front());
    if (hosted.step != hand_over_step::letting_go || hosted.holders.at(peer))
      continue; // It is left from an offer that was called off.
    hosted.holders.at(peer) = now;
    if (state.unanswered++ == 0)
      ++peers_asked_;
    output_.emplace_back(host_output::ask_to_let_go{peer, hosted.order.name, hosted.order.grant});
  }
}

void host::release(time_point now, singleton& hosted, peer_id peer) {
  auto& state = peers_.at(peer);
  if (hosted.holders.at(peer) && --state.unanswered == 0)
    --peers_asked_;
  hosted.holders.erase(peer);
  state.holds.erase(hosted.number);
  if (state.holds.empty())
    peers_.erase(peer);
  else
    ask_to_let_go(now, peer);
}

void host::on_let_go(time_point now, peer_id peer, const term& name, token grant) {
  if (!canary("LATE_ANSWER_COUNTS") && late_.on_answer(now, peer, name, grant))
    return on_late_answer(name, grant);
  const auto state = peers_.find(peer);
  if (state == peers_.end())
    return;
  if (grant == host_output::probe_token)
    return end_probe(now, state->second);
  state->second.answered_at = now;
  auto* hosted = find(name, grant);
  if (hosted == nullptr || hosted->step != hand_over_step::letting_go
      || !hosted->holders.contains(peer))
    return;
  release(now, *hosted, peer);
  continue_hand_over(now, *hosted);
}

void host::on_peer_gone(time_point now, peer_id peer) {
  late_.on_gone(peer);
  std::erase_if(early_, [peer](const auto& early) { return early.second.peer == peer; });
  for (auto next = passage_requests_.begin(); next != passage_requests_.end();) {
    next->second.erase(peer);
    next = next->second.empty() ? passage_requests_.erase(next) : std::next(next);
  }
  const auto gone = peers_.extract(peer);
  if (gone.empty())
    return;
  if (gone.mapped().unanswered > 0)
    --peers_asked_;
  for (const auto number : gone.mapped().holds) {
    auto& hosted = all_.at(number);
    hosted.holders.erase(peer);
    std::erase_if(hosted.waiting, [peer](const auto& request) { return request.peer == peer; });
    continue_hand_over(now, hosted);
  }
  end_probe(now, gone.mapped());
}

void host::time_out_holders(time_point now, singleton& hosted) {
  if (hosted.is_offered() && !canary("OFFER_GIVES_UP_PEER"))
    return call_off(now, hosted, silent_caller_text);
  const auto latest = leave_ ? leave_->let_go_by : time_point::max();
  auto next = std::min(now + limits_.peer_timeout, latest);
  if (is_passivation(hosted.reason) && now < latest && !canary("PASSIVATION_GIVES_UP_PEER"))
    return set_timer(hosted, next); // An order may still make a move of it.
  std::vector<peer_id> silent;
  for (const auto& [peer, asked_at] : hosted.holders) {
    // A peer that lets go of other singletons is busy, and not gone.
    const auto deadline =
      std::max(asked_at.value_or(now), peers_.at(peer).answered_at) + limits_.peer_timeout;
    if (std::min(deadline, latest) <= now)
      silent.push_back(peer);
    else
      next = std::min(next, deadline);
  }
  for (const auto peer : silent) {
    hosted.hand_over->has_silent_peer = true;
    output_.emplace_back(host_output::peer_timed_out{hosted.order.name, hosted.order.grant, peer});
    release(now, hosted, peer);
  }
  set_timer(hosted, next);
  continue_hand_over(now, hosted);
}

void host::continue_hand_over(time_point now, singleton& hosted) {
  if (hosted.step != hand_over_step::letting_go || !hosted.holders.empty() || hosted.stopped)
    return;
  set_timer(hosted, std::nullopt);
  if (hosted.state == phase::backing_off) {
    finish(now, hosted, false, "it was handed over while it waited for a restart");
  } else if (hosted.instance.valid()) {
    hosted.step = hand_over_step::answering;
    auto& state = *hosted.hand_over;
    state.changed_at = now;
    if (!state.released_at) {
      state.round_trip = now - state.began_at;
      state.released_at = now;
    } else {
      // Such a passage has brought new work, which gets as much time as the old.
      if (state.passages->current() == passage_for::all_singletons)
        state.released_at = now;
      state.passages->on_closed(now);
      ++state.round;
    }
    output_.emplace_back(host_output::check_requests{hosted.instance, state.round});
  }
  // Otherwise its next instance is being made, and `on_spawned` comes back here.
}

void host::on_requests_checked(time_point now, local_actor_id instance, work_left work,
                               std::uint32_t round) {
  auto* hosted = find(instance);
  if (hosted != nullptr && !hosted->stopped && awaits_offered_exit(instance))
    return on_exit_checked(now, *hosted,
                           work != work_left::backlog && round == hosted->hand_over->round);
  if (hosted == nullptr || hosted->step != hand_over_step::answering || hosted->stopped)
    return;
  auto& state = *hosted->hand_over;
  // A request may have passed behind an earlier check.
  if (round != state.round && !canary("OLD_CHECK_COUNTS"))
    work = work_left::backlog;
  const bool is_offered = hosted->is_offered();
  if (is_offered && !state.overflowed_node.empty() && work != work_left::none)
    return call_off(now, *hosted, "node " + state.overflowed_node + std::string{dropped_in_handle});
  if (is_offered && !state.is_past_backlog)
    state.released_at = now;
  state.is_past_backlog = state.is_past_backlog || work != work_left::backlog;
  if (is_passivation(hosted->reason) && !state.is_past_backlog)
    state.released_at = now;
  // The rest of the time is for the instance to save its state.
  auto wait_until = *state.released_at + limits_.move_timeout / 2;
  if (is_offered)
    wait_until = std::min(wait_until, *state.released_at + offer_patience());
  else if (leave_ && !canary("MOVE_IGNORES_GRACE"))
    wait_until = std::min(wait_until, leave_->exit_at);
  const bool waits =
    work != work_left::none && now < wait_until && !canary("MOVE_IGNORES_REQUESTS");
  if (is_offered && !waits && work != work_left::none && !canary("OFFER_GIVES_UP_WORK"))
    return call_off(now, *hosted, "it waits for a reply, a lock or a stream, or owes a reply");
  if (state.passages && state.passages->current()
      && (!waits || now >= state.passages->next_change()))
    return close_handles(now, *hosted);
  if (!waits)
    return ask_to_exit(now, *hosted, work == work_left::none);
  if (work == work_left::waiting && passage_requests_.contains(hosted->number)
      && hosted->state == phase::running && !canary("MOVE_HOLDS_BACK_ALL"))
    open_passages(now, *hosted);
  auto next = std::min(now + check_interval(now - state.changed_at), wait_until);
  if (state.passages && state.passages->next_change() > now)
    next = std::min(next, state.passages->next_change());
  set_timer(*hosted, next);
}

void host::on_stalled(time_point now, local_actor_id instance, time_point since, bool may_kill) {
  auto* hosted = find(instance);
  // Behind the backlog, each hand-over has its time limit.
  if (hosted == nullptr || hosted->step != hand_over_step::answering || hosted->stopped
      || hosted->hand_over->is_past_backlog
      || now - std::max(since, hosted->hand_over->changed_at) < limits_.move_timeout)
    return;
  if (hosted->is_offered())
    return call_off(now, *hosted, "it makes no progress");
  if (!is_passivation(hosted->reason) || !may_kill)
    return;
  hosted->step = hand_over_step::exiting;
  set_timer(*hosted, now);
}

void host::ask_to_exit(time_point now, singleton& hosted, bool is_finished) {
  PAXTOR_CHECK("I56", hosted.holders.empty());
  hosted.step = hand_over_step::exiting;
  hosted.hand_over->is_finished = is_finished;
  const auto kill_at =
    std::max(*hosted.hand_over->released_at + limits_.move_timeout, now + limits_.move_timeout / 2);
  const auto end = leave_ ? std::clamp(leave_->kill_at, now, kill_at) : kill_at;
  output_.emplace_back(host_output::ask_to_exit{hosted.order.name, hosted.instance, hosted.reason,
                                                !is_finished, end - now});
  if (hosted.is_offered()) {
    ++hosted.hand_over->round;
    hosted.hand_over->is_past_backlog = false;
    on_exit_checked(now, hosted, false);
  } else if (!canary("MOVE_HAS_NO_TIME_LIMIT")) {
    set_timer(hosted, kill_at);
  }
}

// -- offers (R22) ---------------------------------------------------------------------------------

void host::on_offer(time_point now, singleton& hosted, index offer, const std::string& cost) {
  const auto is_silent = [&](const auto& holder) {
    return late_.is_silent_since(now - offer_patience(), holder.first);
  };
  std::string why = cost;
  if (!hosted.is_serving() || leave_)
    why = "it is about to end or to restart";
  else if (hosted.has_ignored_exit)
    why = ignores_exit_text;
  else if (std::ranges::any_of(hosted.holders, is_silent))
    why = silent_caller_text;
  if (why.empty())
    begin_hand_over(now, hosted, stop_reason::move, {.offer = offer});
  else
    output_.emplace_back(host_output::declined{hosted.order.name, hosted.order.grant, offer, why});
}

bool host::is_offered(local_actor_id instance) const {
  const auto known = by_instance_.find(instance);
  return known != by_instance_.end() && all_.at(known->second).is_offered();
}

bool host::awaits_offered_exit(local_actor_id instance) const {
  return is_offered(instance) && all_.at(by_instance_.at(instance)).step == hand_over_step::exiting;
}

// An exit message that is still in the mailbox would end the instance after its handles have opened
// again. So the time to quit begins when the instance has got to that message.
void host::on_exit_checked(time_point now, singleton& hosted, bool has_taken_exit) {
  auto& state = *hosted.hand_over;
  if (!state.is_past_backlog)
    state.changed_at = now;
  state.is_past_backlog = state.is_past_backlog || has_taken_exit;
  const auto end = state.changed_at + limits_.move_timeout;
  if (!state.is_past_backlog || now < end)
    return set_timer(hosted, state.is_past_backlog ? end : now + offer_patience());
  hosted.has_ignored_exit = true;
  call_off(now, hosted, ignores_exit_text);
}

void host::on_cost(time_point now, local_actor_id instance, const std::string& cost) {
  if (auto* hosted = find(instance); hosted != nullptr && hosted->is_offered())
    call_off(now, *hosted, cost);
}

void host::call_off(time_point now, singleton& hosted, std::string_view why) {
  const auto& order = hosted.order;
  const auto state = std::move(hosted.hand_over);
  hosted.step = hand_over_step::none;
  hosted.reason = stop_reason::none;
  // A check of this hand-over may still be on its way through the mailbox.
  hosted.first_round = state->round + 1;
  --leaving_;
  take_passage_requests(hosted);
  // A peer that has not answered may still send, so it stays a holder.
  for (auto& [peer, asked_at] : hosted.holders) {
    if (!asked_at)
      continue;
    late_.on_asked(*std::exchange(asked_at, std::nullopt), peer, order.name, order.grant);
    if (--peers_.at(peer).unanswered == 0)
      --peers_asked_;
    ask_to_let_go(now, peer);
  }
  output_.emplace_back(host_output::declined{order.name, order.grant, state->offer,
                                             std::string{why}, hosted.instance});
  set_timer(hosted, std::nullopt);
  hosted.active_at = now;
  if (hosted.instance.valid())
    plan_passivation(now, hosted);
}

void host::insist(time_point now, singleton& hosted) {
  auto& state = *hosted.hand_over;
  state.offer = {};
  // The order gets its whole time limit, however long the offer has waited for a backlog.
  if (state.released_at)
    state.released_at = now;
  if (hosted.step == hand_over_step::exiting)
    set_timer(hosted, now + limits_.move_timeout);
}

// Such a peer waits for news of the next instance. The news that this one stays may have reached it
// before the request or the denial did, so it must hear that again.
void host::on_late_answer(const term& name, token grant) {
  const auto* hosted = find(name, grant);
  if (hosted != nullptr && hosted->step == hand_over_step::none && !canary("LATE_PEER_IS_NOT_TOLD"))
    output_.emplace_back(host_output::declined{name, grant, {}, {}});
}

// -- passages (R20) -------------------------------------------------------------------------------

void host::on_passage_request(time_point now, peer_id peer, const term& name, token grant) {
  auto* hosted = find(name, grant);
  if (hosted == nullptr || hosted->stopped || hosted->step == hand_over_step::exiting)
    return;
  passage_requests_[hosted->number].insert(peer);
  if (hosted->step == hand_over_step::answering)
    set_timer(*hosted, now);
}

bool host::is_called_back(local_actor_id instance) const {
  const auto known = by_instance_.find(instance);
  return known != by_instance_.end() && passage_requests_.contains(known->second);
}

std::set<peer_id> host::take_passage_requests(const singleton& hosted) {
  auto requests = passage_requests_.extract(hosted.number);
  return requests ? std::move(requests.mapped()) : std::set<peer_id>{};
}

void host::open_passages(time_point now, singleton& hosted) {
  auto& state = *hosted.hand_over;
  const auto timeout =
    std::min(limits_.move_timeout, leave_ ? leave_->kill_at - now : duration::max());
  if (!state.passages)
    state.passages.emplace(now, state.round_trip, timeout,
                           generator{hosted.order.grant.value ^ (hosted.instance.value << 32U)});
  const auto senders = state.passages->open(now);
  if (!senders)
    return;
  state.changed_at = now;
  for (const auto peer : take_passage_requests(hosted)) {
    hosted.holders.try_emplace(peer);
    peers_[peer].holds.insert(hosted.number);
    output_.emplace_back(host_output::open_passage{peer, hosted.order.name, hosted.order.grant,
                                                   hosted.instance, *senders});
  }
}

// -- losses ---------------------------------------------------------------------------------------

bool host::on_handle_overflow(const term& name, token grant, const std::string& node) {
  auto* hosted = find(name, grant);
  if (hosted == nullptr || !hosted->hand_over || !hosted->instance.valid())
    return false;
  if (hosted->hand_over->overflowed_node.empty())
    hosted->hand_over->overflowed_node = node;
  return true;
}

std::string host::describe_loss(const singleton& hosted, const lost_work& lost) {
  if (!hosted.hand_over)
    return {};
  const auto& state = *hosted.hand_over;
  std::vector<std::string> losses;
  if (state.is_overdue)
    losses.emplace_back("it was killed at move_timeout");
  else if (lost.own_work && !state.is_finished)
    losses.emplace_back("it had to end with work left");
  if (state.has_silent_peer)
    losses.emplace_back("a silent node may still have sent to it");
  // Callers' nodes know a passivation by its reason, and this is not the instance's fault.
  if (!state.overflowed_node.empty() && !is_passivation(hosted.reason))
    losses.push_back("node " + state.overflowed_node + std::string{dropped_in_handle});
  if (lost.messages > 0)
    losses.push_back(std::to_string(lost.messages)
                     + (lost.messages == 1 ? " message was lost" : " messages were lost"));
  return join_text(losses, ", and ");
}

} // namespace paxtor::session
