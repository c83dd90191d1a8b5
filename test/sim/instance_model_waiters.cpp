// What an instance_model does with calls that wait (C21), as actors/durable/durable_waiters does.

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "libpaxtor/session/durable/once_caller.hpp"
#include "test/sim/instance_model.hpp"
#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

constexpr const char* waiting_rule = "waiting calls";

std::string name_of_wait(const state_call& call) {
  return "wait " + std::to_string(call.wait.ticket);
}

class modelled_hang_up final : public session::hang_up_flag {
public:
  void set() override { is_set_ = true; }
  [[nodiscard]] bool is_set() const override { return is_set_; }

private:
  bool is_set_ = false;
};

} // namespace

class instance_model::waiting_call final : public session::waiter {
public:
  waiting_call(instance_model& instance, std::uint64_t number)
      : instance_(&instance), number_(number) {}
  ~waiting_call() override {
    if (const auto open = instance_->open_waits_.find(number_);
        open != instance_->open_waits_.end())
      open->second.is_dropped = true;
  }
  waiting_call(const waiting_call&) = delete;
  waiting_call& operator=(const waiting_call&) = delete;
  waiting_call(waiting_call&&) = delete;
  waiting_call& operator=(waiting_call&&) = delete;

  [[nodiscard]] bool has_left() const override {
    return instance_->open_waits_.at(number_).has_left();
  }
  [[nodiscard]] bool run() override { return instance_->run_waiter(number_); }
  void end(session::wait_end why, std::optional<session::reply_id> held) override {
    instance_->end_waiter(number_, why, held);
  }

private:
  instance_model* instance_;
  std::uint64_t number_;
};

// -- the handler ----------------------------------------------------------------------------------

bool instance_model::is_met(const std::optional<wait_condition>& condition) const {
  // The number of an empty state may change without a turn: see notice_skipped_save.
  const auto state = memory_.erased ? 0 : memory_.state;
  return !condition || state % condition->divisor == condition->remainder;
}

auto instance_model::say_not_yet(const state_call& call)
  -> std::variant<session::call_reply, session::turn_failure> {
  // It comes first, because it is refused after an alarm, a message or an action.
  const auto refusal = turns_.on_not_yet();
  if (!all_.calm && random_.chance(30)) {
    if (call.action != state_call::kind::read)
      change(call);
    spoil();
  }
  if (refusal)
    return session::turn_failure{session::turn_failure::kind::limit, refusal->text, errc::invalid};
  return session::call_reply{};
}

void instance_model::check_order(const state_call& call) {
  if (!call.condition || call.condition->handler >= wait_condition::queue_handlers)
    return;
  auto since = time_point::max();
  for (const auto& [number, open] : open_waits_)
    if (open.terms.ticket == call.wait.ticket)
      since = std::min(since, open.terms.since);
  for (const auto& [number, open] : open_waits_)
    if (open.has_waited && open.terms.kind == call.condition->handler && open.terms.since < since
        && !open.has_left())
      wrong_if(true, waiting_rule, "lets a later call overtake " + name_of_wait(open.call));
}

// -- one call -------------------------------------------------------------------------------------

void instance_model::add_waiter(const state_call& call, const durable_model::reply& answer,
                                const durable_model::link_probe& has_left) {
  // In production, the mailbox refuses a call whose deadline has passed.
  if (call.wait.time_left == duration::zero())
    return answer(errc::overloaded);
  const auto now = owner_.node_.now();
  const auto since = now - call.wait.waited;
  const session::waiting_calls::terms terms{
    call.wait.ticket, call.condition.value_or(wait_condition{}).handler, since,
    session::end_of_wait(since, now + call.wait.time_left), std::make_shared<modelled_hang_up>()};
  open_waits_.emplace(++last_wait_, open_wait{call, answer, has_left, terms});
  waiters_.add(terms, std::make_unique<waiting_call>(*this, last_wait_));
  answer_dropped_calls();
}

bool instance_model::run_waiter(std::uint64_t number) {
  auto& open = open_waits_.at(number);
  if (open.is_over || (open.has_waited && open.has_left()))
    wrong_if(true, waiting_rule, "runs " + name_of_wait(open.call) + ", whose caller has gone");
  spent_on_waiters_ += draw(random_, 0us, 2ms);
  if (!take_call(open.call, open.has_waited, open.answer)) {
    open.has_waited = true;
    return false;
  }
  all_.counts.waits_woken += open.has_waited ? 1 : 0;
  open_waits_.erase(number);
  settle_after(draw(random_, 0us, 300us));
  return true;
}

void instance_model::end_waiter(std::uint64_t number, session::wait_end why,
                                std::optional<session::reply_id> held) {
  const auto open = std::move(open_waits_.extract(number).mapped());
  const bool is_returned = why == session::wait_end::returned;
  all_.note(open.terms.ticket, owner_.home_.name() + " " + name_of_cell(where_.key)
                                 + (is_returned ? " returns " : " ends ")
                                 + name_of_wait(open.call));
  ++(is_returned ? all_.counts.waits_returned : all_.counts.waits_ended);
  if (is_returned)
    return open.answer(errc::not_delivered);
  if (!open.is_over && owner_.node_.now() + spent_on_waiters_ < open.terms.until)
    wrong_if(true, waiting_rule, "ends " + name_of_wait(open.call) + " before its time");
  mark_as_over(open.terms.ticket);
  // It tells that the state has no receipt for the call, so it is judged like a read.
  hold_or_release({open.answer, memory_.state, open.call.asked, wait_ended_code}, held);
  settle_after(draw(random_, 0us, 300us));
}

void instance_model::mark_as_over(std::uint64_t ticket) {
  for (auto& [number, open] : open_waits_)
    open.is_over = open.is_over || open.terms.ticket == ticket;
}

void instance_model::answer_dropped_calls() {
  for (auto next = open_waits_.begin(); next != open_waits_.end();) {
    const auto& open = next->second;
    if (open.is_dropped) {
      wrong_if(!open.has_left(), waiting_rule, "drops " + name_of_wait(open.call));
      open.answer(errc::outcome_unknown);
    }
    next = open.is_dropped ? open_waits_.erase(next) : std::next(next);
  }
}

// -- all calls ------------------------------------------------------------------------------------

void instance_model::end_wait(std::uint64_t ticket) {
  mark_as_over(ticket);
  for (const auto& [number, open] : open_waits_)
    if (open.terms.ticket == ticket)
      open.terms.hung_up->set();
  // The hint itself waits in the mailbox.
  later(draw(random_, 0us, all_.how.delay_max), [ticket](instance_model& self) {
    self.mark_as_over(ticket);
    self.waiters_.end(ticket);
  });
}

void instance_model::return_waiters() {
  waiters_.return_all();
}

void instance_model::after_message() {
  if (must_end_ || waiters_.empty())
    return;
  waiters_.after_turn();
  answer_dropped_calls();
  if (!must_end_ && turns_.instance().closing() && has_waiters())
    wrong_if(true, waiting_rule, "closes, and keeps calls that wait");
}

void instance_model::settle_waiters() {
  if (must_end_ || waiters_.empty())
    return;
  const auto now = owner_.node_.now();
  const auto earlier_state = memory_.state;
  const bool was_pass_due = now >= next_pass_by_;
  spent_on_waiters_ = {};
  waiters_.settle([&] { return now + spent_on_waiters_; });
  answer_dropped_calls();
  next_pass_by_ = std::max(next_pass_by_, now + 3 * spent_on_waiters_);

  const auto wake = waiters_.next_wake().value_or(time_point::max());
  // A change during the pass needs another one. The end of a backlog comes with a save.
  const bool may_be_left =
    (!was_pass_due || memory_.state != earlier_state) && wake <= next_pass_by_;
  const bool may_run = !turns_.refusal_of(session::turn_cause::request);
  for (const auto& [number, open] : open_waits_) {
    if (open.terms.until <= now || open.terms.until < wake)
      wrong_if(true, waiting_rule, "misses the end of " + name_of_wait(open.call));
    if (may_run && !may_be_left && is_met(open.call.condition) && !open.has_left())
      wrong_if(true, waiting_rule, "does not wake " + name_of_wait(open.call) + " after a change");
  }
}

} // namespace paxtor::sim
