#include "actors/http/routes/json_caller.hpp"

#include <algorithm>
#include <random>
#include <string>
#include <utility>
#include <variant>

#include <caf/scoped_actor.hpp>
#include <caf/sec.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "actors/durable/once_relay.hpp"
#include "actors/node/node.hpp"
#include "actors/singleton/singleton_proxy.hpp"
#include "net/caf/remoting/hang_ups.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"

namespace paxtor::actors {

namespace {

/// Between two tries of a call without a key, of which the first was not delivered.
constexpr std::chrono::milliseconds redelivery_pause{10};
constexpr std::chrono::milliseconds call_handles_stay{500};
/// Types without a host whose saved states are searched at once.
constexpr std::size_t max_state_searches = 64;

std::shared_ptr<const session::call_notes> notes_for_first_try(const trace_context& trace) {
  thread_local std::mt19937_64 tickets{std::random_device{}()};
  return std::make_shared<const session::call_notes>(
    session::call_notes{.trace = trace ? trace.traceparent() : std::string{},
                        .hung_up = net::make_hang_up_flag(),
                        .first_ticket = tickets() | 1U});
}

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
  if (net::mark_of(error) == net::error_mark::wait_timed_out)
    return not_done(412);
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

/// For a call that was not sent.
json_result result_of_unsent_call(const caf::error& error) {
  // Only a query was open when the node left.
  if (code_of(error) == errc::outcome_unknown)
    return result_of_call_error(make_error(errc::not_joined));
  return {503, call_outcome::not_done, describe(error), name_of_call_error(code_of(error))};
}

json_result result_of_full_share(call_shares::verdict verdict) {
  const std::string full =
    verdict == call_shares::verdict::key_is_full ? "this key" : "the host of this key";
  return result_of_unsent_call(
    make_error(errc::overloaded, "too many calls wait for " + full
                                   + ": try again in a second, and see 'paxtor top'"));
}

json_result result_of_full_waiting_room(std::size_t limit, const session::once_caller& tries) {
  const auto why =
    std::to_string(limit)
    + " calls already wait at this node for their keys to "
      "change: try again in a second, ask another node, or raise this one's limit of "
      "open files (ulimit -n)";
  return result_of_call_error(tries.copy_may_exist() ? may_have_been_done(why)
                                                     : make_error(errc::overloaded, why));
}

bool says_not_yet(const caf::message& reply) {
  return reply.match_elements<json_call_atom, std::uint32_t, std::uint32_t, std::string>()
         && reply.get_as<std::uint32_t>(2) == not_yet_number;
}

/// As cluster::members, but the answer keeps the tags (type_tags.hpp).
detail::call query_for_offers(std::chrono::milliseconds timeout) {
  auto body = *detail::members_call({.deadline = timeout}).body;
  body.wants_type_tags = true;
  return {std::make_shared<const detail::call_body>(std::move(body))};
}

/// 0: the handle is null, or has not reached an instance yet.
std::uint64_t host_behind_handle(const caf::actor& handle) {
  if (!handle)
    return 0;
  return static_cast<singleton_proxy*>(caf::actor_cast<caf::abstract_actor*>(handle))
    ->proxy()
    ->last_host();
}

/// Without an idempotency key, only a call that was not delivered may be sent again.
session::once_caller::step step_after_error(session::once_caller& tries, bool has_key,
                                            const caf::error& error) {
  using session::once_caller;
  const auto now = net::deadline_now();
  if (!has_key) {
    if (code_of(error) == errc::not_delivered && now + 2 * redelivery_pause < tries.deadline())
      return once_caller::retry{redelivery_pause};
    return once_caller::pass_reply{};
  }
  return step_after_reply(tries, error, true);
}

} // namespace

json_caller::json_caller(net::event_loop& loop, cluster api, std::size_t max_calls)
    : loop_(loop),
      api_(std::move(api)),
      requests_(loop, api_),
      shares_(max_calls),
      forget_handles_(loop, [this] { handles_.clear(); }) {}

void json_caller::call(json_request request, result_handler on_result,
                       std::function<void(call_id)> on_wait,
                       const std::function<void(call_id)>& on_open) {
  auto name = key::from_user(request.key);
  if (!name.ok())
    return on_result(result_of_call_error(make_error(errc::invalid, "the key: " + name.problem())));
  if (const auto argument = parse_argument(request.argument); !argument)
    return on_result(result_of_call_error(make_error(errc::invalid, argument.why())));
  // Otherwise a caller could start any singleton, and end it with a message that it does not know.
  const bool is_offered = !refusal_of(request, name);
  auto singleton = is_offered ? handle_of(request.type, name) : caf::actor{};
  call_shares::claim share{host_behind_handle(singleton), name.text(), request.argument.size()};
  if (const auto verdict = shares_.take(share); verdict != call_shares::verdict::taken)
    return on_result(result_of_full_share(verdict));

  auto message = caf::make_message(json_call_atom::value, request.call,
                                   std::exchange(request.argument, {}), request.idempotency_key);
  const session::once_caller tries{net::deadline_now() + request.timeout};
  const auto id = ++last_id_;
  auto& open =
    calls_
      .emplace_hint(calls_.end(), id,
                    open_call{std::move(request), std::move(name), std::move(message),
                              std::move(share), tries, std::move(on_result), std::move(singleton)})
      ->second;
  open.on_wait = std::move(on_wait);
  open.notes = notes_for_first_try(trace_context{open.request.traceparent});
  open.timeout = std::make_unique<net::timer>(loop_, [this, id] { on_timeout(id); });
  open.timeout->set(net::timer::clock::now() + open.request.timeout);
  if (on_open)
    on_open(id);
  if (is_offered)
    send_try(id);
  else
    await_offers(id);
}

void json_caller::end_wait(call_id id) {
  auto* const open = find(id);
  if (open == nullptr || !open->is_waiter)
    return;
  open->tries.end_wait(net::deadline_now());
  requests_.end_wait(open->singleton, open->last_try);
}

void json_caller::cancel(call_id id) {
  auto* const open = find(id);
  if (open == nullptr)
    return;
  // It keeps its share until the try has left the mailbox.
  open->is_cancelled = true;
  open->tries.end_wait(net::deadline_now());
  requests_.end_wait(open->singleton, open->last_try);
}

void json_caller::end_waits() {
  ends_waits_ = true;
  for (const auto& [id, open] : calls_)
    end_wait(id);
}

void json_caller::give_up() {
  for (const auto last = last_id_; !calls_.empty() && calls_.begin()->first <= last;)
    abandon(calls_.begin()->first, make_error(errc::not_joined, "this node stops: ask another"),
            make_error(errc::outcome_unknown, "this node has stopped before the reply came: check "
                                              "before you resend the call"));
}

// -- offers ---------------------------------------------------------------------------------------

std::optional<json_result> json_caller::refusal_of(const json_request& request,
                                                   const key& name) const {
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

void json_caller::await_offers(call_id id) {
  awaiting_next_list_.insert(id);
  ask_for_offers();
}

void json_caller::ask_for_offers() {
  if (!awaiting_this_list_.empty() || awaiting_next_list_.empty())
    return;
  awaiting_this_list_.assign(awaiting_next_list_.begin(), awaiting_next_list_.end());
  awaiting_next_list_.clear();
  requests_.ask<member_list>(query_for_offers(keep_open_calls(awaiting_this_list_)),
                             [this](const auto& nodes) { on_offers(nodes); });
}

void json_caller::on_offers(const caf::expected<member_list>& nodes) {
  if (nodes) {
    offered_ = calls_offered_by(*nodes);
    hosted_types_.clear();
    for (const auto& member : nodes->members)
      if (member.open)
        hosted_types_.insert(member.types.begin(), member.types.end());
  }
  for (const auto id : std::exchange(awaiting_this_list_, {}))
    judge_by_offers(id, nodes ? caf::error{} : nodes.error());
  ask_for_offers();
}

void json_caller::judge_by_offers(call_id id, const caf::error& list_error) {
  auto* const open = find(id);
  if (open == nullptr)
    return;
  if (open->refusal || list_error)
    return finish(id, open->refusal ? *open->refusal : result_of_unsent_call(list_error));
  const auto& type = open->request.type;
  const auto refusal = refusal_of(open->request, open->name);
  if (!refusal) {
    open->singleton = handle_of(type, open->name);
    return send_try(id);
  }
  if (type.empty() || hosted_types_.contains(type))
    return finish(id, *refusal);
  const bool is_first = !searches_.contains(type);
  if (is_first && searches_.size() >= max_state_searches)
    return finish(id, result_of_unsent_call(make_error(errc::overloaded, refusal->text)));
  searches_[type].push_back(id);
  if (is_first)
    search_state(type, "");
}

void json_caller::search_state(const std::string& type, const std::string& after) {
  list_options page{.limit = 1};
  page.type = type;
  page.after = after;
  page.deadline = keep_open_calls(searches_.at(type));
  if (searches_.at(type).empty()) {
    searches_.erase(type);
    return;
  }
  requests_.ask<state_list>(detail::list_states_call(state_kind::singleton, false, page),
                            [this, type](const auto& found) { on_states(type, found); });
}

void json_caller::on_states(const std::string& type, const caf::expected<state_list>& page) {
  if (page && page->states.empty() && !page->next.empty())
    return search_state(type, page->next);
  const auto error = page ? make_error(errc::no_host, "no host of the type '" + type
                                                        + "' runs now: try again, or start one")
                          : page.error();
  const bool is_unknown = page && page->states.empty();
  const auto search = searches_.extract(type);
  for (const auto id : search.mapped()) {
    const auto* const open = find(id);
    if (open == nullptr)
      continue;
    if (const auto refusal = refusal_of(open->request, open->name))
      finish(id, is_unknown ? *refusal : result_of_unsent_call(error));
    else
      judge_by_offers(id, {}); // A host has joined meanwhile.
  }
}

// -- tries ----------------------------------------------------------------------------------------

caf::actor json_caller::handle_of(const std::string& type, const key& name) {
  if (handles_.empty())
    forget_handles_.set(net::timer::clock::now() + call_handles_stay);
  auto& handle = handles_[{type, name.text()}];
  if (!handle)
    handle = api_.name(name, type, {}, {.provisional = true});
  return handle;
}

void json_caller::send_try(call_id id) {
  auto& open = calls_.at(id);
  if (open.is_cancelled)
    return finish(id, result_of_call_error(may_have_been_done("its client has gone")));
  const session::call_deadline deadline{open.tries.deadline(),
                                        open.request.idempotency_key.empty()};
  open.last_try = requests_.send(open.singleton, open.message, {deadline, open.notes},
                                 [this, id](const caf::message& reply) { on_reply(id, reply); });
}

bool json_caller::begin_wait(call_id id, open_call& open) {
  if (!shares_.begin_wait(open.share))
    return false;
  open.is_waiter = true;
  auto notes = notes_for_wait(open.notes, net::deadline_now());
  // Without a key, the call could not be sent again after a crash: its handler may have run.
  if (auto& key = open.request.idempotency_key; key.empty()) {
    notes.has_added_key = true;
    key = "wait-" + std::to_string(notes.wait_ticket) + "-"
          + std::to_string(notes.waits_since.time_since_epoch().count());
    open.message = caf::make_message(json_call_atom::value, open.request.call,
                                     open.message.get_as<std::string>(2), key);
  }
  open.notes = std::make_shared<const session::call_notes>(std::move(notes));
  if (ends_waits_)
    end_wait(id);
  else if (open.on_wait)
    open.on_wait(id);
  return true;
}

void json_caller::on_reply(call_id id, const caf::message& reply) {
  auto* const open = find(id);
  if (open == nullptr)
    return;
  const bool is_not_yet = says_not_yet(reply);
  if (is_not_yet && !open->is_waiter && !begin_wait(id, *open))
    return finish(id, result_of_full_waiting_room(shares_.max_waiters(), open->tries));
  if (!is_not_yet
      && reply.match_elements<json_call_atom, std::uint32_t, std::uint32_t, std::string>())
    return finish(id, result_of_call_reply(reply.get_as<std::uint32_t>(1),
                                           reply.get_as<std::uint32_t>(2),
                                           reply.get_as<std::string>(3)));
  auto error = is_not_yet ? net::handler_says_not_yet() : error_of_odd_reply(reply);
  const auto step = step_after_error(open->tries, !open->request.idempotency_key.empty(), error);
  if (const auto* retry = std::get_if<session::once_caller::retry>(&step)) {
    if (retry->pause == duration::zero())
      return send_try(id);
    open->pause = std::make_unique<net::timer>(loop_, [this, id] { send_try(id); });
    return open->pause->set(net::timer::clock::now() + retry->pause);
  }
  if (std::holds_alternative<session::once_caller::report_timeout>(step))
    error = net::wait_timed_out();
  auto result =
    result_of_call_error(std::holds_alternative<session::once_caller::report_unknown>(step)
                           ? may_have_been_done("its last try failed (" + describe(error) + ")")
                           : error);
  if (result.status != 404)
    return finish(id, result);
  // The list may be from before a deploy.
  open->refusal = std::move(result);
  await_offers(id);
}

void json_caller::on_timeout(call_id id) {
  abandon(id,
          make_error(errc::timed_out, "no leader has said in time which hosts offer this call: "
                                      "check that a majority of the voters is up"),
          caf::make_error(caf::sec::request_timeout));
}

void json_caller::abandon(call_id id, const caf::error& if_unsent, const caf::error& if_sent) {
  const auto& open = calls_.at(id);
  finish(id, open.refusal.value_or(open.singleton ? result_of_call_error(if_sent)
                                                  : result_of_unsent_call(if_unsent)));
}

void json_caller::finish(call_id id, const json_result& result) {
  const auto ended = calls_.extract(id);
  awaiting_next_list_.erase(id);
  if (ended.mapped().is_waiter)
    shares_.end_wait(ended.mapped().share);
  else
    shares_.release(ended.mapped().share);
  ended.mapped().on_result(result);
}

auto json_caller::find(call_id id) -> open_call* {
  const auto found = calls_.find(id);
  return found == calls_.end() ? nullptr : &found->second;
}

std::chrono::milliseconds json_caller::keep_open_calls(std::vector<call_id>& ids) {
  std::erase_if(ids, [this](call_id id) { return !calls_.contains(id); });
  const auto now = net::deadline_now();
  duration longest{1};
  for (const auto id : ids)
    longest = std::max(longest, calls_.at(id).tries.deadline() - now);
  return std::chrono::ceil<std::chrono::milliseconds>(longest);
}

// -- for callers that may block -------------------------------------------------------------------

json_result call_with_json(const cluster& api, json_request request) {
  constexpr std::size_t room_for_one_call = 2;
  net::event_loop loop;
  json_caller caller{loop, api, room_for_one_call};
  json_result result;
  loop.post([&] {
    caller.call(std::move(request), [&](const json_result& got) {
      result = got;
      loop.quit();
    });
  });
  loop.run();
  return result;
}

caf::expected<std::vector<offered_call>>
list_offered_calls(caf::actor_system& sys, const cluster& api, std::chrono::milliseconds timeout) {
  caf::expected<std::vector<offered_call>> result{std::vector<offered_call>{}};
  // Hidden: an actor system that ends does not wait for it.
  caf::scoped_actor self{sys, true};
  detail::call_sender::send(api, self, query_for_offers(timeout))
    .receive([&](const member_list& nodes) { result = calls_offered_by(nodes); },
             [&](const caf::error& error) { result = error; });
  return result;
}

} // namespace paxtor::actors
