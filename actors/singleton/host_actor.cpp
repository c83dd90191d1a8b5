#include "actors/singleton/host_actor.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include <caf/actor_cast.hpp>
#include <caf/actor_config.hpp>
#include <caf/actor_system.hpp>
#include <caf/exit_reason.hpp>
#include <caf/message_id.hpp>
#include <caf/sec.hpp>
#include <caf/send.hpp>
#include <caf/system_messages.hpp>
#include <paxtor/error.hpp>
#include <paxtor/singleton_context.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/boot_clock.hpp"
#include "actors/common/exit_reasons.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/mailbox_mark.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/streams.hpp"
#include "net/caf/runtime/type_facts.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// CAF forgets an unanswered request to let go after this time. A passivation may still wait
/// then, so the host asks again, and allows twice the time.
constexpr std::chrono::minutes let_go_expires{1};

std::set<std::string> names_of_types(const std::map<std::string, durable_type>& types) {
  std::set<std::string> names;
  for (const auto& [name, type] : types)
    names.insert(name);
  return names;
}

} // namespace

host_actor::host_actor(caf::actor_config& cfg, std::string node, net::parking_unit* unit,
                       session::host_limits limits, std::shared_ptr<const detail::lease_view> lease,
                       std::shared_ptr<const time_of_day> wall_clock,
                       std::shared_ptr<const message_post> post,
                       std::shared_ptr<const type_meters> meters,
                       std::shared_ptr<const net::mailbox_settings> mailboxes,
                       std::shared_ptr<const lock_holders> holders)
    : net::own_actor(cfg),
      log_(node),
      unit_(unit),
      durable_types_(durable_types(home_system())),
      durable_start_{std::move(node), {}, std::move(wall_clock)},
      host_(limits, names_of_types(durable_types_)),
      type_options_(net::type_facts<actor_type_options>(home_system())),
      lease_(std::move(lease)),
      mailboxes_(std::move(mailboxes)),
      lock_holders_(std::move(holders)) {
  durable_start_.post = std::move(post);
  durable_start_.on_span = net::type_facts<std::shared_ptr<const span_handler>>(home_system())[{}];
  durable_start_.meters =
    meters ? std::move(meters) : std::make_shared<type_meters>(make_type_meters(home_system()));
  durable_start_.verifies_saves = verifies_all_saves(home_system());
  // Its last save needs the rest of the time behind its exit message.
  durable_start_.reply_patience =
    std::chrono::duration_cast<std::chrono::milliseconds>(limits.move_timeout / 3);
}

caf::behavior host_actor::make_behavior() {
  set_down_handler([this](const caf::down_msg& down) {
    on_down(down);
    flush();
  });
  refuse_others([] {});
  set_error_handler([](caf::error&) {});
  return {
    [this](const begin& what) {
      agent_ = what.agent;
      durable_start_.agent = caf::actor_cast<caf::actor_addr>(agent_);
      if (what.hub) {
        io_watch_.emplace(net::broker_of(home_system()));
        delayed_send(this, net::io_watch::interval, check_io_atom::value);
      }
    },
    [this](check_io_atom) { check_io(); },
    [this](session::load_result& loaded) {
      if (loaded.problem.empty())
        host_.on_state_loaded(boot_now(), loaded.name, loaded.grant, std::move(loaded.state));
      else
        host_.on_spawn_failed(boot_now(), loaded.name, loaded.grant, loaded.problem);
      flush();
    },
    [this](time_moved_atom) {
      for (const auto& [id, running] : instances_)
        if (running.durable)
          caf::anon_send(caf::actor_cast<caf::actor>(running.actor), time_moved_atom::value);
    },
    [this](const registry::start_singleton& order) {
      host_.on_start(order);
      flush();
    },
    [this](const registry::hand_over& order) {
      const auto known = instances_.find(host_.instance_of(order.name, order.grant));
      const bool may_decline = order.offer.valid() && known != instances_.end();
      host_.on_hand_over(boot_now(), order, may_decline ? cost_of_move(known->second) : "");
      flush();
    },
    [this](const stop_singletons& order) {
      on_stop(order);
      flush();
    },
    [this](no_starts_atom) {
      host_.on_session_over();
      starts_began_.clear();
      give_up_starts("its node lost its session or left before it was started");
      flush();
    },
    [this](ask_atom, std::uint64_t question, const std::string& name, std::uint64_t grant) {
      on_handle_request({question, term::from_canonical(name), token{grant}, {}});
      flush();
    },
    [this](net::first_call_atom, const std::string& bytes, net::offered_call& call) {
      if (handle_question question; decode(bytes, question))
        on_handle_request(std::move(question), std::move(call));
      flush();
    },
    [this](passage_atom, const std::string& name, std::uint64_t grant) {
      if (const auto peer = sending_peer())
        host_.on_passage_request(boot_now(), *peer, term::from_canonical(name), token{grant});
      flush();
    },
    [this](overflow_atom, const std::string& name, std::uint64_t grant, const std::string& node) {
      const auto caller = registry::brief(node);
      if (!is_utf8(caller)
          || host_.on_handle_overflow(term::from_canonical(name), token{grant}, caller))
        return;
      late_overflow_ =
        registry::brief(name) + ": node " + caller + std::string{session::dropped_in_handle};
      late_overflow_at_ = boot_now();
    },
    [this](overflow_atom, std::int64_t ms) {
      const auto age =
        std::chrono::floor<std::chrono::milliseconds>(boot_now() - late_overflow_at_);
      return age.count() <= ms ? late_overflow_ : std::string{};
    },
    [this](reader_returns_atom, const std::string& name, std::uint64_t grant,
           const caf::actor& reader) {
      const auto known =
        instances_.find(host_.instance_of(term::from_canonical(name), token{grant}));
      if (reader && known != instances_.end())
        known->second.state->add_returning_reader(boot_now(), {reader.node(), reader.id()});
      return reader_returns_atom::value;
    },
    [this](leaving_atom, std::int64_t grace_ms) {
      host_.on_leaving(boot_now(), std::chrono::milliseconds{grace_ms});
      tick();
    },
    [this](leaving_atom, bool keeps_durable) {
      host_.on_no_successor(boot_now(), keeps_durable);
      await_last_plain_instance_.push_back(make_response_promise());
      tick();
      return caf::delegated<leaving_atom>{};
    },
    [this](leaving_atom) {
      await_last_instance();
      return caf::delegated<leaving_atom, std::uint64_t>{};
    },
    [this](leaving_atom, const caf::actor& asker) { mark_mailboxes(asker); },
    [this](made_atom) { adopt_made(); },
    [](caf::get_atom) {},
    [this](failures_atom, const std::string& name, std::uint64_t grant) {
      return diagnose(term::from_canonical(name), token{grant});
    },
    [this](activity_atom) { return encoded_activity(); },
    [this](count_atom, std::uint64_t first) {
      count_slice(local_actor_id{first});
      flush();
    },
    [this](initialized_atom, caf::actor_id id) {
      const auto known = instances_.find(local_actor_id{id});
      if (known != instances_.end()) {
        count_initialized(known->second);
        known->second.state->set_initialized_at(boot_now());
      }
      if (known != instances_.end() && !net::has_ended(known->second.actor.get()))
        host_.on_initialized(boot_now(), known->first);
      flush();
    },
    [this](surveyed_atom, caf::actor_id id, bool is_for_hand_over, int pass, net::work_kinds work,
           std::uint64_t awaited_replies) {
      on_surveyed(local_actor_id{id}, {is_for_hand_over, pass, work, awaited_replies});
      flush();
    },
    [this](retire_instance_atom, caf::actor_id id) {
      host_.on_retire(boot_now(), local_actor_id{id});
      flush();
    },
    [this](overdue_atom, std::int64_t due) {
      timers_.erase(time_point{duration{due}});
      tick();
    },
    [this](look_atom) {
      looking_ = false;
      look_at_starters();
      flush();
    },
    [this](net::status_atom) { return status(); },
    [this](quit_atom) { end(); },
  };
}

bool host_actor::takes_from_afar(const caf::mailbox_element& what) const {
  // Who asks for a handle, why there is none, or whether all has come, and answers to `let go`.
  const auto& content = what.content();
  return what.mid.is_response()
           ? content.match_elements<let_go_atom>() || content.match_elements<caf::error>()
           : content.match_elements<ask_atom, std::uint64_t, std::string, std::uint64_t>()
               || content.match_elements<net::first_call_atom, std::string, net::offered_call>()
               || content.match_elements<passage_atom, std::string, std::uint64_t>()
               || content.match_elements<overflow_atom, std::string, std::uint64_t, std::string>()
               || content.match_elements<overflow_atom, std::int64_t>()
               || content
                    .match_elements<reader_returns_atom, std::string, std::uint64_t, caf::actor>()
               || content.match_elements<caf::get_atom>() || content.match_elements<activity_atom>()
               || content.match_elements<failures_atom, std::string, std::uint64_t>();
}

bool host_actor::is_urgent(const caf::mailbox_element& what) const {
  const auto& content = what.content();
  // A start must not overtake `begin`: its starter would never know the agent that takes saves.
  return content.match_elements<begin>() || content.match_elements<stop_singletons>()
         || content.match_elements<caf::down_msg>()
         || content.match_elements<registry::start_singleton>()
         || content.match_elements<session::load_result>()
         || content.match_elements<no_starts_atom>();
}

void host_actor::on_exit() {
  // Nothing that a node started outlives its stay.
  for (auto& [id, running] : instances_) {
    count_end(running, false);
    if (running.state->reason() != stop_reason::lease_lost)
      running.state->set_reason(stop_reason::leave);
    net::kill(running.actor);
  }
  if (!instances_.empty())
    log_.info("stopping singletons because the node is stopping", {{"count", instances_.size()}});
  instances_.clear();
  log_slow_requests();
  host_ = session::host{};
  first_calls_.clear();
  await_last_instance_.clear();
  await_last_plain_instance_.clear();
  for (const auto& starter : starts_->close())
    caf::anon_send(starter, quit_atom::value);
  io_watch_.reset();
  agent_ = nullptr;
}

// -- inputs ---------------------------------------------------------------------------------------

void host_actor::on_down(const caf::down_msg& down) {
  if (const auto peer = peer_ids_.extract(down.source.get())) {
    peers_.erase(peer.mapped());
    first_calls_.erase(first_calls_.lower_bound({peer.mapped(), 0}),
                       first_calls_.upper_bound({peer.mapped(), ~std::uint64_t{0}}));
    host_.on_peer_gone(boot_now(), peer.mapped());
  }
  const local_actor_id id{down.source.id()};
  const auto known = instances_.find(id);
  // Ids are unique in one process only.
  if (known == instances_.end() || known->second.actor.get() != down.source.get())
    return;
  known->second.state->set_ended();
  const auto asked = known->second.state->reason();
  const bool failed = is_failure(down.reason);
  count_end(known->second, !failed && (asked == stop_reason::idle || asked == stop_reason::retire));
  // An alarm may have started a durable instance, so its end uses up no message.
  const bool was_task =
    !failed && !known->second.durable && !known->second.traffic->has_had_message();
  const auto own_reason = was_task ? std::string{session::ended_task} : describe(down.reason);
  const auto& state = *known->second.state;
  const auto unhandled = known->second.limit ? known->second.limit->report_lost() : 0;
  const session::lost_work lost{unhandled + state.lost_by_children(),
                                !state.quits_when_ready()
                                  && (state.had_work() || state.group() != 0)};
  if (mailboxes_ && state.lost_by_children() > 0)
    mailboxes_->on_dropped(
      state.key(), state.lost_by_children(),
      failed ? "the instance failed before its children had handled them"
             : "the instance ended before its children had handled them: quit only when they have "
               "answered");
  if (mailboxes_ && state.refused() > 0)
    mailboxes_->on_dropped(state.key(), state.refused(), "the instance was ending");
  const auto key = state.key();
  const auto work = std::move(known->second.work_at_exit);
  const net::guest last{std::move(known->second.actor)};
  instances_.erase(known); // The front has the actor, too.
  // The history should say who wanted this end, and not only that it was orderly.
  const auto loss = host_.on_exited(
    boot_now(), id, failed,
    failed || asked == stop_reason::none ? own_reason : "asked to end: " + to_string(asked), lost);
  if (loss.empty())
    return;
  losses_in_leave_ += host_.is_leaving() ? 1 : 0;
  log_.warn("the hand-over of a singleton has lost work",
            {{"name", key}, {"why", work ? loss + "; the host has waited for " + *work : loss}});
}

std::optional<session::peer_id> host_actor::sending_peer() {
  const auto& agent = current_sender();
  // A node whose link is lost asks again over the next one, and only then can be monitored.
  if (!agent || net::has_ended(agent.get()))
    return std::nullopt;
  const auto [peer, is_new] = peer_ids_.try_emplace(agent.get());
  if (is_new) {
    peer->second = session::peer_id{++last_peer_};
    monitor(peers_[peer->second] = caf::actor_cast<caf::actor_addr>(agent));
  }
  return peer->second;
}

void host_actor::on_handle_request(handle_question question,
                                   std::optional<net::offered_call> call) {
  const auto& name = question.name;
  const auto grant = question.grant;
  const auto peer = sending_peer();
  if (!peer)
    return;
  // Its down_msg comes only when its `on_exit` has returned.
  if (const auto id = host_.instance_of(name, grant);
      id.valid() && net::has_ended(instances_.at(id).actor.get()))
    host_.on_terminating(id);
  if (call)
    first_calls_.insert_or_assign({*peer, question.number},
                                  first_call{std::move(*call), std::move(question.interface)});
  host_.on_handle_request(boot_now(), *peer, question.number, name, grant);
}

void host_actor::on_stop(const stop_singletons& order) {
  log_.info("stopping singletons", {{"count", order.actors.size()}, {"why", order.reason}});
  const auto now = boot_now();
  for (const auto id : order.actors)
    host_.on_stop(now, id, order.cause, order.reason);
}

void host_actor::await_last_instance() {
  // An asker repeats its request after a timeout.
  constexpr std::size_t most_kept = 16;
  if (await_last_instance_.size() == most_kept)
    await_last_instance_.pop_front();
  await_last_instance_.push_back(make_response_promise());
  flush();
}

void host_actor::mark_mailboxes(const caf::actor& asker) const {
  const std::shared_ptr<void> passed{
    nullptr, [asker](void*) { caf::anon_send(asker, leaving_atom::value); }};
  for (const auto& [id, running] : instances_)
    if (auto* actor = dynamic_cast<caf::scheduled_actor*>(running.actor->get()))
      net::put_mark(*actor, [passed] {});
}

void host_actor::tick() {
  const auto now = boot_now();
  if (lease_)
    host_.on_lease(now, std::chrono::floor<duration>(std::chrono::nanoseconds{lease_->left_ns()}));
  host_.tick(now);
  flush();
}

void host_actor::check_io() {
  if (io_watch_->check())
    send(agent_, io_stalled_atom::value, io_watch_->stalled());
  delayed_send(this, net::io_watch::interval, check_io_atom::value);
}

host_counters host_actor::status() const {
  return {.singletons = host_.size(), .starts_waiting = starts_->count().waiting};
}

// -- outputs --------------------------------------------------------------------------------------

void host_actor::flush() {
  for (auto outputs = host_.take_output(); !outputs.empty(); outputs = host_.take_output())
    for (const auto& output : outputs)
      std::visit([this](const auto& alternative) { carry_out(alternative); }, output);
  if (!await_last_instance_.empty() && !host_.has_instances())
    for (auto& promise : std::exchange(await_last_instance_, {}))
      promise.deliver(leaving_atom::value, losses_in_leave_);
  if (!host_.has_plain_instances())
    for (auto& promise : std::exchange(await_last_plain_instance_, {}))
      promise.deliver(leaving_atom::value);
  const auto due = host_.next_wake();
  if (!due || (!timers_.empty() && *timers_.begin() <= *due))
    return;
  timers_.insert(*due);
  delayed_send(this, std::max(*due - boot_now(), duration::zero()), overdue_atom::value,
               std::int64_t{due->time_since_epoch().count()});
}

void host_actor::carry_out(const session::host_output::spawn& output) {
  count_start_step(output.order.name, output.order.grant);
  employ(output.order);
}

void host_actor::carry_out(const session::host_output::load_state& output) {
  count_start_step(output.name, output.grant);
  send(agent_, output);
}

void host_actor::carry_out(const session::host_output::ask_to_exit& output) {
  auto& running = instances_.at(output.instance);
  if (host_.is_offered(output.instance)) {
    if (const auto cost = cost_of_move(running, true); !cost.empty())
      return host_.on_cost(boot_now(), output.instance, cost);
  }
  if (output.requests_open)
    running.work_at_exit =
      std::make_unique<std::string>(host_.describe_work(output.instance, reading_of(running)));
  // Otherwise the reply to its last save would wait behind the backlog.
  if (output.overtakes && running.limit)
    running.limit->drop_backlog();
  // The look below takes this back if the instance gets through its mailbox after all.
  running.state->set_had_work(output.overtakes);
  running.state->set_reason(output.reason);
  // The rest is for its last save.
  running.state->set_exit_patience(
    std::chrono::ceil<std::chrono::milliseconds>(output.time_left * 2 / 3));
  if (!running.state->quits_when_ready()) {
    if (auto* actor = dynamic_cast<caf::scheduled_actor*>(running.actor->get())) {
      // A backlog alone is no loss, because the instance may still finish it.
      if (output.requests_open)
        net::look_for_work(*actor,
                           [state = running.state](auto work) { state->set_had_work(work != 0); });
      net::fail_streams_later(*actor);
    }
    fail_streams_of_children(*running.actor->get());
  }
  include_linked_workers(running.actor, output.overtakes ? caf::message_priority::high
                                                         : caf::message_priority::normal);
  auto exit = caf::make_message(caf::exit_msg{address(), caf::exit_reason::user_shutdown});
  if (output.overtakes)
    return net::send_ahead(running.actor, exit);
  // Of normal priority, which send_exit has not: it is handled after all that is in the mailbox.
  running.actor->enqueue(
    net::make_element(ctrl(), caf::make_message_id(caf::message_priority::normal), std::move(exit)),
    context());
}

void host_actor::carry_out(const session::host_output::kill& output) {
  if (output.overdue)
    log_.warn("killing a singleton that did not end within move_timeout; messages in its mailbox "
              "are lost",
              {{"name", output.name.text()}, {"reason", to_string(output.reason)}});
  const auto& running = instances_.at(output.instance);
  if (!output.overdue && host_.is_leaving())
    log_.warn("killing a singleton that has not quit, because its node must stop; its unsaved "
              "state and its mailbox are lost",
              {{"name", output.name.text()}, {"reason", to_string(output.reason)}});
  running.state->set_reason(output.reason);
  kill_with_children(running.actor);
}

caf::actor host_actor::agent_of(session::peer_id peer) const {
  return caf::actor_cast<caf::actor>(peers_.at(peer));
}

const caf::strong_actor_ptr& host_actor::front_of(instance& running) {
  if (running.front)
    return running.front;
  if (running.durable && running.state->is_woken())
    caf::anon_send(caf::actor_cast<caf::actor>(running.actor), has_caller_atom::value);
  using noted_request = std::shared_ptr<session::admitted_request>;
  if (mailboxes_)
    running.limit = std::make_shared<net::mailbox_limit>(
      running.actor, running.state->key(), mailboxes_,
      running.durable ? noted_request{running.state, &running.state->current_request()} : nullptr);
  return running.front = net::front_of(running.actor, running.traffic, running.limit);
}

void host_actor::carry_out(const session::host_output::open_passage& output) {
  auto& running = instances_.at(output.instance);
  if (const auto agent = agent_of(output.peer))
    send(agent, passage_atom::value, output.name.text(), output.grant.value,
         output.senders == session::passage_for::all_singletons, front_of(running),
         running.interface);
}

void host_actor::carry_out(const session::host_output::give_handle& output) {
  const auto agent = agent_of(output.peer);
  if (!agent)
    return;
  auto& running = instances_.at(output.instance);
  const auto& front = front_of(running);
  // I35: otherwise the handle judges the call when it is connected.
  const auto is_offered = [&](const auto& message) { return running.interface.contains(message); };
  if (const auto first = first_calls_.extract({output.peer, output.question});
      first && std::ranges::all_of(first.mapped().interface, is_offered))
    first.mapped().call.pass_to(front, context());
  send(agent, given_atom::value, output.question, front, running.interface);
}

void host_actor::carry_out(const session::host_output::deny_handle& output) {
  first_calls_.erase({output.peer, output.question});
  if (const auto agent = agent_of(output.peer))
    send(agent, not_given_atom::value, output.question);
}

void host_actor::carry_out(const session::host_output::ask_to_let_go& output) {
  ask_to_let_go(output, let_go_expires);
}

void host_actor::ask_to_let_go(const session::host_output::ask_to_let_go& output,
                               std::chrono::minutes timeout) {
  if (!peers_.contains(output.peer))
    return;
  const auto agent = agent_of(output.peer);
  if (!agent)
    return; // Its down_msg is on the way.
  const auto answered = [this, output] {
    host_.on_let_go(boot_now(), output.peer, output.name, output.grant);
    flush();
  };
  request(agent, timeout, let_go_atom::value, output.name.text(), output.grant.value)
    .then([answered](let_go_atom) { answered(); },
          [this, answered, output, timeout](const caf::error& error) {
            if (error == caf::sec::request_timeout)
              return ask_to_let_go(output, 2 * timeout);
            // A node that has ended has nothing under way.
            if (error != caf::sec::request_receiver_down
                && output.grant != session::host_output::probe_token)
              warn_of_peer(output.name, describe(error));
            answered();
          });
}

void host_actor::carry_out(const session::host_output::started& output) {
  log_.info("singleton started", {{"name", output.name.text()},
                                  {"type", output.type},
                                  {"actor", output.first_instance.value},
                                  {"token", output.grant.value}});
  send(agent_,
       singleton_started{output.name, output.grant, output.first_instance, output.can_wait});
}

void host_actor::carry_out(const session::host_output::start_failed& output) {
  starts_began_.erase({output.name.text(), output.grant.value});
  send(agent_, singleton_failed{output.name, output.grant, output.reason});
}

void host_actor::carry_out(const session::host_output::ended& output) {
  starts_began_.erase({output.name.text(), output.grant.value});
  log_.info("singleton ended",
            {{"name", output.name.text()}, {"token", output.grant.value}, {"why", output.reason}});
  send(agent_, singleton_ended{output.name, output.grant, output.failed, output.reason});
}

void host_actor::carry_out(const session::host_output::declined& output) {
  if (const auto known = instances_.find(output.instance); known != instances_.end()) {
    // It may have ignored an exit message.
    auto& state = *known->second.state;
    state.set_reason(stop_reason::none);
    state.set_exit_patience(std::chrono::milliseconds::max());
    state.allow_jobs();
    log_.info("a move of a rebalance is called off",
              {{"name", output.name.text()}, {"why", output.reason}});
  }
  send(agent_, registry::move_declined{{}, output.name, output.grant, output.offer, output.reason});
}

void host_actor::carry_out(const session::host_output::backing_off& output) {
  starts_began_.erase({output.name.text(), output.grant.value});
  send(agent_,
       singleton_backs_off{{{}, output.name, output.grant, true, output.failures, output.reason},
                           output.pause});
  log_.warn("singleton failed and will be restarted",
            {{"name", output.name.text()},
             {"token", output.grant.value},
             {"failures", output.failures},
             {"in_ms", std::chrono::duration_cast<std::chrono::milliseconds>(output.pause).count()},
             {"why", output.reason}});
}

void host_actor::carry_out(const session::host_output::restarted& output) {
  send(agent_,
       singleton_backs_off{{{}, output.name, output.grant, false, output.failures, output.reason},
                           output.pause});
  log_.info("singleton restarted", {{"name", output.name.text()},
                                    {"actor", output.instance.value},
                                    {"token", output.grant.value},
                                    {"failures", output.failures}});
}

void host_actor::carry_out(const session::host_output::handing_over& output) {
  if (output.instance.valid() && !output.is_offered)
    instances_.at(output.instance).state->set_reason(output.reason);
  log_.info("handing over singleton", {{"name", output.name.text()},
                                       {"token", output.grant.value},
                                       {"nodes", output.peers},
                                       {"reason", to_string(output.reason)}});
}

void host_actor::carry_out(const session::host_output::peer_timed_out& output) {
  warn_of_peer(output.name, "it did not answer in time");
}

void host_actor::warn_of_peer(const term& name, const std::string& why) {
  log_.warn("a node did not acknowledge the move of a singleton; messages that it still sends may "
            "be lost",
            {{"name", name.text()}, {"why", why}});
}

} // namespace paxtor::actors
