#include "test/sim/durable_model.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

std::uint64_t whole_ms(duration time) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count());
}

session::durable_settings durable_settings_of(const knobs& how, const process& home,
                                              generator& random) {
  session::durable_settings settings{home.schema(), whole_ms(how.remember), whole_ms(how.hold),
                                     whole_ms(how.hold * 4)};
  if (how.rows_percent == 0)
    return settings;
  settings.nonce = random.next() | 1U;
  settings.full_save_bytes = random.between(1, 5000);
  settings.sweep_bytes = random.between(1, 40);
  settings.max_forgotten = random.below(4);
  settings.messages = {.delivery_messages = random.between(1, 8),
                       .open_tries = random.between(1, 4),
                       .longest_pause_ms = whole_ms(how.hold) + 10,
                       .wake_every_ms = whole_ms(how.ttl),
                       .longest_sleep_ms = whole_ms(how.ttl * 2),
                       .stuck_after_ms = whole_ms(how.ttl)};
  return settings;
}

} // namespace

durable_model::durable_model(sim_context& all, process& home, node_side& node, host_side& host,
                             generator random)
    : all_(all), home_(home), node_(node), host_(host), random_(random) {}

// -- the agent's side -----------------------------------------------------------------------------

void durable_model::load(const term& name, token grant, std::uint64_t bytes) {
  ++all_.counts.states_loaded;
  host_.tell_agent([this, name, grant, bytes](session::agent&, time_point now) {
    node_.core().saves().load(now, name, grant, bytes);
  });
}

void durable_model::on_result(const session::save_result& outcome) {
  home_.later(draw(random_, 0us, 300us), [this, outcome] { saved(outcome); });
}

void durable_model::on_result(const session::load_result& outcome) {
  home_.later(draw(random_, 0us, 300us), [this, outcome] { host_.loaded(outcome); });
}

bool durable_model::at_rest() const {
  return node_.core().saves().empty();
}

// -- an instance's life ---------------------------------------------------------------------------

void durable_model::begin(local_actor_id id, const registry::start_singleton& order) {
  session::durable_instance rules{order.name, order.grant, order.state,
                                  durable_settings_of(all_.how, home_, random_),
                                  pauses_.find(order.name)};
  const state_checker::place where{home_.cluster(), {state_kind::singleton, order.name}};
  const auto value = rules.value();
  const auto state = turn_of_value(value.view());
  const auto padding = value.empty() ? 0 : value.size() - value_of_turn(state, 0).size();
  instances_.emplace(
    id, instance{id, std::move(rules), where, order.grant, state, value.empty(), padding});
  open_inbox(instances_.at(id));
  // An instance whose session is over in the log may begin with anything: it is fenced.
  if (home_.record().log.judged().names().runs_under(order.name, order.grant)) {
    all_.judge.hear(all_.states.begins(where, state));
    check_map(instances_.at(id));
    if (order.state.schema > home_.schema())
      all_.judge.hear(wrong("state handed on", home_.name() + " gets " + order.name.text()
                                                 + " in a schema that it does not read"));
  }
  wake(id, 0us);
}

void durable_model::quit(local_actor_id id, const char* why) {
  auto& self = instances_.at(id);
  self.quits_because = why;
  self.rules.close();
  wake(id, 0us);
}

void durable_model::ended(local_actor_id id) {
  if (const auto found = instances_.extract(id))
    for (const auto& [number, held] : found.mapped().held)
      held.answer(errc::outcome_unknown);
}

void durable_model::wake(local_actor_id id, duration delay) {
  home_.later(delay, [this, id] {
    const auto found = instances_.find(id);
    if (found == instances_.end())
      return;
    auto& self = found->second;
    run_alarm(self);
    run_named_alarms(self);
    send_messages(self);
    if (self.rules.may_exit()) {
      all_.judge.hear(all_.states.ends_in_order(self.where, self.state));
      return host_.end(id, false, self.quits_because);
    }
    arm(id, self);
    if (self.rules.wants_save())
      save(id, self);
  });
}

// -- turns ----------------------------------------------------------------------------------------

std::uint64_t durable_model::cluster_ms() const {
  const auto heard_ms = node_.get_agent().cluster_time().ms_at(node_.now());
  return heard_ms != 0 ? heard_ms : home_.wall_ms();
}

std::uint64_t durable_model::read_clock(instance& self) {
  const auto now_ms = home_.wall_ms();
  self.rules.on_clocks_read(now_ms, cluster_ms());
  all_.states.read_clock(self.where.key, std::min(now_ms, cluster_ms()));
  return now_ms;
}

std::uint64_t durable_model::draw_alarm(std::uint64_t now_ms) {
  return now_ms - 2 + whole_ms(draw_around(random_, all_.how.hold));
}

void durable_model::change(instance& self, const state_call& call, std::uint64_t now_ms) {
  self.erased = call.action == state_call::kind::erase;
  self.padding = call.padding;
  self.rules.on_edit();
  if (call.action == state_call::kind::set_alarm)
    self.rules.set_alarm(draw_alarm(now_ms));
  else if (call.action != state_call::kind::change)
    self.rules.set_alarm(0);
  const auto before = self.state;
  const auto keep_until_ms =
    call.own_key ? call.expires_ms : std::max(now_ms, cluster_ms()) + whole_ms(all_.how.remember);
  self.state = all_.states.ran(
    self.where.key, {before, self.rules.alarm_ms(), self.erased, call.key, keep_until_ms});
  all_.note(self.state, home_.name() + " " + name_of_cell(self.where.key) + " turn "
                          + std::to_string(self.state) + " after " + std::to_string(before)
                          + ", alarm " + std::to_string(self.rules.alarm_ms()) + " " + call.key);
  change_rows(self, before, now_ms);
}

void durable_model::handle(local_actor_id id, const state_call& call, reply answer) {
  using key_status = session::durable_instance::key_status;
  auto& self = instances_.at(id);
  const auto now_ms = read_clock(self);
  begin_turn(self);
  if (!call.forget.empty())
    self.rules.forget(call.forget);
  const auto status =
    call.key.empty() ? key_status::fresh : self.rules.check_key(now_ms, call.key, call.expires_ms);
  if (status != key_status::fresh && status != key_status::repeated)
    return answer(status == key_status::no_room   ? errc::overloaded
                  : status == key_status::expired ? errc::timed_out
                                                  : errc::invalid);

  const session::reply_id number{++last_reply_};
  held_reply held{call, std::move(answer), 0, status == key_status::repeated};
  if (held.is_repeat) {
    held.state = turn_of_value(self.rules.reply_of(call.key).value_or(blob{}).view());
  } else {
    if (call.action != state_call::kind::read)
      change(self, call, now_ms);
    else if (random_.chance(20))
      self.rules.on_edit(); // It changes nothing.
    held.state = self.state;
    if (!call.key.empty())
      self.rules.record(now_ms, call.key, call.expires_ms, value_of_turn(self.state, 0));
  }
  if (call.one_way)
    held.answer(errc::outcome_unknown);
  else if (held.is_repeat ? self.rules.admit_repeat(number, call.key) : admit(self, number))
    release(self, held);
  else
    self.held.emplace(number, std::move(held));
  // Other messages may come before it saves.
  wake(id, draw(random_, 0us, 300us));
}

bool durable_model::admit(instance& self, session::reply_id number) {
  const bool leaves = self.rules.admit(number, node_.get_agent().valid(node_.now()));
  // The answer is out of date only if the next instance has saved before the request was sent. That
  // is too rare to wait for.
  if (leaves && !home_.record().log.judged().names().runs_under(self.where.key.second, self.grant))
    all_.judge.hear(wrong("linearizable state", name_of_cell(self.where.key) + " answers on "
                                                  + home_.name() + ", which has lost it"));
  return leaves;
}

void durable_model::release(const instance& self, const held_reply& held) {
  all_.counts.repeats += held.is_repeat ? 1 : 0;
  all_.judge.hear(held.is_repeat ? all_.states.repeated(self.where, held.state, held.call.key)
                                 : all_.states.answered(self.where, held.state, held.call.asked));
  held.answer(errc::none);
}

// -- alarms ---------------------------------------------------------------------------------------

std::uint64_t durable_model::alarm_ms(local_actor_id id) const {
  return has(id) ? instances_.at(id).rules.first_alarm_ms() : 0;
}

void durable_model::run_alarm(instance& self) {
  const auto now_ms = read_clock(self);
  self.rules.tick(now_ms);
  begin_turn(self);
  const auto due_ms = self.rules.take_due_alarm(now_ms);
  if (!due_ms)
    return;
  all_.judge.hear(all_.states.rings(self.where.key, self.state, *due_ms, now_ms));
  if (!all_.calm && random_.chance(10))
    return self.rules.on_alarm_failed(now_ms, *due_ms);
  ++all_.counts.alarms;
  // When it is calm the value does not grow, so a full quota must not keep an alarm from running.
  const bool again = !all_.calm && random_.chance(40);
  const auto padding = self.padding + (again ? 16 : 0);
  change(self, {again ? state_call::kind::set_alarm : state_call::kind::change, padding}, now_ms);
  self.rules.on_alarm_done();
}

void durable_model::arm(local_actor_id id, instance& self) {
  const auto due_ms = self.rules.next_wake_ms();
  if (due_ms == 0)
    return;
  // It looks at least once in a ttl, because the clock may jump.
  const auto left_ms = std::min(due_ms - std::min(due_ms, home_.wall_ms()), whole_ms(all_.how.ttl));
  const duration left = std::chrono::milliseconds{static_cast<std::int64_t>(left_ms)};
  const auto now = all_.events.now();
  if (now < self.wake_at && self.wake_at <= now + left)
    return;
  self.wake_at = now + left;
  wake(id, left);
}

// -- saves ----------------------------------------------------------------------------------------

void durable_model::save(local_actor_id id, instance& self) {
  const auto value = self.erased ? blob{} : value_of_turn(self.state, self.padding);
  if (const auto replies = self.rules.skip_save(value)) {
    // Turns that led from one empty value to another have left nothing, and count as reads.
    if (self.erased && self.rules.value().empty())
      self.state = self.saved_state;
    for (const auto number : *replies) {
      auto held = std::move(self.held.extract(number).mapped());
      held.state = self.state;
      release(self, held);
    }
    return wake(id, 0us);
  }
  self.saved_state = self.state;
  const auto command = self.rules.take_save(read_clock(self), value);
  if (!command)
    return give_up(id, errc::invalid);
  self.queued_states.push_back(self.state);
  send_save(self, *command);
}

void durable_model::begin_turn(instance& self) {
  self.rules.end_turn();
  if (!self.rules.is_save_full())
    return;
  self.rules.queue_save(read_clock(self),
                        self.erased ? blob{} : value_of_turn(self.state, self.padding));
  if (!self.rules.is_save_full())
    self.queued_states.push_back(self.saved_state = self.state);
  send_save(self, self.rules.take_queued());
}

void durable_model::send_save(instance& self, const std::optional<registry::save>& command) {
  if (!command)
    return;
  all_.states.saves(self.where.key, self.grant, self.queued_states.front());
  self.queued_states.pop_front();
  host_.tell_agent([this, id = self.id, taken = *command](session::agent&, time_point now) {
    node_.core().saves().save(now, id, taken);
  });
}

void durable_model::saved(const session::save_result& outcome) {
  const auto found = instances_.find(outcome.instance);
  if (found == instances_.end())
    return;
  if (outcome.code != errc::none)
    return give_up(outcome.instance, outcome.code);
  auto& self = found->second;
  for (const auto number : self.rules.on_saved(outcome.version))
    release(self, self.held.extract(number).mapped());
  send_save(self, self.rules.take_queued());
  wake(outcome.instance, 0us);
}

void durable_model::give_up(local_actor_id id, errc code) {
  auto& self = instances_.at(id);
  const bool refuses = session::durable_instance::code_for_callers(code) != errc::outcome_unknown;
  pauses_.remember(self.where.key.second, self.rules.pause_after_refusal(home_.wall_ms(), code));
  all_.counts.saves_refused += refuses ? 1 : 0;
  if (code == errc::conflict)
    all_.judge.hear(wrong("state is kept", name_of_cell(self.where.key)
                                             + " was changed behind the back of its instance"));
  for (const auto number : self.rules.abandon()) {
    const auto held = std::move(self.held.extract(number).mapped());
    if (refuses && (held.is_repeat || held.call.action != state_call::kind::read))
      all_.judge.hear(all_.states.refused(self.where, held.state));
    held.answer(session::durable_instance::code_for_callers(code));
  }
  host_.end(id, true, "a save has failed");
}

} // namespace paxtor::sim
