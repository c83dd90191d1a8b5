#pragma once

/// \file
/// What an actor system needs for links: our broker, beside CAF's middleman.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>

#include "net/caf/runtime/start_hook.hpp"

namespace caf::io::network {
class default_multiplexer;
} // namespace caf::io::network

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1
/// A part of an actor system: starts before its actors and stops after them.
using system_module = caf::actor_system::module;
#else
using system_module = caf::actor_system::networking_module;
#endif

class sent_actors;

/// From a linked node's hello.
struct linked_member {
  std::string name;
  std::uint64_t ttl_us = 0;
};

/// What the brokers need of the node's hub. It is empty while there is none.
struct hub_contact {
  std::vector<std::string> member_secrets{};
  std::uint64_t node = 0;
  /// Empty if the node does not listen.
  std::string endpoint{};
  /// Asks the hub for a wire to that node.
  std::function<void(std::uint64_t node, const std::string& endpoint)> link_to{};
  /// Counts and logs a one-way message that is dropped.
  std::function<void(const char* log_line)> on_dropped{};
  /// nullopt: there is no link with that node now.
  std::function<std::optional<linked_member>(std::uint64_t node)> find_linked{};
  std::string name{};
};

/// Runs our broker on an I/O thread of its own. CAF has no free id for a module. So this one takes
/// the middleman's, owns the middleman, and passes all calls on to it.
///
/// It also gives the system a random id. CAF makes its ids of the process id and the host's
/// hardware addresses: first processes of two containers have the same, and so has a container that
/// was started again. Messages for one would go to the other.
class links_module : public system_module {
public:
  links_module(caf::actor_system& sys, std::unique_ptr<system_module> wrapped);
  ~links_module() override;

  /// Null if the system has none, or has stopped it.
  [[nodiscard]] static links_module* of(const caf::actor_system& sys);

  void init(caf::actor_system_config& cfg) override;
  void start() override;
  void stop() override;
  id_t id() const override { return middleman; }
  void* subtype_ptr() override { return middleman_->subtype_ptr(); }

  [[nodiscard]] const caf::actor& broker() const;
  [[nodiscard]] caf::io::network::default_multiplexer& loop() const;
  [[nodiscard]] sent_actors& sent() const;

  /// Any thread may call these two.
  void set_hub(std::function<hub_contact()> source);
  [[nodiscard]] static hub_contact hub_of(const caf::actor_system& sys);

  /// This node's handle for a `named_handle::definition`, or null. Any thread.
  [[nodiscard]] virtual caf::strong_actor_ptr named(std::string_view) { return nullptr; }

#if CAF_VERSION_MAJOR >= 1
  void monitor(const caf::node_id& node, const caf::actor_addr& observer) override;
  void demonitor(const caf::node_id& node, const caf::actor_addr& observer) override;
  [[nodiscard]] static std::unique_ptr<system_module> make_middleman(caf::actor_system& sys);
#endif

protected:
  caf::actor_system& sys_;

private:
  struct io_thread;

  std::unique_ptr<system_module> middleman_;
  std::unique_ptr<io_thread> io_;
};

/// Each system with this config gets a `Module`, which is a links_module, whatever the program
/// loads before or after this call.
template <class Module>
void load_module(caf::actor_system_config& cfg) {
  cfg.add_thread_hook<start_hook>([is_loaded = false](caf::actor_system_config& chosen) mutable {
    if (std::exchange(is_loaded, true))
      return;
#if CAF_VERSION_MAJOR < 1
    for (auto& factory : chosen.module_factories)
      factory = [make = factory](caf::actor_system& sys) -> system_module* {
        std::unique_ptr<system_module> made{make(sys)};
        return made->id() == Module::middleman ? new Module{sys, std::move(made)} : made.release();
      };
#else
    // The last module with an id counts. CAF 1.x has only one kind of middleman.
    struct loader {
      static void check_abi_compatibility(caf::version::abi_token) {}
      static void add_module_options(caf::actor_system_config&) {}
      static system_module* make(caf::actor_system& sys) {
        return new Module{sys, Module::make_middleman(sys)};
      }
    };
    chosen.load<loader>();
#endif
  });
}

/// Who runs users' actors: "sharing" or "stealing".
void set_scheduler(caf::actor_system_config& cfg, const std::string& policy);

/// How many threads the scheduler has.
void set_workers(caf::actor_system_config& cfg, std::size_t count);

/// Loads CAF's middleman, unless the program does so itself.
void load_middleman(caf::actor_system_config& cfg);

} // namespace paxtor::net
