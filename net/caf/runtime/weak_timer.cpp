#include "net/caf/runtime/weak_timer.hpp"

#include <utility>

#include <caf/actor_clock.hpp>
#include <caf/actor_config.hpp>
#include <caf/actor_system.hpp>
#include <caf/local_actor.hpp>
#include <caf/make_actor.hpp>

#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

namespace {

class timer_relay final : public passive_actor {
public:
  timer_relay(caf::actor_config& cfg, caf::weak_actor_ptr target)
      : passive_actor(cfg), target_(std::move(target)) {}

  void take(caf::mailbox_element_ptr what, executor* context) override {
    if (const auto target = target_.lock())
      target->enqueue(std::move(what), context);
  }

  [[nodiscard]] const char* name() const override { return "paxtor.timer"; }

private:
  caf::weak_actor_ptr target_;
};

} // namespace

void weak_timer::send_after(caf::local_actor& self, std::chrono::milliseconds delay,
                            caf::message what) {
  auto& sys = self.system();
  if (!relay_) {
    caf::actor_config cfg;
    relay_ = caf::make_actor<timer_relay, caf::strong_actor_ptr>(
      sys.next_actor_id(), self.node(), &sys, cfg, caf::weak_actor_ptr{self.ctrl()});
  }
  sys.clock().schedule_message(sys.clock().now() + delay, relay_,
                               make_element(nullptr, caf::make_message_id(), std::move(what)));
}

} // namespace paxtor::net
