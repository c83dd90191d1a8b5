#include "net/caf/remoting/calls.hpp"

#include <utility>

#include <caf/abstract_actor.hpp>
#include <caf/actor_cast.hpp>

#include <paxtor/error.hpp>

#include "net/caf/runtime/open_request.hpp"

namespace paxtor::net {

bool is_call(const caf::mailbox_element& element) {
#if CAF_VERSION_MAJOR < 1
  // A handler has delegated it, and its answer must pass these.
  if (!element.stages.empty())
    return false;
#endif
  return element.mid.is_request() && (element.mid.integer_value() & call_id_mark) != 0
         && element.sender;
}

session::call_terms terms_of(const caf::mailbox_element& element) {
  auto* source = is_call(element) ? dynamic_cast<call_source*>(element.sender->get()) : nullptr;
  return source != nullptr ? source->terms_of(element.mid) : session::call_terms{};
}

caf::error sender_is_not_caller() {
  return make_error(errc::invalid, "the sender of a request_once is not its caller: put the "
                                   "caller's handle into the message");
}

outgoing_call call_of(const caf::mailbox_element& element) {
#if CAF_VERSION_MAJOR < 1
  return {element.sender, element.mid, element.copy_content_to_message(), terms_of(element)};
#else
  return {element.sender, element.mid, element.payload, terms_of(element)};
#endif
}

void send_order(const caf::actor& broker, call_order::any order, executor* context) {
  caf::actor_cast<caf::abstract_actor*>(broker)->enqueue(make_anonymous_element(std::move(order)),
                                                         context);
}

struct offered_call::loan {
  loan(caf::actor_addr by, caf::strong_actor_ptr from, std::uint64_t id, caf::message message)
      : broker(std::move(by)), caller(std::move(from)), number(id), content(std::move(message)) {}
  loan(const loan&) = delete;
  loan(loan&&) = delete;
  loan& operator=(const loan&) = delete;
  loan& operator=(loan&&) = delete;

  ~loan() {
    if (caller)
      tell(session::call_item::kind::returned, nullptr);
  }

  void tell(session::call_item::kind what, executor* context) const {
    if (const auto running = caf::actor_cast<caf::actor>(broker))
      send_order(running, {call_order::answer{caller, what, number}}, context);
  }

  /// Weak, because the broker may hold this.
  caf::actor_addr broker;
  /// Null once the call is passed on.
  caf::strong_actor_ptr caller;
  std::uint64_t number;
  caf::message content;
  arrival known{};
};

offered_call::offered_call(caf::actor_addr broker, caf::strong_actor_ptr caller,
                           std::uint64_t number, caf::message content, const arrival& known)
    : loan_(
      std::make_shared<loan>(std::move(broker), std::move(caller), number, std::move(content))) {
  loan_->known = known;
}

void offered_call::pass_to(const caf::strong_actor_ptr& front, executor* context) const {
  if (!loan_ || !loan_->caller)
    return;
  loan_->tell(session::call_item::kind::taken, context);
  enqueue_arrived(front,
                  make_element(std::exchange(loan_->caller, nullptr),
                               caf::make_message_id(loan_->number), std::move(loan_->content)),
                  loan_->known, context);
}

} // namespace paxtor::net
