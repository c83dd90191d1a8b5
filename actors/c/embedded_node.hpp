#pragma once

/// \file
/// A node with an actor system of its own, in a program that knows nothing of CAF.

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>

#include <paxtor/cluster.hpp>

#include "actors/c/thread_locks.hpp"

namespace paxtor::c {

/// Its threads block all signals, and it installs no handler: Python, Go and the JVM have their
/// own. The destructor leaves the cluster, and must not run on a thread of the node.
class embedded_node {
public:
  struct setup {
    /// As in `paxtor_join`.
    std::vector<std::string> options;
    /// It guards `marks` and the node's locks. Nobody holds it while a node joins or leaves.
    std::mutex& mutex;
    guardian::child_marks& marks;
    /// Hears why an attempt to join has timed out, and says whether to make another.
    std::function<bool(const failure&)> tries_again{};
  };

  /// Joins. THROWS: failure.
  explicit embedded_node(const setup& given);
  embedded_node(const embedded_node&) = delete;
  embedded_node& operator=(const embedded_node&) = delete;
  ~embedded_node();

  [[nodiscard]] caf::actor_system& system() { return *system_; }
  [[nodiscard]] const cluster& api() const { return api_; }
  [[nodiscard]] const std::shared_ptr<thread_locks>& locks() const { return locks_; }
  [[nodiscard]] bool is_alone() const { return is_alone_; }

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

  void join(const setup& given);
  [[nodiscard]] caf::expected<cluster> try_to_join(const node_options& chosen) const;
  /// True if other workers of a server may have got this value from the same variable.
  [[nodiscard]] bool may_be_shared(const node_options& chosen, const std::string& option,
                                   const std::string& value) const;
  /// Returns false unless it has changed the options so that another attempt may succeed.
  [[nodiscard]] bool avoid_collision(const caf::error& problem, node_options& chosen) const;
  void serve_threads(guardian::child_marks& marks);

  counted counted_;
  std::mutex& mutex_;
  caf::actor_system_config config_;
  std::unique_ptr<caf::actor_system> system_;
  /// The options that the program has passed.
  std::set<std::string> given_;
  cluster api_;
  bool is_alone_ = false;
  std::shared_ptr<thread_locks> locks_;
};

} // namespace paxtor::c
