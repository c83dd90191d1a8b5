#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <paxtor/document.hpp>
#include <paxtor/error.hpp>

#include "actors/client/agent_actor.hpp"
#include "actors/client/durable/erase_errand.hpp"
#include "actors/common/adoptions.hpp"
#include "actors/common/answers.hpp"
#include "actors/durable/save_messages.hpp"
#include "actors/durable/type_tags.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/instance_diagnosis.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/remoting/sent_actors.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// The agent to itself: call look_for_kills.
using kill_look_atom = detail::atom<"pxKillLook">;

constexpr std::chrono::milliseconds kill_look_interval{250};
/// Each look wakes an actor. With more waiters, a killed one ends later.
constexpr std::size_t kill_looks_at_once = 250;

std::optional<duration> patience_for(const std::optional<std::chrono::milliseconds>& after) {
  // A year is for ever; more would overflow somewhere.
  constexpr std::chrono::milliseconds longest = std::chrono::hours{24 * 365};
  // How long an answer may take that nothing has to happen for.
  constexpr std::chrono::milliseconds at_once{500};
  if (!after)
    return std::nullopt;
  // Zero, or less: a request that waits for nobody. It still has its way to go.
  return after->count() <= 0 ? at_once : std::min(*after, longest);
}

caf::error invalid(std::string text) {
  return make_error(errc::invalid, std::move(text));
}

caf::error withdrawn_by_stop() {
  return make_error(errc::not_joined, "this node is stopping, so the with_lock call is withdrawn: "
                                      "its function has not run");
}

constexpr std::chrono::milliseconds cluster_request_patience{5000};

detail::call_body::content content_of_request(const cluster_request& request) {
  if (const auto* state = std::get_if<cluster_request::state_of>(&request.what))
    return registry::query{registry::query_state{state_kind::singleton, state->name, {}, 1}};
  if (const auto* instance = std::get_if<cluster_request::instance_of>(&request.what))
    return registry::query{registry::query_name{instance->name, instance->twin_of_type}};
  return std::get<registry::command>(request.what);
}

void deliver_document(caf::response_promise& whom, caf::expected<document> answer) {
  if (answer)
    whom.deliver(std::move(*answer));
  else
    whom.deliver(std::move(answer.error()));
}

} // namespace

std::optional<time_point>
agent_actor::deadline_at(time_point now, const std::optional<std::chrono::milliseconds>& after) {
  const auto patience = patience_for(after);
  return patience ? std::optional{now + *patience} : std::nullopt;
}

caf::message_handler agent_actor::requests() {
  return {
    [this](const detail::call& call) {
      input turn{this};
      return on_call(turn.now, *call.body);
    },
    [this](const cluster_request& request) {
      input turn{this};
      return on_call(turn.now, {content_of_request(request), cluster_request_patience});
    },
    [this](const attach_thread_port& threads) { threads_.port = threads.port; },
    [this](thread_orders_atom) {
      input turn{this};
      take_thread_orders(turn.now);
    },
    [this](kill_look_atom) { look_for_kills(); },
    [this](withdraw_calls_atom) { withdraw_calls(); },
    [this](awaited_locks_atom, std::uint64_t actor) { return locks_awaited_by(actor); },
    // Of another node's host: what was sent there must be on its way before the answer is.
    [this](let_go_atom, const std::string& name, std::uint64_t grant) {
      input turn{this};
      node_->names().let_go(turn.now, term::from_canonical(name), token{grant});
      // That host may leave right after the answer, and its last messages would seem lost.
      if (const auto& host = current_sender())
        for (const auto& link : setup_.names->links())
          static_cast<net::remote_requests*>(link->get())->confirm_now(host->node());
      return let_go_atom::value;
    },
  };
}

local_actor_id agent_actor::local_sender() {
  const auto& sender = current_sender();
  return local_actor_id{sender && sender->node() == system().node() ? sender->id() : 0};
}

std::optional<local_actor_id> agent_actor::watch_sender() {
  if (!local_sender().valid())
    return std::nullopt;
  const auto& sender = current_sender();
  const auto id = sender->id();
  // Once for each: its end says `owner_exited`, whatever it holds by then.
  const auto address = caf::actor_cast<caf::actor_addr>(sender);
  if (owners_.empty())
    net::sent_actors::set_has_owners(system(), true);
  if (owners_.emplace(id, owner{address}).second)
    monitor_group(this->address(), sender);
  return local_actor_id{id};
}

caf::result<caf::message> agent_actor::wait_for(session::request_id id, caf::actor_id owner) {
  waiting_.emplace(
    id, pending{net::guest{current_sender()}, make_response_promise(), input_at_, owner});
  return caf::delegated<caf::message>{};
}

bool agent_actor::keep_observer() {
  const auto sender = node_->is_leaving() ? std::nullopt : watch_sender();
  if (sender)
    observers_.emplace(sender->value,
                       pending{net::guest{current_sender()}, make_response_promise()});
  return sender.has_value();
}

// -- requests -------------------------------------------------------------------------------------

caf::result<caf::message> agent_actor::on_call(time_point now, const detail::call_body& call) {
  auto asker = local_sender();
  if (const auto& holder = call.on_behalf_of) {
    const auto known = *holder ? owners_.find(holder->id()) : owners_.end();
    if (known == owners_.end() || known->second.who != *holder)
      return make_error(errc::ownership_lost,
                        "the owner of this grant has ended, or is an actor of another node");
    asker = holder_for(call, local_actor_id{known->first});
  }
  if (call.erases) {
    const auto errand = spawn_erase_errand(caf::actor_cast<caf::actor>(ctrl()), setup_.names, log_,
                                           call, patience_for(call.deadline));
    make_response_promise().delegate(errand, erase_atom::value);
    return caf::delegated<caf::message>{};
  }
  if (const auto* command = std::get_if<registry::command>(&call.request))
    return submit(now, *command, call, asker);
  const auto deadline = deadline_at(now, call.deadline);
  if (const auto* query = std::get_if<registry::query>(&call.request)) {
    const auto id = agent().ask(now, *query, deadline, asker);
    auto result = wait_for(id);
    waiting_.at(id).wants_document = call.wants_document;
    waiting_.at(id).wants_type_tags = call.wants_type_tags;
    return result;
  }
  if (const auto* change = std::get_if<session::change_voters>(&call.request))
    return wait_for(agent().change(now, *change, deadline, asker));
  if (const auto* release = std::get_if<detail::forced_release>(&call.request))
    return wait_for(node_->force_release(now, release->key, release->by,
                                         patience_for(call.deadline), asker, release->node));
  if (const auto* next = std::get_if<detail::next_holders>(&call.request)) {
    if (!keep_observer())
      return make_error(errc::not_joined, "the observer's node is not in the cluster");
    node_->observers().next(now, asker.value, next->key);
    return caf::delegated<caf::message>{};
  }
  if (const auto* feed = std::get_if<session::follow_request>(&call.request)) {
    if (!keep_observer())
      return make_error(errc::not_joined, "the follower's node is not in the cluster");
    node_->followers().next(now, asker.value, *feed);
    return caf::delegated<caf::message>{};
  }
  return std::get<caf::error>(call.request);
}

caf::result<caf::message> agent_actor::submit(time_point now, registry::command command,
                                              const detail::call_body& call, local_actor_id asker) {
  local_actor_id owning;
  if (call.needs_owner != nullptr) {
    const auto watched = call.on_behalf_of ? asker : watch_sender();
    if (!watched)
      return invalid(call.needs_owner);
    owning = *watched;
    registry::own_by(command, owning);
    if (const auto* put = std::get_if<registry::put>(&command))
      note_terminated_claimants(*put);
  }
  auto* lock = std::get_if<registry::acquire>(&command);
  const auto sender = caf::actor_cast<caf::actor_addr>(current_sender());
  if (call.waiter && !setup_.lease->calls().on_call(sender, call.site))
    return withdrawn_by_stop();
  if (lock != nullptr && (call.waiter || call.site.enclosing)) {
    if (auto refusal = nest(call, *lock))
      return refusal;
    if (lock->keys.empty()) {
      pending borrower{net::guest{current_sender()}, make_response_promise(), now, owning.value};
      borrower.caller = call.waiter.id();
      deliver_grant(now, std::move(borrower), {.id = {}, .actor = owning, .grant = {}, .keys = {}});
      return caf::delegated<caf::message>{};
    }
  }
  if (lock != nullptr && lock->kind == ownership::strict && setup_.strict_wanted)
    setup_.strict_wanted();
  const auto deadline = deadline_at(now, call.deadline);
  const bool may_skip_kill = net::await_skips_kill && lock != nullptr;
  const auto id = node_->submit(now, std::move(command), deadline, asker);
  auto result = wait_for(id, owning.value);
  if (call.waiter)
    waiting_.at(id).caller = call.waiter.id();
  if (may_skip_kill) {
    auto& request = waiting_.at(id);
    request.waiter = call.waiter ? call.waiter : sender;
    request.may_await = std::make_shared<std::atomic<bool>>(true);
    look_for_kills_later();
  }
  return result;
}

void agent_actor::withdraw_calls() {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto request = next++;
    if (request->second.caller != 0 && !setup_.lease->calls().may_start(request->second.owner))
      waiting_.extract(request).mapped().promise.deliver(withdrawn_by_stop());
  }
}

void agent_actor::note_terminated_claimants(const registry::put& put) {
  // A supervisor's down_msg may come before ours, but not before the actor is marked as terminated.
  for (const auto claimant : agent().claimants_of(put)) {
    const auto known = owners_.find(claimant.value);
    if (known == owners_.end())
      continue;
    auto actor = caf::actor_cast<caf::strong_actor_ptr>(known->second.who);
    if (!actor || net::has_ended(actor.get()))
      agent().claimant_terminated(claimant);
    const net::guest last{std::move(actor)};
  }
}

std::string agent_actor::locks_awaited_by(caf::actor_id actor) {
  constexpr std::size_t max_named = 8;
  std::vector<std::string> names;
  for (const auto& [id, open] : waiting_)
    if (open.owner == actor || open.caller == actor)
      for (const auto& wanted : agent().keys_wanted_by(id))
        if (names.size() < max_named)
          names.push_back(registry::brief(wanted.text()));
  return join_text(names, ", ");
}

void agent_actor::look_for_kills_later() {
  if (!std::exchange(kill_look_is_due_, true))
    delayed_send(this, kill_look_interval, kill_look_atom::value);
}

void agent_actor::look_for_kills() {
  kill_look_is_due_ = false;
  // A round goes from the newest request to the oldest, so new ones cannot prolong it.
  if (next_kill_look_ == session::request_id{} && !waiting_.empty())
    next_kill_look_ = waiting_.rbegin()->first;
  auto next = std::make_reverse_iterator(waiting_.upper_bound(next_kill_look_));
  for (auto left = kill_looks_at_once; left > 0 && next != waiting_.rend(); --left, ++next) {
    const auto& request = next->second;
    if (!request.may_await || !request.may_await->exchange(false))
      continue;
    auto waiter = caf::actor_cast<caf::strong_actor_ptr>(request.waiter);
    if (waiter)
      net::look_for_kill(waiter, request.may_await);
    const net::guest last{std::move(waiter)};
  }
  next_kill_look_ = next != waiting_.rend() ? next->first : session::request_id{};
  if (!waiting_.empty())
    look_for_kills_later();
}

// -- answers --------------------------------------------------------------------------------------

auto agent_actor::take_pending(session::request_id id) -> std::optional<pending> {
  auto node = waiting_.extract(id);
  if (node.empty())
    return std::nullopt;
  return std::move(node.mapped());
}

void agent_actor::take(const session::proof_settled& outcome) {
  if (outcome.problem.empty())
    log_.info("the cluster accepted proof that this node's previous process has ended",
              {{"node", outcome.node.value}});
  else
    log_.warn("the cluster did not accept proof that this node's previous process has ended",
              {{"why", outcome.problem}});
  if (setup_.proof_settled)
    setup_.proof_settled(outcome.node);
}

void agent_actor::take(session::observed& news) {
  if (auto asked = observers_.extract(news.observer))
    asked.mapped().promise.deliver(std::move(news.report));
}

void agent_actor::take(session::followed& news) {
  auto asked = observers_.extract(news.follower);
  if (asked && news.page)
    asked.mapped().promise.deliver(std::move(news));
  else if (asked)
    asked.mapped().promise.deliver(make_error(news.code, std::move(news.detail)));
}

void agent_actor::take(const session::nothing_to_release& outcome) {
  if (auto asked = take_pending(outcome.id))
    asked->promise.deliver(
      invalid("nobody holds " + outcome.key.text() + ": there is nothing to release"));
}

void agent_actor::complete(const session::failed& what) {
  auto why = error_for(what);
  auto one = take_pending(what.id);
  if (one || complete_for_thread(what))
    setup_.peers->numbers().agent.refused[static_cast<std::size_t>(code_of(why))].add();
  if (one)
    one->promise.deliver(std::move(why));
}

void agent_actor::complete(const session::granted& what) {
  // I36: on_lease has armed the watchdog and published the lease.
  if (complete_for_thread(what))
    return;
  if (auto one = take_pending(what.id))
    deliver_grant(now_, std::move(*one), what);
}

void agent_actor::note_grant(const session::granted& outcome, time_point asked_at) {
  auto& count = setup_.peers->numbers().agent;
  count.grants.add();
  count.wait.observe(now_ - asked_at);
  if (outcome.kind == ownership::bounded)
    for (const auto& key : outcome.keys)
      setup_.dog->keys().add_lock(outcome.actor, key);
}

void agent_actor::deliver_grant(time_point now, pending request, const session::granted& outcome) {
  const auto known = owners_.find(request.owner);
  const bool is_call = request.caller != 0;
  // A worker that has ended is not nested any more.
  const auto whole = is_call && known != owners_.end() ? nested_.on_granted(outcome) : outcome;
  if (is_call && !setup_.lease->calls().on_granted(now, request.owner, whole.keys.front().text())) {
    request.promise.deliver(withdrawn_by_stop());
    return;
  }
  caf::actor_addr owner;
  if (known != owners_.end()) {
    known->second.granted = known->second.granted.value_or(now);
    owner = known->second.who;
    if (setup_.holders)
      setup_.holders->add(outcome.actor.value);
    if (!outcome.keys.empty())
      note_grant(outcome, request.since);
  }
  net::answer_unless_killed(
    std::move(request.promise), ctrl(),
    caf::make_message(grant_for(whole, std::move(owner), agent().session(), setup_.lease)));
}

void agent_actor::complete(const session::located& what) {
  if (auto one = take_pending(what.id))
    one->promise.deliver(whereabouts_for(what.where));
}

void agent_actor::complete(const session::replied& what) {
  const auto asked = waiting_.find(what.id);
  if (asked == waiting_.end())
    return;
  if (const auto* why = std::get_if<lock_report>(what.what.get())) {
    // It stays in `waiting_`: whoever asked is answered also if this node leaves meanwhile.
    explain(what.id, *why);
    return;
  }
  auto one = std::move(waiting_.extract(asked).mapped());
  std::visit(
    [&one]<class Report>(const Report& told) {
      if constexpr (std::is_same_v<Report, std::optional<stored_entry>>) {
        if (told)
          deliver_document(one.promise, document_for(told->value));
        else
          one.promise.deliver(document{nullptr, false});
      } else if constexpr (std::is_same_v<Report, std::optional<stored_state>>) {
        if (one.wants_document)
          deliver_document(one.promise, document_for(told));
        else
          one.promise.deliver(told);
      } else if constexpr (std::is_same_v<Report, state_list>) {
        one.promise.deliver(one.wants_document ? with_plain_values(told) : told);
      } else if constexpr (std::is_same_v<Report, member_list>) {
        one.promise.deliver(one.wants_type_tags ? told : without_type_tags(told));
      } else if constexpr (caf::is_allowed_unsafe_message_type<Report>::value) {
        one.promise.deliver(told); // The others are asked for by nobody here.
      }
    },
    *what.what);
}

void agent_actor::explain(session::request_id id, const lock_report& why, bool may_link) {
  // Only the host knows when a back-off ends, and the log does not hear of a short one.
  if (!why.singleton || why.singleton->session == 0
      || why.singleton->state == singleton_state::starting) {
    explained(id, why);
    return;
  }
  const auto& name = *why.singleton;
  // A stalled instance does not end either. But commands ask in a loop meanwhile.
  const bool is_ending =
    name.state == singleton_state::stopping || name.state == singleton_state::moving;
  const std::chrono::milliseconds patience{is_ending ? 300 : 3000};
  const auto host = setup_.peers->find(node_id{name.node_id});
  if (host && host->host) {
    const auto told = [this, id, why, is_ending](const std::string& encoded) {
      auto answer = why;
      if (registry::instance_diagnosis diagnosis; registry::decode(encoded, diagnosis)) {
        const singleton_failures& known = diagnosis.found;
        auto& singleton = *answer.singleton;
        const bool waits = known.restart_in.has_value();
        if (!is_ending)
          singleton.state = waits ? singleton_state::backing_off : singleton_state::running;
        singleton.problem = waits ? known.last : diagnosis.found.problem;
        singleton.failures = known;
      }
      explained(id, std::move(answer));
    };
    request(caf::actor_cast<caf::actor>(host->host), patience, failures_atom::value, why.key,
            name.token)
      .then(told, [told](const caf::error&) { told({}); });
  } else if (may_link) {
    const auto linked = [this, id, why, is_ending](const std::string& problem) {
      auto answer = why;
      answer.singleton->unreachable = is_ending ? std::string{} : problem;
      if (problem.empty())
        explain(id, answer, false);
      else
        explained(id, std::move(answer));
    };
    request(hub_, patience, net::link_to_atom::value, name.node_id, name.endpoint)
      .then(linked, [linked](const caf::error&) { linked("there is no answer yet"); });
  } else {
    explained(id, why);
  }
}

void agent_actor::explained(session::request_id id, lock_report why) {
  if (auto asked = take_pending(id))
    asked->promise.deliver(std::move(why));
}

} // namespace paxtor::actors
