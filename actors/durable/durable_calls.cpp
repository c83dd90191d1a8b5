// The calls with JSON that a durable_core takes. It converts the argument to the handler's message,
// and the reply back.

#include <algorithm>
#include <random>
#include <stdexcept>
#include <string>
#include <utility>

#include <paxtor/error.hpp>

#include "actors/durable/durable_core.hpp"
#include "actors/durable/json_caller.hpp"
#include "actors/durable/once_relay.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/caf/content_hash.hpp"
#include "net/caf/user_content.hpp"

namespace paxtor::detail {

namespace {

using actors::json_reply_kind;

caf::message json_reply(json_reply_kind kind, std::string text, errc code = errc::none) {
  return caf::make_message(actors::json_call_atom::value, static_cast<std::uint32_t>(kind),
                           static_cast<std::uint32_t>(code), std::move(text));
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

/// Throws if `sent` has a member that its type has dropped. A misspelt field would otherwise run
/// the call with the default of the right one.
void require_known_fields(const nlohmann::json& sent, const nlohmann::json& taken) {
  if (sent.is_array() && taken.is_array())
    for (std::size_t i = 0; i < std::min(sent.size(), taken.size()); ++i)
      require_known_fields(sent[i], taken[i]);
  if (!sent.is_object() || !taken.is_object())
    return;
  for (auto field = sent.begin(); field != sent.end(); ++field) {
    if (const auto kept = taken.find(field.key()); kept != taken.end())
      require_known_fields(*field, *kept);
    else if (!field->is_null())
      throw std::runtime_error{"there is no field '" + shortened(field.key()) + "'"};
  }
}

result<caf::message> message_from_json(const durable_call& offer, const std::string& text,
                                       const once& key) {
  const auto argument = actors::parse_argument(text);
  if (!argument)
    return problem{argument.why()};
  try {
    auto values = nlohmann::json::array();
    if (offer.value_count == 1)
      values.push_back(*argument);
    else if (!argument->empty())
      values = *argument;
    if (offer.value_count == 0 && !argument->empty())
      return problem{"it takes no argument"};
    if (!values.is_array() || values.size() != offer.value_count)
      throw std::runtime_error{"it takes an array of " + std::to_string(offer.value_count)
                               + " values"};
    auto taken = nlohmann::json::array();
    auto message = offer.make_message(&values, key, taken);
    require_known_fields(values, taken);
    return message;
  } catch (...) {
    const auto why = text_of_conversion_error();
    const auto example = example_argument(offer);
    return problem{example.empty() ? why : why + "; its argument looks like " + shortened(example)};
  }
}

caf::message json_of_reply(caf::actor_system& sys, const durable_call& offer,
                           const caf::message& reply) {
  if (reply.match_elements<caf::error>() && reply.get_as<caf::error>(0)) {
    const auto& error = reply.get_as<caf::error>(0);
    return json_reply(json_reply_kind::error, describe(error), code_of(error));
  }
  std::string why;
  try {
    nlohmann::json value;
    if (!offer.write_reply(reply, value))
      why = "is (" + net::names_of(sys, reply) + "): give json_call that type";
    else if (nests_deeper(value, max_state_depth))
      why = "is nested too deeply";
    else
      return json_reply(json_reply_kind::value, json_text(to_plain_json(value)));
  } catch (...) {
    why = "has no JSON: " + text_of_conversion_error();
  }
  return json_reply(json_reply_kind::wrong_reply, "the call was handled, but its reply " + why);
}

/// For the handler of a call that has none, because it may pass its key on.
std::string unique_call_key() {
  thread_local std::random_device random;
  std::uniform_int_distribution<std::uint64_t> any;
  return "call-" + std::to_string(any(random)) + "-" + std::to_string(any(random));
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

void durable_core::on_json_call(net::handler_call& call, caf::behavior& handlers) {
  call.outcome = net::handler_call::status::handled;
  if (!self_->current_mailbox_element()->mid.is_request())
    return;
  const auto& key = call.message.get_as<std::string>(3);
  // The promise takes the sender, which could not read a reply that a handler sent by itself.
  held answer{.promise = self_->make_response_promise(), .since = handler_began_};
  bool is_repeat = false;
  answer.reply = answer_json_call(call.message.get_as<std::string>(1),
                                  call.message.get_as<std::string>(2), key, handlers, is_repeat);
  answer.call_failed = !call_succeeded(answer.reply);
  admit_actions();
  const session::reply_id id{++last_reply_};
  if (is_repeat ? rules_.admit_repeat(id, key) : rules_.admit(id, instance_->valid()))
    send_reply(answer);
  else
    held_.emplace_hint(held_.end(), id, std::move(answer));
  settle_soon();
}

caf::message durable_core::answer_json_call(const std::string& name, const std::string& argument,
                                            const std::string& key, caf::behavior& handlers,
                                            bool& is_repeat) {
  const auto title = "the call '" + shortened(name) + "' of the type " + mistakes_.type;
  const auto offer = setup_.options->calls.find(name);
  if (offer == setup_.options->calls.end())
    return caf::make_message(make_error(errc::type_mismatch, "the singleton's host lacks " + title
                                                               + ": deploy the hosts first"));
  const auto converted =
    message_from_json(offer->second, argument, once{key.empty() ? unique_call_key() : key});
  if (!converted)
    return caf::make_message(make_error(errc::invalid, title + ": " + converted.why()));
  auto message = *converted;

  const auto now = read_clocks();
  session::request_hash request;
  if (!key.empty()) {
    using status = session::durable_instance::key_status;
    request = {net::build_hash(self_->system()),
               net::content_hash(message, message.match_element<once>(0) ? 1 : 0)};
    // A key in the form of request_once's would free the receipts of that node's requests.
    const auto found =
      rules_.is_drawn(key) ? status::invalid : rules_.check_key(now, key, 0, request);
    is_repeat = found == status::repeated;
    if (is_repeat)
      return json_of_reply(self_->system(), offer->second, unpacked(rules_.reply_of(key)));
    if (found == status::reused)
      return json_reply(json_reply_kind::reused_key,
                        "the singleton has carried out a different request with this idempotency "
                        "key: give each request its own key, and repeat a request unchanged");
    if (found == status::no_room)
      return caf::make_message(actors::no_room_for_key());
    if (found != status::fresh)
      return caf::make_message(make_error(
        errc::invalid, "choose another idempotency key, of 1 to "
                         + std::to_string(session::max_idempotency_key_bytes) + " bytes"));
  }

  // Any client can choose the argument, so an exception undoes the turn, and the actor goes on.
  net::handler_call typed{message};
  const auto why = run_turn([&] {
    if (!typed.invoke(handlers))
      throw std::runtime_error{"no handler takes (" + net::names_of(self_->system(), message)
                               + "): give json_call the handler's parameters"};
  });
  if (!why.empty()) {
    warn("a durable singleton cannot handle a call", title + ": " + why);
    return json_reply(json_reply_kind::not_handled,
                      title + " has failed, and nothing has changed: " + why);
  }
  if (!typed.reply)
    typed.reply = caf::make_message(net::lost_reply(
      "was not returned: the handler of a json_call must not delegate it, or make a promise"));
  if (!key.empty())
    rules_.record(now, key, 0, packed(typed.reply), request);
  return json_of_reply(self_->system(), offer->second, *typed.reply);
}

} // namespace paxtor::detail
