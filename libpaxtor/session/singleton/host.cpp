#include "libpaxtor/session/singleton/host.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

namespace {

bool is_due_within(const alarm_reading& alarm, duration span) {
  const auto span_ms = std::chrono::ceil<std::chrono::milliseconds>(span).count();
  return alarm.due_ms != 0 && alarm.due_ms <= alarm.now_ms + static_cast<std::uint64_t>(span_ms);
}

survey_order idle_survey_pass(int pass, const instance_reading& reading) {
  return {.pass = pass, .asks_children = !reading.quits_when_ready, .counts_new_messages = true};
}

} // namespace

// -- start, restart and end -----------------------------------------------------------------------

void host::on_start(const registry::start_singleton& order) {
  if (const auto* known = find(order.name, order.grant)) {
    if (known->first_instance.valid())
      output_.emplace_back(
        host_output::started{order.name, order.grant, known->first_instance, order.spec.type});
    return;
  }
  auto& hosted = all_[++last_number_];
  hosted.number = last_number_;
  hosted.order = order;
  hosted.is_in_spare_room = limits_.capacity != 0 && all_.size() > limits_.capacity;
  by_name_.emplace(std::pair{order.name, order.grant}, hosted.number);
  newest_order_ = std::max(newest_order_, order.grant);
  const auto [first, last] = early_.equal_range({order.name, order.grant});
  for (auto early = first; early != last; early = early_.erase(early))
    add_waiting(hosted, early->second);
  start_instance(hosted);
}

void host::on_session_over() {
  deny_early_requests();
  for (auto& [number, hosted] : all_) {
    hosted.is_orphan = hosted.is_orphan || !hosted.first_instance.valid();
    if (hosted.is_orphan)
      deny_waiting(hosted);
    report_start(hosted); // F1: the agent stops only what it knows.
  }
}

void host::report_start(singleton& hosted) {
  if (hosted.first_instance.valid() || !hosted.instance.valid())
    return;
  const auto& order = hosted.order;
  hosted.first_instance = hosted.instance;
  by_first_instance_.emplace(hosted.instance, hosted.number);
  output_.emplace_back(host_output::started{order.name, order.grant, hosted.instance,
                                            order.spec.type, !hosted.waiting.empty()});
}

void host::start_instance(singleton& hosted) {
  hosted.state = phase::spawning;
  auto& order = hosted.order;
  const bool durable = is_durable(hosted);
  if (durable && hosted.first_instance.valid() && !canary("RESTART_FROM_OLD_STATE"))
    output_.emplace_back(
      host_output::load_state{order.name, order.grant, registry::max_cell_bytes});
  else if (durable && order.bytes_to_fetch > 0)
    output_.emplace_back(host_output::load_state{order.name, order.grant, order.bytes_to_fetch});
  else
    output_.emplace_back(host_output::spawn{order});
  if (!canary("RESTART_FROM_OLD_STATE"))
    order.state = {};
}

void host::on_state_loaded(time_point now, const term& name, token grant, registry::cell state) {
  auto* hosted = find(name, grant);
  PAXTOR_CHECK("I34", hosted != nullptr && hosted->state == phase::spawning);
  if (hosted->stopped)
    finish(now, *hosted, true, "it was stopped while its state was loaded");
  else
    output_.emplace_back(
      host_output::spawn{{name, grant, hosted->order.spec, std::move(state), 0,
                          hosted->order.is_woken && !hosted->first_instance.valid()}});
}

void host::on_spawned(time_point now, const term& name, token grant, local_actor_id instance,
                      const singleton_times& times, bool initializing) {
  auto* found = find(name, grant);
  PAXTOR_CHECK("I34", found != nullptr && found->state == phase::spawning);
  auto& hosted = *found;
  hosted.state =
    initializing && !canary("HANDLE_BEFORE_INIT") ? phase::initializing : phase::running;
  hosted.times = times;
  hosted.instance = instance;
  hosted.spawned_at = hosted.active_at = now;
  hosted.used = hosted.retires = false;
  hosted.hand_over.on_spawned();
  by_instance_.emplace(instance, hosted.number);
  plain_instances_ += is_durable(hosted) ? 0 : 1;
  if (hosted.first_instance.valid()) {
    output_.emplace_back(host_output::restarted{name, grant, hosted.failures, hosted.last_failure,
                                                hosted.pause, instance});
  } else if (!hosted.order.can_return || hosted.state == phase::running || hosted.is_orphan) {
    report_start(hosted);
  }
  if (hosted.stopped)
    output_.emplace_back(host_output::kill{name, instance, hosted.stop_cause});
  else if (hosted.hand_over.is_under_way())
    continue_hand_over(now, hosted);
  else if (hand_over_limits_.hands_over_all(is_durable(hosted)))
    begin_hand_over(now, hosted, {.reason = stop_reason::drain, .awaits_order = true});
  else if (hosted.state == phase::running)
    answer_waiting(now, hosted);
  make_room_if_full(now);
}

void host::on_initialized(time_point now, local_actor_id instance) {
  auto* hosted = find(instance);
  if (hosted == nullptr || hosted->state != phase::initializing)
    return;
  hosted->state = phase::running;
  report_start(*hosted);
  if (!hosted->stopped && !hosted->hand_over.is_under_way())
    answer_waiting(now, *hosted);
}

void host::on_spawn_failed(time_point now, const term& name, token grant,
                           const std::string& reason) {
  auto* hosted = find(name, grant);
  PAXTOR_CHECK("I34", hosted != nullptr && hosted->state == phase::spawning);
  fail(now, *hosted, reason);
}

void host::on_terminating(local_actor_id instance) {
  if (auto* hosted = find(instance))
    hosted->state = phase::terminating;
}

std::string host::on_exited(time_point now, local_actor_id instance, bool failed,
                            const std::string& reason, const lost_work& lost) {
  auto* hosted = find(instance);
  if (hosted == nullptr)
    return {};
  if (!failed)
    report_start(*hosted); // Otherwise one that `can_return` has failed to start.
  by_instance_.erase(instance);
  plain_instances_ -= is_durable(*hosted) ? 0 : 1;
  hosted->instance = {};
  // An instance that has run for as long as the longest pause has recovered.
  if (now - hosted->spawned_at >= hosted->times.max_backoff)
    hosted->failures = 0;
  auto loss = hosted->hand_over.describe_loss(lost);
  if (!loss.empty())
    finish(now, *hosted, failed, std::string{ended_with_loss} + loss + " (" + reason + ")");
  else if (failed)
    fail(now, *hosted, reason);
  else if (hosted->hand_over.reason() == stop_reason::idle)
    finish(now, *hosted, false, std::string{ended_idle});
  else if (hosted->hand_over.reason() == stop_reason::retire)
    finish(now, *hosted, false, std::string{ended_retired});
  else
    finish(now, *hosted, false, reason);
  hand_over_all(now);
  return loss;
}

void host::on_stop(time_point now, local_actor_id first_instance, stop_reason cause,
                   const std::string& reason) {
  const auto known = by_first_instance_.find(first_instance);
  if (known == by_first_instance_.end())
    return;
  auto& hosted = all_.at(known->second);
  hosted.stopped = true;
  hosted.stop_cause = cause;
  const auto unreported = hosted.hand_over.on_stop(cause);
  set_timer(hosted, std::nullopt);
  if (hosted.instance.valid())
    output_.emplace_back(host_output::kill{hosted.order.name, hosted.instance, cause});
  else if (unreported)
    finish(now, hosted, true, unreported->reason);
  else if (hosted.state == phase::backing_off)
    finish(now, hosted, true, reason);
  // Otherwise its next instance is being made, and `on_spawned` kills it.
}

void host::fail(time_point now, singleton& hosted, const std::string& reason) {
  const bool restarts = hosted.order.spec.restart == registry::restart_policy::on_failure
                        && hosted.first_instance.valid() && !hosted.hand_over.is_under_way()
                        && (!hosted.stopped || canary("STOPPED_RESTARTS"));
  if (!restarts) {
    finish(now, hosted, true, reason);
    return;
  }
  const bool doubles = hosted.failures > 0 && !canary("BACKOFF_STAYS_SHORT");
  hosted.pause =
    std::min(doubles ? hosted.pause * 2 : hosted.times.min_backoff, hosted.times.max_backoff);
  hosted.state = phase::backing_off;
  hosted.last_failure = reason;
  ++hosted.failures;
  set_timer(hosted, now + hosted.pause);
  output_.emplace_back(host_output::backing_off{hosted.order.name, hosted.order.grant,
                                                hosted.failures, reason, hosted.pause});
}

void host::finish(time_point now, singleton& hosted, bool failed, std::string reason) {
  PAXTOR_CHECK("I34", !hosted.instance.valid());
  deny_waiting(hosted);
  while (!hosted.holders.empty())
    release(now, hosted, hosted.holders.begin()->first);
  set_timer(hosted, std::nullopt);
  take_passage_requests(hosted);
  if (!hosted.hand_over.may_report(failed, reason))
    return;
  const auto& order = hosted.order;
  if (hosted.first_instance.valid())
    output_.emplace_back(host_output::ended{order.name, order.grant, failed, std::move(reason)});
  else
    output_.emplace_back(host_output::start_failed{order.name, order.grant, std::move(reason)});
  by_first_instance_.erase(hosted.first_instance);
  by_name_.erase({order.name, order.grant});
  leaving_ -= hosted.hand_over.is_under_way() ? 1 : 0;
  all_.erase(std::uint64_t{hosted.number});
  makes_room_ = makes_room_ && lacks_room();
}

// -- handles --------------------------------------------------------------------------------------

void host::on_handle_request(time_point now, peer_id peer, std::uint64_t question, const term& name,
                             token grant) {
  auto* hosted = find(name, grant);
  if (grant > newest_order_) {
    if (early_.empty())
      early_until_ = now + limits_.peer_timeout;
    early_.emplace(std::pair{name, grant}, handle_request{peer, question});
    return;
  }
  if (hosted == nullptr || hosted->is_orphan || hosted->hand_over.is_under_way()) { // I58
    if (hosted != nullptr && hosted->instance.valid() && canary("MOVING_HANDLE_IS_GIVEN"))
      output_.emplace_back(host_output::give_handle{peer, question, hosted->instance});
    else
      output_.emplace_back(host_output::deny_handle{peer, question});
    // Its answer shows when the denial has reached it: see `on_late_answer`.
    if (hosted != nullptr && hosted->hand_over.is_offered()) {
      late_.on_asked(now, peer, name, grant);
      output_.emplace_back(host_output::ask_to_let_go{peer, name, grant});
    }
    return;
  }
  add_waiting(*hosted, {peer, question});
  if (hosted->state == phase::running && !hosted->stopped)
    answer_waiting(now, *hosted);
}

void host::add_waiting(singleton& hosted, handle_request request) {
  hosted.holders.try_emplace(request.peer);
  peers_[request.peer].holds.insert(hosted.number);
  // Without an instance the request waits: asking again and again would bring nothing sooner.
  if (hosted.state != phase::backing_off || !canary("BACKOFF_FORGETS_CALLERS"))
    hosted.waiting.push_back(request);
}

void host::deny_early_requests() {
  for (const auto& [wanted, request] : std::exchange(early_, {}))
    output_.emplace_back(host_output::deny_handle{request.peer, request.question});
}

void host::answer_waiting(time_point now, singleton& hosted) {
  for (const auto& request : std::exchange(hosted.waiting, {})) {
    output_.emplace_back(host_output::give_handle{request.peer, request.question, hosted.instance});
    hosted.used = true;
    hosted.active_at = now;
  }
  plan_passivation(now, hosted);
}

void host::deny_waiting(singleton& hosted) {
  for (const auto& request : std::exchange(hosted.waiting, {}))
    output_.emplace_back(host_output::deny_handle{request.peer, request.question});
}

// -- passivation ----------------------------------------------------------------------------------

void host::on_retire(time_point now, local_actor_id instance) {
  auto* hosted = find(instance);
  if (hosted == nullptr || hosted->stopped)
    return;
  hosted->retires = true; // A hand-over that is under way may be called off.
  if (!hosted->hand_over.is_under_way() && hosted->state != phase::initializing)
    plan_passivation(now, *hosted);
}

void host::on_idle_checked(time_point now, local_actor_id instance, bool active,
                           const alarm_reading& alarm) {
  auto* hosted = find(instance);
  if (hosted == nullptr || hosted->hand_over.is_under_way() || hosted->stopped)
    return;
  const auto idle = idle_timeout_of(*hosted);
  if (active || (is_due_within(alarm, idle) && !canary("PASSIVATES_BEFORE_ALARM")))
    hosted->active_at = now;
  if (!hosted->retires && hosted->may_passivate && now - hosted->active_at >= idle)
    begin_hand_over(now, *hosted, {.reason = stop_reason::idle});
  else
    plan_passivation(now, *hosted);
}

bool host::awaits_probe(time_point now, const singleton& hosted) {
  bool awaits = false;
  for (const auto& [id, asked_at] : hosted.holders) {
    auto& peer = peers_.at(id);
    if (peer.await_probe.empty()) {
      // One answer serves all singletons for a while. That of a slow link is too old at once.
      if (peer.probed_at >= now - limits_.peer_timeout / 2)
        continue;
      peer.probed_at = now;
      output_.emplace_back(
        host_output::ask_to_let_go{id, hosted.order.name, host_output::probe_token});
    }
    peer.await_probe.insert(hosted.number);
    awaits = true;
  }
  return awaits;
}

void host::end_probe(time_point now, peer_state& peer) {
  for (const auto number : std::exchange(peer.await_probe, {}))
    if (const auto known = all_.find(number); known != all_.end() && known->second.is_serving())
      plan_passivation(now, known->second);
}

bool host::lacks_room() const {
  return all_.size() - leaving_ + std::max<std::uint64_t>(limits_.capacity / 10, 1)
         > limits_.capacity;
}

void host::make_room_if_full(time_point now) {
  if (makes_room_ || limits_.capacity == 0 || all_.size() - leaving_ < limits_.capacity
      || canary("FULL_HOST_KEEPS_IDLE"))
    return;
  makes_room_ = true;
  // Timers that are overdue run in their order, so the instance that was used last stays longest.
  for (auto& [number, hosted] : all_)
    if (hosted.is_serving())
      plan_passivation(now, hosted);
}

duration host::shortened(duration usual) const {
  return makes_room_ ? std::min(usual, limits_.idle_when_full) : usual;
}

duration host::idle_timeout_of(const singleton& hosted) const {
  const auto idle = shortened(hosted.times.idle_timeout);
  return hosted.is_in_spare_room ? std::min(idle, limits_.idle_in_spare_room) : idle;
}

void host::plan_passivation(time_point now, singleton& hosted) {
  // The message that started the instance still waits at its sender. If the instance ended before
  // that node has the handle, the message would start one instance after the other.
  const auto earliest =
    hosted.used ? hosted.spawned_at : hosted.spawned_at + shortened(limits_.peer_timeout);
  const auto idle = idle_timeout_of(hosted);
  if (hosted.retires && earliest <= now)
    begin_hand_over(now, hosted, {.reason = stop_reason::retire});
  else if (hosted.retires)
    set_timer(hosted, earliest);
  else if (idle > duration::zero())
    set_timer(hosted,
              std::max(earliest, std::min(hosted.active_at + idle, now + check_interval(idle))));
}

// -- checks ---------------------------------------------------------------------------------------

std::optional<survey_order> host::on_idle_read(time_point now, const host_output::check_idle& check,
                                               bool active, const instance_reading& reading) {
  // A survey wakes the actors, so only the check that would passivate them makes one.
  if (!active && check.is_last && !reading.quits_when_ready)
    return idle_survey_pass(1, reading);
  on_idle_checked(now, check.instance, active || reading.awaits_replies, reading.alarm);
  return std::nullopt;
}

std::optional<survey_order> host::on_work_read(time_point now,
                                               const host_output::check_requests& check,
                                               const instance_reading& reading) {
  auto* hosted = find(check.instance);
  if (hosted == nullptr)
    return std::nullopt;
  const auto found = hosted->hand_over.on_read(now, check.round, reading);
  if (found.cost.empty())
    on_requests_checked(now, check.instance, found.work, found.round);
  else
    on_cost(now, check.instance, found.cost);
  return found.survey;
}

std::optional<survey_order> host::on_surveyed(time_point now, local_actor_id instance,
                                              const survey_result& result,
                                              const instance_reading& reading) {
  auto* hosted = find(instance);
  if (hosted == nullptr)
    return std::nullopt;
  if (needs_another_pass(result, reading))
    return result.is_for_hand_over ? hosted->hand_over.survey_pass(result.pass + 1, reading)
                                   : idle_survey_pass(result.pass + 1, reading);
  if (result.is_for_hand_over) {
    const auto found = hosted->hand_over.on_surveyed(now, result, reading);
    on_requests_checked(now, instance, found.work, found.round);
  } else {
    const bool active = work_that_counts(result.found, reading) != 0 || reading.has_new_message
                        || reading.awaits_replies;
    on_idle_checked(now, instance, active, reading.alarm);
  }
  return std::nullopt;
}

// -- time -----------------------------------------------------------------------------------------

void host::set_timer(singleton& hosted, std::optional<time_point> due) {
  if (hosted.due)
    timers_.erase({*hosted.due, hosted.number});
  hosted.due = due;
  if (due)
    timers_.emplace(*due, hosted.number);
}

void host::tick(time_point now) {
  if (early_until_ <= now)
    deny_early_requests();
  hand_over_all(now);
  for (auto left = limits_.timers_at_once;
       left > 0 && !timers_.empty() && timers_.begin()->first <= now; --left) {
    auto& hosted = all_.at(timers_.begin()->second);
    set_timer(hosted, std::nullopt);
    on_timer(now, hosted);
  }
}

void host::on_timer(time_point now, singleton& hosted) {
  if (hosted.hand_over.is_under_way()) {
    on_hand_over_timer(now, hosted);
  } else if (hosted.state == phase::backing_off) {
    start_instance(hosted);
  } else if (hosted.retires) {
    plan_passivation(now, hosted);
  } else {
    hosted.may_passivate = now - hosted.active_at >= idle_timeout_of(hosted);
    if (hosted.may_passivate && awaits_probe(now, hosted))
      hosted.may_passivate = false;
    else
      output_.emplace_back(host_output::check_idle{hosted.instance, hosted.may_passivate});
  }
}

std::optional<time_point> host::next_wake() const {
  auto due = timers_.empty() ? time_point::max() : timers_.begin()->first;
  if (!early_.empty())
    due = std::min(due, early_until_);
  due = std::min(due, hand_over_limits_.next_wake());
  return due != time_point::max() ? std::optional{due} : std::nullopt;
}

// -- queries --------------------------------------------------------------------------------------

auto host::find(const term& name, token grant) const -> const singleton* {
  const auto known = by_name_.find({name, grant});
  return known != by_name_.end() ? &all_.at(known->second) : nullptr;
}

auto host::find(const term& name, token grant) -> singleton* {
  const auto known = by_name_.find({name, grant});
  return known != by_name_.end() ? &all_.at(known->second) : nullptr;
}

auto host::find(local_actor_id instance) -> singleton* {
  const auto known = by_instance_.find(instance);
  return known != by_instance_.end() ? &all_.at(known->second) : nullptr;
}

auto host::find(local_actor_id instance) const -> const singleton* {
  const auto known = by_instance_.find(instance);
  return known != by_instance_.end() ? &all_.at(known->second) : nullptr;
}

local_actor_id host::instance_of(const term& name, token grant) const {
  const auto* hosted = find(name, grant);
  return hosted != nullptr ? hosted->instance : local_actor_id{};
}

std::optional<singleton_failures> host::failures_of(time_point now, const term& name,
                                                    token grant) const {
  const auto* hosted = find(name, grant);
  if (hosted == nullptr)
    return std::nullopt;
  singleton_failures result;
  if (hosted->instance.valid() && now - hosted->spawned_at >= hosted->times.max_backoff)
    return result;
  result.in_a_row = hosted->failures;
  result.last = hosted->last_failure;
  if (hosted->state == phase::backing_off && !hosted->hand_over.is_under_way())
    result.restart_in = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::max(hosted->due.value_or(now) - now, duration::zero()));
  return result;
}

bool host::has_instances() const {
  return !by_instance_.empty() || std::ranges::any_of(all_, [](const auto& entry) {
    return entry.second.state == phase::spawning;
  });
}

bool host::empty() const {
  return all_.empty() && by_name_.empty() && by_first_instance_.empty() && by_instance_.empty()
         && timers_.empty() && peers_.empty() && early_.empty() && peers_asked_ == 0
         && leaving_ == 0 && passage_requests_.empty() && late_.empty();
}

} // namespace paxtor::session
