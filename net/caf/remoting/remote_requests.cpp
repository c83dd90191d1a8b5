#include "net/caf/remoting/remote_requests.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include <caf/actor_clock.hpp>
#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/exit_reason.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/base/canary.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/calls.hpp"
#include "net/caf/remoting/full_link.hpp"
#include "net/caf/remoting/proxies.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

/// How long after a message the host is asked whether it has it.
constexpr std::chrono::milliseconds ask_after{100};
/// The request id of that question. `confirm_now` adds the number of messages to it.
constexpr std::uint64_t timed_question = 1;

/// A caller on another node uses a handle by way of this one. In CAF 1.x its answer may take a
/// shorter way, and is not seen here.
bool was_answered_elsewhere([[maybe_unused]] const caf::strong_actor_ptr& caller,
                            [[maybe_unused]] std::chrono::steady_clock::time_point since) {
#if CAF_VERSION_MAJOR < 1
  return false;
#else
  constexpr std::chrono::minutes long_enough{10};
  return caller->node() != caller->home_system->node()
         && std::chrono::steady_clock::now() - since > long_enough;
#endif
}

bool is_hint(const caf::mailbox_element& what) {
  return what.content().match_elements<forget_key_atom, std::string>();
}

constexpr const char* link_closed = "the link to the singleton's node closed";

caf::error outcome_unknown(const std::string& cause) {
  return make_error(errc::outcome_unknown,
                    cause + " before the answer came: check before you resend the request");
}

} // namespace

remote_requests::remote_requests(caf::actor_config& cfg, caf::strong_actor_ptr host,
                                 std::shared_ptr<const mailbox_settings> settings)
    : passive_actor(cfg),
      host_(std::move(host)),
      queue_(settings ? new backlog{{}, settings} : nullptr),
      waited_(settings ? new backlog{{}, std::move(settings), true} : nullptr),
      broker_(broker_of(*host_->home_system)),
      open_(open_of_link()) {}

bool remote_requests::pass_on(caf::mailbox_element_ptr& what, caf::actor_control_block* to,
                              executor* context, std::size_t bytes, bool has_waited) {
  const bool steers = steers_actor(*what);
  auto* const queue = steers || is_hint(*what) ? nullptr : (has_waited ? waited_ : queue_).get();
  if (queue != nullptr && !queue->has_room() && !has_ended(ctrl())
      && refuse_for_link(*queue, *what, to, context))
    return true;
  backlog::share queued{queue, waiting_message_bytes + bytes};
  if (is_call(*what) || is_hint(*what))
    return pass_in_batch(what, to, context, std::move(queued));
  requests stale;
  caf::actor broker;
  {
    std::lock_guard guard{mutex_};
    if (ended_)
      return false;
    if (!what->mid.is_request() || !what->sender) {
      ++sent_;
      if (!std::exchange(asking_, true))
        ask_host();
      // The proxy must see an exit message, which ends a link.
      if (!steers && to->node() != node())
        broker = broker_;
    } else if (remember(*what, to, stale)) {
      broker = broker_;
    }
    // Else it came by here before: delegated there, and back. Its first entry stands for it.
  }
  // R8: not by the proxy, which may be dying.
  if (broker)
    send_request(broker, caf::strong_actor_ptr{to}, std::move(what), context, std::move(queued));
  else
    to->get()->enqueue(std::move(what), context);
  give_up(std::move(stale), link_closed);
  return true;
}

bool remote_requests::pass_in_batch(caf::mailbox_element_ptr& what, caf::actor_control_block* to,
                                    executor* context, backlog::share queued) {
  std::unique_lock guard{mutex_};
  if (ended_)
    return false;
  const auto broker = broker_;
  guard.unlock();
  const auto passed = std::move(what);
  if (is_call(*passed))
    send_order(broker, {call_order::call{host_, to, call_of(*passed)}, std::move(queued)}, context);
  else
    send_order(broker, {call_order::hint{host_, to, passed->content().get_as<std::string>(1)}},
               context);
  return true;
}

#if CAF_VERSION_MAJOR < 1

std::shared_ptr<remote_requests::open_requests> remote_requests::open_of_link() {
  return std::make_shared<open_requests>();
}

bool remote_requests::remember(caf::mailbox_element& what, caf::actor_control_block* to,
                               requests& stale) {
  std::lock_guard guard{open_->mutex};
  if (!open_->all.add(key_of(what), {what.sender, to, what.mid, what.stages, clock::now(), this}))
    return false;
  what.stages.clear();
  what.stages.emplace_back(ctrl());
  stale = take_stale(*open_);
  return true;
}

void remote_requests::answered(const caf::actor_control_block*, caf::message_id) {}

void remote_requests::take(caf::mailbox_element_ptr answer, executor* context) {
  if (answer->mid.is_response())
    return host_answered(*answer);
  std::optional<request> found;
  {
    std::lock_guard guard{open_->mutex};
    found = open_->all.answered(key_of(*answer));
  }
  // Empty: answered before, or nothing that was ever asked.
  if (!found)
    return;
  auto& one = *found;
  answer->sender = std::move(one.caller);
  answer->mid = one.id;
  answer->stages = std::move(one.behind);
  hand_back(std::move(answer), std::move(one.asked), context);
}

void remote_requests::answer_unknown(request one, const char* cause, executor* context) {
  hand_back(caf::make_mailbox_element(std::move(one.caller), one.id, std::move(one.behind),
                                      outcome_unknown(cause)),
            nullptr, context);
}

#else

std::shared_ptr<remote_requests::open_requests> remote_requests::open_of_link() {
  static const auto all = std::make_shared<open_requests>();
  return all;
}

bool remote_requests::remember(caf::mailbox_element& what, caf::actor_control_block* to,
                               requests& stale) {
  std::lock_guard guard{open_->mutex};
  // The answer to a caller of a third node may not pass here, so the entry must not keep it (R19).
  const request made{wire_proxy::without_hold(what.sender), to, what.mid, {}, clock::now(), this};
  if (!open_->all.add(key_of(what), made))
    return false;
  stale = take_stale(*open_);
  return true;
}

void remote_requests::answered(const caf::actor_control_block* caller, caf::message_id id) {
  const auto open = open_of_link();
  std::optional<request> found; // Destroyed when the mutex is free.
  std::lock_guard guard{open->mutex};
  found = open->all.answered(key_of(caller, id));
}

void remote_requests::take(caf::mailbox_element_ptr answer, executor*) {
  if (answer->mid.is_response())
    host_answered(*answer);
}

void remote_requests::answer_unknown(request one, const char* cause, executor* context) {
  one.caller->enqueue(
    caf::make_mailbox_element(std::move(one.asked), one.id.response_id(), outcome_unknown(cause)),
    context);
}

#endif

auto remote_requests::take_stale(open_requests& from) -> requests {
  return from.all.take_stale([](const request& one) {
    return has_ended(one.caller.get())
           || (has_ended(one.asked.get()) && clock::now() - one.since > session::answers_after_end)
           || was_answered_elsewhere(one.caller, one.since);
  });
}

void remote_requests::give_up(requests which, const char* cause) {
  if (which.empty() || canary("LINKS_TAKE_ANSWERS"))
    return;
  // CAF says on its I/O thread that a link has ended. Leases pass there, so others do the work.
  home_system().spawn<caf::hidden>(
    [all = std::make_shared<requests>(std::move(which)), cause](caf::event_based_actor* self) {
      for (auto& one : *all)
        answer_unknown(std::move(one), cause, self->context());
    });
}

void remote_requests::give_up_requests_of(const actor_set& callers) {
  requests theirs;
  {
    std::lock_guard guard{open_->mutex};
    theirs = open_->all.take_if(
      [&callers](const request& open) { return callers.contains(open.caller.get()); });
  }
  give_up(std::move(theirs), "the node stopped its owners");
}

void remote_requests::host_answered(const caf::mailbox_element& answer) {
  // To ask_host or confirm_now. An error is CAF's answer for a host that it cannot reach.
  const bool reached = !answer.content().match_elements<caf::error>();
  const auto id = answer.mid.integer_value() & caf::message_id::request_id_mask;
  const bool is_timed = id == timed_question;
  std::lock_guard guard{mutex_};
  if (reached)
    arrived_ = std::max(arrived_, is_timed ? asked_for_ : id - timed_question);
  if (!is_timed)
    return;
  asking_ = !ended_ && sent_ > arrived_;
  if (asking_)
    ask_host();
}

void remote_requests::confirm_now(const caf::node_id& node) {
  if (host_->node() != node)
    return;
  std::unique_lock guard{mutex_};
  if (ended_ || sent_ <= std::max(arrived_, asked_now_for_))
    return;
  asked_now_for_ = sent_;
  const auto id = caf::make_message_id(timed_question + sent_);
  guard.unlock();
  host_->enqueue(
    make_element(caf::strong_actor_ptr{ctrl()}, id, caf::make_message(caf::get_atom_v)), nullptr);
}

void remote_requests::ask_host() {
  // CAF keeps the order of what goes over one link.
  asked_for_ = sent_;
  // To set a timer may wait for the thread of CAF's clock. That thread delivers delayed messages:
  // it may be this one, or wait for our mutex.
  home_system().spawn<caf::hidden>(
    [host = host_, asker = caf::strong_actor_ptr{ctrl()}](caf::event_based_actor* self) {
      auto& timer = self->system().clock();
      timer.schedule_message(timer.now() + ask_after, host,
                             make_element(asker, caf::make_message_id(timed_question),
                                          caf::make_message(caf::get_atom_v)));
    });
}

std::uint64_t remote_requests::end() {
  requests left;
  std::uint64_t lost = 0;
  caf::actor broker;
  {
    std::lock_guard guard{mutex_};
    if (std::exchange(ended_, true))
      return 0;
    broker.swap(broker_);
    lost = sent_ - arrived_;
    std::lock_guard all{open_->mutex};
    left = open_->all.link_ended(this);
  }
  // If this node leaves, no call will take them along.
  if (broker)
    send_order(broker, {call_order::release_hints{}});
  give_up(std::move(left), link_closed);
  cleanup(caf::exit_reason::remote_link_unreachable, nullptr);
  return lost;
}

std::uint64_t remote_requests::unconfirmed() const {
  std::lock_guard guard{mutex_};
  return sent_ - arrived_;
}

std::uint64_t remote_requests::sent() const {
  std::lock_guard guard{mutex_};
  return sent_;
}

bool remote_requests::awaits_confirmation(std::uint64_t count) const {
  std::lock_guard guard{mutex_};
  return !ended_ && arrived_ < count;
}

} // namespace paxtor::net
