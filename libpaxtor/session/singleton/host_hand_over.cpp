// A host passes its inputs to each singleton's `hand_over`, and carries out the decisions. It keeps
// the peers itself, because all singletons share them.

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "libpaxtor/session/singleton/host.hpp"

namespace paxtor::session {

// -- inputs ---------------------------------------------------------------------------------------

void host::on_hand_over(time_point now, const registry::hand_over& order, const std::string& cost) {
  auto* hosted = find(order.name, order.grant);
  if (hosted == nullptr || hosted->stopped)
    return;
  if (order.offer.valid())
    return on_offer(now, *hosted, order.offer, cost);
  auto& current = hosted->hand_over;
  if (const auto end = current.on_order())
    return finish(now, *hosted, end->failed, end->reason);
  if (!current.is_under_way() || current.reason() != order.reason || current.is_offered())
    begin_hand_over(now, *hosted, {.reason = order.reason});
}

void host::on_offer(time_point now, singleton& hosted, index offer, const std::string& cost) {
  const auto rule = hand_over_limits_.rule(hand_over_kind::offer, hand_over_obstacle::silent_peer);
  const bool has_silent_peer = std::ranges::any_of(hosted.holders, [&](const auto& holder) {
    return late_.is_silent_since(now - rule.after, holder.first);
  });
  const auto why = hosted.hand_over.reason_to_decline(hand_over_limits_, hosted.is_serving(),
                                                      has_silent_peer, cost);
  if (why.empty())
    begin_hand_over(now, hosted, {.reason = stop_reason::move, .offer = offer});
  else
    output_.emplace_back(host_output::declined{hosted.order.name, hosted.order.grant, offer, why});
}

void host::hand_over_all(time_point now) {
  if (!hand_over_limits_.take_hand_over_all(now, has_plain_instances()))
    return;
  // None is destroyed here, because each report awaits an order.
  for (auto& [number, hosted] : all_) {
    if (hosted.stopped || !hosted.instance.valid()
        || !hand_over_limits_.hands_over_all(is_durable(hosted)))
      continue;
    const bool has_begun = hosted.hand_over.is_under_way();
    if (!has_begun || hosted.hand_over.is_offered())
      begin_hand_over(now, hosted, {.reason = stop_reason::drain, .awaits_order = true});
    if (has_begun && !hosted.hand_over.is_past_work())
      set_timer(hosted, now); // It may be older than the leave.
  }
}

void host::begin_hand_over(time_point now, singleton& hosted, const hand_over::origin& from) {
  output_.emplace_back(host_output::handing_over{hosted.order.name, hosted.order.grant,
                                                 hosted.instance, from.reason,
                                                 hosted.holders.size(), from.offer.valid()});
  if (!hosted.hand_over.is_under_way()) {
    ++leaving_;
    makes_room_ = makes_room_ && lacks_room();
    deny_waiting(hosted); // I58
  }
  carry_out(now, hosted, hosted.hand_over.begin(now, hand_over_limits_, from));
}

void host::on_hand_over_timer(time_point now, singleton& hosted) {
  std::vector<hand_over::awaited_peer> awaited;
  awaited.reserve(hosted.holders.size());
  for (const auto& [peer, asked_at] : hosted.holders)
    awaited.push_back({peer, std::max(asked_at.value_or(now), peers_.at(peer).answered_at)});
  carry_out(now, hosted, hosted.hand_over.on_timer(now, hand_over_limits_, awaited));
}

void host::continue_hand_over(time_point now, singleton& hosted) {
  if (!hosted.hand_over.is_letting_go() || !hosted.holders.empty() || hosted.stopped)
    return;
  set_timer(hosted, std::nullopt);
  if (hosted.state == phase::backing_off) {
    finish(now, hosted, false, "it was handed over while it waited for a restart");
  } else if (hosted.instance.valid()) {
    const auto seed = hosted.order.grant.value ^ (hosted.instance.value << 32U);
    carry_out(now, hosted, hosted.hand_over.on_released(now, seed));
  }
  // Otherwise its next instance is being made, and `on_spawned` comes back here.
}

void host::on_requests_checked(time_point now, local_actor_id instance, work_left work,
                               std::uint32_t round) {
  auto* hosted = find(instance);
  if (hosted == nullptr || hosted->stopped)
    return;
  const bool wants_passage =
    passage_requests_.contains(hosted->number) && hosted->state == phase::running;
  carry_out(now, *hosted,
            hosted->hand_over.on_checked(now, hand_over_limits_, work, round, wants_passage));
}

void host::on_stalled(time_point now, local_actor_id instance, time_point since,
                      stall_cause cause) {
  if (auto* hosted = find(instance); hosted != nullptr && !hosted->stopped)
    carry_out(now, *hosted, hosted->hand_over.on_stalled(now, hand_over_limits_, since, cause));
}

void host::on_cost(time_point now, local_actor_id instance, const std::string& cost) {
  if (auto* hosted = find(instance))
    carry_out(now, *hosted, hosted->hand_over.on_cost(cost));
}

bool host::on_handle_overflow(const term& name, token grant, const std::string& node) {
  auto* hosted = find(name, grant);
  if (hosted == nullptr || !hosted->hand_over.is_under_way() || !hosted->instance.valid())
    return false;
  hosted->hand_over.on_handle_overflow(node);
  return true;
}

void host::on_passage_request(time_point now, peer_id peer, const term& name, token grant) {
  auto* hosted = find(name, grant);
  if (hosted == nullptr || hosted->stopped || hosted->hand_over.is_past_work())
    return;
  passage_requests_[hosted->number].insert(peer);
  if (hosted->hand_over.is_answering())
    set_timer(*hosted, now);
}

// -- decisions ------------------------------------------------------------------------------------

void host::carry_out(time_point now, singleton& hosted, const hand_over::decision& decision) {
  const auto& order = hosted.order;
  const auto reason = hosted.hand_over.reason();
  std::visit(paxos::overloaded{
               [](const hand_over::no_change&) {},
               [&](const hand_over::keep_waiting& x) { set_timer(hosted, x.wake_at); },
               [&](const hand_over::close_handles& x) { close_handles(now, hosted, x); },
               [&](const hand_over::give_up_peers& x) {
                 for (const auto peer : x.silent) {
                   output_.emplace_back(host_output::peer_timed_out{order.name, order.grant, peer});
                   release(now, hosted, peer);
                 }
                 set_timer(hosted, x.wake_at);
                 continue_hand_over(now, hosted);
               },
               [&](const hand_over::check_work& x) {
                 output_.emplace_back(host_output::check_requests{hosted.instance, x.round});
               },
               [&](const hand_over::open_passage& x) {
                 open_passages(hosted, x.senders);
                 set_timer(hosted, x.wake_at);
               },
               [&](const hand_over::send_exit& x) {
                 PAXTOR_CHECK("I56", hosted.holders.empty());
                 output_.emplace_back(host_output::ask_to_exit{
                   order.name, hosted.instance, reason, x.has_work_left, x.time_left, x.overtakes});
                 set_timer(hosted, x.wake_at);
               },
               [&](const hand_over::kill_instance&) {
                 output_.emplace_back(host_output::kill{order.name, hosted.instance, reason, true});
               },
               [&](const hand_over::call_off& x) { call_off(now, hosted, x); },
             },
             decision);
}

void host::close_handles(time_point now, singleton& hosted,
                         const hand_over::close_handles& decision) {
  const bool passivates = hosted.hand_over.kind() == hand_over_kind::passivation;
  if (decision.ends_passage ? canary("PASSAGE_STAYS_OPEN")
      : passivates          ? canary("PASSIVATES_WITHOUT_LET_GO")
                            : canary("MOVES_WITHOUT_LET_GO"))
    while (!hosted.holders.empty())
      release(now, hosted, hosted.holders.begin()->first);
  for (const auto& [peer, asked_at] : hosted.holders) {
    peers_.at(peer).to_ask.push_back(hosted.number);
    ask_to_let_go(now, peer);
  }
  set_timer(hosted, decision.wake_at);
  continue_hand_over(now, hosted);
}

void host::open_passages(singleton& hosted, passage_for senders) {
  for (const auto peer : take_passage_requests(hosted)) {
    hosted.holders.try_emplace(peer);
    peers_[peer].holds.insert(hosted.number);
    output_.emplace_back(host_output::open_passage{peer, hosted.order.name, hosted.order.grant,
                                                   hosted.instance, senders});
  }
}

void host::call_off(time_point now, singleton& hosted, const hand_over::call_off& decision) {
  const auto& order = hosted.order;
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
  output_.emplace_back(
    host_output::declined{order.name, order.grant, decision.offer, decision.why, hosted.instance});
  set_timer(hosted, std::nullopt);
  hosted.active_at = now;
  if (hosted.instance.valid())
    plan_passivation(now, hosted);
}

// -- peers ----------------------------------------------------------------------------------------

void host::ask_to_let_go(time_point now, peer_id peer) {
  auto& state = peers_.at(peer);
  // A silent peer uses up only its own share, so it holds up nobody else.
  const auto share =
    std::max<std::size_t>(limits_.open_let_gos / std::max<std::size_t>(peers_asked_, 1), 1);
  for (; state.unanswered < share && !state.to_ask.empty(); state.to_ask.pop_front()) {
    if (!state.holds.contains(state.to_ask.front()))
      continue; // It has ended meanwhile.
    auto& hosted = all_.at(state.to_ask.front());
    if (!hosted.hand_over.is_letting_go() || hosted.holders.at(peer))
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
  if (hosted == nullptr || !hosted->hand_over.is_letting_go() || !hosted->holders.contains(peer))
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

// Such a peer waits for news of the next instance. The news that this one stays may have reached it
// before the request or the denial did, so it must hear that again.
void host::on_late_answer(const term& name, token grant) {
  const auto* hosted = find(name, grant);
  if (hosted != nullptr && !hosted->hand_over.is_under_way() && !canary("LATE_PEER_IS_NOT_TOLD"))
    output_.emplace_back(host_output::declined{name, grant, {}, {}});
}

std::set<peer_id> host::take_passage_requests(const singleton& hosted) {
  auto requests = passage_requests_.extract(hosted.number);
  return requests ? std::move(requests.mapped()) : std::set<peer_id>{};
}

// -- queries --------------------------------------------------------------------------------------

bool host::is_handed_over(local_actor_id instance) const {
  const auto* hosted = find(instance);
  return hosted != nullptr && hosted->hand_over.is_under_way();
}

bool host::is_offered(local_actor_id instance) const {
  const auto* hosted = find(instance);
  return hosted != nullptr && hosted->hand_over.is_offered();
}

bool host::is_surveyed(local_actor_id instance) const {
  const auto* hosted = find(instance);
  return hosted != nullptr && hosted->hand_over.is_surveyed();
}

std::string host::describe_work(local_actor_id instance, const instance_reading& reading) const {
  const auto* hosted = find(instance);
  if (hosted == nullptr)
    return {};
  return hosted->hand_over.describe_work(reading, passage_requests_.contains(hosted->number));
}

std::string host::describe_hand_over(local_actor_id instance,
                                     const instance_reading& reading) const {
  const auto* hosted = find(instance);
  if (hosted == nullptr)
    return {};
  return hosted->hand_over.describe_step(reading, passage_requests_.contains(hosted->number));
}

} // namespace paxtor::session
