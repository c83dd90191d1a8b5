#pragma once

/// \file
/// Sends calls (R15) to the singletons of another node. They pass the broker's mailbox like all
/// other messages, so both kinds keep one order. Any thread may use these functions.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <variant>

#include <caf/actor.hpp>
#include <caf/actor_addr.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/message.hpp>
#include <caf/message_id.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/session/singleton/call_batch.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// A request with this bit in its id is a call. CAF's own ids count up from 1.
inline constexpr std::uint64_t call_id_mark = std::uint64_t{1} << 58U;

[[nodiscard]] bool is_call(const caf::mailbox_element& element);

/// A sender of calls that knows their terms.
class call_source {
public:
  /// Any thread.
  [[nodiscard]] virtual session::call_terms terms_of(caf::message_id id) = 0;

protected:
  ~call_source() = default;
};

/// Its times are by `deadline_now`. Only a call of this node has any: CAF keeps other timeouts to
/// their senders.
[[nodiscard]] session::call_terms terms_of(const caf::mailbox_element& element);

/// For a handler that sends a request to the sender of a call.
[[nodiscard]] caf::error sender_is_not_caller();

/// Its sender gets one answer. That is outcome_unknown if the link ends before the reply.
struct outgoing_call {
  caf::strong_actor_ptr sender;
  caf::message_id id;
  caf::message content;
  session::call_terms terms{};
};

/// The element stays as it is. REQUIRES: is_call(element).
[[nodiscard]] outgoing_call call_of(const caf::mailbox_element& element);

/// What the broker is asked to send. `host` is the proxy of the other node's host actor, which
/// stands for the link. `front` is what that host has given out for the instance.
namespace call_order {

struct call {
  caf::strong_actor_ptr host;
  caf::strong_actor_ptr front;
  outgoing_call what;
};

struct hint {
  caf::strong_actor_ptr host;
  caf::strong_actor_ptr front;
  std::string text;
};

/// The host gets (first_call_atom, question, offered_call) from `asker`.
struct first_call {
  caf::strong_actor_ptr host;
  caf::strong_actor_ptr asker;
  std::string question;
  outgoing_call what;
  /// The I/O thread calls it once, before `asker` gets the host's answer. If the call is returned,
  /// its sender gets no answer.
  std::function<void(bool is_returned)> settle;
};

/// To the node that has sent the call. `caller` is the sender that the call has on this node.
struct answer {
  caf::strong_actor_ptr caller;
  session::call_item::kind what = session::call_item::kind::reply;
  std::uint64_t number = 0;
  caf::message content{};
};

/// Any other message to an actor of another node.
struct message {
  caf::strong_actor_ptr from;
  stages behind;
  caf::strong_actor_ptr to;
  caf::message_id id;
  caf::message content;
};

struct release_hints {};

struct any {
  std::variant<release_hints, call, hint, first_call, answer, message> what;
  /// Set for what may be refused if its wire is full.
  backlog::share queued{};
};

} // namespace call_order

void send_order(const caf::actor& broker, call_order::any order, executor* context = nullptr);

using first_call_atom = detail::atom<"pxOffered">;

/// A first call on the host's node. Unless it is passed on, it is returned when its last copy ends.
class offered_call {
public:
  /// Has no call, because that could not be read.
  offered_call() = default;
  offered_call(caf::actor_addr broker, caf::strong_actor_ptr caller, std::uint64_t number,
               caf::message content, const arrival& known = {});

  /// Only the first use on any copy counts.
  void pass_to(const caf::strong_actor_ptr& front, executor* context) const;

private:
  struct loan;
  std::shared_ptr<loan> loan_;
};

} // namespace paxtor::net

PAXTOR_MESSAGE_TYPE(paxtor::net::call_order::any)
PAXTOR_MESSAGE_TYPE(paxtor::net::offered_call)
