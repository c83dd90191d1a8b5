#include "libpaxtor/session/durable/once_caller.hpp"

#include <chrono>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

/// A first try that finds no host is a mistake in the program, and its caller hears that at once.
/// Later the same errors only mean that the fail-over is not done.
bool is_worth_another_try(errc code, bool first_try) {
  return code == errc::not_delivered || code == errc::outcome_unknown
         || (!first_try
             && (code == errc::no_host || code == errc::start_failed || code == errc::overloaded));
}

/// True if the singleton has looked for the key's receipt, so the reply also covers earlier tries.
/// `invalid` may also come from a node that could not send or read this try.
bool comes_from_singleton(errc code) {
  return code == errc::none || code == errc::full;
}

} // namespace

time_point end_of_wait(time_point since, time_point deadline) {
  constexpr duration longest_margin = std::chrono::milliseconds{500};
  return deadline - std::clamp((deadline - since) / 10, duration::zero(), longest_margin);
}

auto once_caller::on_reply(time_point now, errc code, bool caller_waits) -> step {
  const bool may_retry = is_worth_another_try(code, pause_.length_ms() == 0 && !waits_since_);
  const auto next = next_step(now, code, caller_waits && may_retry);
  // A move that comes at the end of a wait is no failure.
  const bool is_timeout = waits_since_ && std::holds_alternative<pass_reply>(next)
                          && (code == errc::not_delivered || code == errc::overloaded);
  return is_timeout ? report_timeout{} : next;
}

auto once_caller::on_not_yet(time_point now, bool caller_waits) -> step {
  // It comes again only if the way to the singleton loses the terms of a try, as a delegate does.
  if (waits_since_)
    return on_reply(now, errc::not_delivered, caller_waits);
  waits_since_ = now;
  pause_ = {};
  if (caller_waits && now < deadline_)
    return retry{duration::zero()};
  if (may_have_run_ && !canary("NOT_YET_HIDES_EARLIER_TRY"))
    return report_unknown{};
  return report_timeout{};
}

auto once_caller::on_wait_ended(time_point now, errc code, bool caller_waits) -> step {
  // Otherwise a handler has passed on the error of another singleton.
  return waits_since_ ? pass_reply{} : on_reply(now, code, caller_waits);
}

auto once_caller::on_no_room(time_point now, bool caller_waits) -> step {
  return next_step(now, errc::overloaded, caller_waits);
}

auto once_caller::next_step(time_point now, errc code, bool may_retry) -> step {
  may_have_run_ = may_have_run_ || code == errc::outcome_unknown;
  // The driver times the pause by a steady clock, so only its length matters.
  pause_.on_failure(0, pauses);
  const duration pause = std::chrono::milliseconds{pause_.length_ms()};
  // The next try gets at least as long as the pause before it.
  const auto end = waits_since_ ? end_of_wait(*waits_since_, deadline_) : deadline_;
  if (may_retry && now + 2 * pause < end)
    return retry{pause};
  if (may_have_run_ && !comes_from_singleton(code) && code != errc::outcome_unknown
      && !canary("LAST_ERROR_HIDES_EARLIER_TRY"))
    return report_unknown{};
  return pass_reply{};
}

bool once_caller::copy_may_exist() const {
  return may_have_run_ && !canary("RETRIED_KEY_IS_FORGOTTEN");
}

} // namespace paxtor::session
