#include "actors/durable/durable_core.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <random>
#include <stdexcept>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "actors/common/boot_clock.hpp"
#include "actors/durable/json_caller.hpp"
#include "actors/durable/once_relay.hpp"
#include "net/caf/arguments.hpp"
#include "net/caf/atoms.hpp"
#include "net/caf/content_hash.hpp"
#include "net/caf/instance_traffic.hpp"
#include "net/caf/user_content.hpp"

namespace paxtor::detail {

namespace {

/// An instance to itself.
using settle_atom = atom<"pxSettle">;
/// An instance to itself: (alarm_timer_atom, the timer's number).
using alarm_timer_atom = atom<"pxAlarm">;

/// Timers do not follow a wall clock that is set.
constexpr std::uint64_t longest_timer_ms = 30'000;

/// CAF does not tell when a reply has come, so an instance that waits for one looks this often.
constexpr std::uint64_t look_for_replies_ms = 250;

/// So long an instance that ends goes on sending. The rest waits for its next start.
constexpr std::chrono::milliseconds last_sends{200};

using actors::text_of_exception;

caf::message error_reply(errc code, std::string text) {
  return caf::make_message(make_error(code, std::move(text)));
}

/// A value that has left the lower schema may hold data that this one has no place for.
std::uint64_t schema_to_write(const durable_options& options, const registry::cell& stored) {
  const auto wanted = options.write_schema.value_or(options.schema);
  return stored.schema > wanted && (stored.parts.contains(registry::value_part) || stored.extension)
           ? options.schema
           : wanted;
}

std::uint64_t draw_nonce() {
  thread_local std::random_device random;
  return std::uniform_int_distribution<std::uint64_t>{1}(random);
}

} // namespace

durable_core::durable_core(durable_actor& self, durable_setup setup,
                           std::shared_ptr<instance_state> instance,
                           const actors::durable_start& start)
    : self_(&self),
      setup_(std::move(setup)),
      instance_(std::move(instance)),
      context_(singleton_context::of(self_)),
      agent_(caf::actor_cast<caf::actor>(start.agent)),
      clock_(start.clock),
      pauses_(start.pauses),
      level_(start.level),
      reply_patience_(start.reply_patience),
      verifies_saves_(start.verifies_saves || setup_.options->verify_saves),
      mistakes_{net::logger{start.node}, instance_->key(), start.type},
      meter_(start.meters->at(start.type)),
      write_schema_(schema_to_write(*setup_.options, start.state)),
      rules_(term::from_canonical(instance_->key()), token{instance_->token()}, start.state,
             {.schema = write_schema_,
              .remember_ms = static_cast<std::uint64_t>(setup_.options->remember.count()),
              .nonce = draw_nonce()},
             pauses_->find(term::from_canonical(instance_->key()))),
      courier_(self, *this, start.post),
      was_too_large_(now_ms()
                     < pauses_->find(term::from_canonical(instance_->key())).checks_size_until_ms),
      uses_rows_(start.state.extension.has_value()) {
  instance_->set_alarm_ms(rules_.first_alarm_ms());
}

// -- start and end --------------------------------------------------------------------------------

void durable_core::load_value() {
  if (rules_.value().empty())
    return;
  const auto& options = *setup_.options;
  const auto unreadable = [&](const std::string& why) {
    return actors::unreadable_state{
      "its saved state (schema " + std::to_string(rules_.schema())
      + ") cannot be read by this program (schema " + std::to_string(options.schema) + "): " + why
      + "; the state is kept: correct the program or its upgrade function, or repair the state "
        "with 'paxtor state'"};
  };
  try {
    const auto format = format_of_struct();
    const auto value = format.decode(rules_.value(), rules_.schema());
    self_->state_from_json(value);
    unknown_ = format.find_unknown(value, self_->state_to_json(), rules_.schema());
  } catch (...) {
    throw unreadable(text_of_exception());
  }
}

caf::behavior durable_core::own_handlers() {
  return {
    [this](settle_atom) {
      settles_soon_ = false;
      settle();
    },
    [this](const session::save_result& outcome) { on_save_result(outcome); },
    [this](const actors::try_ended& ended) {
      courier_.on_try_ended(ended);
      settle_soon();
    },
    [this](net::forget_key_atom, const std::string& hint) { rules_.forget(hint); },
    [this](alarm_timer_atom, std::uint64_t number) {
      if (number != timer_number_)
        return;
      timer_ms_ = 0;
      settle();
    },
    [this](actors::time_moved_atom) {
      timer_ms_ = 0;
      settle();
    },
  };
}

caf::behavior durable_core::make_behavior() {
  // As CAF's own two, but they wait for the last save.
  self_->set_error_handler([this](caf::error& error) { quit(std::move(error)); });
  self_->set_exit_handler([this](caf::exit_msg& exit) {
    if (exit.reason)
      quit(std::move(exit.reason));
  });
  self_->set_exception_handler([this](caf::scheduled_actor*, std::exception_ptr& thrown) {
    return mistakes_.report(caf::sec::runtime_error,
                            "threw an exception: " + text_of_exception(thrown));
  });
  self_->scheduled_actor::set_default_handler(
    [this](caf::scheduled_actor* self, auto&) -> net::default_answer {
      const auto content = net::take_content(*self->current_mailbox_element());
      if (!content.template match_elements<settle_atom>()
          && !content.template match_elements<session::save_result>())
        return mistakes_.report(
          caf::sec::unexpected_message,
          "has no handler for (" + net::names_of(self->system(), content)
            + "); a handler that begins with paxtor::once needs request_once or a key");
      on_refused(errc::outcome_unknown, "a durable actor must not call `become`");
      return caf::make_message();
    });
  settle_soon(); // An alarm that is overdue runs before the first message.
  auto handlers = std::exchange(setup_.make_behavior, nullptr)(self_);
  // Without a handler, the alarm only wakes the singleton, and the function sets the next one.
  if (alarm_handler_)
    rules_.on_started(now_ms());
  rows().on_started();
  note_own_requests();
  return net::intercept(handlers,
                        [this, handlers, own = own_handlers()](net::handler_call& call) mutable {
                          if (self_->current_message_id().is_request() || !call.invoke(own))
                            measure_message(call, handlers);
                          note_own_requests();
                        });
}

void durable_core::note_own_requests() {
  if (instance_->awaits_replies() || !net::awaits_replies(*self_))
    return;
  // At once, because `.await` holds back the message that settles.
  instance_->set_awaits_replies(true);
  settle_soon();
}

void durable_core::quit(caf::error reason) {
  if (rules_.closing())
    return;
  exit_reason_ = std::move(reason);
  const bool was_asked = instance_->reason() != stop_reason::none;
  rules_.close(was_asked ? actors::boot_now() + reply_patience_ : time_point{});
  sends_until_ = actors::boot_now() + std::min(last_sends, reply_patience_);
  settle_soon();
}

void durable_core::on_exit() {
  break_promises(make_error(errc::outcome_unknown,
                            "the singleton ended before it knew that its state was saved: check "
                            "before you resend the request, or use an idempotency key"));
  // These may hold handles.
  answer_path_ = {};
  actions_.clear();
  alarm_handler_ = nullptr;
  named_alarm_handlers_.clear();
  kept_.reset();
  courier_.on_exit();
  setup_.make_behavior = nullptr;
  agent_ = nullptr;
}

void durable_core::break_promises(const caf::error& why) {
  for (const auto id : rules_.abandon())
    if (auto& promise = held_.at(id).promise; promise.pending()) {
      meter_->count_error();
      net::break_promise(promise, why);
    }
  held_.clear();
}

// -- messages -------------------------------------------------------------------------------------

void durable_core::measure_message(net::handler_call& call, caf::behavior& handlers) {
  using status = net::handler_call::status;
  const bool is_request = self_->current_message_id().is_request();
  const auto count = [&](bool failed) {
    const auto time = actors::type_meter::clock::now() - handler_began_;
    instance_->count_handled();
    meter_->count_handler(time);
    if (is_request && call.reply)
      meter_->count_reply(time);
    if (failed)
      meter_->count_error();
  };
  handler_began_ = actors::type_meter::clock::now();
  try {
    on_message(call, handlers);
  } catch (...) {
    count(true);
    throw;
  }
  if (call.outcome == status::handled)
    count(call.reply && call.reply->match_elements<caf::error>());
  else if (call.outcome == status::unmatched && is_request)
    count(true);
}

void durable_core::on_message(net::handler_call& call, caf::behavior& handlers) {
  if (rules_.closing()) {
    call.outcome = net::handler_call::status::handled;
    if (self_->current_mailbox_element()->mid.is_request())
      call.reply = error_reply(errc::not_delivered, "the singleton was ending: resend the request");
    return;
  }
  if (rules_.is_backlogged() && self_->current_mailbox_element()->mid.is_request()) {
    call.outcome = net::handler_call::status::handled;
    call.reply = error_reply(errc::overloaded, "the singleton changes its state faster than the "
                                               "cluster saves it: send fewer requests at once");
    return;
  }
  begin_turn(false);
  if (call.message.match_elements<delivery_atom, std::string>())
    return on_delivery(call, handlers);
  if (call.message.match_elements<actors::json_call_atom, std::string, std::string, std::string>())
    return on_json_call(call, handlers);
  if (call.message.empty() || !call.message.match_element<once>(0)) {
    if (run_handler(call, handlers))
      admit_reply(call);
    return;
  }
  // A copy: the handler may move it out of the message.
  const auto key = call.message.get_as<once>(0);
  const auto now = read_clocks();
  const bool had_sender = self_->current_sender() != nullptr;
  const auto request =
    !rules_.is_drawn(key.key)
      ? session::request_hash{net::build_hash(self_->system()), net::content_hash(call.message, 1)}
      : session::request_hash{};
  if (!check_key(call, key, request, now))
    return;
  if (!run_handler(call, handlers))
    return refuse_unmatched_key(call);
  // A handler that makes a promise takes the sender, whatever it returns.
  if (had_sender && !self_->current_sender())
    call.reply.reset();
  rules_.record(now, key.key, key.expires_ms, packed(call.reply), request);
  settle_soon();
  admit_reply(call);
}

void durable_core::on_delivery(net::handler_call& call, caf::behavior& handlers) {
  call.outcome = net::handler_call::status::handled;
  // The promise takes the sender, so that no handler can answer in its place.
  held answer{.promise = self_->make_response_promise(), .since = handler_began_};
  answer.reply = courier_.receive(call.message.get_as<std::string>(1), handlers);
  settle_soon();
  admit_actions();
  if (const session::reply_id id{++last_reply_}; rules_.admit(id, instance_->valid()))
    send_reply(answer);
  else
    held_.emplace_hint(held_.end(), id, std::move(answer));
}

bool durable_core::run_handler(net::handler_call& call, caf::behavior& handlers) {
  answer_path_ = net::answer_path{*self_->current_mailbox_element()};
  bool handled = false;
  caf::error refusal;
  try {
    handled = call.invoke(handlers);
    check_turn_size();
  } catch (const state_error& error) {
    if (!undo_turn())
      throw;
    refusal =
      make_error(error.code(), "nothing has changed in " + instance_->key() + ": " + error.what());
  }
  // The gate answers unless the handler has taken the sender, and the gate's errors are true.
  if (self_->current_sender())
    answer_path_.set_has_changed(false);
  answer_path_ = {};
  if (!refusal)
    return handled;
  call.outcome = net::handler_call::status::handled;
  call.reply.reset();
  if (self_->current_sender() && self_->current_mailbox_element()->mid.is_request())
    call.reply = caf::make_message(std::move(refusal));
  else
    warn("a durable singleton dropped a message", describe(refusal));
  admit_reply(call);
  return false;
}

void durable_core::refuse_unmatched_key(net::handler_call& call) {
  if (call.outcome != net::handler_call::status::unmatched
      || !self_->current_mailbox_element()->mid.is_request())
    return;
  call.outcome = net::handler_call::status::handled;
  call.reply = error_reply(
    errc::invalid, "no handler of the singleton " + instance_->key() + " of type " + mistakes_.type
                     + " takes this message with its idempotency key: the handler's first "
                       "parameter must be paxtor::once");
}

bool durable_core::check_key(net::handler_call& call, const once& key,
                             session::request_hash request, std::uint64_t now) {
  using status = session::durable_instance::key_status;
  auto found = rules_.check_key(now, key.key, key.expires_ms, request);
  if (found == status::reused && !setup_.options->refuse_reused_keys) {
    found = status::repeated;
    if (!std::exchange(warned_of_reused_key_, true))
      mistakes_.log.warn("two different requests have one idempotency key, so the second did not "
                         "run: give each its own, and set durable_options::refuse_reused_keys",
                         {{"name", instance_->key()}, {"key", key.key}});
  }
  if (found == status::fresh)
    return true;
  call.outcome = net::handler_call::status::handled;
  if (found == status::repeated)
    call.reply = unpacked(rules_.reply_of(key.key));
  else if (found == status::reused)
    call.reply = error_reply(
      errc::invalid, "the singleton " + instance_->key()
                       + " has carried out a different request with the idempotency key '" + key.key
                       + "': give each request its own key, and repeat a request unchanged");
  else if (found == status::no_room)
    call.reply = caf::make_message(actors::no_room_for_key());
  else if (found == status::expired)
    call.reply = error_reply(errc::timed_out, "the request had expired by the clock of the "
                                              "singleton's host: check the nodes' clocks");
  else
    call.reply =
      error_reply(errc::invalid, "an idempotency key must have 1 to "
                                   + std::to_string(session::max_idempotency_key_bytes) + " bytes");
  const bool is_request = self_->current_mailbox_element()->mid.is_request();
  if (!is_request && found != status::repeated)
    mistakes_.log.warn(
      "a durable singleton dropped a message",
      {{"name", instance_->key()}, {"why", describe(call.reply->get_as<caf::error>(0))}});
  // An error would end the sender of a message that is no request.
  if (!is_request && call.reply->match_elements<caf::error>())
    call.reply.reset();
  if (found != status::repeated)
    admit_reply(call);
  else if (const session::reply_id id{++last_reply_};
           has_receiver(call) && !rules_.admit_repeat(id, key.key))
    hold_reply(id, call);
  return false;
}

std::optional<blob> durable_core::packed(const std::optional<caf::message>& reply) const {
  blob bytes;
  if (!reply || !net::unknown_type(self_->system(), *reply).empty()
      || net::pack_arguments(self_->system(), *reply, bytes))
    return std::nullopt;
  return bytes;
}

caf::message durable_core::unpacked(const std::optional<blob>& reply) const {
  caf::message values;
  if (reply && !net::unpack_arguments(self_->system(), *reply, values))
    return values;
  return caf::make_message(
    net::lost_reply("could not be kept for its idempotency key: read the singleton's state"));
}

bool durable_core::has_receiver(const net::handler_call& call) const {
  const auto& element = *self_->current_mailbox_element();
  return call.reply && element.sender && (element.mid.is_request() || !call.reply->empty());
}

void durable_core::admit_reply(net::handler_call& call) {
  if (!actions_.empty())
    admit_actions();
  const session::reply_id id{++last_reply_};
  if (has_receiver(call) && !rules_.admit(id, instance_->valid()))
    hold_reply(id, call);
}

void durable_core::hold_reply(session::reply_id id, net::handler_call& call) {
  if (call.reply)
    held_.emplace_hint(
      held_.end(), id,
      held{self_->make_response_promise(), std::move(*call.reply), {}, handler_began_});
  call.reply.reset();
  if (rules_.wants_save())
    settle_soon();
}

void durable_core::send_reply(held& answer) {
  meter_->count_reply(actors::type_meter::clock::now() - answer.since);
  if (answer.call_failed || answer.reply.match_elements<caf::error>())
    meter_->count_error();
  answer.promise.deliver(std::move(answer.reply));
}

void durable_core::admit_actions() {
  for (auto& action : std::exchange(actions_, {})) {
    const session::reply_id id{++last_reply_};
    if (rules_.admit(id, instance_->valid()))
      run_action(action);
    else
      held_.emplace_hint(held_.end(), id, held{.action = std::move(action)});
  }
}

// -- between handlers -----------------------------------------------------------------------------

std::uint64_t durable_core::read_clocks() {
  const auto now = now_ms();
  rules_.on_clocks_read(now, instance_->cluster_ms());
  if (*level_ >= registry::extended_cells_level)
    rules_.allow_extension();
  return now;
}

void durable_core::settle_soon() {
  if (!std::exchange(settles_soon_, true))
    self_->enqueue(
      net::make_element(nullptr, caf::make_message_id(), caf::make_message(settle_atom::value)),
      self_->context());
}

void durable_core::settle() {
  admit_actions();
  const auto now = read_clocks();
  rules_.tick(now);
  run_alarm(now);
  run_named_alarms(now);
  rules_.end_turn();
  courier_.send_due(now, !rules_.closing());
  instance_->set_alarm_ms(rules_.first_alarm_ms());
  const bool awaits_replies = net::awaits_replies(*self_) || rows().runs_jobs();
  const bool sends =
    rows().is_sending() && (!rules_.closing() || actors::boot_now() < sends_until_);
  instance_->set_awaits_replies(awaits_replies);
  set_timer(now, net::awaits_replies(*self_) || (rules_.closing() && (awaits_replies || sends)));
  if (rules_.wants_save())
    save(now);
  else if (rules_.closing() && rules_.may_exit(actors::boot_now(), awaits_replies)
           && actions_.empty() && !sends)
    self_->scheduled_actor::quit(exit_reason_);
}

void durable_core::set_timer(std::uint64_t now, bool awaits_replies) {
  const auto wake =
    registry::wake_time(rules_.next_wake_ms(), awaits_replies ? now + look_for_replies_ms : 0);
  if (wake == 0)
    return;
  if (wake <= now) {
    settle_soon();
    return;
  }
  const auto at = std::min(wake, now + longest_timer_ms);
  if (timer_ms_ != 0 && timer_ms_ <= at)
    return;
  timer_ms_ = at;
  timer_.send_after(*self_, std::chrono::milliseconds{at - now},
                    caf::make_message(alarm_timer_atom::value, ++timer_number_));
}

// -- saves ----------------------------------------------------------------------------------------

actors::value_format durable_core::format_of(const std::string* map,
                                             session::unknown_data::round_trip convert) const {
  return {*setup_.options, write_schema_, verifies_saves_, std::move(convert), map};
}

actors::value_format durable_core::format_of_struct() const {
  return format_of(nullptr,
                   [this](const nlohmann::json& value) { return self_->round_trip(value); });
}

result<blob> durable_core::encode_value() {
  if (!rules_.edited() || erased_)
    return blob{};
  if (encoded_)
    return *encoded_;
  try {
    auto value = self_->state_to_json();
    // The next instance begins with the default anyway.
    if (rules_.value().empty() && value == self_->default_json())
      return blob{};
    unknown_.add_to(value);
    return format_of_struct().encode(std::move(value));
  } catch (...) {
    return problem{"to_json threw: " + text_of_exception()};
  }
}

void durable_core::save(std::uint64_t now) {
  const auto value = encode_value();
  if (!value) {
    on_refused(errc::invalid, value.why());
    return;
  }
  if (const auto replies = rules_.skip_save(*value)) {
    settle_soon();
    release(*replies);
    return;
  }
  if (const auto command = rules_.take_save(now, *value))
    send_save(*command);
  else
    on_refused(errc::invalid, command.why());
}

void durable_core::send_save(std::optional<registry::save> command) {
  // Without an agent the node has ended, and its host kills this instance.
  if (!command || !agent_)
    return;
  std::uint64_t bytes = 0;
  for (const auto& [name, part] : command->parts)
    bytes += name.size() + part.size();
  meter_->count_save(bytes);
  caf::anon_send(agent_, actors::save_request{self_->address(), std::move(*command)});
}

void durable_core::on_save_result(const session::save_result& outcome) {
  if (outcome.code != errc::none) {
    on_refused(outcome.code, outcome.detail);
    return;
  }
  const auto replies = rules_.on_saved(outcome.version);
  send_save(rules_.take_queued());
  release(replies);
  settle();
}

void durable_core::release(const std::vector<session::reply_id>& replies) {
  // All replies leave even if an action throws.
  std::exception_ptr thrown;
  for (const auto id : replies) {
    auto released = std::move(held_.extract(id).mapped());
    try {
      if (released.action)
        run_action(released.action);
      else
        send_reply(released);
    } catch (...) {
      thrown = std::current_exception();
    }
  }
  if (thrown)
    std::rethrow_exception(thrown);
}

void durable_core::on_refused(errc code, const std::string& why) {
  const auto told = session::durable_instance::code_for_callers(code);
  const auto error =
    make_error(told, (told == errc::outcome_unknown
                        ? "the singleton ended before it knew that its state was saved: "
                        : "the singleton's state was not saved, and nothing has changed in "
                            + instance_->key() + ": ")
                       + why);
  if (told != errc::outcome_unknown)
    mistakes_.log.warn("a durable singleton ends because its state cannot be saved",
                       {{"name", instance_->key()}, {"why", why}});
  pauses_->remember(term::from_canonical(instance_->key()),
                    rules_.pause_after_refusal(now_ms(), code));
  break_promises(error);
  self_->scheduled_actor::quit(error);
}

} // namespace paxtor::detail
