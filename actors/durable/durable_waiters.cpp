// C21: the calls that wait in a durable_core. session::waiting_calls has the rules.

#include <memory>
#include <utility>
#include <variant>

#include <paxtor/error.hpp>

#include "actors/durable/durable_core.hpp"
#include "libpaxtor/session/durable/once_caller.hpp"
#include "net/caf/remoting/hang_ups.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::detail {

class durable_core::waiting_call final : public session::waiter {
public:
  /// Takes the sender of the current request.
  waiting_call(durable_core& core, const net::message_shape& shape, call_runner run)
      : core_(&core),
        sender_(core.self_->current_sender()),
        promise_(core.self_->make_response_promise()),
        shape_(shape),
        run_(std::move(run)),
        since_(core.terms_.notes->waits_since) {
    core_->meter_->count_waiting_call(1);
  }
  ~waiting_call() override { core_->meter_->count_waiting_call(-1); }

  [[nodiscard]] bool has_left() const override { return net::has_ended(sender_.get()); }

  [[nodiscard]] bool run() override {
    const auto began = actors::type_meter::clock::now();
    // The wait itself is no slow request.
    core_->request_timer_.begin(began, std::nullopt, shape_);
    core_->tracer_.end_turn();
    auto answer = run_();
    if (!answer) {
      (void)core_->request_timer_.end_handler(began);
      return false;
    }
    if (auto* const last = core_->tracer_.span_of_turn())
      last->waited = began - actors::request_timer::moment{since_.time_since_epoch()};
    core_->reply({std::move(promise_), std::move(answer->values), began, answer->is_error},
                 answer->held);
    return true;
  }

  void end(session::wait_end why, std::optional<session::reply_id> held) override {
    if (why == session::wait_end::returned)
      return net::break_promise(promise_, net::instance_is_ending());
    const bool is_full = why == session::wait_end::no_room;
    if (is_full)
      report_full_room();
    auto error =
      is_full ? net::too_many_waiters(session::max_waiting_calls) : net::wait_timed_out();
    core_->reply({std::move(promise_), caf::make_message(std::move(error)),
                  actors::type_meter::clock::now(), is_full},
                 held);
  }

private:
  void report_full_room() const {
    thread_local net::log_limiter refusals{std::chrono::seconds{10}};
    core_->meter_->count_error();
    refusals.log(net::level::warn, "refusing calls, because too many wait for one key to change",
                 {{"name", core_->instance_->key()}, {"limit", session::max_waiting_calls}});
  }

  durable_core* core_;
  caf::strong_actor_ptr sender_;
  caf::response_promise promise_;
  net::message_shape shape_;
  call_runner run_;
  time_point since_;
};

caf::error durable_core::not_yet() {
  if (const auto refusal = turns_.on_not_yet(net::has_new_requests(*self_)))
    throw state_error{errc::invalid, refusal->text};
  // Nobody reads it, so it has no text: a thousand handlers may make one after each change.
  return caf::error{caf::sec::runtime_error};
}

bool durable_core::asks_to_wait() const {
  return terms_.notes && terms_.notes->wait_ticket != 0
         && terms_.deadline.at != session::no_deadline;
}

void durable_core::on_waiting_request(net::handler_call& call) {
  call.outcome = net::handler_call::status::handled;
  const net::message_shape shape{call.message};
  auto incoming = describe_message(call.message);
  add_waiter(shape, [this, incoming = std::move(incoming), trace = trace_of_request(),
                     values = net::take_content(*self_->current_mailbox_element())]() mutable {
    auto answer = run_request(values, incoming, trace);
    if (incoming.key)
      incoming.key->has_waited = true;
    return answer;
  });
}

auto durable_core::run_request(const caf::message& values, const session::incoming_call& incoming,
                               const trace_context& trace) -> std::optional<call_answer> {
  using session::call_result;
  const auto invoke = [&]() -> handler_result {
    auto returned = call_handler(values, nullptr);
    if (!returned)
      return session::turn_failure{session::turn_failure::kind::no_handler, returned.why()};
    if (*returned)
      return handler_reply{returned.take()};
    return handler_reply{caf::make_message(net::lost_reply(
      "was not returned: a handler that says not_yet must not delegate its request, or make a "
      "promise"))};
  };
  const auto subject = [&] { return net::message_shape{values}.text(self_->system()); };
  auto [result, returned] = run_call({incoming, trace, std::cref(invoke), std::cref(subject)});
  if (std::holds_alternative<call_result::not_yet>(result.outcome))
    return std::nullopt;
  if (!std::holds_alternative<call_result::handled>(result.outcome))
    returned = reply_without_handler(incoming, result);
  const bool is_error = returned->match_elements<caf::error>();
  if (is_error)
    count_error_reply(result);
  return call_answer{std::move(*returned), result.held, is_error};
}

void durable_core::add_waiter(const net::message_shape& shape, call_runner run) {
  if (!waiters_)
    waiters_ = std::make_unique<waiting_room>(waiting_room{session::waiting_calls{turns_}});
  const auto& notes = *terms_.notes;
  const session::waiting_calls::terms wait{
    notes.wait_ticket, shape.hash(), notes.waits_since,
    session::end_of_wait(notes.waits_since, terms_.deadline.at), notes.hung_up};
  auto call = std::make_unique<waiting_call>(*this, shape, std::move(run));
  with_waiters([&](session::waiting_calls& calls) { calls.add(wait, std::move(call)); });
}

void durable_core::on_hint(const std::string& hint) {
  const auto ticket = net::ticket_of_hint(hint);
  if (!ticket)
    return turns_.forget(hint);
  with_waiters([&ticket](session::waiting_calls& calls) { calls.end(*ticket); });
}

void durable_core::settle_waiters() {
  with_waiters([](session::waiting_calls& calls) { calls.settle(net::deadline_now); });
}

void durable_core::with_waiters(const std::function<void(session::waiting_calls&)>& action) {
  if (!waiters_)
    return;
  const bool had_waiters = has_waiters();
  {
    // Their handlers must not see, or answer, the message that has made the change.
    const net::hidden_sender hidden{*self_->current_mailbox_element()};
    is_running_waiters_ = true;
    action(waiters_->calls);
    is_running_waiters_ = false;
  }
  // That tells the host whether the instance may be passivated.
  if (has_waiters() != had_waiters)
    settle_soon();
  const auto wake = waiters_->calls.next_wake();
  if (!wake || !waiters_->pending.needs_timer(*wake))
    return;
  const auto now = net::deadline_now();
  const auto delay = std::chrono::ceil<std::chrono::milliseconds>(std::max(*wake, now) - now);
  waiters_->timer.send_after(*self_, delay, caf::make_message(wait_timer_atom::value));
}

} // namespace paxtor::detail
