#include "actors/node/json_caller.hpp"

#include <algorithm>
#include <string>
#include <thread>
#include <utility>

#include <caf/scoped_actor.hpp>
#include <caf/sec.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/durable/type_tags.hpp"
#include "net/caf/runtime/error_marks.hpp"

namespace paxtor::actors {

namespace {

/// Between two tries of a call without a key, of which the first was not delivered.
constexpr std::chrono::milliseconds redelivery_pause{10};

std::string name_of_call_error(errc code) {
  return code == errc::none ? "" : to_string(code);
}

/// For an error that does not come from the handler. Only a known code means "not done".
json_result result_of_call_error(const caf::error& error) {
  const auto code = code_of(error);
  const auto not_done = [&](int status) {
    return json_result{status, call_outcome::not_done, describe(error), name_of_call_error(code)};
  };
  if (error == caf::sec::unexpected_message)
    return {404, call_outcome::not_done,
            "the singleton's host has a release without this call: deploy the hosts first"};
  // The reply has passed the gate, and a repeat would only lose it again.
  if (net::mark_of(error) == net::error_mark::lost_reply)
    return {500, call_outcome::done, describe(error)};
  switch (code) {
    case errc::invalid:
      return not_done(400);
    case errc::forbidden:
      return not_done(403);
    case errc::type_mismatch:
      return not_done(404);
    case errc::no_host:
    case errc::start_failed:
    case errc::not_delivered:
    case errc::overloaded:
    case errc::not_joined:
      return not_done(503);
    case errc::full:
      return not_done(507);
    default:
      return {504, call_outcome::unknown, describe(error), to_string(errc::outcome_unknown)};
  }
}

json_result result_of_call_reply(std::uint32_t kind, std::uint32_t number,
                                 const std::string& text) {
  const auto code = static_cast<errc>(number);
  switch (static_cast<json_reply_kind>(kind)) {
    case json_reply_kind::value:
      return {200, call_outcome::done, text};
    case json_reply_kind::error:
      // A host of 0.3.0 says so of a reply that it has lost. That is no refusal by the handler.
      if (number != app_error_number && net::is_lost_reply_text(text))
        return {500, call_outcome::done, text};
      return {422, call_outcome::done, text,
              number == app_error_number ? text.substr(0, text.find(':'))
                                         : name_of_call_error(code)};
    case json_reply_kind::wrong_reply:
      return {code == errc::none ? 500 : 410, call_outcome::done, text};
    case json_reply_kind::not_handled:
      return {code == errc::full      ? 507
              : code == errc::invalid ? 400
                                      : 500,
              call_outcome::not_done, text, name_of_call_error(code)};
    case json_reply_kind::reused_key:
      return {409, call_outcome::not_done, text, to_string(errc::conflict)};
  }
  return {500, call_outcome::unknown, text, to_string(errc::outcome_unknown)};
}

} // namespace

json_caller::json_caller(caf::actor_system& sys, cluster api) : sys_(sys), api_(std::move(api)) {}

caf::expected<std::vector<offered_call>> json_caller::list(std::chrono::milliseconds timeout) {
  const auto nodes = members_with_type_tags(sys_, api_, timeout);
  if (!nodes)
    return nodes.error();
  auto calls = calls_offered_by(*nodes);
  const std::lock_guard guard{mutex_};
  offered_ = calls;
  hosted_types_.clear();
  for (const auto& node : nodes->members)
    if (node.open)
      hosted_types_.insert(node.types.begin(), node.types.end());
  return calls;
}

std::optional<json_result> json_caller::refusal_of(const json_request& request, const key& name) {
  const std::lock_guard guard{mutex_};
  const auto offer = std::ranges::find_if(offered_, [&](const offered_call& known) {
    return known.type == request.type && known.call == request.call;
  });
  if (offer == offered_.end())
    return json_result{404, call_outcome::not_done, describe_missing_call(request, offered_)};
  const auto fits = [&name](const std::string& prefix) {
    return has_key_prefix(name.text(), prefix);
  };
  if (std::ranges::any_of(offer->key_prefixes, fits))
    return std::nullopt;
  return result_of_call_error(
    make_error(errc::type_mismatch,
               describe_foreign_key(request.type, name.text(), *offer->key_prefixes.begin())));
}

std::optional<json_result> json_caller::refusal_without_host(const json_request& request) {
  if (const std::lock_guard guard{mutex_};
      request.type.empty() || hosted_types_.contains(request.type))
    return std::nullopt;
  list_options page{.limit = 1};
  page.type = request.type;
  page.deadline = request.timeout;
  caf::scoped_actor self{sys_, true};
  caf::error error;
  const auto on_page = [&](const state_list& found) {
    page.after = found.next;
    if (!found.states.empty())
      error = make_error(errc::no_host, "no host of the type '" + request.type
                                          + "' runs now: try again, or start one");
  };
  do {
    api_.list_states(self, state_kind::singleton, page)
      .receive(on_page, [&error](const caf::error& why) { error = why; });
  } while (!error && !page.after.empty());
  // The cluster refuses the list below feature level 2, and to a node without the right.
  if (!error || code_of(error) == errc::invalid || code_of(error) == errc::forbidden)
    return std::nullopt;
  return json_result{503, call_outcome::not_done, describe(error),
                     name_of_call_error(code_of(error))};
}

json_result json_caller::call(const json_request& request) {
  const auto deadline = std::chrono::steady_clock::now() + request.timeout;
  const auto name = key::from_user(request.key);
  if (!name.ok())
    return result_of_call_error(make_error(errc::invalid, "the key: " + name.problem()));
  if (const auto argument = parse_argument(request.argument); !argument)
    return result_of_call_error(make_error(errc::invalid, argument.why()));
  // Otherwise a caller could start any singleton, and end it with a message that it does not know.
  if (refusal_of(request, name)) {
    const auto calls = list(request.timeout);
    if (!calls)
      return {503, call_outcome::not_done, describe(calls.error()),
              name_of_call_error(code_of(calls.error()))};
    if (auto refusal = refusal_of(request, name))
      return refusal_without_host(request).value_or(std::move(*refusal));
  }
  auto result = send(request, api_.name(name, request.type, {}, {.provisional = true}), deadline);
  // The list may be from before a deploy.
  if (const auto left = deadline - std::chrono::steady_clock::now();
      result.status == 404 && left.count() > 0)
    (void)list(std::chrono::ceil<std::chrono::milliseconds>(left));
  return result;
}

json_result json_caller::send(const json_request& request, const caf::actor& singleton,
                              std::chrono::steady_clock::time_point deadline) {
  if (!singleton)
    return result_of_call_error(make_error(errc::not_joined));
  caf::scoped_actor self{sys_, true};
  json_result result;
  bool was_delivered = true;
  const auto on_reply = [&](json_call_atom, std::uint32_t kind, std::uint32_t code,
                            const std::string& text) {
    result = result_of_call_reply(kind, code, text);
  };
  const auto on_error = [&](const caf::error& error) {
    result = result_of_call_error(error);
    was_delivered = code_of(error) != errc::not_delivered;
  };
  const auto time_left = [deadline] {
    using std::chrono::milliseconds;
    return std::max(std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now()),
                    milliseconds{1});
  };
  if (!request.idempotency_key.empty()) {
    api_
      .request_retrying(self, singleton, time_left(), json_call_atom::value, request.call,
                        request.argument, request.idempotency_key)
      .receive(on_reply, on_error);
    return result;
  }
  for (;; was_delivered = true) {
    detail::request_within(detail::self_pointer(self), singleton, time_left(),
                           json_call_atom::value, request.call, request.argument, std::string{})
      .receive(on_reply, on_error);
    if (was_delivered || time_left() <= 2 * redelivery_pause)
      return result;
    std::this_thread::sleep_for(redelivery_pause);
  }
}

} // namespace paxtor::actors
