#include "libpaxtor/session/durable/turn_runner.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/quoted_keys.hpp"

namespace paxtor::session {

namespace {

/// Then the messages in the mailbox get their turns.
constexpr int max_alarms_in_a_row = 64;
constexpr int max_give_ups_in_a_row = 256;

/// So long an instance that closes goes on sending.
constexpr std::chrono::milliseconds last_sends{200};
constexpr std::chrono::milliseconds last_sends_after_erase{3000};

constexpr const char* too_many_saves = "too many of its saves are waiting";

/// False: the instance ends. A turn without a handler is no failure of the user's code.
bool is_undone(const durable_settings& settings, turn_failure::kind failure) {
  return (settings.transactional && !canary("FAILED_TURN_ENDS_INSTANCE"))
         || failure == turn_failure::kind::no_handler;
}

/// What the sender of a durable message gets of the handler's answer. Nobody reads the value of a
/// one-way message, so it must not block its lane by being too large.
result<blob> answer_to_keep(answer_use use, const message_answer& answer) {
  if (use != answer_use::unwanted || canary("UNWANTED_ANSWER_IS_KEPT"))
    return answer.packed;
  return answer.is_error && answer.packed ? *answer.packed : blob{};
}

} // namespace

turn_runner::turn_scope::turn_scope(turn_runner& runner) : runner_(&runner) {
  runner_->instance_.end_turn();
}

turn_runner::turn_scope::~turn_scope() {
  runner_->hold_actions();
  // The gate learns of an action's rows only now, and an instance that closes must wait for them.
  if (!canary("EXIT_BEFORE_ACTION_IS_SAVED"))
    runner_->instance_.end_turn();
}

std::uint64_t turn_runner::read_clocks() {
  const auto clocks = driver_->read_clocks();
  instance_.on_clocks_read(clocks.now_ms, clocks.cluster_ms);
  return clocks.now_ms;
}

// -- for the user's code --------------------------------------------------------------------------

std::optional<problem> turn_runner::on_not_yet(bool has_sent_request) {
  if (!instance_.settings().transactional)
    return problem{"not_yet undoes its handler: remove `transactional = false` from this type"};
  if (!turn_ || (turn_->cause != turn_cause::request && turn_->cause != turn_cause::json_call))
    return problem{"only the handler of a request or a call can say not_yet: keep this work in "
                   "the state, and do it in the handler that makes it possible"};
  // The caller would wait for the result of work that never begins.
  if (const auto* work = has_sent_request ? "the .then of a request" : ordered_work())
    return problem{std::string{"not_yet undoes its handler, and would drop "} + work
                   + ": do that in an earlier call, or check the condition first"};
  turn_->is_not_yet = true;
  return std::nullopt;
}

// An edit is no such work, and neither is a cancelled alarm: a handler may try a change, and leave
// it to not_yet to take it back.
const char* turn_runner::ordered_work() const {
  const auto& changed = instance_.rows();
  if (changed.alarm_ms() != 0 && changed.alarm_ms() != turn_->earlier_alarm_ms)
    return "its set_alarm";
  for (const auto& name : changed.table().changed_in_turn()) {
    if (read_alarm(changed.table(), name))
      return "its set_alarm";
    if (!name.starts_with(outbox_prefix))
      continue;
    if (changed.table().is_new_in_turn(name))
      return "its run_job, send_durably or request_durably";
    // An erase rewrites requests too, and leaves them without a handler.
    if (const auto message = read_message(changed.table(), name);
        message && !message->answer_handler.empty())
      return "its cancel_request";
  }
  return new_actions_.size() > turn_->earlier_actions ? "its after_save" : nullptr;
}

void turn_runner::on_edit() {
  if (turn_ && std::holds_alternative<not_edited>(turn_->before))
    turn_->before = keep_value();
  encoded_.reset();
  instance_.on_edit();
}

void turn_runner::notice_edit() {
  if (awaits_encoding() || canary("UNANNOUNCED_EDIT_IS_LOST") || !driver_->has_unannounced_edit())
    return;
  on_change();
  on_edit();
}

auto turn_runner::keep_value() -> value_before {
  if (!instance_.edited() || canary("UNDO_DROPS_EARLIER_EDITS"))
    return as_saved{};
  if (encoded_ || instance_.settings().transactional)
    if (const auto value = encoded_value())
      return *value;
  return not_kept{};
}

void turn_runner::on_erase() {
  on_edit();
  encoded_ = blob{};
  has_erased_ = true;
  rows().erase_user_data();
}

void turn_runner::on_row_written() {
  if (instance_.schema() < instance_.settings().schema && !instance_.edited()
      && !canary("ROW_KEEPS_OLD_SCHEMA"))
    on_edit();
}

reply_id turn_runner::after_save() {
  return new_actions_.emplace_back(reply_id{++last_reply_});
}

// -- steps 1 and 2: admit, and recognise a repeat -------------------------------------------------

std::optional<call_refusal> turn_runner::refusal_of(turn_cause cause) const {
  if (!is_running() && !canary("CLOSING_TAKES_CALLS"))
    return call_refusal::closing;
  // Nobody would send a one-way message again.
  if (instance_.is_backlogged() && cause != turn_cause::one_way_message
      && !canary("BACKLOG_TAKES_CALLS"))
    return call_refusal::backlogged;
  return std::nullopt;
}

// A receipt has the key as it was sent, with or without quotes.
std::optional<std::string> turn_runner::other_known_spelling(const incoming_call& call) const {
  const auto& sent = call.key->text;
  // No JSON call has a drawn key, in either spelling.
  if (instance_.is_drawn(sent) || instance_.receipt_of(sent) != nullptr
      || canary("QUOTES_MAKE_ANOTHER_KEY"))
    return std::nullopt;
  auto other = other_spelling_of_key(sent);
  const auto* known = instance_.receipt_of(other);
  // Between two programs, a key is any bytes.
  const bool is_same_key =
    known != nullptr
    && (call.cause == turn_cause::json_call || known->request.form == json_call_form);
  return is_same_key ? std::optional{std::move(other)} : std::nullopt;
}

std::optional<call_result> turn_runner::recognise(const incoming_call& call, std::uint64_t now_ms) {
  using status = durable_instance::key_status;
  const auto& key = *call.key;
  const bool is_json = call.cause == turn_cause::json_call;
  const auto refuse = [&](call_refusal why) {
    return call_result{why,
                       call.cause != turn_cause::one_way_message ? hold_reply() : std::nullopt};
  };
  if (is_json) {
    const auto plain = unquoted_key(key.text).value_or(key.text);
    // A client could free the receipts of a node's requests with a key in the form of theirs.
    if (plain.empty() || (instance_.is_drawn(plain) && !canary("CLIENTS_USE_DRAWN_KEYS")))
      return refuse(call_refusal::invalid_key);
  }
  // No other try of such a call can have run since, so a jump of the clock need not end its wait.
  const bool is_only_copy = key.has_waited && instance_.is_drawn(key.text);
  auto found =
    instance_.check_key(now_ms, key.text, is_only_copy ? 0 : key.expires_ms, key.request);
  // That has forgotten the expired receipts, also those of the other spelling.
  const auto other = other_known_spelling(call);
  const auto& text = other ? *other : key.text;
  if (other)
    found = instance_.check_key(now_ms, text, key.expires_ms, key.request);
  switch (found) {
    case status::fresh:
      return std::nullopt;
    case status::no_room:
      return refuse(call_refusal::no_room_for_key);
    case status::expired:
      return refuse(call_refusal::expired_key);
    case status::invalid:
      return refuse(call_refusal::invalid_key);
    case status::reused:
      if (!canary("REUSED_KEY_IS_REPEATED"))
        return refuse(call_refusal::reused_key);
      break;
    case status::repeated:
      break;
  }
  call_result repeat{call_result::repeated{instance_.reply_of(text)}};
  if (const reply_id id{++last_reply_}; !instance_.admit_repeat(id, text))
    repeat.held = id;
  return repeat;
}

// -- steps 3 and 4: run, and commit or undo -------------------------------------------------------

void turn_runner::make_room_in_save() {
  instance_.end_turn();
  if (instance_.is_save_full() && !has_failed()) {
    // A value that cannot be saved is refused when no save is open.
    if (const auto value = encoded_value())
      instance_.queue_save(read_clocks(), *value);
    send_queued();
  }
}

void turn_runner::begin_turn(turn_cause cause) {
  make_room_in_save();
  // After an edit outside a turn. An unannounced edit would show too late to keep it for the undo.
  if (awaits_encoding() && instance_.settings().transactional)
    (void)encoded_value();
  driver_->keep_requests();
  turn_ = open_turn{new_actions_.size(), cause, changes_, rows().alarm_ms()};
}

turn_result turn_runner::check_value() {
  // Without an undo, it is enough that the save checks the value.
  if (std::holds_alternative<not_edited>(turn_->before) || !instance_.settings().transactional
      || canary("LARGE_VALUE_ENDS_INSTANCE"))
    return std::nullopt;
  const auto value = encoded_value();
  auto why = value ? durable_instance::check_size(*value) : value.why();
  if (why.empty())
    return std::nullopt;
  return turn_failure{turn_failure::kind::limit, std::move(why), errc::invalid};
}

turn_result turn_runner::run_turn(turn_cause cause, const std::function<turn_result()>& code) {
  begin_turn(cause);
  auto failure = code();
  notice_edit();
  if (!failure)
    failure = check_value();
  if (failure && is_undone(instance_.settings(), failure->what) && undo_turn()) {
    if (failure->what != turn_failure::kind::not_yet)
      driver_->on_turn_undone(cause, *failure);
  } else if (failure) {
    phase_ = failed{};
    // Every new instance would run these first, and end before it has answered a request.
    const bool comes_again = (cause == turn_cause::alarm || cause == turn_cause::answer)
                             && !canary("FATAL_ALARM_RUNS_AT_ONCE");
    driver_->on_fatal_turn(cause, *failure, {rows().pause_after_turn(read_clocks(), comes_again)});
  }
  // Its rows stay open, so that a receipt or an answer is saved together with them.
  turn_.reset();
  return failure;
}

bool turn_runner::undo_turn() {
  if (std::holds_alternative<not_kept>(turn_->before))
    return false;
  if (!std::holds_alternative<not_edited>(turn_->before) && !canary("FAILED_TURN_KEEPS_VALUE")) {
    const auto* unsaved = std::get_if<blob>(&turn_->before);
    if (!(unsaved != nullptr ? driver_->restore_value(*unsaved, instance_.settings().schema)
                             : driver_->restore_value(instance_.value(), instance_.schema())))
      return false;
    encoded_ = unsaved != nullptr ? std::optional{*unsaved} : std::nullopt;
  }
  for (; new_actions_.size() > turn_->earlier_actions && !canary("FAILED_TURN_KEEPS_ACTIONS");
       new_actions_.pop_back())
    driver_->drop_action(new_actions_.back());
  // A `.then` would go on with what its handler has begun.
  if (!canary("FAILED_TURN_KEEPS_THEN"))
    driver_->drop_requests();
  instance_.undo_turn();
  changes_ = turn_->earlier_changes;
  return true;
}

// -- step 5: hold the answer ----------------------------------------------------------------------

std::optional<reply_id> turn_runner::hold_reply() {
  const reply_id id{++last_reply_};
  return instance_.admit(id, driver_->has_lease()) ? std::nullopt : std::optional{id};
}

void turn_runner::hold_actions() {
  for (const auto action : std::exchange(new_actions_, {})) {
    if (has_failed())
      return;
    if (instance_.admit(action, driver_->has_lease()))
      run_action(action);
    else
      held_actions_.insert(action);
  }
}

void turn_runner::release(const std::vector<reply_id>& replies) {
  const turn_scope scope{*this};
  // Their save is committed, so all of them leave even if an action ends the instance.
  for (const auto id : replies) {
    if (held_actions_.erase(id) != 0)
      run_action(id);
    else
      driver_->send_reply(id);
  }
}

// -- the ways in ----------------------------------------------------------------------------------

void turn_runner::on_started(bool has_alarm_handler) {
  instance_.on_started(read_clocks(), has_alarm_handler);
}

call_result turn_runner::on_call(const incoming_call& call, const call_handler& handler) {
  if (const auto refusal = refusal_of(call.cause))
    return {*refusal};
  const auto now_ms = call.key ? read_clocks() : 0;
  if (call.key)
    if (auto known = recognise(call, now_ms))
      return std::move(*known);
  call_reply reply;
  turn_result failure;
  {
    const turn_scope scope{*this};
    const auto earlier_changes = changes_;
    failure = run_turn(call.cause, [this, &handler, &reply]() -> turn_result {
      auto outcome = handler();
      if (auto* thrown = std::get_if<turn_failure>(&outcome))
        return std::move(*thrown);
      if (turn_->is_not_yet)
        return turn_failure{turn_failure::kind::not_yet};
      reply = std::get<call_reply>(std::move(outcome));
      return std::nullopt;
    });
    // A call that has failed may run when it comes again. A refusal is an answer, and so is final.
    const bool is_refusal = failure && failure->what == turn_failure::kind::refusal;
    const bool has_changed =
      (changes_ != earlier_changes || awaits_encoding()) && !canary("ADDED_KEY_GETS_NO_RECEIPT");
    const bool needs_receipt = call.key && (call.key->needed_for_ms == 0 || has_changed);
    if (needs_receipt && (!failure || is_refusal || canary("FAILED_TURN_LEAVES_RECEIPT")))
      instance_.record(now_ms, call.key->text, call.key->expires_ms,
                       is_refusal ? failure->packed : std::move(reply.packed), call.key->request,
                       call.key->needed_for_ms);
  }
  if (has_failed())
    return {call_result::instance_ends{}};
  // It tells nothing of the state, so it needs no gate.
  if (failure && failure->what == turn_failure::kind::not_yet)
    return {call_result::not_yet{}};
  if (!failure)
    return {call_result::handled{}, reply.has_receiver ? hold_reply() : std::nullopt};
  // The error may tell of a state that is not saved yet.
  const bool waits = call.cause != turn_cause::one_way_message && !canary("ERROR_PASSES_GATE");
  return {std::move(*failure), waits ? hold_reply() : std::nullopt};
}

delivery_result turn_runner::on_delivery(const delivery& arrived) {
  if (const auto refusal = refusal_of(turn_cause::durable_message))
    return {*refusal};
  delivery_reply reply;
  {
    const turn_scope scope{*this};
    reply = rows().receive(read_clocks(), arrived, [this](const delivery::message& message) {
      return run_message(message);
    });
  }
  if (has_failed())
    return {call_refusal::closing};
  return {std::move(reply), hold_reply()};
}

result<blob> turn_runner::run_message(const delivery::message& message) {
  if (instance_.is_backlogged())
    return problem{std::string{"its receiver failed: "} + too_many_saves};
  blob answer;
  const auto failure = run_turn(turn_cause::durable_message, [&]() -> turn_result {
    auto outcome = driver_->run_message(message);
    if (auto* thrown = std::get_if<turn_failure>(&outcome))
      return std::move(*thrown);
    const auto kept = answer_to_keep(message.answer, std::get<message_answer>(outcome));
    // The sender would take an error in its place for a refusal, so the changes must go too.
    if (!kept)
      return turn_failure{turn_failure::kind::limit, "its answer cannot be saved: " + kept.why(),
                          errc::invalid};
    answer = *kept;
    return std::nullopt;
  });
  if (!failure)
    return answer;
  if (failure->packed && !has_failed())
    return *failure->packed;
  // A message whose sender does not listen would be lost, so that one waits for room.
  const bool has_listener =
    message.answer == answer_use::wanted || canary("LIMIT_DROPS_ONE_WAY_MESSAGE");
  if (failure->what == turn_failure::kind::limit && has_listener && !has_failed()
      && !canary("LIMIT_BLOCKS_DURABLE_REQUEST"))
    return driver_->pack_refusal(*failure);
  return problem{"its receiver failed: " + failure->why};
}

std::optional<problem> turn_runner::run_outcome(const outgoing_message& message,
                                                message_outcome outcome, const blob& answer) {
  // An earlier answer of the same reply may have left the value half changed.
  if (has_failed())
    return problem{"its sender has ended"};
  const auto code = [&] {
    return outcome == message_outcome::answer
             ? driver_->run_answer(message, answer)
             : driver_->run_no_answer(message, outcome != message_outcome::not_run);
  };
  const auto failure = instance_.is_backlogged() ? turn_failure{.why = too_many_saves}
                                                 : run_turn(turn_cause::answer, code);
  if (!failure)
    return std::nullopt;
  return problem{"the handler of its answer '" + message.answer_handler
                 + "' failed: " + failure->why};
}

bool turn_runner::on_try_ended(const std::string& lane, const result<delivery_reply>& reply,
                               bool may_have_run) {
  const auto now_ms = read_clocks();
  const turn_scope scope{*this};
  if (!reply) {
    rows().on_try_failed(now_ms, lane, reply.why(), may_have_run);
    return false;
  }
  return rows().on_reply(now_ms, lane, *reply, std::bind_front(&turn_runner::run_outcome, this));
}

order_result turn_runner::on_order(const message_order& order) {
  if (const auto refusal = refusal_of(turn_cause::request))
    return {*refusal};
  const auto now_ms = read_clocks();
  if (order.action == message_order::kind::erase) {
    std::set<std::string> erased;
    for (const auto& [name, id] : order.ids)
      erased.insert(id);
    const turn_scope scope{*this};
    rows().recall_jobs(now_ms, [&](const std::string& id) {
      return erased.contains(id) && driver_->recall_job(id);
    });
  }
  std::size_t found = 0;
  for (const auto& [name, id] : order.ids) {
    make_room_in_save();
    found += rows().obey(now_ms, order, name) ? 1 : 0;
  }
  return {found, hold_reply()};
}

void turn_runner::give_up_messages(std::uint64_t now_ms) {
  for (int done = 0; done < max_give_ups_in_a_row && is_running() && !instance_.is_backlogged()
                     && rows().must_give_up(now_ms);
       ++done) {
    const turn_scope scope{*this};
    make_room_in_save();
    rows().give_up_next(now_ms, std::bind_front(&turn_driver::recall_job, driver_),
                        std::bind_front(&turn_runner::run_outcome, this));
  }
}

void turn_runner::save_errors() {
  const turn_scope scope{*this};
  while (is_running() && !instance_.is_backlogged() && rows().save_next_error())
    make_room_in_save();
}

void turn_runner::on_response(const std::function<turn_result()>& handler) {
  const turn_scope scope{*this};
  (void)run_turn(turn_cause::response, handler);
}

void turn_runner::on_timeout(const std::function<turn_result()>& handler) {
  // As with a one-way message, nobody would bring it again.
  if (refusal_of(turn_cause::one_way_message))
    return;
  const turn_scope scope{*this};
  (void)run_turn(turn_cause::timeout, handler);
}

void turn_runner::run_action(reply_id action) {
  (void)run_turn(turn_cause::after_save, [this, action] { return driver_->run_action(action); });
}

void turn_runner::run_alarms(std::uint64_t now_ms) {
  std::optional<std::string> last;
  for (int done = 0; done < max_alarms_in_a_row && is_running() && !instance_.is_backlogged();
       ++done) {
    const turn_scope scope{*this};
    auto name = rows().due_alarm(now_ms);
    // An alarm that sets itself to now does long work in steps, and messages must come between.
    if (!name || (name == last && !canary("ALARM_RUNS_IN_A_LOOP")))
      return;
    last = std::move(name);
    const auto failure = run_turn(turn_cause::alarm, [this] {
      on_change(); // The alarm is unset, and a call may wait for just that.
      return driver_->run_alarm(rows().take_due_alarm());
    });
    if (failure && !has_failed() && !canary("FAILED_ALARM_RUNS_AT_ONCE"))
      rows().on_alarm_failed(now_ms);
  }
}

// -- between turns --------------------------------------------------------------------------------

void turn_runner::settle() {
  // The actor's function, and a monitor's, run outside a turn.
  { const turn_scope scope{*this}; }
  const auto now_ms = read_clocks();
  instance_.tick(now_ms);
  run_alarms(now_ms);
  give_up_messages(now_ms);
  save_errors();
  if (has_failed() && !canary("FAILED_INSTANCE_SAVES"))
    return;
  // A job that began now would outlive the instance.
  while (auto next = rows().take_try(now_ms, is_running() || canary("CLOSING_STARTS_JOBS"))) {
    if (auto* sent = std::get_if<outbox::message_try>(&next->what);
        sent != nullptr && !sent->content.messages.empty())
      sent->content.sender = instance_.name().text();
    if (const auto why = driver_->send_try(*next))
      rows().on_try_failed(now_ms, next->lane, why->text, false);
  }
  if (instance_.wants_save())
    save(now_ms);
}

bool turn_runner::wants_settle() const {
  return !has_failed() && (instance_.wants_save() || !new_actions_.empty());
}

bool turn_runner::awaits_results() const {
  return instance_.rows().runs_jobs() || driver_->awaits_responses();
}

bool turn_runner::is_busy() const {
  const auto& messages = instance_.rows();
  return awaits_results() || messages.has_withdrawn()
         || (messages.awaits_sender() && !canary("RECEIVER_SLEEPS_AFTER_CHALLENGE"))
         || (messages.is_sending() && !canary("SENDER_SLEEPS_DURING_TRY"));
}

// -- saves ----------------------------------------------------------------------------------------

result<blob> turn_runner::encoded_value() {
  if (!instance_.edited())
    return blob{};
  if (!encoded_) {
    auto value = driver_->encode_value();
    if (!value)
      return value;
    encoded_ = value.take();
  }
  return *encoded_;
}

void turn_runner::save(std::uint64_t now_ms) {
  const auto value = encoded_value();
  if (!value)
    return on_save_failed(errc::invalid, value.why());
  if (const auto replies = instance_.skip_save(*value))
    return release(*replies);
  auto command = instance_.take_save(now_ms, *value);
  if (command)
    driver_->send_save(command.take());
  else
    on_save_failed(errc::invalid, command.why());
}

void turn_runner::send_queued() {
  if (auto command = instance_.take_queued())
    driver_->send_save(std::move(*command));
}

void turn_runner::on_saved(index version) {
  const auto replies = instance_.on_saved(version);
  send_queued();
  release(replies);
}

void turn_runner::on_save_failed(errc code, const std::string& why) {
  phase_ = failed{};
  driver_->on_save_refused(durable_instance::code_for_callers(code), why,
                           instance_.pause_after_refusal(read_clocks(), code));
}

// -- the end --------------------------------------------------------------------------------------

void turn_runner::close(time_point now, duration patience, bool was_asked) {
  if (!is_running())
    return;
  phase_ = closing{was_asked ? now + patience : time_point{},
                   now + std::min<duration>(last_sends, patience),
                   now + std::min<duration>(last_sends_after_erase, patience)};
  instance_.close();
  // The next instance runs them, unless an operator has stopped or erased the singleton.
  if (!canary("CLOSING_KEEPS_QUEUED_JOBS"))
    rows().recall_jobs(read_clocks(),
                       [this](const std::string& id) { return driver_->recall_job(id); });
}

bool turn_runner::may_exit(time_point now) const {
  const auto* limits = std::get_if<closing>(&phase_);
  if (limits == nullptr || !new_actions_.empty())
    return false;
  if (now < limits->awaits_results_until && awaits_results() && !canary("EXIT_BEFORE_REPLY"))
    return false;
  if (now < limits->sends_until && instance_.rows().is_sending() && !canary("EXIT_BEFORE_SENDS"))
    return false;
  if (now < limits->empties_outbox_until && has_erased_ && instance_.rows().has_deliveries())
    return false;
  return instance_.is_saved() || canary("EXIT_BEFORE_SAVE");
}

} // namespace paxtor::session
