#include "test/sim/instance_model.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "libpaxtor/paxos/visit.hpp"
#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

constexpr const char* turn_is_undone = "a failed turn is undone";

std::uint64_t whole_ms(duration time) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count());
}

session::durable_settings durable_settings_of(const knobs& how, const process& home,
                                              generator& random) {
  const session::back_off_limits pauses{whole_ms(how.hold), whole_ms(how.hold * 4)};
  session::durable_settings settings{.schema = home.schema(),
                                     .remember_ms = whole_ms(how.remember),
                                     .transactional = random.chance(90),
                                     .alarm_pauses = pauses,
                                     .refusal_pauses = pauses};
  if (how.rows_percent == 0)
    return settings;
  settings.nonce = random.next() | 1U;
  settings.challenge_patience_ms = how.mends ? whole_ms(how.ttl) : 0;
  settings.full_save_bytes = random.between(1, 5000);
  settings.max_queued_bytes = random.between(1, 50'000);
  settings.sweep_bytes = random.between(1, 40);
  settings.max_forgotten = random.below(4);
  settings.messages = {.delivery_messages = random.between(1, 8),
                       .open_tries = random.between(1, 4),
                       .pauses = {10, whole_ms(how.hold) + 10},
                       .wake_every_ms = whole_ms(how.ttl),
                       .longest_sleep_ms = whole_ms(how.ttl * 2),
                       .stuck_after_ms = whole_ms(how.ttl),
                       .withdrawal_ms = random.between(
                         1, whole_ms(random.chance(50) ? how.ttl : how.delay_max * 4) + 1),
                       .saves_error_after_ms = whole_ms(how.hold),
                       .tidies_after_ms = random.between(
                         0, whole_ms(random.chance(50) ? how.ttl / 2 : how.delay_max * 4))};
  settings.messages.marks_after_ms = random.between(0, settings.messages.tidies_after_ms);
  return settings;
}

errc code_of_refusal(session::call_refusal refusal) {
  switch (refusal) {
    case session::call_refusal::closing:
      return errc::not_delivered;
    case session::call_refusal::backlogged:
    case session::call_refusal::no_room_for_key:
      return errc::overloaded;
    case session::call_refusal::expired_key:
      return errc::timed_out;
    case session::call_refusal::reused_key:
    case session::call_refusal::invalid_key:
      break;
  }
  return errc::invalid;
}

} // namespace

instance_model::instance_model(durable_model& owner, local_actor_id id,
                               const registry::start_singleton& order)
    : owner_(owner),
      all_(owner.all_),
      random_(owner.random_),
      id_(id),
      where_{owner.home_.cluster(), {state_kind::singleton, order.name}},
      grant_(order.grant),
      turns_(*this, {order.name, order.grant, order.state,
                     durable_settings_of(all_.how, owner.home_, random_),
                     owner.refusals_.find(order.name)}) {
  const auto value = turns_.instance().value();
  saved_state_ = turn_of_value(value.view());
  memory_ = {saved_state_, value.empty(),
             value.empty() ? 0 : value.size() - value_of_turn(saved_state_, 0).size()};
}

void instance_model::wrong_if(bool is_wrong, const char* rule, const std::string& text) {
  if (is_wrong)
    all_.judge.hear(
      wrong(rule, name_of_cell(where_.key) + " on " + owner_.home_.name() + " " + text));
}

// -- its life -------------------------------------------------------------------------------------

void instance_model::start(const registry::start_singleton& order) {
  auto& home = owner_.home_;
  open_inbox();
  // An instance whose session is over in the log may begin with anything: it is fenced.
  if (home.record().log.judged().names().runs_under(order.name, order.grant)) {
    all_.judge.hear(all_.states.begins(where_, memory_.state));
    check_map();
    wrong_if(order.state.schema > home.schema(), "state handed on",
             "has a schema that its host does not read");
  }
  // The actor's function sets the next alarm, and the one that is due must ring all the same.
  if (order.state.alarm_ms != 0 && order.state.alarm_ms <= home.wall_ms() && !all_.calm
      && random_.chance(30))
    turns_.rows().set_alarm(home.wall_ms() + 1 + whole_ms(all_.how.hold));
  turns_.on_started(true);
  settle_after(0us);
}

void instance_model::quit(const char* why) {
  const auto now = owner_.node_.now();
  const auto patience = draw(random_, 0us, all_.how.hold);
  quits_because_ = why;
  patient_until_ = std::max(patient_until_, now + patience);
  turns_.close(now, patience, random_.chance(70));
  settle_after(0us);
}

void instance_model::on_passivated() {
  // A sender needs this long at most, unless something fails. A jump of the clock ends the wait.
  const auto recent = all_.events.now() - all_.how.ttl / 2;
  for (const auto& [sender, since] : challenged_)
    wrong_if(all_.how.mends && since.at > recent && since.clock_jumps == all_.counts.clock_jumps
               && !all_.calm,
             "a message arrives", "is passivated before " + sender + " can meet its challenge");
}

void instance_model::on_ended() {
  return_waiters();
  end_promises();
  for (const auto& [number, held] : std::exchange(held_, {}))
    held.answer(errc::outcome_unknown);
}

void instance_model::later(duration delay, std::function<void(instance_model&)> step) {
  owner_.home_.later(delay,
                     [&owner = owner_, id = id_, step = std::move(step)] { owner.run(id, step); });
}

void instance_model::settle_after(duration delay) {
  later(delay, [](instance_model& self) { self.settle(); });
}

void instance_model::settle() {
  turns_.settle();
  notice_skipped_save();
  settle_waiters();
  if (must_end_)
    return;
  if (!turns_.may_exit(owner_.node_.now()))
    return arm();
  all_.judge.hear(all_.states.ends_in_order(where_, memory_.state));
  must_end_ = {false, quits_because_};
}

void instance_model::arm() {
  // It looks at least once in a ttl, because the clock may jump.
  std::optional<duration> left;
  if (const auto due_ms = turns_.next_wake_ms(); due_ms != 0)
    left = std::chrono::milliseconds{
      std::min(due_ms - std::min(due_ms, owner_.home_.wall_ms()), whole_ms(all_.how.ttl))};
  if (owner_.node_.now() < patient_until_)
    left = std::min(left.value_or(duration::max()), all_.how.hold / 4 + 1ms);
  if (const auto wake = waiters_.next_wake())
    left = std::clamp<duration>(*wake - owner_.node_.now(), 0us, left.value_or(duration::max()));
  if (turns_.wants_settle())
    left = 0us;
  const auto now = all_.events.now();
  if (!left || (now < wake_at_ && wake_at_ <= now + *left))
    return;
  wake_at_ = now + *left;
  settle_after(*left);
}

session::clock_reading instance_model::read_clocks() {
  const auto now_ms = owner_.home_.wall_ms();
  all_.states.read_clock(where_.key, std::min(now_ms, owner_.cluster_ms()));
  return {now_ms, owner_.cluster_ms()};
}

bool instance_model::has_lease() {
  return owner_.node_.get_agent().valid(owner_.node_.now());
}

// -- the value, and failures ----------------------------------------------------------------------

result<blob> instance_model::encode_value() {
  wrong_if(memory_.is_spoiled, turn_is_undone, "encodes the value of a handler that has failed");
  return memory_.encoded();
}

bool instance_model::restore_value(const blob& encoded, std::uint64_t /*schema*/) {
  wrong_if(encoded != memory_before_.encoded(), turn_is_undone,
           "gets back another value than that of turn " + std::to_string(memory_before_.state));
  if (memory_.state != memory_before_.state)
    all_.judge.hear(all_.states.refused(where_, memory_.state));
  memory_ = memory_before_;
  state_by_save_[turns_.instance().progress().next] = memory_.state;
  return true;
}

void instance_model::begin_handler() {
  // After a fatal turn, only the actions of a committed save still run.
  wrong_if(memory_.is_spoiled && !must_end_, turn_is_undone,
           "runs a handler on the value of one that has failed");
  memory_before_ = memory_;
  last_sent_before_ = last_sent_;
}

session::turn_result instance_model::end_handler() {
  if (all_.calm || must_end_ || !random_.chance(8))
    return std::nullopt;
  spoil();
  if (random_.chance(50))
    return session::turn_failure{.why = "it throws"};
  return session::turn_failure{session::turn_failure::kind::limit, "it is full", errc::invalid};
}

void instance_model::spoil() {
  turns_.on_change();
  if (random_.chance(70)) {
    turns_.on_edit();
    memory_.is_spoiled = true;
  }
  turns_.rows().set_alarm(1);
  spoil_rows();
  held_.emplace(turns_.after_save(), held_reply{[this](errc code) {
                  wrong_if(code == errc::none, turn_is_undone,
                           "runs the action of a handler that has failed");
                }});
}

void instance_model::on_turn_undone(session::turn_cause /*cause*/,
                                    const session::turn_failure& /*failure*/) {
  ++all_.counts.turns_undone;
  last_sent_ = last_sent_before_;
}

void instance_model::on_fatal_turn(session::turn_cause /*cause*/,
                                   const session::turn_failure& /*failure*/,
                                   const session::after_refusal& next) {
  owner_.refusals_.remember(where_.key.second, next);
  wrong_if(turns_.instance().settings().transactional, turn_is_undone,
           "ends for a failed turn, although its type is transactional");
  must_end_ = {true, "an exception"};
}

// -- turns ----------------------------------------------------------------------------------------

std::uint64_t instance_model::draw_alarm() {
  return owner_.home_.wall_ms() - 2 + whole_ms(draw_around(random_, all_.how.hold));
}

std::uint64_t instance_model::remember_ms(const state_call& call) const {
  // Production keeps an added key for a minute after the deadline, which is longer than a run.
  return whole_ms(call.wait.has_added_key ? call.wait.time_left + all_.how.ttl : all_.how.remember);
}

void instance_model::change(const state_call& call) {
  turns_.on_change();
  turns_.on_edit();
  auto& rows = turns_.rows();
  if (call.action == state_call::kind::set_alarm)
    rows.set_alarm(draw_alarm());
  else if (call.action != state_call::kind::change)
    rows.set_alarm(0);
  const auto before = memory_.state;
  const bool erases = call.action == state_call::kind::erase;
  const auto keep_until_ms =
    call.own_key ? call.expires_ms
                 : std::max(owner_.home_.wall_ms(), owner_.cluster_ms()) + remember_ms(call);
  memory_ = {
    all_.states.ran(where_.key, {before, rows.alarm_ms(), erases, call.key, keep_until_ms}), erases,
    call.padding};
  state_by_save_[turns_.instance().progress().next] = memory_.state;
  all_.note(memory_.state, owner_.home_.name() + " " + name_of_cell(where_.key) + " turn "
                             + std::to_string(memory_.state) + " after " + std::to_string(before)
                             + ", alarm " + std::to_string(rows.alarm_ms()) + " " + call.key);
  change_rows(before);
}

auto instance_model::run_call(const state_call& call, const std::shared_ptr<promise>& made)
  -> std::variant<session::call_reply, session::turn_failure> {
  begin_handler();
  if (!is_met(call.condition))
    return say_not_yet(call);
  check_order(call);
  if (call.action != state_call::kind::read)
    change(call);
  else if (random_.chance(20))
    turns_.on_edit(); // It changes nothing.
  if (call.action == state_call::kind::read && !call.key.empty())
    all_.states.read(memory_.state, call.key);
  if (!all_.calm && random_.chance(10))
    held_.emplace(turns_.after_save(), held_reply{[](errc) {}, memory_.state, call.asked});
  if (!all_.calm && random_.chance(10))
    request_something();
  if (made)
    use_promise(made);
  if (auto failure = end_handler())
    return std::move(*failure);
  return session::call_reply{!call.one_way && !made, value_of_turn(memory_.state, 0)};
}

void instance_model::keep_requests() {
  kept_requests_ = last_request_;
  promised_->begin_turn();
}

void instance_model::drop_requests() {
  promised_->undo_turn();
  open_requests_.erase(open_requests_.upper_bound(kept_requests_), open_requests_.end());
}

void instance_model::request_something(const std::shared_ptr<promise>& kept) {
  const auto number = ++last_request_;
  open_requests_.insert(number);
  later(draw(random_, 0us, all_.how.delay_max * 4), [number, kept](instance_model& self) {
    if (self.open_requests_.erase(number) == 0) {
      if (kept) // It has gone with its `.then`.
        kept->tell(errc::outcome_unknown);
      return;
    }
    self.turns_.on_response([&] {
      self.begin_handler();
      if (!self.all_.calm)
        self.change({state_call::kind::change, self.memory_.padding});
      const bool delegates = kept && self.use_promise(kept);
      auto failure = self.end_handler();
      // Nothing shows that a later handler has delegated it, and the message is sent.
      if (failure && delegates)
        kept->state.reset();
      return failure;
    });
    self.settle_after(draw(self.random_, 0us, 300us));
  });
}

void instance_model::handle(const state_call& call, const durable_model::reply& answer,
                            const durable_model::link_probe& has_left) {
  if (!call.forget.empty())
    turns_.forget(call.forget);
  if (call.wait.ticket != 0)
    add_waiter(call, answer, has_left);
  else if (!take_call(call, false, answer))
    answer(not_yet_code);
  // Other messages may come before it saves.
  settle_after(draw(random_, 0us, 300us));
}

bool instance_model::take_call(const state_call& call, bool has_waited,
                               const durable_model::reply& answer) {
  using session::call_result;
  session::incoming_call incoming{call.one_way   ? session::turn_cause::one_way_message
                                  : call.is_json ? session::turn_cause::json_call
                                                 : session::turn_cause::request};
  if (!call.key.empty())
    incoming.key = {.text = call.key,
                    .expires_ms = call.expires_ms,
                    .needed_for_ms = call.wait.has_added_key ? remember_ms(call) : 0,
                    .has_waited = has_waited};
  const auto made = draw_promise(call, answer);
  const auto [outcome, number] = turns_.on_call(incoming, [&] { return run_call(call, made); });
  if (made && std::holds_alternative<call_result::handled>(outcome))
    return true;
  if (made)
    *made = {.is_void = true};
  if (std::holds_alternative<call_result::not_yet>(outcome)) {
    last_sent_ = last_sent_before_;
    return false;
  }

  held_reply held{answer, std::nullopt, call.asked};
  std::visit(paxos::overloaded{
               [&](call_result::handled) {
                 held.state = memory_.state;
                 held.is_change = call.action != state_call::kind::read;
               },
               [&](const call_result::repeated& repeat) {
                 held.state = turn_of_value(repeat.reply.value_or(blob{}).view());
                 held.is_change = true;
                 held.repeated_key = call.key;
               },
               [&](session::call_refusal refusal) { held.code = code_of_refusal(refusal); },
               [&](const session::turn_failure& failure) {
                 held.state = memory_.state;
                 held.code = failure.code;
               },
               [&](call_result::instance_ends) { held.code = errc::outcome_unknown; },
               [](call_result::not_yet) {},
             },
             outcome);
  if (call.one_way)
    held.answer(errc::outcome_unknown);
  else
    hold_or_release(std::move(held), number);
  return true;
}

void instance_model::hold_or_release(held_reply held, std::optional<session::reply_id> number) {
  if (number) {
    held_.emplace(*number, std::move(held));
  } else {
    // The answer is out of date only if the next instance has saved before the request was sent.
    // That is too rare to wait for.
    wrong_if(held.state && held.repeated_key.empty()
               && !owner_.home_.record().log.judged().names().runs_under(where_.key.second, grant_),
             "linearizable state", "answers, although its host has lost it");
    release(held);
  }
}

session::turn_result instance_model::run_alarm(const session::named_alarm& alarm) {
  begin_handler();
  const auto now_ms = owner_.home_.wall_ms();
  if (!alarm.kind.empty()) {
    wrong_if(alarm.due_ms > now_ms, "alarms", "runs a named alarm early");
    (void)record({row_checker::deed::kind::rang, std::stoull(alarm.id)});
    return end_handler();
  }
  all_.judge.hear(all_.states.rings(where_.key, memory_.state, alarm.due_ms, now_ms));
  ++all_.counts.alarms;
  // When it is calm the value does not grow, so a full quota must not keep an alarm from running.
  const bool again = !all_.calm && random_.chance(40);
  change({again ? state_call::kind::set_alarm : state_call::kind::cancel_alarm,
          memory_.padding + (again ? 16 : 0)});
  return end_handler();
}

session::turn_result instance_model::run_action(session::reply_id action) {
  send_reply(action);
  begin_handler();
  return end_handler();
}

// -- replies and saves ----------------------------------------------------------------------------

void instance_model::send_reply(session::reply_id reply) {
  notice_skipped_save();
  if (const auto held = held_.extract(reply))
    release(held.mapped());
  else if (const auto promised = held_promises_.extract(reply))
    promised.mapped().send();
}

void instance_model::release(const held_reply& held) {
  all_.counts.repeats += held.repeated_key.empty() ? 0 : 1;
  if (held.state)
    all_.judge.hear(held.repeated_key.empty()
                      ? all_.states.answered(where_, *held.state, held.asked)
                      : all_.states.repeated(where_, *held.state, held.repeated_key));
  held.answer(held.code);
}

void instance_model::notice_skipped_save() {
  const auto committed = turns_.instance().progress().committed;
  if (std::exchange(committed_saves_, committed) == committed)
    return;
  // Turns that led from one empty value to another have left nothing, and count as reads.
  if (memory_.erased && turns_.instance().value().empty())
    memory_.state = saved_state_;
  state_by_save_.clear();
  for (auto& [number, held] : held_)
    if (held.state)
      held.state = memory_.state;
  for (const auto& open : promises_)
    open->state.reset();
}

void instance_model::send_save(registry::save command) {
  const auto later_saves = state_by_save_.upper_bound(turns_.instance().progress().committed + 1);
  if (later_saves != state_by_save_.begin())
    saved_state_ = std::prev(later_saves)->second;
  state_by_save_.erase(state_by_save_.begin(), later_saves);
  all_.states.saves(where_.key, grant_, saved_state_);
  owner_.host_.tell_agent([&node = owner_.node_, id = id_,
                           command = std::move(command)](session::agent&, time_point now) {
    node.core().saves().save(now, id, command);
  });
}

void instance_model::on_save_result(const session::save_result& outcome) {
  wrong_if(outcome.code == errc::conflict, "state is kept",
           "was changed behind the back of its instance");
  if (outcome.code != errc::none)
    return turns_.on_save_failed(outcome.code, outcome.detail);
  ++committed_saves_;
  turns_.on_saved(outcome.version);
  settle_after(0us);
}

void instance_model::on_save_refused(errc code, const std::string& /*why*/,
                                     const session::after_refusal& next) {
  const bool denies_change = code != errc::outcome_unknown;
  owner_.refusals_.remember(where_.key.second, next);
  all_.counts.saves_refused += denies_change ? 1 : 0;
  for (const auto& [number, held] : std::exchange(held_, {})) {
    if (denies_change && held.is_change)
      all_.judge.hear(all_.states.refused(where_, held.state.value_or(0)));
    held.answer(code);
  }
  must_end_ = {true, "a save has failed"};
}

} // namespace paxtor::sim
