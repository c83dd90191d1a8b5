// The steps in which a host ends a singleton without loss: see host.hpp.

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/singleton/host.hpp"

namespace paxtor::session {

void host::on_hand_over(time_point now, const registry::hand_over& order) {
  auto* hosted = find(order.name, order.grant);
  if (hosted != nullptr && !hosted->stopped
      && (hosted->step == hand_over_step::none || hosted->reason != order.reason))
    begin_hand_over(now, *hosted, order.reason);
}

void host::begin_hand_over(time_point now, singleton& hosted, stop_reason reason) {
  hosted.reason = reason;
  output_.emplace_back(host_output::handing_over{hosted.order.name, hosted.order.grant,
                                                 hosted.instance, reason, hosted.holders.size()});
  if (hosted.step != hand_over_step::none)
    return;
  hosted.step = hand_over_step::letting_go;
  ++leaving_;
  makes_room_ = makes_room_ && lacks_room();
  deny_waiting(hosted); // I58
  const bool passivates = reason == stop_reason::idle || reason == stop_reason::retire;
  if (passivates ? canary("PASSIVATES_WITHOUT_LET_GO") : canary("MOVES_WITHOUT_LET_GO"))
    while (!hosted.holders.empty())
      release(now, hosted, hosted.holders.begin()->first);
  for (const auto& [peer, asked_at] : hosted.holders) {
    peers_.at(peer).to_ask.push_back(hosted.number);
    ask_to_let_go(now, peer);
  }
  set_timer(hosted, now + limits_.peer_timeout);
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
  const auto state = peers_.find(peer);
  if (state == peers_.end())
    return;
  state->second.answered_at = now;
  auto* hosted = find(name, grant);
  if (hosted == nullptr || hosted->step != hand_over_step::letting_go
      || !hosted->holders.contains(peer))
    return;
  release(now, *hosted, peer);
  continue_hand_over(now, *hosted);
}

void host::on_peer_gone(time_point now, peer_id peer) {
  std::erase_if(early_, [peer](const auto& early) { return early.second.peer == peer; });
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
}

void host::time_out_holders(time_point now, singleton& hosted) {
  auto next = now + limits_.peer_timeout;
  std::vector<peer_id> silent;
  for (const auto& [peer, asked_at] : hosted.holders) {
    if (!asked_at)
      continue;
    // A peer that lets go of other singletons is busy, and not gone.
    const auto deadline = std::max(*asked_at, peers_.at(peer).answered_at) + limits_.peer_timeout;
    if (deadline <= now)
      silent.push_back(peer);
    else
      next = std::min(next, deadline);
  }
  for (const auto peer : silent) {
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
    hosted.released_at = now;
    output_.emplace_back(host_output::check_requests{hosted.instance});
  }
  // Otherwise its next instance is being made, and `on_spawned` comes back here.
}

void host::on_requests_checked(time_point now, local_actor_id instance, bool open) {
  auto* hosted = find(instance);
  if (hosted == nullptr || hosted->step != hand_over_step::answering || hosted->stopped)
    return;
  // The second half is for the instance to save its state.
  const auto half = limits_.move_timeout / 2;
  const auto waited = now - hosted->released_at;
  if (open && waited < half && !canary("MOVE_IGNORES_REQUESTS")) {
    set_timer(*hosted, std::min(now + check_interval(waited), hosted->released_at + half));
    return;
  }
  PAXTOR_CHECK("I56", hosted->holders.empty());
  hosted->step = hand_over_step::exiting;
  hosted->is_finished = !open;
  output_.emplace_back(
    host_output::ask_to_exit{hosted->order.name, instance, hosted->reason, open});
  if (!canary("MOVE_HAS_NO_TIME_LIMIT"))
    set_timer(*hosted, std::max(hosted->released_at + limits_.move_timeout, now + half));
}

std::string host::describe_loss(const singleton& hosted, const lost_work& lost) {
  if (hosted.step == hand_over_step::none)
    return {};
  std::vector<std::string> losses;
  if (hosted.is_overdue)
    losses.emplace_back("it was killed at move_timeout");
  else if (lost.own_work && !hosted.is_finished)
    losses.emplace_back("it had to end with work left");
  if (lost.messages > 0)
    losses.push_back(std::to_string(lost.messages)
                     + (lost.messages == 1 ? " message was lost" : " messages were lost"));
  return join_text(losses, ", and ");
}

} // namespace paxtor::session
