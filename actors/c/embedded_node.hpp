#pragma once

/// \file
/// A node with an actor system of its own, in a program that knows nothing of CAF.

#include <atomic>
#include <memory>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>

#include <paxtor/cluster.hpp>

namespace paxtor::c {

/// Its threads block all signals, and it installs no handler: Python, Go and the JVM have their
/// own. The destructor leaves the cluster, and must not run on a thread of the node.
class embedded_node {
public:
  /// Joins. `options` is as in `paxtor_join`. THROWS: failure.
  explicit embedded_node(const char* const* options);

  [[nodiscard]] caf::actor_system& system() { return *system_; }
  [[nodiscard]] const cluster& api() const { return api_; }

  /// True while any node of this process starts, runs or stops. It stays true in a child of `fork`.
  [[nodiscard]] static bool any_exists() { return counted::count > 0; }

private:
  struct counted {
    counted() { ++count; }
    counted(const counted&) = delete;
    counted& operator=(const counted&) = delete;
    ~counted() { --count; }

    static inline std::atomic<int> count = 0;
  };

  void join(const char* const* options);

  counted counted_;
  caf::actor_system_config config_;
  std::unique_ptr<caf::actor_system> system_;
  cluster api_;
};

} // namespace paxtor::c
