#include "test/support/processes/actor_types.hpp"

#include <chrono>
#include <cstdlib>
#include <memory>
#include <stdexcept>
#include <thread>

#include <caf/actor.hpp>
#include <caf/result.hpp>

#include <paxtor/adopt.hpp>
#include <paxtor/config.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/singleton_context.hpp>

#include "test/support/processes/durable_counter.hpp"
#include "test/support/processes/poison.hpp"

namespace paxtor::tools {

namespace {

template <bool Fails>
class picky : public caf::event_based_actor {
public:
  explicit picky(caf::actor_config& config) : caf::event_based_actor(config) {
    if (Fails)
      throw std::runtime_error{"no database here"};
  }

  caf::behavior make_behavior() override { return echo(this); }
};

} // namespace

caf::behavior counter(caf::event_based_actor* self, const std::string& node) {
  const auto count = std::make_shared<std::int64_t>(0);
  return {
    [count, node](inc_atom) {
      return caf::result<std::int64_t, std::string>{++*count, node};
    },
    [count, node](get_atom) {
      return caf::result<std::int64_t, std::string>{*count, node};
    },
    [node](where_atom) { return node; },
    [self](passivate_atom) { singleton_context::of(self).retire(); },
  };
}

caf::behavior echo(caf::event_based_actor* self) {
  return {
    [](ping_atom, std::int64_t n) { return n; },
    [self](self_atom) { return caf::actor{self}; },
  };
}

void add_types(caf::actor_system_config& config, const std::string& node) {
  add_actor_type(config, "counter",
                 [node](caf::event_based_actor* self) { return counter(self, node); });
  add_actor_type(config, "echo", echo);
  add_durable_counter(config, "durable-counter", node);
  if (!node.starts_with("risky"))
    return;
  add_poison(config, node.substr(node.find('-') + 1));
  // Its child does not end in time.
  add_actor_type(config, "hung", [](caf::event_based_actor* self) {
    const auto hang = [] { std::this_thread::sleep_for(std::chrono::hours{1}); };
    adopt(self, self->spawn<caf::detached>(hang));
    return echo(self);
  });
  // It ignores the exit message of a hand-over.
  add_actor_type(config, "stubborn", [](caf::event_based_actor* self) {
    self->set_exit_handler([](caf::exit_msg&) {});
    return echo(self);
  });
  add_durable_type(config, "slow-starter", [](durable<int>* self) {
    std::this_thread::sleep_for(std::chrono::seconds{1});
    ++self->edit();
    return echo(self);
  });
  // It has a request open for ever, and lacks the option for that.
  add_actor_type(config, "long-poller", [](caf::event_based_actor* self) {
    const auto queue = self->spawn([](caf::event_based_actor* parked) -> caf::behavior {
      return {[parked, kept = std::make_shared<caf::response_promise>()](caf::get_atom) {
        return *kept = parked->make_response_promise();
      }};
    });
    adopt(self, queue);
    self->request(queue, caf::infinite, caf::get_atom_v).then([queue] {});
    return echo(self);
  });
  add_actor_type(config, "fussy", [node](caf::event_based_actor* self) {
    if (node.ends_with("-bad"))
      throw std::runtime_error{"no database here"};
    if (node.ends_with("-fatal"))
      std::_Exit(1);
    return echo(self);
  });
  if (node.ends_with("-bad"))
    add_actor_type<picky<true>>(config, "picky");
  else
    add_actor_type<picky<false>>(config, "picky");
}

} // namespace paxtor::tools
