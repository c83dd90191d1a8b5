#include "actors/singleton/proxy_state.hpp"

#include <thread>
#include <utility>

#include <caf/abstract_actor.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "actors/common/answers.hpp"
#include "actors/singleton/name_table.hpp"
#include "net/caf/remote_requests.hpp"
#include "net/caf/types.hpp"

namespace paxtor::actors {

namespace {

/// Orders to end, and news of ends: no reason to start a singleton.
bool starts_nothing(const caf::mailbox_element& what) {
  const auto& content = what.content();
  return content.match_elements<caf::exit_msg>() || content.match_elements<caf::down_msg>();
}

} // namespace

proxy_state::proxy_state(term name, registry::singleton_spec spec, std::set<std::string> interface,
                         std::shared_ptr<name_table> table)
    : name_(std::move(name)),
      spec_(std::move(spec)),
      interface_(std::move(interface)),
      table_(std::move(table)) {}

proxy_state::~proxy_state() = default;

void proxy_state::discard(messages dropped) {
  if (!dropped.empty())
    net::destroy_elsewhere(table_->system(), std::make_shared<messages>(std::move(dropped)));
}

void proxy_state::bounce(caf::mailbox_element& what, const caf::error& why,
                         net::executor* context) {
  if (what.sender && what.mid.is_request())
    net::refuse(what, why, context);
  else
    table_->count_dropped();
}

bool proxy_state::pass_by_link(caf::actor_control_block* to, caf::mailbox_element_ptr& what,
                               net::executor* context) {
  return static_cast<net::remote_requests*>(by_->get())->pass_on(what, to, context);
}

bool proxy_state::pass_waiting(caf::actor_control_block* to, caf::mailbox_element_ptr& what) {
  if (what->mid.is_request() && what->sender && net::has_ended(what->sender.get())) {
    // Nobody wants the answer, and who gave up may have asked anew elsewhere.
    table_->count_dropped();
    return true;
  }
  return pass_to(to, what, nullptr);
}

void proxy_state::wait_or_refuse(caf::mailbox_element_ptr what, net::executor* context) {
  caf::error why;
  {
    std::lock_guard guard{mutex_};
    if (auto* to = target_.load()) {
      // Connected in between. Under the mutex nobody takes the target away.
      if (pass_to(to, what, context))
        return;
      target_ended(to);
    }
    if (closed_) {
      why = closed_;
    } else if (starts_nothing(*what)) {
      why = make_error(errc::not_delivered, "the singleton " + name_.text() + " is not running");
    } else if (waiting_.size() >= max_waiting_messages) {
      why = make_error(errc::overloaded, "more than " + std::to_string(max_waiting_messages)
                                           + " messages wait for " + name_.text()
                                           + ": reduce the send rate");
    } else {
      waiting_.push_back(std::move(what));
      table_->count_waited();
      if (!std::exchange(asked_, true))
        table_->tell({proxy_news::kind::wanted, shared_from_this()});
      return;
    }
  }
  bounce(*what, why, context);
}

void proxy_state::connect(const caf::strong_actor_ptr& target, caf::strong_actor_ptr by) {
  if (!target)
    return;
  disconnect();
  messages dropped;
  {
    std::lock_guard guard{mutex_};
    if (closed_)
      return;
    held_ = target;
    by_ = std::move(by);
    // I32: what waits goes first; who sends now stands at the mutex until the way is direct. What
    // cannot go, as the link is down again, waits on: the target's end is told below.
    while (!waiting_.empty() && pass_waiting(target.get(), waiting_.front())) {
      if (waiting_.front())
        dropped.push_back(std::move(waiting_.front()));
      waiting_.pop_front();
    }
    asked_ = false;
    target_.store(target.get());
  }
  discard(std::move(dropped));
  // Called at once if the target has ended already. No handle is kept alive by a singleton, nor the
  // other way round.
  auto* raw = target.get();
  net::watch_end(target, this, [weak = weak_from_this(), raw] {
    if (auto self = weak.lock())
      self->target_ended(raw);
  });
}

void proxy_state::target_ended(caf::actor_control_block* which) {
  // Not disconnect(): this thread may be inside the target itself. held_ keeps it valid for those
  // who are.
  if (target_.compare_exchange_strong(which, nullptr))
    table_->tell({proxy_news::kind::lost, shared_from_this()});
}

void proxy_state::disconnect() {
  caf::strong_actor_ptr old;
  {
    std::lock_guard guard{mutex_};
    target_.store(nullptr);
    old = std::move(held_);
    held_ = nullptr;
  }
  if (!old)
    return;
  net::forget_end(old, this);
  // I33: who came inside before the store above may still be at it; who comes later sees no target.
  // Being inside is a few hundred nanoseconds.
  while (inside_.load() != 0)
    std::this_thread::yield();
  const net::guest last{std::move(old)};
}

void proxy_state::refuse(errc code, const std::string& why) {
  refuse(error_for({{}, code, why}));
}

bool proxy_state::retire() {
  return table_->retire(shared_from_this());
}

void proxy_state::refuse(const caf::error& why) {
  messages refused;
  {
    std::lock_guard guard{mutex_};
    refused.swap(waiting_);
    asked_ = false;
  }
  bounce_all(std::move(refused), why);
}

void proxy_state::refuse_requests_of(const net::actor_set& callers, const caf::error& why) {
  messages refused;
  {
    std::lock_guard guard{mutex_};
    for (auto& message : waiting_)
      if (message->mid.is_request() && callers.contains(message->sender.get()))
        refused.push_back(std::move(message));
    std::erase(waiting_, nullptr);
  }
  bounce_all(std::move(refused), why);
}

void proxy_state::bounce_all(messages refused, const caf::error& why) {
  for (auto& what : refused) {
    auto sender = what->sender; // The answer takes it along, and this may be its last reference.
    bounce(*what, why, nullptr);
    what->sender = std::move(sender);
  }
  discard(std::move(refused));
}

void proxy_state::close(const caf::error& why) {
  disconnect();
  {
    std::lock_guard guard{mutex_};
    closed_ = why;
  }
  refuse(why);
}

void proxy_state::released() {
  if (users.fetch_sub(1) == 1)
    table_->tell({proxy_news::kind::idle, shared_from_this()});
}

std::size_t proxy_state::waiting() const {
  std::lock_guard guard{mutex_};
  return waiting_.size();
}

} // namespace paxtor::actors
