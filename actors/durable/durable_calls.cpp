// The calls with JSON that a durable_core takes. It converts the argument to the handler's message,
// and the reply back.

#include <random>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>

#include <paxtor/error.hpp>

#include "actors/durable/argument_check.hpp"
#include "actors/durable/durable_core.hpp"
#include "actors/durable/json_messages.hpp"
#include "actors/durable/json_request.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/durable/content_hash.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::detail {

namespace {

using actors::json_reply_kind;

caf::message json_reply(json_reply_kind kind, std::string text, std::uint32_t number) {
  return caf::make_message(actors::json_call_atom::value, static_cast<std::uint32_t>(kind), number,
                           std::move(text));
}

caf::message json_reply(json_reply_kind kind, std::string text, errc code = errc::none) {
  return json_reply(kind, std::move(text), static_cast<std::uint32_t>(code));
}

bool call_succeeded(const caf::message& reply) {
  return reply.match_elements<actors::json_call_atom, std::uint32_t, std::uint32_t, std::string>()
         && reply.get_as<std::uint32_t>(1) == static_cast<std::uint32_t>(json_reply_kind::value);
}

/// The text of the current exception, without "[json.exception.type_error.302] ".
std::string text_of_conversion_error() {
  auto text = actors::text_of_exception();
  if (const auto begin = text.find("[json.exception."); begin != std::string::npos)
    if (const auto end = text.find("] ", begin); end != std::string::npos)
      text.erase(begin, end + 2 - begin);
  return text;
}

result<caf::message> message_from_json(const durable_call& offer, const std::string& text,
                                       const once& key, actors::unknown_fields unknown) {
  const auto argument = actors::parse_argument(text);
  if (!argument)
    return problem{argument.why()};
  try {
    auto values = nlohmann::json::array();
    const bool is_ignored = argument->is_object() && unknown == actors::unknown_fields::ignore;
    if (offer.value_count == 0 && !argument->empty() && !is_ignored)
      return problem{"it takes no argument"};
    if (offer.value_count == 1)
      values.push_back(*argument);
    else if (offer.value_count > 1)
      values = *argument;
    if (!values.is_array() || values.size() != offer.value_count)
      throw std::runtime_error{"it takes an array of " + std::to_string(offer.value_count)
                               + " values"};
    auto taken = nlohmann::json::array();
    auto message = offer.make_message(&values, key, taken);
    const auto convert = [&](const nlohmann::json& other) {
      auto again = nlohmann::json::array();
      (void)offer.make_message(&other, key, again);
      return again;
    };
    if (const auto change = find_changed_value(values, taken, convert, unknown))
      throw std::runtime_error{change->text};
    return message;
  } catch (...) {
    const auto why = argument->is_null() ? "no argument was given" : text_of_conversion_error();
    const auto example = example_argument(offer);
    return problem{example.empty() ? why : why + "; its argument looks like " + shortened(example)};
  }
}

caf::message json_of_reply(caf::actor_system& sys, const durable_call& offer,
                           const caf::message& reply) {
  if (reply.match_elements<caf::error>() && reply.get_as<caf::error>(0)) {
    const auto& error = reply.get_as<caf::error>(0);
    if (!app_code_of(error).empty())
      return json_reply(json_reply_kind::error, describe(error), actors::app_error_number);
    const bool is_lost = net::mark_of(error) == net::error_mark::lost_reply;
    return is_lost ? json_reply(json_reply_kind::wrong_reply, describe(error))
                   : json_reply(json_reply_kind::error, describe(error), code_of(error));
  }
  std::string why;
  try {
    nlohmann::json value;
    const enum_watch enums;
    if (!offer.write_reply(reply, value))
      why = "is (" + net::names_of(sys, reply) + "): give json_call that type";
    else if (!enums.why().empty())
      why = "has no JSON: " + enums.why();
    else if (nests_deeper(value, max_state_depth))
      why = "is nested too deeply";
    else
      return json_reply(json_reply_kind::value, json_text(to_plain_json(value)));
  } catch (...) {
    why = "has no JSON: " + text_of_conversion_error();
  }
  return json_reply(json_reply_kind::wrong_reply, "the call was handled, but its reply " + why);
}

/// `reply` is from the receipt.
caf::message json_of_repeat(caf::actor_system& sys, const durable_call& offer,
                            const caf::message& reply) {
  const bool is_lost = reply.match_elements<caf::error>()
                       && net::mark_of(reply.get_as<caf::error>(0)) == net::error_mark::lost_reply;
  if (!is_lost)
    return json_of_reply(sys, offer, reply);
  return json_reply(json_reply_kind::wrong_reply,
                    "an earlier call with this idempotency key was done, but its reply could not "
                    "be kept: read the singleton's state",
                    errc::outcome_unknown);
}

/// The order of fields, blanks and the spelling of a number do not count.
/// REQUIRES: `argument` has been converted.
std::uint64_t lasting_hash_of_call(const std::string& name, const durable_call& offer,
                                   const std::string& argument) {
  const auto value = actors::parse_argument(offer.value_count == 0 ? "" : argument);
  return net::lasting_digest(name + ' ' + (value ? json_text(*value) : argument));
}

/// For the handler of a call that has none, because it may pass its key on.
std::string unique_call_key() {
  thread_local std::random_device random;
  std::uniform_int_distribution<std::uint64_t> any;
  return "call-" + std::to_string(any(random)) + "-" + std::to_string(any(random));
}

struct call_title {
  std::string_view name;
  std::string_view type;

  [[nodiscard]] std::string text() const {
    return "the call '" + shortened(name) + "' of the type " + std::string{type};
  }
};

/// The caller's node sends no try after the deadline, but one may be slow on its way.
std::uint64_t lifetime_of_added_key_ms(time_point deadline) {
  const auto left = std::max(deadline - net::deadline_now(), duration::zero());
  return static_cast<std::uint64_t>(
    std::chrono::ceil<std::chrono::milliseconds>(left + std::chrono::minutes{1}).count());
}

/// The handler's message. ERRORS: the host lacks the call, or the argument does not fit.
caf::expected<caf::message> message_of_json_call(const durable_options& options,
                                                 const durable_call* offer, const call_title& title,
                                                 const std::string& argument,
                                                 const std::string& key) {
  if (offer == nullptr)
    return make_error(errc::type_mismatch,
                      "the singleton's host lacks " + title.text() + ": deploy the hosts first");
  auto converted =
    message_from_json(*offer, argument, once{key.empty() ? unique_call_key() : key},
                      options.ignore_unknown_fields ? actors::unknown_fields::ignore
                                                    : actors::unknown_fields::refuse);
  if (!converted)
    return make_error(errc::invalid, title.text() + ": " + converted.why());
  return converted.take();
}

} // namespace

std::string example_argument(const durable_call& offer) {
  try {
    auto defaults = nlohmann::json::array();
    (void)offer.make_message(nullptr, {}, defaults);
    if (defaults.empty())
      return {};
    return json_text(to_plain_json(defaults.size() == 1 ? defaults.front() : defaults));
  } catch (...) {
    return {};
  }
}

struct durable_core::json_call {
  std::string name;
  /// Null: this host lacks it.
  const durable_call* offer;
  caf::expected<caf::message> message;
  session::incoming_call incoming;
  /// The client's, as it was sent: a handler may pass it on, and must do so in the same
  /// spelling at each repeat.
  once key;
  trace_context trace;
};

void durable_core::on_json_call(net::handler_call& call) {
  call.outcome = net::handler_call::status::handled;
  if (!self_->current_mailbox_element()->mid.is_request() || !current_sender())
    return;
  const auto& name = call.message.get_as<std::string>(1);
  const auto& argument = call.message.get_as<std::string>(2);
  const auto& sent_key = call.message.get_as<std::string>(3);
  const auto known = setup_.options->calls.find(name);
  const auto* offer = known != setup_.options->calls.end() ? &known->second : nullptr;
  // The calling node checks this too, unless it has not heard of the prefix yet.
  const auto& prefix = setup_.options->call_key_prefix;
  const bool is_foreign = !actors::has_key_prefix(instance_->key(), prefix);
  // Nothing is saved, so the key is free again when this instance has gone.
  if (is_foreign && !turns_.instance().progress().version.valid())
    context_.retire();
  const bool has_added_key = asks_to_wait() && terms_.notes->has_added_key;
  json_call read{
    name,
    offer,
    is_foreign ? caf::expected<caf::message>{make_error(
      errc::type_mismatch, actors::describe_foreign_key(mistakes_.type, instance_->key(), prefix))}
               : message_of_json_call(*setup_.options, offer, {name, mistakes_.type}, argument,
                                      sent_key),
    {session::turn_cause::json_call},
    {has_added_key ? "" : sent_key},
    trace_of_request()};
  const auto& message = read.message;
  if (message && !sent_key.empty()) {
    const auto hashes =
      net::hashes_of(self_->system(), *message, message->match_element<once>(0) ? 1 : 0);
    read.incoming.key = {sent_key,
                         0,
                         {net::build_hash(self_->system()), hashes.content, session::json_call_form,
                          lasting_hash_of_call(name, *offer, argument)},
                         has_added_key ? lifetime_of_added_key_ms(terms_.deadline.at) : 0};
  }
  if (message && asks_to_wait()) {
    const net::message_shape shape{*message};
    return add_waiter(shape, [this, waiting = std::move(read)] { return run_json_call(waiting); });
  }
  // C21: only the handler knows whether this is a poll, which would take a job for nobody.
  const bool is_client_gone = net::has_ended(current_sender().get())
                              || (terms_.notes && session::has_hung_up(terms_.notes->hung_up));
  // The promise takes the sender, which could not read a reply that a handler sent by itself.
  held_reply answer{.promise = self_->make_response_promise(), .since = handler_began_};
  auto ran = is_client_gone ? std::nullopt : run_json_call(read);
  if (!ran)
    ran = {json_reply(json_reply_kind::not_handled, describe(net::handler_says_not_yet()),
                      actors::not_yet_number)};
  answer.values = std::move(ran->values);
  answer.is_error = ran->is_error;
  reply(std::move(answer), ran->held);
}

auto durable_core::run_json_call(const json_call& call) -> std::optional<call_answer> {
  using session::call_result;
  using session::turn_failure;
  const auto subject = [&call] { return "'" + shortened(call.name) + "'"; };
  const auto invoke = [&]() -> handler_result {
    if (auto* const named = tracer_.span_of_turn())
      named->name = call.name;
    auto values = call_handler(*call.message, call.key.key.empty() ? nullptr : &call.key);
    if (!values)
      return turn_failure{
        turn_failure::kind::no_handler,
        values.why()
          + (catch_all_ == catch_all::present ? "" : ": give json_call the handler's parameters"),
        errc::none, subject()};
    if (*values)
      return handler_reply{values.take()};
    return handler_reply{caf::make_message(net::lost_reply(
      "was not returned: the handler of a json_call must not delegate it, or make a promise"))};
  };
  // A call that cannot be converted takes a turn too: the next host may know it if this one closes.
  call_to_run steps{call.incoming, call.trace, nullptr, std::cref(subject)};
  if (call.message)
    steps.invoke = std::cref(invoke);
  const auto finished = run_call(steps);
  const auto& [outcome, held] = finished.result;
  if (std::holds_alternative<call_result::not_yet>(outcome))
    return std::nullopt;

  auto& sys = self_->system();
  auto values = std::visit(
    paxos::overloaded{
      [&](call_result::handled) {
        return call.message ? json_of_reply(sys, *call.offer, *finished.reply)
                            : caf::make_message(call.message.error());
      },
      [&](const call_result::repeated& repeat) {
        return json_of_repeat(sys, *call.offer, unpacked(repeat.reply));
      },
      [&](session::call_refusal refusal) {
        if (refusal != session::call_refusal::reused_key)
          return caf::make_message(error_of(refusal, call.key.key));
        return json_reply(json_reply_kind::reused_key,
                          "the singleton has carried out a different request with this idempotency "
                          "key: give each request its own key, and repeat a request unchanged");
      },
      [&](const turn_failure& failure) {
        if (failure.what == turn_failure::kind::refusal)
          return json_of_reply(sys, *call.offer, caf::make_message(error_of(failure)));
        return json_reply(json_reply_kind::not_handled,
                          call_title{call.name, mistakes_.type}.text()
                            + " has failed, and nothing has changed: " + failure.why,
                          failure.code);
      },
      [](call_result::instance_ends) {
        return caf::make_message(make_error(errc::outcome_unknown));
      },
      [](call_result::not_yet) { return caf::message{}; },
    },
    outcome);
  const bool is_error = !call_succeeded(values);
  if (is_error)
    count_error_reply(finished.result);
  return call_answer{std::move(values), held, is_error};
}

} // namespace paxtor::detail
