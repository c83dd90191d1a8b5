#include "net/caf/runtime/instance_traffic.hpp"

#include <caf/blocking_actor.hpp>
#include <caf/scheduled_actor.hpp>
#if CAF_VERSION_MAJOR >= 1
#include <caf/action.hpp>
#endif

#include "net/caf/runtime/types.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

/// A mailbox is blocked while its actor waits for a message. Any thread may read that.
bool waits_for_message(const caf::strong_actor_ptr& instance) {
  if (auto* scheduled = dynamic_cast<caf::scheduled_actor*>(instance->get()))
    return scheduled->mailbox().blocked();
  auto* blocking = dynamic_cast<caf::blocking_actor*>(instance->get());
  return blocking == nullptr || blocking->mailbox().blocked();
}

/// Names an actor's open requests, which CAF protects.
struct response_access : caf::scheduled_actor {
  using caf::scheduled_actor::awaited_responses_;
  using caf::scheduled_actor::multiplexed_responses_;
};

} // namespace

bool awaits_replies(const caf::scheduled_actor& self) {
  return !(self.*&response_access::awaited_responses_).empty()
         || !(self.*&response_access::multiplexed_responses_).empty();
}

std::function<bool()> mark_mailbox(const caf::strong_actor_ptr& instance) {
  auto* actor = dynamic_cast<caf::scheduled_actor*>(instance->get());
  if (actor == nullptr)
    return [instance] { return has_ended(instance.get()) || waits_for_message(instance); };
#if CAF_VERSION_MAJOR < 1
  // The actor drops a stale timeout without calling any handler.
  auto mark = caf::make_message(caf::timeout_msg{caf::receive_atom::value, ~std::uint64_t{0}});
  instance->enqueue(make_element(nullptr, caf::make_message_id(), mark), nullptr);
  return [mark = std::move(mark)] { return mark.cvals()->unique(); };
#else
  // An actor runs an action also while it awaits an answer, so it may have to be asked again.
  enum class step : std::uint8_t { due, asked, passed };
  auto has_passed = [instance, actor, state = std::make_shared<std::atomic<step>>(step::due)] {
    if (auto due = step::due; state->compare_exchange_strong(due, step::asked)) {
      auto look = caf::make_action([actor, state] {
        *state = (actor->*&response_access::awaited_responses_).empty() ? step::passed : step::due;
      });
      instance->enqueue(
        make_element(nullptr, caf::make_message_id(), caf::make_message(std::move(look))), nullptr);
    }
    return *state == step::passed || has_ended(instance.get());
  };
  has_passed();
  return has_passed;
#endif
}

#if CAF_VERSION_MAJOR < 1

bool instance_traffic::is_active(const caf::strong_actor_ptr& instance) {
  return received_.exchange(false) || has_open_requests(instance) || !waits_for_message(instance);
}

bool instance_traffic::has_open_requests(const caf::strong_actor_ptr& /*instance*/) {
  // In this order, the answer to a later request cannot hide an open one.
  const auto answers = answers_.load();
  return requests_.load() != answers;
}

#else

bool instance_traffic::is_active(const caf::strong_actor_ptr& instance) {
  return received_.exchange(false) || !waits_for_message(instance);
}

bool instance_traffic::has_open_requests(const caf::strong_actor_ptr& instance) {
  auto* actor = dynamic_cast<caf::scheduled_actor*>(instance->get());
  if (actor == nullptr || requests_ == 0 || probe_ == probe::done)
    return false;
  if (auto expected = probe::waits; probe_.compare_exchange_strong(expected, probe::asked)) {
    // Only the actor runs this, so it lives then.
    auto look = caf::make_action([self = shared_from_this(), actor] {
      self->probe_ = awaits_replies(*actor) ? probe::waits : probe::done;
    });
    instance->enqueue(
      make_element(nullptr, caf::make_message_id(), caf::make_message(std::move(look))), nullptr);
  }
  return true;
}

#endif

} // namespace paxtor::net
