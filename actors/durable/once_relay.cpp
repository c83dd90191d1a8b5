#include "actors/durable/once_relay.hpp"

#include <charconv>
#include <random>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/exit_reason.hpp>

#include <paxtor/error.hpp>
#include <paxtor/once.hpp>

#include "libpaxtor/base/digest.hpp"
#include "net/caf/atoms.hpp"
#include "net/caf/open_request.hpp"
#include "net/caf/user_content.hpp"
#include "net/caf/version.hpp"

namespace paxtor::actors {

namespace {

/// The relay to itself: (once_retry_atom, the number of a call).
using once_retry_atom = detail::atom<"pxTryAgain">;

/// CAF measures the caller's timeout by this clock.
time_point once_relay_now() {
  return time_point{
    std::chrono::duration_cast<duration>(std::chrono::steady_clock::now().time_since_epoch())};
}

std::string random_key_prefix() {
  std::random_device random;
  std::string bytes(12, '\0');
  for (auto& byte : bytes)
    byte = static_cast<char>(random());
  return to_hex(bytes) + "-";
}

} // namespace

once_relay::once_relay(caf::actor_config& cfg)
    : net::passive_actor(cfg), prefix_(random_key_prefix()) {}

std::string once_relay::expect(caf::strong_actor_ptr target, std::chrono::milliseconds timeout) {
  const std::lock_guard guard{mutex_};
  ++last_number_;
  if (!closed_)
    calls_.emplace_hint(calls_.end(), last_number_,
                        call{std::move(target), session::once_caller{once_relay_now() + timeout}});
  return prefix_ + std::to_string(last_number_);
}

void once_relay::take(caf::mailbox_element_ptr element, net::executor* context) {
  if (element->mid.is_response())
    on_reply(*element, context);
  else if (element->mid.is_request() && element->sender)
    on_request(*element, context);
  else if (element->content().match_elements<once_retry_atom, std::uint64_t>())
    send_try(element->content().get_as<std::uint64_t>(1), context);
}

void once_relay::on_request(caf::mailbox_element& element, net::executor* context) {
  // A singleton sees this actor as its sender, and may send it anything.
  std::uint64_t number = 0;
  if (const auto& content = element.content(); !content.empty() && content.match_element<once>(0))
    if (const std::string_view key = content.get_as<once>(0).key; key.starts_with(prefix_))
      std::from_chars(key.data() + prefix_.size(), key.data() + key.size(), number);
  std::unique_lock guard{mutex_};
  const auto expected = calls_.find(number);
  if (expected == calls_.end() || expected->second.caller) {
    const bool closed = closed_;
    guard.unlock();
    net::refuse(element,
                closed
                  ? make_error(errc::not_joined, "this node has left the cluster")
                  : make_error(errc::invalid, "the sender of a request_once is not its caller: "
                                              "put the caller's handle into the message"),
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
  if (open == calls_.end() || !open->second.caller)
    return;
  const auto target = open->second.target;
  auto request = open->second.request;
  guard.unlock();
  target->enqueue(net::make_element(ctrl(), caf::make_message_id(number), std::move(request)),
                  context);
}

void once_relay::on_reply(caf::mailbox_element& element, net::executor* context) {
  auto reply = net::take_content(element);
  const auto error =
    reply.match_elements<caf::error>() ? reply.get_as<caf::error>(0) : caf::error{};
  const auto number = element.mid.request_id().integer_value();
  std::unique_lock guard{mutex_};
  const auto found = calls_.find(number);
  if (found == calls_.end() || !found->second.caller)
    return;
  auto& open = found->second;
  const auto step =
    net::is_lost_reply(error)
      ? open.rules.on_reply_lost()
      : open.rules.on_reply(once_relay_now(), code_of(error), !net::has_ended(open.caller.get()));
  if (const auto* retry = std::get_if<session::once_caller::retry>(&step)) {
    guard.unlock();
    retry_after(number, retry->pause);
    return;
  }
  const auto done = std::move(calls_.extract(found).mapped());
  guard.unlock();
  if (std::holds_alternative<session::once_caller::report_unknown>(step)) {
    give_up(done, "its last try failed (" + describe(error) + ")", context);
    return;
  }
  if (std::get<session::once_caller::pass_reply>(step).forget_key)
    done.target->enqueue(net::make_element(nullptr, caf::make_message_id(),
                                           caf::make_message(net::forget_key_atom::value,
                                                             done.request.get_as<once>(0).key)),
                         context);
  done.caller->enqueue(
    net::make_element(std::move(element.sender), done.id.response_id(), std::move(reply)), context);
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
  auto error = make_error(errc::outcome_unknown, "the request may have been carried out, and " + why
                                                   + ": check before you resend it");
  open.caller->enqueue(
    net::make_element(nullptr, open.id.response_id(), caf::make_message(std::move(error))),
    context);
}

void once_relay::refuse_requests_of(const net::actor_set& callers) {
  std::vector<call> refused;
  {
    const std::lock_guard guard{mutex_};
    for (auto open = calls_.begin(); open != calls_.end();) {
      if (callers.contains(open->second.caller.get()))
        refused.push_back(std::move(calls_.extract(open++).mapped()));
      else
        ++open;
    }
  }
  for (const auto& open : refused)
    give_up(open, "the node stops its owners", nullptr);
}

void once_relay::close() {
  std::map<std::uint64_t, call> refused;
  {
    const std::lock_guard guard{mutex_};
    if (std::exchange(closed_, true))
      return;
    refused.swap(calls_);
  }
  for (const auto& [number, open] : refused)
    give_up(open, "this node has left the cluster", nullptr);
  cleanup(caf::exit_reason::user_shutdown, nullptr);
}

} // namespace paxtor::actors
