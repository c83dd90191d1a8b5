#include "actors/durable/once_relay.hpp"

#include <random>
#include <utility>
#include <variant>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/exit_reason.hpp>

#include <paxtor/error.hpp>
#include <paxtor/once.hpp>

#include "net/caf/remoting/calls.hpp"
#include "net/caf/remoting/hang_ups.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

namespace {

/// The relay to itself: (once_retry_atom, the number of a call).
using once_retry_atom = detail::atom<"pxTryAgain">;

constexpr unsigned call_number_bits = session::drawn_keys::number_bits;
constexpr std::uint64_t call_number_mask = (std::uint64_t{1} << call_number_bits) - 1;
/// Marks the message id of a `post`. It lies above the number of a try.
constexpr std::uint64_t post_id_mark = std::uint64_t{1} << (call_number_bits + 8);
static_assert(post_id_mark < net::call_id_mark);

caf::message_id id_of_try(std::uint64_t id) {
  return caf::make_message_id(id | net::call_id_mark);
}

std::uint64_t random_caller() {
  std::random_device random;
  return std::uniform_int_distribution<std::uint64_t>{}(random);
}

void send_hint(const caf::strong_actor_ptr& target, std::string hint, net::executor* context) {
  if (!hint.empty())
    target->enqueue(net::make_anonymous_element(net::forget_key_atom::value, std::move(hint)),
                    context);
}

/// An instance on this node sees the flag. Returns the hint, which tells another node.
std::string hang_up(const session::call_notes& notes) {
  if (notes.hung_up)
    notes.hung_up->set();
  const auto ticket = notes.wait_ticket != 0 ? notes.wait_ticket : notes.first_ticket;
  return std::string{session::end_wait_prefix} + std::to_string(ticket);
}

} // namespace

std::shared_ptr<const session::call_notes> notes_with(const trace_context& trace) {
  return trace
           ? std::make_shared<const session::call_notes>(session::call_notes{trace.traceparent()})
           : nullptr;
}

session::call_notes notes_for_wait(const std::shared_ptr<const session::call_notes>& first,
                                   time_point since) {
  thread_local std::random_device random;
  return {.trace = first ? first->trace : std::string{},
          .wait_ticket = std::uniform_int_distribution<std::uint64_t>{1}(random),
          .waits_since = since,
          .hung_up = net::make_hang_up_flag()};
}

session::once_caller::step step_after_reply(session::once_caller& rules, const caf::error& error,
                                            bool caller_waits) {
  const auto mark = net::mark_of(error);
  if (mark == net::error_mark::lost_reply)
    return session::once_caller::on_reply_lost();
  if (mark == net::error_mark::no_room_for_key)
    return rules.on_no_room(net::deadline_now(), caller_waits);
  if (mark == net::error_mark::not_yet)
    return rules.on_not_yet(net::deadline_now(), caller_waits);
  if (mark == net::error_mark::wait_timed_out || mark == net::error_mark::too_many_waiters)
    return rules.on_wait_ended(net::deadline_now(), code_of(error), caller_waits);
  return rules.on_reply(net::deadline_now(), code_of(error), caller_waits);
}

caf::error may_have_been_done(const std::string& why) {
  return make_error(errc::outcome_unknown, "the request may have been carried out, and " + why
                                             + ": check before you resend it");
}

once_relay::once_relay(caf::actor_config& cfg) : net::passive_actor(cfg), keys_(random_caller()) {}

std::string once_relay::expect(caf::strong_actor_ptr target, const term* singleton,
                               std::chrono::milliseconds timeout, caf::actor_id keyless_caller) {
  const std::lock_guard guard{mutex_};
  if (closed_)
    return {};
  auto key = keys_.open(keyless_caller == 0 ? singleton : nullptr);
  if (keyless_caller != 0)
    keyless_calls_[keyless_caller] = keys_.number_of(key);
  calls_.emplace_hint(calls_.end(), keys_.number_of(key),
                      call{.target = std::move(target),
                           .rules = session::once_caller{net::deadline_now() + timeout},
                           .unsent_key = keyless_caller != 0 ? key : "",
                           .notes = notes_with(current_trace())});
  return key;
}

std::string once_relay::close_key(const call& open) {
  if (open.unsent_key.empty())
    return keys_.close(open.request.get_as<once>(0).key, open.rules.copy_may_exist());
  (void)keys_.close(open.unsent_key, true);
  return {};
}

void once_relay::post(const caf::strong_actor_ptr& target, caf::message request,
                      std::function<void(caf::message)> done) {
  if (auto element = make_post(std::move(request), std::move(done)))
    target->enqueue(std::move(element), nullptr);
}

caf::mailbox_element_ptr once_relay::make_post(caf::message request,
                                               std::function<void(caf::message)> done) {
  const std::lock_guard guard{mutex_};
  // The node has left, and has killed the instance.
  if (closed_)
    return nullptr;
  const auto id = ++last_post_ | post_id_mark;
  posts_.emplace(id, open_post{std::move(done)});
  return net::make_element(ctrl(), id_of_try(id), std::move(request));
}

std::uint64_t once_relay::ask(const caf::strong_actor_ptr& target, caf::message request,
                              session::call_terms terms, std::function<void(caf::message)> done) {
  std::unique_lock guard{mutex_};
  if (closed_) {
    guard.unlock();
    done(caf::make_message(make_error(errc::not_joined, "this node has left the cluster")));
    return 0;
  }
  const auto id = ++last_post_ | post_id_mark;
  posts_.emplace_hint(posts_.end(), id, open_post{std::move(done), std::move(terms), true});
  guard.unlock();
  target->enqueue(net::make_element(ctrl(), id_of_try(id), std::move(request)), nullptr);
  return id;
}

// The hint finds a try that the instance has. One that is still in its handle is late from now on.
void once_relay::end_wait_of_try(const caf::strong_actor_ptr& target, std::uint64_t number) {
  std::unique_lock guard{mutex_};
  const auto posted = posts_.find(number);
  if (posted == posts_.end() || !posted->second.terms.notes)
    return;
  auto& terms = posted->second.terms;
  terms.deadline = {net::deadline_now()};
  auto hint = hang_up(*terms.notes);
  guard.unlock();
  send_hint(target, std::move(hint), nullptr);
}

void once_relay::end_wait_of_call(std::uint64_t number) {
  std::unique_lock guard{mutex_};
  const auto open = calls_.find(number);
  if (open == calls_.end())
    return;
  open->second.rules.end_wait(net::deadline_now());
  const auto target = open->second.target;
  auto hint = hang_up(*open->second.notes);
  guard.unlock();
  send_hint(target, std::move(hint), nullptr);
}

bool once_relay::on_post_reply(std::uint64_t id, caf::message& reply) {
  if ((id & post_id_mark) == 0)
    return false;
  std::unique_lock guard{mutex_};
  const auto posted = posts_.extract(id);
  guard.unlock();
  if (posted)
    posted.mapped().done(std::move(reply));
  return true;
}

void once_relay::take(caf::mailbox_element_ptr element, net::executor* context) {
  net::correct_reply(element->sender, element->mid, element->content());
  if (element->mid.is_response())
    on_reply(*element, context);
  else if (element->mid.is_request() && element->sender)
    on_request(*element, context);
  else if (element->content().match_elements<once_retry_atom, std::uint64_t>())
    send_try(element->content().get_as<std::uint64_t>(1), context);
}

session::call_terms once_relay::terms_of(caf::message_id id) {
  const std::lock_guard guard{mutex_};
  if ((id.integer_value() & post_id_mark) != 0) {
    const auto posted = posts_.find(id.request_id().integer_value() & ~net::call_id_mark);
    return posted != posts_.end() ? posted->second.terms : session::call_terms{};
  }
  const auto open = calls_.find(id.integer_value() & call_number_mask);
  if (open == calls_.end())
    return {};
  return {{open->second.rules.deadline()}, open->second.notes};
}

caf::actor_id once_relay::caller_of(caf::message_id id) {
  if ((id.integer_value() & post_id_mark) != 0)
    return 0;
  const std::lock_guard guard{mutex_};
  const auto open = calls_.find(id.integer_value() & call_number_mask);
  return open != calls_.end() && open->second.caller ? open->second.caller->id() : 0;
}

void once_relay::on_request(caf::mailbox_element& element, net::executor* context) {
  // A singleton sees this actor as its sender, and may send it anything.
  std::uint64_t number = 0;
  if (const auto& content = element.content(); !content.empty() && content.match_element<once>(0))
    number = keys_.number_of(content.get_as<once>(0).key);
  std::unique_lock guard{mutex_};
  if (element.sender->node() == node())
    if (const auto keyless = keyless_calls_.extract(element.sender->id()))
      number = keyless.mapped();
  const auto expected = calls_.find(number);
  if (expected == calls_.end() || !expected->second.request.empty()) {
    const bool closed = closed_;
    guard.unlock();
    net::refuse(element,
                closed ? make_error(errc::not_joined, "this node has left the cluster")
                       : net::sender_is_not_caller(),
                context);
    return;
  }
  expected->second.caller = std::move(element.sender);
  expected->second.id = element.mid;
  expected->second.request = net::take_content(element);
  guard.unlock();
  send_try(number, context);
}

void once_relay::send_try(std::uint64_t number, net::executor* context) {
  std::unique_lock guard{mutex_};
  const auto open = calls_.find(number);
  if (open == calls_.end() || open->second.request.empty())
    return;
  const auto target = open->second.target;
  auto request = open->second.request;
  if (!open->second.caller) {
    auto hint = close_key(open->second);
    calls_.erase(open);
    guard.unlock();
    return send_hint(target, std::move(hint), context);
  }
  const auto id = number | std::uint64_t{open->second.try_number} << call_number_bits;
  guard.unlock();
  target->enqueue(net::make_element(ctrl(), id_of_try(id), std::move(request)), context);
}

void once_relay::on_reply(caf::mailbox_element& element, net::executor* context) {
  auto reply = net::take_content(element);
  const auto id = element.mid.request_id().integer_value() & ~net::call_id_mark;
  if (on_post_reply(id, reply))
    return;
  const auto error =
    reply.match_elements<caf::error>() ? reply.get_as<caf::error>(0) : caf::error{};
  const bool no_room = net::mark_of(error) == net::error_mark::no_room_for_key;
  const auto number = id & call_number_mask;
  std::unique_lock guard{mutex_};
  const auto found = calls_.find(number);
  if (found == calls_.end() || found->second.request.empty()
      || found->second.try_number != id >> call_number_bits)
    return;
  auto& open = found->second;
  const bool caller_waits = open.caller && !net::has_ended(open.caller.get());
  const bool has_waited = open.rules.waits_since().has_value();
  const auto step = step_after_reply(open.rules, error, caller_waits);
  if (const auto* retry = std::get_if<session::once_caller::retry>(&step)) {
    ++open.try_number;
    if (const auto since = open.rules.waits_since(); since && !has_waited) {
      open.notes = std::make_shared<const session::call_notes>(notes_for_wait(open.notes, *since));
      const auto caller = open.caller;
      const auto notes = open.notes;
      guard.unlock();
      // Otherwise a poller that has ended would still take a job.
      net::watch_end(caller, notes.get(), [this, weak = caf::weak_actor_ptr{ctrl()}, number] {
        if (const auto alive = weak.lock())
          end_wait_of_call(number);
      });
      return send_try(number, context);
    }
    auto hints = no_room && open.unsent_key.empty()
                   ? keys_.hints_around(open.request.get_as<once>(0).key)
                   : std::vector<std::string>{};
    const auto target = open.target;
    guard.unlock();
    for (auto& hint : hints)
      send_hint(target, std::move(hint), context);
    retry_after(number, retry->pause);
    return;
  }
  auto hint = close_key(open);
  const auto done = std::move(calls_.extract(found).mapped());
  guard.unlock();
  send_hint(done.target, std::move(hint), context);
  if (has_waited && done.caller)
    net::forget_end(done.caller, done.notes.get());
  if (std::holds_alternative<session::once_caller::report_timeout>(step))
    reply = caf::make_message(net::wait_timed_out());
  if (std::holds_alternative<session::once_caller::report_unknown>(step))
    give_up(done, "its last try failed (" + describe(error) + ")", context);
  else if (done.caller)
    done.caller->enqueue(net::make_element(done.target, done.id.response_id(), std::move(reply)),
                         context);
}

void once_relay::retry_after(std::uint64_t number, duration pause) {
  // This may be the thread of CAF's clock, which cannot set a timer.
  home_system().spawn<caf::hidden>(
    [relay = caf::strong_actor_ptr{ctrl()}, number, pause](caf::event_based_actor* self) {
      auto& timer = self->system().clock();
      timer.schedule_message(timer.now() + pause, relay,
                             net::make_element(nullptr, caf::make_message_id(),
                                               caf::make_message(once_retry_atom::value, number)));
    });
}

void once_relay::give_up(const call& open, const std::string& why, net::executor* context) {
  if (!open.caller)
    return;
  auto error = may_have_been_done(why);
  open.caller->enqueue(
    net::make_element(nullptr, open.id.response_id(), caf::make_message(std::move(error))),
    context);
}

void once_relay::refuse_requests_of(const net::actor_set& callers) {
  std::vector<call> refused;
  {
    const std::lock_guard guard{mutex_};
    // The call stays open while its try may wait in a handle.
    for (auto& [number, open] : calls_) {
      if (callers.contains(open.caller.get())) {
        refused.push_back(open);
        open.caller = nullptr;
      }
    }
  }
  for (const auto& open : refused)
    give_up(open, "the node stops its owners", nullptr);
}

void once_relay::close() {
  std::map<std::uint64_t, call> refused;
  std::map<std::uint64_t, open_post> posts;
  {
    const std::lock_guard guard{mutex_};
    if (std::exchange(closed_, true))
      return;
    refused.swap(calls_);
    posts.swap(posts_);
  }
  for (const auto& [id, posted] : posts)
    if (posted.outlives_node)
      posted.done(caf::make_message(may_have_been_done("this node has left the cluster")));
  for (const auto& [number, open] : refused)
    give_up(open, "this node has left the cluster", nullptr);
  cleanup(caf::exit_reason::user_shutdown, nullptr);
}

} // namespace paxtor::actors
