// The life of a durable_core, its value, and its saves.

#include "actors/durable/durable_core.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <random>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>
#include <caf/system_messages.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/common/boot_clock.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/instance_traffic.hpp"
#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::detail {

namespace {

/// An instance to itself.
using settle_atom = atom<"pxSettle">;
/// An instance to itself: an alarm or a try may be due.
using alarm_timer_atom = atom<"pxAlarm">;

/// Timers do not follow a wall clock that is set.
constexpr std::uint64_t longest_timer_ms = 30'000;

/// An instance that closes asks this often whether it may exit.
constexpr std::uint64_t closing_timer_ms = 250;

/// Handlers may hold up a save or its replies so long. It is about the time of a save, so quick
/// handlers still share one.
constexpr std::chrono::steady_clock::duration catch_up_after = std::chrono::milliseconds{1};

using actors::text_of_exception;

session::outbox_limits outbox_limits_of(const durable_options& options) {
  session::outbox_limits limits;
  for (const auto& [name, job] : options.jobs)
    if (const auto pause = job.first_pause())
      limits.first_job_pauses_ms.emplace(name, static_cast<std::uint64_t>(pause->count()));
  return limits;
}

session::durable_instance instance_of(const instance_state& state, const durable_options& options,
                                      const actors::durable_start& start) {
  thread_local std::random_device random;
  const auto name = term::from_canonical(state.key());
  return {name,
          token{state.token()},
          start.state,
          {.schema = session::schema_to_write(
             options.schema, options.write_schema.value_or(options.schema), start.state),
           .remember_ms = static_cast<std::uint64_t>(options.remember.count()),
           .transactional = options.transactional,
           .nonce = std::uniform_int_distribution<std::uint64_t>{1}(random),
           .messages = outbox_limits_of(options)},
          start.refusals->find(name)};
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
      refusals_(start.refusals),
      reply_patience_(start.reply_patience),
      verifies_saves_(start.verifies_saves || setup_.options->verify_saves),
      mistakes_{net::logger{start.node}, instance_->key(), start.type},
      meter_(start.meters->at(start.type)),
      turns_(*this, instance_of(*instance_, *setup_.options, start)),
      courier_(self, *this, start),
      tracer_(start, instance_->key()) {
  instance_->set_alarm_ms(turns_.instance().first_alarm_ms());
  if (const auto& cell = start.state; instance_->is_woken() && cell.extension) {
    const auto due_ms =
      rows().function_due_ms(registry::wake_time(cell.alarm_ms, cell.extension->wake_ms));
    if (due_ms == 0 || due_ms > now_ms())
      function_due_ms_ = due_ms;
  }
}

// -- start and end --------------------------------------------------------------------------------

caf::behavior durable_core::own_handlers() {
  return {
    [this](settle_atom) {
      settles_soon_ = false;
      settle();
    },
    [this](actors::catch_up_atom) { catch_up(); },
    [this](const actors::try_ended& ended) {
      (void)turns_.on_try_ended(ended.lane, ended.reply, ended.may_have_run);
      settle_soon();
    },
    [this](const actors::job_ended& ended) {
      courier_.on_job_ended(ended);
      settle_soon();
    },
    [this](net::forget_key_atom, const std::string& hint) { on_hint(hint); },
    [this](actors::return_waiters_atom) { with_waiters(&session::waiting_calls::return_all); },
    [this](wait_timer_atom) {
      if (waiters_)
        waiters_->pending.on_fired();
      settle_waiters();
    },
    [this](alarm_timer_atom) {
      pending_timers_.on_fired();
      settle();
    },
    [](net::caught_reply_atom) {},
    [this](actors::has_caller_atom) { run_postponed_function(); },
    [this](actors::time_moved_atom) { settle(); },
  };
}

caf::behavior durable_core::make_behavior() {
  net::after_exit(*self_, [this](const caf::error&) { free_state(); });
  // As CAF's own two, but they wait for the last save.
  self_->set_error_handler([this](caf::error& error) { quit(std::move(error)); });
  self_->set_exit_handler([this](caf::exit_msg& exit) {
    if (exit.reason)
      quit(std::move(exit.reason));
  });
  self_->set_exception_handler([this](caf::scheduled_actor*, std::exception_ptr& thrown) {
    const trace_scope traced{tracer_.of_turn()};
    return mistakes_.report(caf::sec::runtime_error,
                            "threw an exception: " + text_of_exception(thrown));
  });
  self_->scheduled_actor::set_default_handler(
    [this](caf::scheduled_actor* self, auto&) -> net::default_answer {
      const auto content = net::take_content(*self->current_mailbox_element());
      if (content.template match_elements<settle_atom>()
          || content.template match_elements<actors::catch_up_atom>()) {
        turns_.on_save_failed(errc::outcome_unknown, "a durable actor must not call `become`");
        return caf::make_message();
      }
      const auto types = "(" + net::names_of(self->system(), content) + ")";
      count_failure("the message " + types + ": no handler takes it");
      return mistakes_.report(
        caf::sec::unexpected_message,
        "has no handler for " + types
          + "; a handler that begins with paxtor::once needs request_once or a key");
    });
  settle_soon(); // An alarm that is overdue runs before the first message.
  if (!postpones_function())
    run_function();
  end_start(actors::request_timer::moment{instance_->start_began().time_since_epoch()});
  after_message(true);
  return intercepted_handlers();
}

void durable_core::run_function() {
  handlers_ = std::exchange(setup_.make_behavior, nullptr)(self_);
  catch_all_ = catch_all::unknown;
  after_callback();
  turns_.on_started(alarm_handlers_.contains({}));
}

void durable_core::run_postponed_function() {
  if (!postpones_function() || turns_.instance().closing())
    return;
  function_due_ms_.reset();
  settle_soon();
  const auto began = actors::type_meter::clock::now();
  run_function();
  // The host records only the first part of this start.
  meter_->record_slow(instance_->key(), "its start", end_start(began));
  // For the timeout of its handlers.
  self_->event_based_actor::become(intercepted_handlers());
}

actors::request_times durable_core::end_start(actors::request_timer::moment began) {
  const auto now = actors::type_meter::clock::now();
  const actors::request_times times{.start = now - began};
  // A start that is slow by itself has its own record, so no request counts it again.
  request_timer_.on_started(meter_->is_slow(times) ? now : began, now);
  return times;
}

caf::behavior durable_core::intercepted_handlers() {
  auto on_any_message = [this, own = own_handlers()](net::handler_call& call) mutable {
    if (self_->current_message_id().is_request() || !call.invoke(own))
      on_message(call);
    after_message(call.outcome == net::handler_call::status::handled);
  };
  return net::intercept(handlers_, std::move(on_any_message), [this] { on_timeout(); });
}

void durable_core::after_message(bool is_handled) {
  if (!fatal_ && has_waiters())
    with_waiters(&session::waiting_calls::after_turn);
  if (fatal_)
    std::rethrow_exception(std::exchange(fatal_, nullptr));
  tracer_.end_turn();
  if (tracer_.has_open_spans())
    tracer_.on_saves(turns_.instance().awaited_save(), turns_.instance().progress().committed);
  if (net::awaits_replies(*self_)) {
    keep_requests();
    // At once, because `.await` holds back the message that settles.
    instance_->set_awaits_replies(true);
  }
  hold_promised_replies();
  if (turns_.wants_settle())
    settle_soon();
  catch_up_if_due();
  if (is_handled)
    self_->note_handled();
}

void durable_core::quit(caf::error reason) {
  if (turns_.instance().closing() || catch_all_ == catch_all::probing)
    return;
  exit_reason_ = std::move(reason);
  turns_.close(actors::boot_now(), std::min(reply_patience_, instance_->exit_patience()),
               instance_->reason() != stop_reason::none && !instance_->quits_when_ready());
  settle_soon();
}

void durable_core::on_exit() {
  break_promises(net::ended_before_save());
  // A callback may have changed the struct, delivered a promise, and thrown.
  if (promises_.has_replies())
    turns_.notice_edit();
  for (const auto& last : promises_.end(!has_had_fatal_turn_ && !turns_.hold_reply()))
    last.send();
  // These may hold handles.
  thrown_ = nullptr;
  refusal_ = {};
  handlers_ = {};
  fallback_ = {};
  actions_.clear();
  alarm_handlers_.clear();
  kept_.reset();
  courier_.on_exit();
  setup_.make_behavior = nullptr;
  agent_ = nullptr;
}

void durable_core::free_state() {
  verifies_saves_ = has_image_ = false;
  std::string{}.swap(image_);
  fingerprint_ = {};
  (void)restore_value({}, 0);
  const auto& ended = turns_.instance();
  session::turn_runner empty{*this, {ended.name(), {}, {}, ended.settings()}};
  std::swap(turns_, empty);
}

void durable_core::break_promises(const caf::error& why) {
  if (const auto room = std::exchange(waiters_, nullptr))
    room->calls.return_all();
  if (tracer_.has_open_spans())
    tracer_.fail_all(describe(why));
  for (auto& [id, held] : std::exchange(held_, {})) {
    if (!held.promise.pending())
      continue;
    record_if_slow(held.timed, actors::type_meter::clock::now());
    if (!held.is_error)
      meter_->count_error();
    net::break_promise(held.promise, why);
  }
  // Not `why`: an earlier save may have the changes of their requests.
  for (const auto& [id, held] : std::exchange(held_promises_, {}))
    held.reply->send(session::promised_reply::fate::unsaved);
}

// -- between handlers -----------------------------------------------------------------------------

session::clock_reading durable_core::read_clocks() {
  return {now_ms(), instance_->cluster_ms()};
}

bool durable_core::awaits_responses() {
  return net::awaits_replies(*self_);
}

void durable_core::settle_soon() {
  if (std::exchange(settles_soon_, true))
    return;
  catches_up_at_ = std::max(catches_up_at_, std::chrono::steady_clock::now() + catch_up_after);
  self_->enqueue(net::make_anonymous_element(settle_atom::value), self_->context());
}

void durable_core::catch_up_if_due() {
  if ((!settles_soon_ && !save_slot_->is_filled) || turns_.instance().closing())
    return;
  const auto now = std::chrono::steady_clock::now();
  if (now < catches_up_at_)
    return;
  catches_up_at_ = now + catch_up_after;
  // In a message of its own, because alarms and actions must not see this one's sender.
  net::handle_next(*self_, caf::make_message(actors::catch_up_atom::value));
}

void durable_core::catch_up() {
  const auto began = std::chrono::steady_clock::now();
  if (save_slot_->is_filled.exchange(false)) {
    const auto outcome = std::move(save_slot_->outcome);
    if (outcome.code != errc::none)
      return turns_.on_save_failed(outcome.code, outcome.detail);
    turns_.on_saved(outcome.version);
  }
  settle();
  // The mailbox keeps half of the time, even with slow alarms or a large state.
  const auto now = std::chrono::steady_clock::now();
  catches_up_at_ = now + std::max(now - began, catch_up_after);
}

void durable_core::settle() {
  // Otherwise the alarm would ring without its handler.
  if (const auto due_ms = function_due_ms_.value_or(0);
      due_ms != 0 && due_ms <= now_ms() + turns_.instance().settings().clock_tolerance_ms
      && !turns_.instance().closing())
    return run_postponed_function();
  turns_.settle();
  settle_waiters();
  if (postpones_function() && !rows().has_messages())
    instance_->retire();
  instance_->set_alarm_ms(turns_.instance().first_alarm_ms());
  // The result of a job is only in memory, so passivation would lose it.
  const bool keeps_results = courier_.keep_needed_results();
  instance_->set_awaits_replies(keeps_results || turns_.is_busy() || has_waiters());
  if (!keeps_results && !rows().runs_jobs())
    instance_->end_jobs();
  if (turns_.instance().closing() && turns_.may_exit(actors::boot_now()))
    self_->scheduled_actor::quit(exit_reason_);
  else
    set_timer();
}

void durable_core::set_timer() {
  const auto next_ms = turns_.next_wake_ms();
  if (next_ms == 0 && !turns_.instance().closing())
    return;
  const auto now = now_ms();
  const auto wake =
    registry::wake_time(next_ms, turns_.instance().closing() ? now + closing_timer_ms : 0);
  if (wake <= now) {
    settle_soon();
    return;
  }
  const std::chrono::milliseconds delay{std::min(wake - now, longest_timer_ms)};
  if (pending_timers_.needs_timer(net::deadline_now() + delay))
    timer_.send_after(*self_, delay, caf::make_message(alarm_timer_atom::value));
}

// -- the value ------------------------------------------------------------------------------------

actors::value_format durable_core::format_of(const std::string* map,
                                             session::unknown_data::round_trip convert,
                                             const direct_codec* codec) const {
  return {*setup_.options,
          turns_.instance().settings().schema,
          verifies_saves_,
          std::move(convert),
          map,
          codec};
}

actors::value_format durable_core::format_of_struct() const {
  return format_of(
    nullptr, [this](const nlohmann::json& value) { return self_->round_trip(value); },
    struct_codec_);
}

void durable_core::decode_value(const blob& encoded, std::uint64_t schema) {
  if (encoded.empty())
    return;
  const auto format = format_of_struct();
  if (struct_codec_ != nullptr
      && format.decode_directly(encoded, schema, struct_codec_->take, struct_))
    return;
  const auto value = format.decode(encoded, schema);
  self_->state_from_json(value);
  unknown_ = format.find_unknown(value, self_->state_to_json(), schema);
}

void durable_core::load_value(void* state, const direct_codec* codec, image_walker walk) {
  struct_ = state;
  walk_struct_ = walk;
  struct_codec_ = codec;
  const auto& saved = turns_.instance();
  try {
    decode_value(saved.value(), saved.schema());
  } catch (...) {
    throw actors::unreadable_state{
      "its saved state (schema " + std::to_string(saved.schema())
      + ") cannot be read by this program (schema " + std::to_string(setup_.options->schema)
      + "): " + text_of_exception()
      + "; the state is kept: correct the program or its upgrade function, or repair the state "
        "with 'paxtor state'"};
  }
  remember_struct(saved.value(), false);
}

bool durable_core::restore_value(const blob& encoded, std::uint64_t schema) {
  try {
    self_->reset_state();
    unknown_ = {};
    decode_value(encoded, schema);
    remember_struct(encoded, false);
    return true;
  } catch (...) {
    warn("a durable singleton cannot read its own state back", text_of_exception());
    return false;
  }
}

result<blob> durable_core::encode_value() {
  // The next instance begins with the default anyway.
  auto bytes = encode_struct(turns_.instance().value().empty());
  if (bytes)
    remember_struct(*bytes, !bytes->empty() && unknown_.empty()
                              && turns_.instance().settings().schema >= setup_.options->schema);
  return bytes;
}

bool durable_core::is_default(const nlohmann::json& value) const {
  const auto bytes = encode_cbor(value);
  const auto initial = encode_cbor(self_->default_json());
  return bytes && initial && *bytes == *initial;
}

result<blob> durable_core::encode_struct(bool omits_default) {
  const auto format = format_of_struct();
  if (auto why = format.check_enums(self_->state_enum_check(), struct_); !why.empty())
    return problem{std::move(why)};
  if (auto bytes = unknown_.empty() ? format.encode_directly(struct_, omits_default) : std::nullopt)
    return std::move(*bytes);
  try {
    const enum_watch enums;
    auto value = self_->state_to_json();
    if (auto why = format.check_enums(enums); !why.empty())
      return problem{std::move(why)};
    if (omits_default && is_default(value))
      return blob{};
    return format.encode(std::move(value), unknown_);
  } catch (...) {
    return problem{"to_json threw: " + text_of_exception()};
  }
}

// -- saves ----------------------------------------------------------------------------------------

void durable_core::send_save(registry::save command) {
  // Without an agent the node has ended, and its host kills this instance.
  if (!agent_)
    return;
  std::uint64_t bytes = 0;
  for (const auto& [name, part] : command.parts)
    bytes += name.size() + part.size();
  meter_->count_save(bytes);
  caf::anon_send(agent_, actors::save_request{self_->address(), std::move(command), save_slot_});
}

void durable_core::on_save_refused(errc code, const std::string& why,
                                   const session::after_refusal& next) {
  const auto error =
    make_error(code, (code == errc::outcome_unknown
                        ? "the singleton ended before it knew that its state was saved: "
                        : "the singleton's state was not saved, and nothing has changed in "
                            + instance_->key() + ": ")
                       + why);
  if (code != errc::outcome_unknown)
    warn("a durable singleton ends because its state cannot be saved", why);
  refusals_->remember(term::from_canonical(instance_->key()), next);
  break_promises(error);
  self_->scheduled_actor::quit(error);
}

} // namespace paxtor::detail
