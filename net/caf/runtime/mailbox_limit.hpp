#pragma once

/// \file
/// Bounds what handles put into the mailbox of a singleton's instance.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/mailbox_element.hpp>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/singleton/call_terms.hpp"
#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// The clock of deadlines. CAF measures a caller's timeout by it.
[[nodiscard]] time_point deadline_now();

/// What is known of a message that comes to an instance.
struct arrival {
  /// The size of its content. 0 if nobody has measured it.
  std::size_t bytes = 0;
  session::call_terms terms{};
  /// In a handle of this process.
  bool has_waited = false;
};

/// One for each instance. A message counts from `admit` until the instance has handled it, also
/// while `.await` or `skip` puts it aside. Any thread may call it, while it keeps the actor alive.
class mailbox_limit {
public:
  /// If `current_request` is set, the instance finds there what is known of its current request.
  /// That costs a reading of the clock for each request.
  mailbox_limit(const caf::strong_actor_ptr& instance, std::string key,
                std::shared_ptr<const mailbox_settings> settings,
                std::shared_ptr<session::admitted_request> current_request = nullptr);

  /// True: enqueue `message`, which may be a new element now. False: it is refused, and its sender
  /// or the log has been told. It runs no code of the user.
  [[nodiscard]] bool admit(caf::mailbox_element_ptr& message, const arrival& known,
                           executor* context);

  /// True if a sender of this process should measure its next message.
  [[nodiscard]] bool wants_sizes() const;

  /// Call it now and then, so that the backlog of adopted children ends without a further message.
  void count_children();

  /// True if a counted message is not handled yet, also one that the instance has skipped.
  [[nodiscard]] bool has_unhandled() const { return unhandled_bytes() > 0; }
  [[nodiscard]] std::uint64_t unhandled_bytes() const { return state_.get()->bytes(); }

  /// With CAF 0.17, true while the instance handles a counted message. It adds to `runs_handler`.
  [[nodiscard]] bool is_in_turn() const;

  /// From now on, an event-based instance handles no counted message. They count as lost, and
  /// requests are refused.
  void drop_backlog();

  /// Call it when the instance has ended. Reports the one-way messages that have ended with it as
  /// dropped, and returns their number. Those that come later are reported at once.
  std::uint64_t report_lost();

private:
  struct state;
  class ticket;
  class counted_element;
  class counted_elements;

  /// Of a `state`, which a message may keep alive for longer.
  backlog::share state_;
};

} // namespace paxtor::net
