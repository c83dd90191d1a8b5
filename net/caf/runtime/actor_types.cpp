#include "net/caf/runtime/actor_types.hpp"

#include <algorithm>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_config.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/settings.hpp>

#include <paxtor/config.hpp>

#include "net/caf/bytes/named_types.hpp"
#include "net/caf/runtime/parking_unit.hpp"

namespace paxtor::net {

namespace {

const auto& all_of(const caf::actor_system& sys) {
#if CAF_VERSION_MAJOR < 1
  return sys.config().actor_factories;
#else
  static const caf::config_value::dictionary none;
  const auto& groups = caf::content(sys.config());
  const auto found = groups.find(detail::types_group);
  const auto* const types =
    found == groups.end() ? nullptr : caf::get_if<caf::config_value::dictionary>(&found->second);
  return types == nullptr ? none : *types;
#endif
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
  cfg.add_actor_factory(type, [factory](caf::actor_config& config, caf::message& args) {
    return factory(config.host->system(), config, args);
  });
#else
  detail::add_actor_factory(cfg, type, std::move(factory));
#endif
  detail::note_type(cfg, type);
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

bool may_be_made_by_name([[maybe_unused]] const caf::abstract_actor& actor) {
#if CAF_VERSION_MAJOR < 1
  return actor.getf(made_by_name_flag);
#else
  return true;
#endif
}

bool has_own_thread(const caf::abstract_actor& actor) {
  return actor.getf(caf::abstract_actor::is_blocking_flag | caf::abstract_actor::is_detached_flag);
}

} // namespace paxtor::net
