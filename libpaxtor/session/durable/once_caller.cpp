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

auto once_caller::on_reply(time_point now, errc code, bool caller_waits) -> step {
  return next_step(now, code, caller_waits && is_worth_another_try(code, pause_.length_ms() == 0));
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
  if (may_retry && now + 2 * pause < deadline_)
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
