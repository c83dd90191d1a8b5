#include "net/caf/runtime/mailbox.hpp"

#include <caf/config.hpp>

#if CAF_VERSION_MAJOR >= 1
#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include <caf/actor_config.hpp>
#include <caf/detail/actor_system_access.hpp>
#include <caf/detail/actor_system_config_access.hpp>
#include <caf/detail/default_mailbox.hpp>
#include <caf/detail/mailbox_factory.hpp>

#include <paxtor/config.hpp>
#endif

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1

void let_urgent_messages_overtake(caf::actor_system_config& /*cfg*/) {}

#else

namespace {

class overtaking_mailbox final : public caf::detail::default_mailbox {
public:
  caf::intrusive::inbox_result push_back(caf::mailbox_element_ptr element) override {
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
  std::atomic<bool> urgent_arrived_ = false;
};

/// The actor owns the mailbox that it gets.
class overtaking_mailbox_factory final : public caf::detail::mailbox_factory {
public:
  caf::abstract_mailbox* make(caf::scheduled_actor* /*owner*/) override {
    return new overtaking_mailbox;
  }
  caf::abstract_mailbox* make(caf::blocking_actor* /*owner*/) override {
    return new overtaking_mailbox;
  }
};

} // namespace

void let_urgent_messages_overtake(caf::actor_system_config& cfg) {
  caf::detail::actor_system_config_access{cfg}.mailbox_factory(
    std::make_unique<overtaking_mailbox_factory>());
}

#endif

} // namespace paxtor::net

#if CAF_VERSION_MAJOR >= 1

// CAF forgets the config's mailbox factory when it spawns an actor by the name of its type.
void paxtor::detail::add_actor_factory(caf::actor_system_config& cfg, const std::string& name,
                                       caf::actor_factory factory) {
  cfg.add_actor_factory(name, [factory = std::move(factory)](caf::actor_system& sys,
                                                             caf::actor_config& config,
                                                             caf::message& args) {
    config.mbox_factory = caf::detail::actor_system_access{sys}.mailbox_factory();
    return factory(sys, config, args);
  });
}

#endif
