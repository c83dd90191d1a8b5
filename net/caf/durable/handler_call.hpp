#pragma once

/// \file
/// Code that runs around each of an actor's message handlers, and decides when its reply leaves.

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include <caf/behavior.hpp>
#include <caf/error.hpp>
#include <caf/fwd.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/message.hpp>
#include <caf/response_promise.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// One message on its way to an actor's handlers.
struct handler_call {
  enum class status : std::uint8_t {
    unmatched, ///< CAF goes on to its default handlers
    handled,
    skipped, ///< by a handler of CAF 0.17
  };

  content& message;
  status outcome = status::unmatched;
  /// CAF sends what is here at the end. An error is a message with one element. nullopt: the
  /// handler has returned a promise, or has delegated.
  std::optional<caf::message> reply{};

  /// Runs the handler that matches, and sets the two members. True: one has handled the message.
  bool invoke(caf::behavior& handlers);
};

/// While it lives, a handler that makes a promise or delegates cannot take this message's sender.
class hidden_sender {
public:
  explicit hidden_sender(caf::mailbox_element& element)
      : element_(&element),
        sender_(std::exchange(element.sender, nullptr)),
        id_(std::exchange(element.mid, caf::make_message_id())) {
#if CAF_VERSION_MAJOR < 1
    stages_.swap(element.stages);
#endif
  }
  ~hidden_sender() {
    element_->sender = std::move(sender_);
    element_->mid = id_;
#if CAF_VERSION_MAJOR < 1
    stages_.swap(element_->stages);
#endif
  }
  hidden_sender(const hidden_sender&) = delete;
  hidden_sender& operator=(const hidden_sender&) = delete;
  hidden_sender(hidden_sender&&) = delete;
  hidden_sender& operator=(hidden_sender&&) = delete;

private:
  caf::mailbox_element* element_;
  caf::strong_actor_ptr sender_;
  caf::message_id id_;
#if CAF_VERSION_MAJOR < 1
  caf::mailbox_element::forwarding_stack stages_;
#endif
};

/// A behavior that passes every message to `around`, and has the time-out of `inner`. If
/// `on_timeout` is set, it runs in place of the handler of that time-out.
[[nodiscard]] caf::behavior intercept(const caf::behavior& inner,
                                      std::function<void(handler_call&)> around,
                                      std::function<void()> on_timeout = {});

/// Replaces the handlers of each request that `self` waits for by what `replace` returns for them,
/// unless it has done so before. Only `self` may call it. REQUIRES: `replace` uses `intercept`.
void intercept_responses(caf::scheduled_actor& self,
                         const std::function<caf::behavior(const caf::behavior&)>& replace);

/// Forgets the requests whose handlers `intercept_responses` has not replaced yet. CAF drops their
/// responses. Only `self` may call it.
void forget_new_requests(caf::scheduled_actor& self);
/// Whether that would forget any.
[[nodiscard]] bool has_new_requests(caf::scheduled_actor& self);

/// REQUIRES: `values` is not empty.
[[nodiscard]] caf::message without_first(const caf::message& values);
[[nodiscard]] caf::message joined(const caf::message& first, const caf::message& second);

/// Gives a request this error. The sender of any other message hears nothing, since an error would
/// end it.
void break_promise(caf::response_promise& promise, const caf::error& why);

} // namespace paxtor::net
