// The user's code in a durable_core: what it calls, how it is run, and how it fails.

#include <algorithm>
#include <exception>
#include <utility>

#include <paxtor/error.hpp>

#include "actors/durable/durable_core.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/instance_traffic.hpp"

namespace paxtor::detail {

namespace {

using session::turn_cause;
using session::turn_failure;

const char* words_for(turn_cause cause) {
  switch (cause) {
    case turn_cause::request:
      return "the request";
    case turn_cause::one_way_message:
      return "the message";
    case turn_cause::json_call:
      return "the call";
    case turn_cause::durable_message:
      return "the durable message";
    case turn_cause::answer:
      return "the answer";
    case turn_cause::alarm:
      return "the alarm";
    case turn_cause::response:
      return "the response";
    case turn_cause::timeout:
      return "the timeout";
    case turn_cause::after_save:
      break;
  }
  return "an action of after_save";
}

/// As in "the alarm 'expire' 7: no such seat".
std::string text_of_failure(turn_cause cause, const turn_failure& failure) {
  return words_for(cause) + (failure.subject.empty() ? "" : ' ' + failure.subject) + ": "
         + failure.why;
}

} // namespace

void require(const session::row_refusal& refusal) {
  if (!refusal.why.empty())
    throw state_error{refusal.code, refusal.why};
}

// -- what handlers call ---------------------------------------------------------------------------

void durable_core::note_change() {
  turns_.on_change();
  settle_soon();
}

void durable_core::note_edit() {
  note_change();
  turns_.on_edit();
  has_written_ = true;
}

session::collections& durable_core::edit_rows() {
  note_change();
  return rows();
}

void durable_core::erase() {
  require(rows().check_erase());
  note_change();
  turns_.on_erase();
  self_->reset_state();
  unknown_ = {};
  remember_struct({}, false);
  has_written_ = false;
  ++erasures_;
}

state_room durable_core::room() const {
  const auto& saved = turns_.instance();
  const auto used = registry::part_size(registry::value_part, saved.value().size());
  return {registry::max_cell_bytes - std::min(used, registry::max_cell_bytes), saved.rows().room()};
}

void durable_core::after_save(std::function<void()> action) {
  if (!action)
    return;
  if (const auto trace = current_trace())
    action = [trace, untraced = std::move(action)] {
      const trace_scope traced{trace};
      untraced();
    };
  actions_.emplace_hint(actions_.end(), turns_.after_save(), std::move(action));
  settle_soon();
}

void durable_core::on_alarm(std::function<void(wall_time)> handler) {
  alarm_handlers_.erase(std::string{});
  if (handler)
    alarm_handlers_[{}] = std::make_shared<named_alarm_handler>(
      [handler = std::move(handler)](const std::string&, wall_time due) { handler(due); });
}

void durable_core::on_alarm(const std::string& kind, named_alarm_handler handler) {
  require({session::check_short_name(kind)});
  alarm_handlers_[kind] = std::make_shared<named_alarm_handler>(std::move(handler));
}

void durable_core::set_alarm(std::uint64_t due_ms) {
  note_change();
  has_written_ = has_written_ || due_ms != 0;
  rows().set_alarm(due_ms);
}

// -- running it -----------------------------------------------------------------------------------

result<std::optional<caf::message>> durable_core::call_handler(caf::message values,
                                                               const once* key) {
  if (values.empty())
    return problem{"no handler takes an empty message"};
  const bool has_key = values.match_element<once>(0);
  if (auto refusal = has_key || key != nullptr ? admit_keyed_message() : std::nullopt)
    return std::move(*refusal);
  const auto dispatch = [&]() -> result<std::optional<caf::message>> {
    if (net::handler_call call{values}; call.invoke(handlers_))
      return std::move(call.reply);
    caf::message other;
    if (has_key)
      other = net::without_first(values);
    else if (key != nullptr)
      other = net::joined(caf::make_message(*key), values);
    if (net::handler_call call{other}; !other.empty() && call.invoke(handlers_))
      return std::move(call.reply);
    if (net::handler_call call{has_key ? other : values}; invoke_fallback(call))
      return std::move(call.reply);
    const auto& named = has_key && key == nullptr ? other : values;
    return problem{"no handler takes (" + net::names_of(self_->system(), named) + ")"};
  };
  const net::message_shape shape{values};
  const auto began = actors::type_meter::clock::now();
  try {
    auto returned = dispatch();
    request_timer_.on_part(shape, actors::type_meter::clock::now() - began, tracer_.of_turn());
    describe_span(shape, returned ? *returned : std::nullopt);
    return returned;
  } catch (...) {
    request_timer_.on_part(shape, actors::type_meter::clock::now() - began, tracer_.of_turn());
    describe_span(shape, std::nullopt);
    throw;
  }
}

// Such a message has two forms, and a catch-all takes whichever is tried first. CAF tells neither
// which handlers a behavior has, nor which one has run, and trying both could run a request twice.
std::optional<problem> durable_core::admit_keyed_message() {
  if (catch_all_ == catch_all::unknown) {
    // A catch-all that delegates or makes a promise must not answer the current request.
    const net::hidden_sender hidden{*self_->current_mailbox_element()};
    auto probe = caf::make_message(catch_all_probe_atom::value);
    catch_all_ = catch_all::probing;
    try {
      catch_all_ =
        net::handler_call{probe}.invoke(handlers_) ? catch_all::present : catch_all::absent;
    } catch (...) {
      catch_all_ = catch_all::present;
    }
  }
  if (catch_all_ == catch_all::absent)
    return std::nullopt;
  return problem{"a handler for caf::message takes request_once and durable messages away from "
                 "their handlers: move it to self->set_fallback in the type "
                 + mistakes_.type};
}

bool durable_core::invoke_fallback(net::handler_call& call) {
  // A copy, because a handler may replace itself.
  auto handlers = fallback_;
  return handlers && call.outcome == net::handler_call::status::unmatched && !call.message.empty()
         && call.invoke(handlers);
}

session::turn_result durable_core::run_timed(const char* subject,
                                             const std::function<session::turn_result()>& code) {
  const auto began = actors::type_meter::clock::now();
  auto failure = code();
  meter_->record_slow(instance_->key(), subject,
                      {.handler = actors::type_meter::clock::now() - began});
  return failure;
}

void durable_core::keep_requests() {
  tracer_.end_turn();
  promises_.begin_turn();
  erasures_before_turn_ = erasures_;
  has_written_ = false;
  // CAF would run the handler of a `.then` without asking.
  net::intercept_responses(*self_, [this](const caf::behavior& handlers) {
    return net::intercept(
      handlers, [this, inner = handlers, erasures = erasures_](net::handler_call& call) mutable {
        on_response(call, inner, erasures);
      });
  });
}

void durable_core::drop_requests() {
  net::forget_new_requests(*self_);
  promises_.undo_turn();
  erasures_ = erasures_before_turn_;
}

bool durable_core::has_written_state() {
  turns_.notice_edit();
  const auto& table = rows().table();
  const auto is_stored = [&table](const std::string& name) {
    return !name.starts_with(session::outbox_prefix) && table.find(name) != nullptr;
  };
  return has_written_ || std::ranges::any_of(table.changed_in_turn(), is_stored);
}

void durable_core::on_response(net::handler_call& call, caf::behavior& handlers,
                               std::uint64_t erasures) {
  const auto handler = [&]() -> session::turn_result {
    try {
      (void)call.invoke(handlers);
      return std::nullopt;
    } catch (...) {
      // Otherwise CAF would call the handler of errors next.
      call.outcome = net::handler_call::status::handled;
      call.reply.emplace();
      return caught("in a .then");
    }
  };
  const bool is_late = erasures != erasures_;
  turns_.on_response([&]() -> session::turn_result {
    auto failure = run_timed("a response", std::cref(handler));
    if (failure || !is_late || !has_written_state())
      return failure;
    return turn_failure{turn_failure::kind::limit,
                        "it would bring back a key that was erased after its request: call erase "
                        "when the response has come",
                        errc::invalid, "in a .then"};
  });
  if (!net::awaits_replies(*self_))
    settle_soon();
  after_message(call.outcome == net::handler_call::status::handled);
}

void durable_core::on_timeout() {
  const auto handler = [this]() -> session::turn_result {
    try {
      handlers_.handle_timeout();
      return std::nullopt;
    } catch (...) {
      return caught({});
    }
  };
  turns_.on_timeout([&] { return run_timed("a timeout", handler); });
  after_message(true);
}

session::turn_result durable_core::run_alarm(const session::named_alarm& alarm) {
  const auto subject = [&alarm] {
    return alarm.kind.empty() ? std::string{} : "'" + alarm.kind + "' " + alarm.id;
  };
  const auto known = alarm_handlers_.find(alarm.kind);
  if (known == alarm_handlers_.end())
    return turn_failure{turn_failure::kind::no_handler,
                        "it has no handler: call on_alarm in the singleton's function", errc::none,
                        subject()};
  meter_->count_alarm(alarm.due_ms, now_ms());
  return run_timed("an alarm", [&]() -> session::turn_result {
    try {
      const auto handler = known->second;
      (*handler)(alarm.id, wall_time{std::chrono::milliseconds{alarm.due_ms}});
      return std::nullopt;
    } catch (...) {
      return caught(subject());
    }
  });
}

session::turn_result durable_core::run_action(session::reply_id action) {
  const auto code = [&]() -> session::turn_result {
    try {
      actions_.extract(action).mapped()();
      return std::nullopt;
    } catch (...) {
      return caught({});
    }
  };
  return run_timed("after_save", std::cref(code));
}

// -- its failures ---------------------------------------------------------------------------------

turn_failure durable_core::caught(std::string subject) {
  thrown_ = std::current_exception();
  auto why = actors::text_of_exception(thrown_);
  turn_failure failure{turn_failure::kind::exception,
                       why.empty() ? "an exception without a text" : std::move(why), errc::none,
                       std::move(subject)};
  try {
    std::rethrow_exception(thrown_);
  } catch (const state_error& error) {
    failure.what = turn_failure::kind::limit;
    failure.code = error.code() != errc::none ? error.code() : errc::invalid;
    return failure;
  } catch (const caf::error& error) {
    failure.why = describe(error);
    if (app_code_of(error).empty())
      return failure;
    failure.what = turn_failure::kind::refusal;
    failure.packed = packed(caf::make_message(refusal_ = error));
    return failure;
  } catch (...) {
    return failure;
  }
}

caf::error durable_core::error_of(const turn_failure& failure) const {
  const auto singleton = "the singleton " + instance_->key() + " of type " + mistakes_.type;
  switch (failure.what) {
    case turn_failure::kind::exception:
      return caf::make_error(caf::sec::runtime_error,
                             singleton + " threw an exception: " + failure.why);
    case turn_failure::kind::no_handler:
      return make_error(errc::invalid, "in " + singleton + ", " + failure.why);
    case turn_failure::kind::refusal:
      return refusal_;
    case turn_failure::kind::not_yet:
      return net::handler_says_not_yet();
    case turn_failure::kind::limit:
      break;
  }
  return make_error(failure.code,
                    "nothing has changed in " + instance_->key() + ": " + failure.why);
}

void durable_core::count_failure(std::string text) {
  meter_->count_error();
  note_failed_handler(std::move(text));
}

void durable_core::count_refused_message(std::string text) {
  meter_->count_refused_message();
  note_failed_handler(std::move(text));
}

void durable_core::note_failed_handler(std::string text) {
  if (const auto trace = current_trace())
    text += " (trace " + trace.trace_id() + ")";
  instance_->note_failed_handler(std::move(text), wall_time{std::chrono::milliseconds{now_ms()}});
}

void durable_core::warn(const std::string& text, const std::string& why) const {
  mistakes_.log.warn(text, {{"name", instance_->key()}, {"why", why}});
}

void durable_core::on_turn_undone(turn_cause cause, const turn_failure& failure) {
  thrown_ = nullptr;
  const trace_scope traced{tracer_.of_turn()};
  if (auto* const failed = tracer_.span_of_turn())
    failed->error = failure.why;
  auto text = text_of_failure(cause, failure);
  // Callers are told of a limit or a refusal, and either would flood the log.
  const bool is_limit = failure.what == turn_failure::kind::limit && cause == turn_cause::request;
  const bool is_answer = failure.what == turn_failure::kind::refusal
                         && (cause == turn_cause::request || cause == turn_cause::json_call
                             || cause == turn_cause::durable_message);
  if (!is_limit && !is_answer)
    warn("a durable singleton's handler has failed, and its changes are undone", text);
  count_failure(std::move(text));
}

void durable_core::on_fatal_turn(turn_cause cause, const turn_failure& failure,
                                 const session::after_refusal& next) {
  refusals_->remember(term::from_canonical(instance_->key()), next);
  const trace_scope traced{tracer_.of_turn()};
  if (auto* const failed = tracer_.span_of_turn())
    failed->error = failure.why;
  count_failure(text_of_failure(cause, failure));
  has_had_fatal_turn_ = true;
  // CAF then calls the actor's exception handler, and tells the caller.
  fatal_ = thrown_ ? thrown_ : std::make_exception_ptr(state_error{failure.code, failure.why});
}

} // namespace paxtor::detail
