#include "actors/singleton/proxy_state.hpp"

#include <algorithm>
#include <iterator>
#include <thread>
#include <utility>

#include <caf/abstract_actor.hpp>
#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>
#include <paxtor/once.hpp>

#include "actors/common/answers.hpp"
#include "actors/singleton/name_table.hpp"
#include "net/caf/bytes/content_bytes.hpp"
#include "net/caf/bytes/interfaces.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::actors {

namespace {

/// Each part of a backlog shortens it by so many messages.
constexpr std::size_t messages_per_part = 1024;
/// Each part of a passage reads all that waits, so it may pass on this share of a long backlog.
constexpr std::size_t passage_part_divisor = 32;

/// A larger first call waits here for the handle. It could wait as long on the host, for example
/// during a back-off, and nothing would bound that.
constexpr std::size_t max_lent_bytes = std::size_t{64} << 10;

/// A handle drops a call so long after its deadline, when its caller has had CAF's timeout.
/// Searches for such calls read all that waits, and are at least as far apart.
constexpr std::chrono::milliseconds late_call_pause{250};

/// False: it is no request, so nobody can be told.
bool answer_with(const caf::error& why, caf::mailbox_element& what, net::executor* context) {
  if (!what.sender || !what.mid.is_request())
    return false;
  net::refuse(what, why, context);
  return true;
}

/// Orders to end, news of ends, and CAF's error for a reply that nobody has handled: no reason
/// to start a singleton.
bool starts_nothing(const caf::mailbox_element& what) {
  const auto& content = what.content();
  return content.match_elements<caf::exit_msg>() || content.match_elements<caf::down_msg>()
         || (content.match_elements<caf::error>() && !what.mid.is_request());
}

/// Null unless the waiting message is a request of a singleton. One that has delegated it may have
/// ended since, and a child may have sent it before it was adopted.
std::shared_ptr<detail::instance_state> singleton_behind(const caf::actor_system& system,
                                                         const auto& message) {
  if (message.held_request || !message.is_request)
    return message.held_request;
  return instance_around(system, message.sender);
}

} // namespace

proxy_state::proxy_state(term name, registry::singleton_spec spec, std::set<std::string> interface,
                         std::shared_ptr<name_table> table)
    : name_(std::move(name)),
      spec_(std::move(spec)),
      interface_(std::move(interface)),
      table_(std::move(table)) {}

proxy_state::~proxy_state() {
  set_waiting_bytes(0);
}

void proxy_state::set_waiting_bytes(std::uint64_t bytes) {
  table_->on_handle_changed(std::exchange(waiting_bytes_, bytes), bytes);
}

void proxy_state::discard(messages dropped) {
  if (!dropped.empty())
    net::destroy_elsewhere(table_->system(), std::make_shared<messages>(std::move(dropped)));
}

auto proxy_state::take_first() -> waiting_message {
  auto first = waiting_.take_first();
  set_waiting_bytes(waiting_bytes_ - first.bytes);
  return first;
}

bool proxy_state::refuse_missing(caf::mailbox_element& message, net::executor* context) {
  const auto& content = message.content();
  // A durable singleton's handler need not name the key that a message begins with.
  const bool has_key = !content.empty() && content.match_element<once>(0);
  const auto takes = [&](const std::string& candidate) {
    return net::matches_signature(table_->system(), content, candidate)
           || (has_key && net::matches_signature(table_->system(), content, candidate, 1));
  };
  const auto signature = std::ranges::find_if(missing_, takes);
  const auto serves_instead = [&](const std::string& offered) {
    return takes(offered) && net::have_same_reply(offered, *signature);
  };
  if (signature == missing_.end() || std::ranges::any_of(offered_, serves_instead))
    return false;
  const auto why = make_error(errc::type_mismatch,
                              name_.text() + " runs on a host whose type " + spec_.type
                                + " does not have the message " + *signature
                                + ": deploy the hosts first, and declare its types on both nodes");
  auto sender = message.sender; // The answer takes it along, and this may be its last reference.
  if (!answer_with(why, message, context))
    table_->count_dropped(name_, 1, describe(why));
  message.sender = std::move(sender);
  return true;
}

bool proxy_state::answer_whereis(const caf::mailbox_element& request, net::executor* context) {
  const auto front = front_.lock();
  if (!front || net::has_ended(front.get()))
    return false;
  const instance_whereabouts answer{where_, caf::actor_cast<caf::actor>(front)};
  if (request.sender)
    request.sender->enqueue(
      net::make_element(nullptr, request.mid.response_id(), caf::make_message(answer)), context);
  return true;
}

bool proxy_state::pass_by_link(caf::actor_control_block* to, caf::mailbox_element_ptr& what,
                               net::executor* context, std::size_t bytes, bool has_waited) {
  auto& link = static_cast<net::remote_requests&>(*by_->get());
  set_measures(link.wants_sizes());
  return link.pass_on(what, to, context, bytes, has_waited);
}

bool proxy_state::pass_waiting(caf::actor_control_block* to, caf::mailbox_element_ptr& what,
                               std::size_t bytes) {
  if (what->mid.is_request() && what->sender && net::has_ended(what->sender.get())) {
    // Nobody wants the answer, and who gave up may have asked anew elsewhere.
    table_->count_dropped(name_, 1, "the sender of a waiting request has ended");
    return true;
  }
  return pass_to(to, what, nullptr, bytes - waiting_message_bytes, true);
}

void proxy_state::refuse_late_calls() {
  std::unique_lock guard{mutex_};
  const auto now = net::deadline_now();
  if (now < next_sweep_)
    return;
  next_sweep_ = session::no_deadline;
  auto late = waiting_.take_if([&](const waiting_message& message) {
    const bool is_late = message.deadline <= now - late_call_pause;
    if (!is_late && message.deadline != session::no_deadline)
      next_sweep_ = std::min(next_sweep_, std::max(message.deadline, now) + late_call_pause);
    return is_late;
  });
  // A search of a long backlog takes time, and the resolver needs the mutex too.
  next_sweep_ = std::max(next_sweep_, net::deadline_now() + late_call_pause);
  // The resolver may find that nothing waits any more, and then it must be asked anew.
  asked_ = asked_ && !waiting_.empty();
  guard.unlock();
  give_up(std::move(late),
          make_error(errc::overloaded, "the request has waited too long for " + name_.text()
                                         + " to start, and has not run: see paxtor why"));
}

caf::error proxy_state::lack_of_room(session::backlog_allowance memory) const {
  const bool has_memory = table_->bound().handle_fits(memory, waiting_bytes_);
  if (has_memory && !table_->bound().handle_buffer_is_full(waiting_bytes_))
    return {};
  return make_error(errc::overloaded,
                    std::to_string(waiting_.size()) + " messages wait for " + name_.text()
                      + " and fill its handle: reduce the send rate, or "
                      + (has_memory ? "raise handle_buffer" : "give this process more memory"));
}

void proxy_state::wait_or_refuse(caf::mailbox_element_ptr what, net::executor* context) {
  if (what->content().match_elements<net::forget_key_atom, std::string>()) {
    std::lock_guard guard{mutex_};
    if (auto* to = target_.load(); to == nullptr || !pass_to(to, what, context))
      hint_.swap(what);
    return;
  }
  // Not under the mutex: this runs the user's `inspect`.
  const auto bytes = waiting_message_bytes + net::content_bytes(*what);
  auto origin = origin_of(table_->system(), *what);
  // A slow start is no overload, so a call with a soft deadline keeps waiting.
  const auto due = net::terms_of(*what).deadline;
  const auto deadline = due.is_soft ? session::no_deadline : due.at;
  const auto memory = net::memory_gauge::allowance();
  refuse_late_calls();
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
    } else if (auto full = lack_of_room(memory)) {
      why = std::move(full);
      if (net::is_lost_silently(*what) && !std::exchange(has_overflowed_, true))
        table_->tell({proxy_news::kind::wanted, shared_from_this()});
    } else {
      const bool is_request = net::wants_answer(*what);
      const bool is_news = origin.held_request && !std::exchange(told_of_singleton_, true);
      waiting_.push({std::move(what), bytes, is_request, origin.actor,
                     std::move(origin.held_request), deadline});
      if (deadline != session::no_deadline)
        next_sweep_ = std::min(next_sweep_, deadline + late_call_pause);
      set_waiting_bytes(waiting_bytes_ + bytes);
      table_->count_waited();
      if (!std::exchange(asked_, true) || is_news)
        table_->tell({proxy_news::kind::wanted, shared_from_this()});
      return;
    }
  }
  if (!answer_with(why, *what, context))
    table_->count_dropped(name_, 1, describe(why));
}

void proxy_state::deliver_or_refuse(caf::mailbox_element_ptr request) {
  inside_.fetch_add(1);
  auto* to = target_.load();
  const auto passed = to != nullptr && pass_to(to, request, nullptr);
  inside_.fetch_sub(1);
  if (!passed)
    answer_with(make_error(errc::not_delivered, name_.text() + " has no instance"), *request,
                nullptr);
}

void proxy_state::connect(const caf::strong_actor_ptr& target, caf::strong_actor_ptr by,
                          const std::set<std::string>* offered, whereabouts where) {
  if (!target || !aim_at(target, std::move(by), offered, std::move(where)))
    return;
  {
    std::lock_guard guard{mutex_};
    if (!held_)
      return; // It was closed meanwhile.
    backlog_ = waiting_.size();
    has_overflowed_ = false;
  }
  pass_part();
}

bool proxy_state::aim_at(const caf::strong_actor_ptr& target, caf::strong_actor_ptr by,
                         const std::set<std::string>* offered, whereabouts where) {
  disconnect();
  std::lock_guard guard{mutex_};
  if (closed_)
    return false;
  auto behind = net::behind_front(target);
  held_ = std::move(behind.actor);
  set_target(weak_from_this(), *held_);
  traffic_ = std::move(behind.counted);
  limit_ = std::move(behind.limit);
  measures_ = false;
  by_ = std::move(by);
  where_ = std::move(where);
  front_.reset(target.get());
  missing_.clear();
  if (offered != nullptr)
    std::ranges::set_difference(interface_, *offered, std::back_inserter(missing_));
  offered_ = missing_.empty() ? std::set<std::string>{} : *offered;
  return true;
}

bool proxy_state::holds_request_of_singleton() {
  std::lock_guard guard{mutex_};
  told_of_singleton_ = false;
  return waiting_.any_of([this](const waiting_message& message) {
    return singleton_behind(table_->system(), message) != nullptr;
  });
}

void proxy_state::let_pass(session::passage_for senders) {
  std::unique_lock guard{mutex_};
  told_of_singleton_ = false;
  const auto is_admitted = [&](const waiting_message& message) {
    const auto instance = singleton_behind(table_->system(), message);
    return instance
           && (senders == session::passage_for::all_singletons
               || instance->reason() != stop_reason::none);
  };
  const auto part = std::max(messages_per_part, waiting_.size() / passage_part_divisor);
  std::size_t offered = 0;
  const auto pass_on = [&](waiting_message& message) {
    return held_ && ++offered <= part && pass_waiting(held_.get(), message.element, message.bytes);
  };
  auto passed = waiting_.let_pass(is_admitted, pass_on);
  for (const auto& message : passed)
    set_waiting_bytes(waiting_bytes_ - message.bytes);
  asked_ = asked_ && !waiting_.empty();
  if (offered > part)
    table_->tell({proxy_news::kind::wanted, shared_from_this()});
  guard.unlock();
  passed.remove_if([](const waiting_message& message) { return !message.element; });
  discard(std::move(passed));
}

bool proxy_state::has_overflowed() const {
  std::lock_guard guard{mutex_};
  return has_overflowed_;
}

void proxy_state::pass_more() {
  // The resolver lets a proxy linger only when nothing waits in it.
  if (pass_part() && !in_use())
    table_->tell({proxy_news::kind::idle, shared_from_this()});
}

bool proxy_state::pass_part() {
  messages dropped;
  caf::strong_actor_ptr target;
  {
    std::lock_guard guard{mutex_};
    if (!backlog_ || !waiting_.may_pass())
      return false;
    if (auto hint = std::move(hint_))
      (void)pass_to(held_.get(), hint, nullptr);
    // I32: what waits goes first; who sends now stands at the mutex, and then waits too or finds
    // the way direct. A part includes all that came since the last one, so no sender outruns it.
    const auto left = std::min(*backlog_, waiting_.size());
    const auto rest = left - std::min(left, messages_per_part);
    while (waiting_.size() > rest && waiting_.first() != nullptr
           && pass_waiting(held_.get(), waiting_.first()->element, waiting_.first()->bytes))
      if (auto first = take_first(); first.element)
        dropped.push_back(std::move(first));
    if (rest > 0 && waiting_.size() == rest) {
      backlog_ = rest;
      table_->tell({proxy_news::kind::more, shared_from_this()});
    } else {
      // What cannot go, as the link is down again, waits on: the target's end is told below.
      backlog_.reset();
      asked_ = false;
      target = held_;
      target_.store(target.get());
    }
  }
  discard(std::move(dropped));
  if (!target)
    return false;
  // Called at once if the target has ended already. No handle is kept alive by a singleton, nor the
  // other way round.
  auto* raw = target.get();
  net::watch_end(target, this, [weak = weak_from_this(), raw] {
    if (auto self = weak.lock())
      self->target_ended(raw);
  });
  return true;
}

std::optional<net::outgoing_call> proxy_state::lend_first_call() {
  std::lock_guard guard{mutex_};
  const auto* first = waiting_.first();
  if (first == nullptr || first->bytes > max_lent_bytes || !net::is_call(*first->element)
      || net::has_ended(first->element->sender.get()))
    return std::nullopt;
  auto call = net::call_of(*first->element);
  waiting_.lend_first();
  return call;
}

void proxy_state::settle_loan(bool is_returned) {
  std::optional<waiting_message> gone; // Destroyed when the mutex is free.
  std::unique_lock guard{mutex_};
  const bool is_used_up = std::exchange(is_loan_used_up_, false);
  if (is_returned) {
    waiting_.on_returned();
    if (is_used_up)
      use_up_first();
  } else {
    gone = waiting_.on_taken();
    set_waiting_bytes(waiting_bytes_ - gone->bytes);
  }
  asked_ = asked_ && !is_used_up;
  if (const auto why = closed_) {
    guard.unlock();
    give_up(take_all(), why);
  } else if (backlog_) {
    table_->tell({proxy_news::kind::more, shared_from_this()});
  } else if (waiting_.empty()) {
    // The resolver may take it that nothing waits any more, and then it must be asked anew.
    asked_ = false;
    if (!in_use())
      table_->tell({proxy_news::kind::idle, shared_from_this()});
  } else if (!std::exchange(asked_, true)) {
    table_->tell({proxy_news::kind::wanted, shared_from_this()});
  }
}

bool proxy_state::connected() const {
  std::lock_guard guard{mutex_};
  return target_.load() != nullptr || backlog_;
}

bool proxy_state::exit_comes_first() const {
  std::lock_guard guard{mutex_};
  return waiting_.first() != nullptr && starts_nothing(*waiting_.first()->element);
}

void proxy_state::drop_first_exits() {
  messages exits;
  {
    std::lock_guard guard{mutex_};
    while (exit_comes_first())
      exits.push_back(take_first());
    asked_ = !waiting_.empty();
  }
  discard(std::move(exits));
}

bool proxy_state::use_up_first() {
  messages used;
  {
    std::lock_guard guard{mutex_};
    if (waiting_.empty() || is_loan_used_up_)
      return false;
    if (waiting_.first() == nullptr)
      return is_loan_used_up_ = true;
    used.push_back(take_first());
    asked_ = !waiting_.empty();
  }
  if (used.front().element->mid.is_request())
    bounce_all(std::move(used),
               make_error(errc::start_failed,
                          name_.text() + " has run, and finished without taking a message"));
  else
    discard(std::move(used));
  return true;
}

bool proxy_state::has_plain_messages() const {
  std::lock_guard guard{mutex_};
  return waiting_.any_of([](const auto& message) { return !message.element->mid.is_request(); });
}

caf::strong_actor_ptr proxy_state::local_receiver() const {
  std::lock_guard guard{mutex_};
  return took_plain_ && !by_ ? held_ : nullptr;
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
    backlog_.reset();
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
  auto refused = take_all();
  const auto error = error_for({{}, code, why});
  if (refused.size() <= messages_per_part)
    return give_up(std::move(refused), error);
  // There may be millions, and the caller has a lease to renew.
  table_->system().spawn<caf::hidden>(
    [self = shared_from_this(), all = std::make_shared<messages>(std::move(refused)),
     error](caf::event_based_actor*) { self->give_up(std::move(*all), error); });
}

bool proxy_state::retire() {
  return table_->retire(shared_from_this());
}

auto proxy_state::take_all() -> messages {
  const std::lock_guard guard{mutex_};
  asked_ = has_overflowed_ = false;
  return waiting_.take_all();
}

void proxy_state::give_up(messages refused, const caf::error& why) {
  std::uint64_t bytes = 0;
  for (const auto& message : refused)
    bytes += message.bytes;
  {
    const std::lock_guard guard{mutex_};
    set_waiting_bytes(waiting_bytes_ - bytes);
  }
  bounce_all(std::move(refused), why);
}

void proxy_state::refuse_requests_of(const net::actor_set& callers, const caf::error& why) {
  messages refused;
  {
    std::lock_guard guard{mutex_};
    refused = waiting_.take_if([&callers](const waiting_message& message) {
      return message.element->mid.is_request() && callers.contains(message.element->sender.get());
    });
  }
  give_up(std::move(refused), why);
}

void proxy_state::bounce_all(messages refused, const caf::error& why) {
  std::uint64_t dropped = 0;
  for (auto& message : refused) {
    auto& what = message.element;
    auto sender = what->sender; // The answer takes it along, and this may be its last reference.
    dropped += answer_with(why, *what, nullptr) ? 0 : 1;
    what->sender = std::move(sender);
  }
  if (dropped > 0)
    table_->count_dropped(name_, dropped, describe(why));
  discard(std::move(refused));
}

void proxy_state::close(const caf::error& why) {
  disconnect();
  {
    std::lock_guard guard{mutex_};
    closed_ = why;
  }
  give_up(take_all(), why);
}

caf::strong_actor_ptr proxy_state::current_handle() {
  return table_->handle_of(*this);
}

void proxy_state::released() {
  if (users.fetch_sub(1) == 1)
    table_->tell({proxy_news::kind::idle, shared_from_this()});
}

std::size_t proxy_state::waiting() const {
  std::lock_guard guard{mutex_};
  return waiting_.size() - (is_loan_used_up_ ? 1 : 0);
}

} // namespace paxtor::actors
