// The messages that a durable_core gets, and their replies.

#include <functional>
#include <string>
#include <utility>
#include <variant>

#include <paxtor/error.hpp>

#include "actors/durable/durable_core.hpp"
#include "actors/durable/json_messages.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/durable/content_hash.hpp"
#include "net/caf/runtime/error_marks.hpp"

namespace paxtor::detail {

namespace {

/// True if somebody would get the reply. A handler that makes a promise has taken the sender.
bool has_receiver(const caf::mailbox_element& element, const std::optional<caf::message>& reply) {
  return reply && element.sender && (element.mid.is_request() || !reply->empty());
}

/// False for the actor's own timers, and for CAF's news of ends.
bool is_from_others(const caf::mailbox_element& element, const caf::abstract_actor& self) {
  return element.sender.get() != self.ctrl() && !element.content().match_elements<caf::exit_msg>()
         && !element.content().match_elements<caf::down_msg>();
}

} // namespace

void durable_core::on_message(net::handler_call& call) {
  const bool is_request = self_->current_message_id().is_request();
  handler_began_ = actors::type_meter::clock::now();
  std::optional<actors::request_timer::moment> arrived;
  if (auto noted = std::exchange(instance_->current_request(), {});
      is_request && noted.arrived != time_point{}) {
    arrived.emplace(noted.arrived.time_since_epoch());
    terms_ = std::move(noted.terms);
  } else {
    terms_ = {};
  }
  request_timer_.begin(handler_began_, arrived, net::message_shape{call.message});
  if (terms_.notes)
    request_timer_.set_trace(trace_of_request());
  if (call.message.match_elements<delivery_atom, std::string>())
    on_delivery(call);
  else if (call.message.match_elements<actors::message_order_atom, std::string>())
    on_order(call);
  else if (call.message
             .match_elements<actors::json_call_atom, std::string, std::string, std::string>())
    on_json_call(call);
  else if (asks_to_wait())
    on_waiting_request(call);
  else
    on_plain_message(call);
  // With CAF 1.x, exit and down messages come here too, and match no handler.
  if (call.outcome != net::handler_call::status::handled && !is_request)
    return;
  const auto now = actors::type_meter::clock::now();
  const auto time = now - handler_began_;
  record_if_slow(request_timer_.end_handler(now), now);
  // Its first try has been counted.
  if (asks_to_wait())
    return;
  instance_->count_handled();
  meter_->count_handler(time);
  if (is_request && call.reply)
    meter_->count_reply(time);
}

// -- requests and one-way messages ----------------------------------------------------------------

session::incoming_call durable_core::describe_message(const net::content& message) const {
  session::incoming_call incoming{self_->current_message_id().is_request()
                                    ? session::turn_cause::request
                                    : session::turn_cause::one_way_message};
  if (!message.empty() && message.match_element<once>(0)) {
    const auto& key = message.get_as<once>(0);
    incoming.key = {key.key, key.expires_ms};
    if (!turns_.instance().is_drawn(key.key)) {
      const auto hashes = net::hashes_of(self_->system(), message, 1);
      incoming.key->request = {net::build_hash(self_->system()), hashes.content, hashes.form,
                               hashes.lasting};
    }
  }
  return incoming;
}

caf::message durable_core::reply_without_handler(const session::incoming_call& incoming,
                                                 const session::call_result& result) {
  using session::call_result;
  const auto key = incoming.key ? incoming.key->text : std::string{};
  return std::visit(
    paxos::overloaded{
      [](call_result::handled) { return caf::message{}; },
      [&](const call_result::repeated& repeat) { return unpacked(repeat.reply); },
      [&](session::call_refusal refusal) { return caf::make_message(error_of(refusal, key)); },
      [&](const session::turn_failure& failure) { return caf::make_message(error_of(failure)); },
      [](call_result::instance_ends) {
        return caf::make_message(make_error(errc::outcome_unknown));
      },
      [](call_result::not_yet) { return caf::make_message(net::handler_says_not_yet()); },
    },
    result.outcome);
}

auto durable_core::run_call(const call_to_run& call) -> finished_call {
  finished_call finished;
  const auto turn = [&]() -> std::variant<session::call_reply, session::turn_failure> {
    if (!call.invoke)
      return session::call_reply{true};
    const actors::turn_tracer::run traced{tracer_, call.trace, span_kind::request, queued_since()};
    try {
      auto outcome = call.invoke();
      if (auto* failure = std::get_if<session::turn_failure>(&outcome))
        return std::move(*failure);
      if (turns_.is_not_yet())
        return session::call_reply{};
      auto& returned = std::get<handler_reply>(outcome);
      finished.reply = std::move(returned.values);
      return session::call_reply{returned.has_receiver,
                                 call.incoming.key ? packed(finished.reply) : std::nullopt};
    } catch (...) {
      return caught(call.subject());
    }
  };
  finished.result = turns_.on_call(call.incoming, std::cref(turn));
  return finished;
}

void durable_core::count_error_reply(const session::call_result& result) {
  using session::call_result;
  if (!std::holds_alternative<session::turn_failure>(result.outcome)
      && !std::holds_alternative<call_result::instance_ends>(result.outcome)
      && !std::holds_alternative<call_result::not_yet>(result.outcome))
    meter_->count_error();
}

void durable_core::on_plain_message(net::handler_call& call) {
  using session::call_result;
  auto& element = *self_->current_mailbox_element();
  const bool is_request = element.mid.is_request();
  const auto incoming = describe_message(call.message);
  // A message with a key is taken out of the element, because its handler may take no key.
  std::optional<caf::message> keyed;
  const auto invoke = [&]() -> handler_result {
    if (!incoming.key)
      return invoke_in_place(call);
    call.outcome = net::handler_call::status::handled;
    const bool had_sender = element.sender != nullptr;
    auto returned = call_handler(keyed.emplace(net::take_content(element)), nullptr);
    if (!returned)
      return session::turn_failure{session::turn_failure::kind::no_handler, returned.why()};
    // A handler that makes a promise takes the sender, whatever it returns.
    if (had_sender && !element.sender)
      return handler_reply{std::nullopt, false};
    const bool is_read = has_receiver(element, *returned);
    return handler_reply{returned.take(), is_read};
  };
  const auto subject = [&] {
    const auto values = keyed ? net::without_first(*keyed) : net::take_content(element);
    return "(" + net::names_of(self_->system(), values) + ")";
  };
  const auto earlier_changes = turns_.changes();
  promises_.arm(*self_, element);
  auto [result, returned] =
    run_call({incoming, trace_of_request(), std::cref(invoke), std::cref(subject)});
  promises_.disarm(element, !std::holds_alternative<call_result::handled>(result.outcome),
                   turns_.changes() != earlier_changes);
  call.reply = std::move(returned);
  const auto& [outcome, held] = result;

  if (!std::holds_alternative<call_result::handled>(outcome)) {
    call.outcome = net::handler_call::status::handled;
    call.reply.reset();
    auto values = reply_without_handler(incoming, result);
    if (const auto* refusal = std::get_if<session::call_refusal>(&outcome);
        refusal != nullptr && !is_request) {
      if (*refusal != session::call_refusal::closing)
        warn("a durable singleton dropped a message", describe(values.get_as<caf::error>(0)));
      else if (is_from_others(element, *self_))
        instance_->count_refused();
    }
    // An error would end the sender of a message that is no request.
    if (!std::holds_alternative<call_result::instance_ends>(outcome)
        && (is_request || !values.match_elements<caf::error>()))
      call.reply = std::move(values);
  }

  const bool is_error = call.reply && call.reply->match_elements<caf::error>();
  if (is_error)
    count_error_reply(result);
  if (held && has_receiver(element, call.reply))
    reply({self_->make_response_promise(), *std::exchange(call.reply, std::nullopt), handler_began_,
           is_error},
          held);
}

auto durable_core::invoke_in_place(net::handler_call& call) -> handler_result {
  const auto shape = terms_.notes ? net::message_shape{call.message} : net::message_shape{};
  try {
    if (!call.invoke(handlers_))
      (void)invoke_fallback(call);
  } catch (...) {
    describe_span(shape, std::nullopt);
    throw;
  }
  describe_span(shape, call.reply);
  const bool is_read = has_receiver(*self_->current_mailbox_element(), call.reply);
  return handler_reply{std::move(call.reply), is_read};
}

void durable_core::describe_span(const net::message_shape& shape,
                                 const std::optional<caf::message>& reply) {
  auto* const described = tracer_.span_of_turn();
  if (described == nullptr)
    return;
  described->is_not_yet = turns_.is_not_yet();
  // A request that waits would make such a span after each change of its key.
  if (described->is_not_yet && is_running_waiters_)
    return tracer_.drop_span_of_turn();
  if (described->name.empty())
    described->name = shape.text(self_->system());
  if (!described->is_not_yet && reply && reply->match_elements<caf::error>()
      && reply->get_as<caf::error>(0))
    described->error = describe(reply->get_as<caf::error>(0));
}

caf::error durable_core::error_of(session::call_refusal refusal, const std::string& key) const {
  switch (refusal) {
    case session::call_refusal::closing:
      return net::instance_is_ending();
    case session::call_refusal::backlogged:
      return make_error(errc::overloaded, "the singleton changes its state faster than the cluster "
                                          "saves it: send fewer requests at once");
    case session::call_refusal::reused_key:
      return make_error(errc::invalid,
                        "the singleton " + instance_->key()
                          + " has carried out a different request with the idempotency key '" + key
                          + "': give each request its own key, and repeat a request unchanged");
    case session::call_refusal::no_room_for_key:
      return net::no_room_for_key();
    case session::call_refusal::expired_key:
      return make_error(errc::timed_out, "the request had expired by the clock of the singleton's "
                                         "host: check the nodes' clocks");
    case session::call_refusal::invalid_key:
      break;
  }
  return make_error(errc::invalid, "choose another idempotency key, of 1 to "
                                     + std::to_string(session::max_idempotency_key_bytes)
                                     + " bytes");
}

std::optional<blob> durable_core::packed(const std::optional<caf::message>& reply) const {
  if (!reply)
    return std::nullopt;
  auto bytes = courier_.pack(*reply);
  return bytes ? std::optional{bytes.take()} : std::nullopt;
}

caf::message durable_core::unpacked(const std::optional<blob>& reply) const {
  caf::message values;
  if (reply && !net::unpack_arguments(self_->system(), *reply, values))
    return values;
  return caf::make_message(
    net::lost_reply("could not be kept for its idempotency key: read the singleton's state"));
}

// -- durable messages -----------------------------------------------------------------------------

void durable_core::on_delivery(net::handler_call& call) {
  call.outcome = net::handler_call::status::handled;
  // The promise takes the sender, so that no handler can answer in its place.
  held_reply answer{.promise = self_->make_response_promise(), .since = handler_began_};
  const auto refuse = [&](caf::error why) {
    meter_->count_error();
    answer.is_error = true;
    answer.values = caf::make_message(std::move(why));
  };
  session::delivery arrived;
  if (!paxtor::decode(call.message.get_as<std::string>(1), arrived)) {
    refuse(make_error(errc::invalid, "a durable message is malformed"));
    return reply(std::move(answer), std::nullopt);
  }
  const auto [outcome, held] = turns_.on_delivery(arrived);
  if (const auto* answers = std::get_if<session::delivery_reply>(&outcome))
    answer.values = caf::make_message(delivery_atom::value, paxtor::encode(*answers));
  else if (fatal_) // The messages before the fatal one may be saved already.
    refuse(make_error(errc::outcome_unknown, "its receiver has ended during the delivery"));
  else
    refuse(error_of(std::get<session::call_refusal>(outcome), {}));
  reply(std::move(answer), held);
  settle_soon();
}

void durable_core::on_order(net::handler_call& call) {
  call.outcome = net::handler_call::status::handled;
  held_reply answer{.promise = self_->make_response_promise(), .since = handler_began_};
  session::message_order order;
  if (!session::decode_order(call.message.get_as<std::string>(1), order)) {
    answer.values = caf::make_message(
      make_error(errc::invalid, "the singleton's host cannot read this order: upgrade that host"));
    return reply(std::move(answer), std::nullopt);
  }
  const auto [outcome, held] = turns_.on_order(order);
  if (const auto* found = std::get_if<std::size_t>(&outcome))
    answer.values = caf::make_message(actors::message_order_atom::value, std::uint64_t{*found});
  else
    answer.values = caf::make_message(error_of(std::get<session::call_refusal>(outcome), {}));
  reply(std::move(answer), held);
  settle_soon();
}

// -- replies --------------------------------------------------------------------------------------

void durable_core::reply(held_reply answer, std::optional<session::reply_id> held) {
  const auto now = actors::type_meter::clock::now();
  if (!answer.timed)
    answer.timed = request_timer_.end_handler(now);
  if (held) {
    held_.emplace_hint(held_.end(), *held, std::move(answer));
    return;
  }
  meter_->count_reply(now - answer.since);
  record_if_slow(answer.timed, now);
  answer.promise.deliver(std::move(answer.values));
}

void durable_core::record_if_slow(std::optional<actors::request_timer::handled_request> request,
                                  actors::request_timer::moment now) {
  if (!request)
    return;
  request->times.save = now - request->handler_ended;
  if (!meter_->is_slow(request->times))
    return;
  const trace_scope traced{request->trace ? *request->trace : trace_context{}};
  meter_->record_slow(instance_->key(), request->shape.text(self_->system()), request->times);
}

void durable_core::hold_promised_replies() {
  for (auto& promised : promises_.take()) {
    if (const auto held = turns_.hold_reply())
      held_promises_.emplace_hint(held_promises_.end(), *held, std::move(promised));
    else
      promised.send();
  }
}

void durable_core::send_reply(session::reply_id id) {
  // The runner also holds the replies that have no receiver.
  if (auto held = held_.extract(id))
    reply(std::move(held.mapped()), std::nullopt);
  else if (const auto promised = held_promises_.extract(id))
    promised.mapped().send();
}

} // namespace paxtor::detail
