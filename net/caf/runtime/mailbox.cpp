#include "net/caf/runtime/mailbox.hpp"

#include <caf/config.hpp>

#if CAF_VERSION_MAJOR >= 1
#include <atomic>
#include <memory>
#include <utility>

#include <caf/blocking_actor.hpp>
#include <caf/detail/actor_system_config_access.hpp>
#include <caf/detail/default_mailbox.hpp>
#include <caf/detail/mailbox_factory.hpp>
#include <caf/scheduled_actor.hpp>

#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#endif

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1

void let_urgent_messages_overtake(caf::actor_system_config& /*cfg*/) {}

#else

namespace {

class overtaking_mailbox final : public caf::detail::default_mailbox {
public:
  explicit overtaking_mailbox(const caf::actor_control_block* owner) : owner_(owner) {}

  caf::intrusive::inbox_result push_back(caf::mailbox_element_ptr element) override {
    // The reply of a local instance passes no other code of ours.
    if (element->sender && element->sender.get() != owner_ && is_instance(*element->sender))
      show_handle_as_sender(element->sender, *owner_, element->mid);
    const auto is_urgent = element->mid.is_urgent_message();
    const auto result = default_mailbox::push_back(std::move(element));
    if (is_urgent)
      urgent_arrived_ = true;
    return result;
  }

  caf::mailbox_element_ptr pop_front() override {
    // `size` sorts all new messages into the urgent and the normal queue.
    if (urgent_arrived_ && urgent_arrived_.exchange(false))
      (void)size();
    return default_mailbox::pop_front();
  }

private:
  const caf::actor_control_block* owner_;
  std::atomic<bool> urgent_arrived_ = false;
};

/// The actor owns the mailbox that it gets.
class overtaking_mailbox_factory final : public caf::detail::mailbox_factory {
public:
  caf::abstract_mailbox* make(caf::scheduled_actor* owner) override {
    return new overtaking_mailbox{owner->ctrl()};
  }
  caf::abstract_mailbox* make(caf::blocking_actor* owner) override {
    return new overtaking_mailbox{owner->ctrl()};
  }
};

} // namespace

void let_urgent_messages_overtake(caf::actor_system_config& cfg) {
  caf::detail::actor_system_config_access{cfg}.mailbox_factory(
    std::make_unique<overtaking_mailbox_factory>());
}

#endif

} // namespace paxtor::net
