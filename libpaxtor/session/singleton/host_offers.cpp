// R22: a host accepts the leader's offer of a move only if that costs nothing. See host.hpp.

#include <algorithm>
#include <string>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/singleton/host.hpp"

namespace paxtor::session {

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

} // namespace paxtor::session
