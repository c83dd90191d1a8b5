#pragma once

/// \file
/// Paxtor's part of an actor system: starts nothing, and leaves the cluster in good order when the
/// system ends.

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/expected.hpp>

#include "actors/http/door.hpp"
#include "actors/node/node.hpp"
#include "actors/node/sigterm_watch.hpp"
#include "actors/singleton/host_actor.hpp"
#include "net/caf/remoting/modules.hpp"

namespace paxtor::actors {

/// Made by the config's module factories (paxtor::load), owned by the system.
class module : public net::links_module {
public:
  module(caf::actor_system& sys, std::unique_ptr<net::system_module> wrapped);

  void stop() override;
  /// Leaves the cluster for good, as `stop` does first. The actor system runs on.
  void stop_node();
  [[nodiscard]] caf::strong_actor_ptr named(std::string_view definition) override;

  /// Null if paxtor::load was not called for this system's config.
  [[nodiscard]] static module* of(caf::actor_system& sys);

  /// Nodes that join from now on watch neither signals nor `exit`: for code that runs inside a
  /// program of another language, or that reads its signals itself.
  void leave_signals_alone() { takes_signals_ = false; }

  /// ERRORS: as paxtor::join.
  [[nodiscard]] caf::expected<std::shared_ptr<node>> join(const plan& what);

  /// The node that joined last, or joins now; null if there is none. Does not wait for `join`.
  [[nodiscard]] std::shared_ptr<node> current() const;

private:
  net::parking_unit unit_;
  std::atomic<bool> is_stopping_ = false;
  std::atomic<bool> takes_signals_ = true;
  mutable std::mutex current_mutex_;
  std::weak_ptr<node> current_;
  /// Of that node. The I/O thread must never hold the last reference to a node.
  std::weak_ptr<name_table> names_;
  /// Held for as long as somebody joins.
  std::mutex mutex_;
  std::shared_ptr<node> node_;
  /// Speaks of `node_` until the system ends, or the next one joins.
  std::unique_ptr<http::door> http_;
  /// Lets `node_` drain on SIGTERM, Ctrl-C and `exit`.
  std::unique_ptr<sigterm_watch> sigterm_;
};

/// Logs each environment variable that is misspelt, or that the program's code overrides. Whoever
/// set the variable cannot see that, unlike a flag or a config file. `chosen` is the result of
/// `options_of(cfg)`.
void warn_of_ignored_variables(const caf::actor_system_config& cfg, const node_options& chosen);

} // namespace paxtor::actors
