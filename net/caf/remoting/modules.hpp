#pragma once

/// \file
/// What an actor system needs for links: CAF's middleman, set up as we depend on it.

#include <string>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>

#if CAF_VERSION_MAJOR >= 1
#include <caf/actor_system_module.hpp>
#endif

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1
/// A part of an actor system: starts before its actors and stops after them.
using system_module = caf::actor_system::module;
#else
using system_module = caf::actor_system_module;
#endif

/// Each system with this config gets a `Module{system}`.
template <class Module>
void load_module(caf::actor_system_config& cfg) {
#if CAF_VERSION_MAJOR < 1
  cfg.module_factories.emplace_back(
    [](caf::actor_system& sys) -> system_module* { return new Module{sys}; });
#else
  struct loader {
    static void check_abi_compatibility(caf::version::abi_token) {}
    static void add_module_options(caf::actor_system_config&) {}
    static system_module* make(caf::actor_system& sys) { return new Module{sys}; }
  };
  cfg.load<loader>();
#endif
}

/// What links need of an actor system beside CAF's middleman, however that was loaded:
/// CAF_MAIN(caf::io::middleman) puts another one in the place of the first. That is a random id for
/// the system, and a broker that tells what it cannot send or read.
///
/// CAF makes its ids of the process id and the host's hardware addresses: first processes of two
/// containers have the same, and so has a container that was started again. Messages for one would
/// go to the other.
///
/// CAF stops modules one after the other, those with the highest id first: this takes the id of one
/// that CAF does not load by itself, so that actors still find middleman and scheduler running.
class links_module : public system_module {
public:
  explicit links_module(caf::actor_system& sys) : sys_(sys) {}

  void init(caf::actor_system_config& cfg) override;
  void start() override {}
  void stop() override {}
  id_t id() const override { return network_manager; }
  void* subtype_ptr() override { return this; }

protected:
  caf::actor_system& sys_;
};

/// Who runs users' actors: "sharing" or "stealing".
void set_scheduler(caf::actor_system_config& cfg, const std::string& policy);

/// How many threads the scheduler has.
void set_workers(caf::actor_system_config& cfg, std::size_t count);

/// Loads the middleman; `links_module`, or what is derived from it, belongs to it. F6: without
/// workers of its own, since with CAF's default a few busy actors stop all remote delivery.
void load_middleman(caf::actor_system_config& cfg);

} // namespace paxtor::net
