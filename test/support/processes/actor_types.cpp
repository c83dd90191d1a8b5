#include "test/support/processes/actor_types.hpp"

#include <memory>

#include <caf/actor.hpp>
#include <caf/result.hpp>

#include <paxtor/config.hpp>

namespace paxtor::tools {

caf::behavior counter(const std::string& node) {
  const auto count = std::make_shared<std::int64_t>(0);
  return {
    [count, node](inc_atom) {
      return caf::result<std::int64_t, std::string>{++*count, node};
    },
    [count, node](get_atom) {
      return caf::result<std::int64_t, std::string>{*count, node};
    },
    [node](where_atom) { return node; },
  };
}

caf::behavior echo(caf::event_based_actor* self) {
  return {
    [](ping_atom, std::int64_t n) { return n; },
    [self](self_atom) { return caf::actor{self}; },
  };
}

void add_types(caf::actor_system_config& config, const std::string& node) {
  add_actor_type(config, "counter", [node] { return counter(node); });
  add_actor_type(config, "echo", echo);
}

} // namespace paxtor::tools
