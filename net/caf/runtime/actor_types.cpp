#include "net/caf/runtime/actor_types.hpp"

#include <algorithm>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_config.hpp>
#include <caf/actor_registry.hpp>
#include <caf/actor_system_config.hpp>

#include <paxtor/config.hpp>

#include "net/caf/bytes/named_types.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/parking_unit.hpp"
#include "net/caf/runtime/running_actor.hpp"
#include "net/caf/runtime/type_facts.hpp"
#include "net/telemetry/log.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/detail/actor_system_access.hpp>
#endif

namespace paxtor::net {

namespace {

#if CAF_VERSION_MAJOR < 1
const auto& all_of(const caf::actor_system& sys) {
  return sys.config().actor_factories;
}
#else
struct has_factory {};

auto all_of(const caf::actor_system& sys) {
  return type_facts<has_factory>(sys);
}
#endif

/// A peer on one of the program's own ports must not start a second copy of a singleton.
bool refuses_remote_spawn(caf::actor_system& sys, const std::string& type) {
  const auto running = actor_of_this_thread().id;
  if (const auto server = sys.registry().get(name_of_spawn_server);
      !server || server->id() != running)
    return false;
  thread_local log_limiter refusals;
  refusals.log(level::warn,
               "refused remote_spawn of a singleton's type: register it under another name with "
               "cfg.add_actor_type",
               {{"type", type}});
  return true;
}

} // namespace

std::vector<std::string> actor_types(const caf::actor_system& sys) {
  std::vector<std::string> result;
  for (const auto& [type, known] : all_of(sys))
    result.push_back(type);
  std::sort(result.begin(), result.end());
  return result;
}

bool has_actor_type(const caf::actor_system& sys, const std::string& type) {
  return all_of(sys).count(type) != 0;
}

void add_factory(
  caf::actor_system_config& cfg, const std::string& type,
  std::function<caf::strong_actor_ptr(caf::actor_system&, caf::actor_config&, caf::message&)>
    make) {
  auto factory = [make = std::move(make)](caf::actor_system& sys, caf::actor_config& config,
                                          caf::message& args) -> caf::actor_factory_result {
    const auto made = make(sys, config, args);
    return {made, made ? made->get()->message_types() : std::set<std::string>{}};
  };
#if CAF_VERSION_MAJOR < 1
  detail::add_actor_factory(cfg, type, [factory](caf::actor_config& config, caf::message& args) {
    return factory(config.host->system(), config, args);
  });
#else
  detail::add_actor_factory(cfg, type, std::move(factory));
#endif
}

caf::strong_actor_ptr make_by_name(caf::actor_system& sys, const std::string& type,
                                   caf::message& args, executor* unit,
                                   std::set<std::string>& interface) {
#if CAF_VERSION_MAJOR < 1
  const auto& all = sys.config().actor_factories;
  const auto known = all.find(type);
  if (known == all.end())
    return nullptr;
  caf::actor_config cfg{unit};
  cfg.flags |= made_by_name_flag;
  auto [made, messages] = known->second(cfg, args);
  interface = portable_interface(sys, messages);
  return made;
#else
  const auto made = sys.spawn<caf::actor>(type, args, unit, false);
  if (!made)
    return nullptr;
  auto result = caf::actor_cast<caf::strong_actor_ptr>(*made);
  interface = portable_interface(sys, result->get()->message_types());
  return result;
#endif
}

bool is_instance(const caf::actor_control_block& actor) {
#if CAF_VERSION_MAJOR < 1
  return const_cast<caf::actor_control_block&>(actor).get()->getf(made_by_name_flag);
#else
  // A proxy has the id of its actor.
  return actor.id() / instance_id_base == 1 && actor.node() == actor.home_system->node();
#endif
}

bool has_own_thread(const caf::abstract_actor& actor) {
  return actor.getf(caf::abstract_actor::is_blocking_flag | caf::abstract_actor::is_detached_flag);
}

} // namespace paxtor::net

#if CAF_VERSION_MAJOR >= 1
caf::actor_id paxtor::detail::next_instance_id(caf::actor_system& sys) {
  return net::instance_id_base + sys.next_actor_id();
}
#endif

void paxtor::detail::add_actor_factory(caf::actor_system_config& cfg, const std::string& name,
                                       caf::actor_factory factory) {
#if CAF_VERSION_MAJOR < 1
  cfg.add_actor_factory(
    name, [name, factory = std::move(factory)](caf::actor_config& config, caf::message& args) {
      if (config.host != nullptr && net::refuses_remote_spawn(config.host->system(), name))
        return caf::actor_factory_result{};
      return factory(config, args);
    });
#else
  cfg.add_actor_factory(name, [name, factory = std::move(factory)](caf::actor_system& sys,
                                                                   caf::actor_config& config,
                                                                   caf::message& args) {
    if (net::refuses_remote_spawn(sys, name))
      return caf::actor_factory_result{};
    // CAF forgets the config's mailbox factory when it spawns an actor by the name of its type.
    config.mbox_factory = caf::detail::actor_system_access{sys}.mailbox_factory();
    return factory(sys, config, args);
  });
  net::add_type_fact(cfg, name, net::has_factory{});
#endif
}
