#pragma once

/// \file
/// CAF runs some of an actor's code outside of its behavior: the handlers of down, exit and error
/// messages, timers, and the steps of flows and streams. This tells when it may have done so.

#include <caf/config.hpp>
#include <caf/event_based_actor.hpp>

namespace paxtor::detail {

class callback_actor : public caf::event_based_actor {
public:
#ifdef CAF_VERSION_MAJOR
  void delay(caf::action what) override;
  /// CAF ends each message with this.
  void run_actions() override;
#else
  using caf::event_based_actor::consume;
  caf::invoke_message_result consume(caf::mailbox_element& message) override;
#endif

protected:
  explicit callback_actor(caf::actor_config& cfg) : caf::event_based_actor(cfg) {}

  /// The current message goes to none of CAF's other handlers.
  void note_handled() {
    is_handled_ = true;
  }
  /// Runs before the next message, unless the actor ends. It may also run within a handler.
  virtual void after_callback() = 0;

private:
  void tell_of_callback();

  bool is_handled_ = false;
  /// A flow or a stream has steps, which need no message of their own.
  bool has_steps_ = false;
};

} // namespace paxtor::detail
