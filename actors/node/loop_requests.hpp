#pragma once

/// \file
/// Requests to actors from an event loop. The thread that brings a reply wakes the loop directly,
/// so a reply needs no worker of CAF's scheduler, which the program's handlers may all block.

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include <caf/expected.hpp>
#include <caf/message.hpp>

#include <paxtor/cluster.hpp>

#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/transport/event_loop.hpp"

namespace paxtor::actors {

/// The error in a reply that does not have the expected values.
[[nodiscard]] caf::error error_of_odd_reply(const caf::message& reply);

/// Only the loop's thread uses and destroys it. Each handler runs once, in a later turn of the
/// loop, unless this object has ended by then. Any thread may destroy a handler.
class loop_requests {
public:
  using reply_handler = std::function<void(const caf::message&)>;

  loop_requests(net::event_loop& loop, cluster api) : tasks_(loop.tasks()), api_(std::move(api)) {}
  loop_requests(const loop_requests&) = delete;
  loop_requests& operator=(const loop_requests&) = delete;

  /// Sends a call (R15). The singleton may refuse it by its deadline, but only the caller can time
  /// it out. If `target` is null, or the node has left, the reply is errc::not_joined. Returns the
  /// number of this try.
  std::uint64_t send(const caf::actor& target, caf::message request, session::call_terms terms,
                     reply_handler on_reply);
  /// As once_relay::end_wait_of_try.
  void end_wait(const caf::actor& target, std::uint64_t number);

  /// Sends a query to the node's agent.
  template <class Answer>
  void ask(detail::call query, std::function<void(const caf::expected<Answer>&)> on_answer) {
    send_to_agent(std::move(query), [on_answer = std::move(on_answer)](const caf::message& reply) {
      if (reply.match_elements<Answer>())
        on_answer(reply.get_as<Answer>(0));
      else
        on_answer(error_of_odd_reply(reply));
    });
  }

private:
  void send_to_agent(detail::call query, reply_handler on_reply);

  std::shared_ptr<net::task_queue> tasks_;
  cluster api_;
  /// Replies have weak pointers to it.
  std::shared_ptr<void> lifetime_ = std::make_shared<bool>();
};

} // namespace paxtor::actors
