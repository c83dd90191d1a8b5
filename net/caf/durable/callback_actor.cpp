#include <paxtor/detail/callback_actor.hpp>

#include <utility>

#include "net/caf/runtime/streams.hpp"

namespace paxtor::detail {

void callback_actor::tell_of_callback() {
  if (!getf(is_shutting_down_flag) && !getf(is_terminated_flag))
    after_callback();
}

#if CAF_VERSION_MAJOR >= 1

void callback_actor::delay(caf::action what) {
  has_steps_ = true;
  event_based_actor::delay(std::move(what));
}

void callback_actor::run_actions() {
  const bool had_steps = std::exchange(has_steps_, false);
  event_based_actor::run_actions();
  if (!std::exchange(is_handled_, false) || had_steps)
    tell_of_callback();
}

#else

caf::invoke_message_result callback_actor::consume(caf::mailbox_element& message) {
  // A stream's batches do not come this way, but the ticks of its timer do.
  if (has_steps_)
    tell_of_callback();
  is_handled_ = false;
  const auto result = event_based_actor::consume(message);
  if (!is_handled_ && result == caf::invoke_message_result::consumed)
    tell_of_callback();
  has_steps_ = net::has_open_streams(*this);
  return result;
}

#endif

} // namespace paxtor::detail
