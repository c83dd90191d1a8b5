#pragma once

/// \file
/// A node of the test kit. Each of its runs has an actor system that stands for a process.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <paxtor/testing.hpp>

#include "actors/config/simulated_process.hpp"

namespace paxtor::actors {

/// Polls `condition`. False: it did not hold within `timeout`.
[[nodiscard]] bool poll_until(std::chrono::milliseconds timeout,
                              const std::function<bool()>& condition);

/// Errors are thrown as testing::failure. Only `join` may be called on another thread than the
/// test's, because CAF wants an actor system destroyed by the thread that made it.
class simulated_node {
public:
  /// `defaults` are the kit's options for this node. `options` must outlive it.
  simulated_node(node_options defaults, const testing::cluster_options& options);
  /// Ends a run that goes on, and destroys the actor systems of all runs.
  ~simulated_node();
  simulated_node(const simulated_node&) = delete;
  simulated_node& operator=(const simulated_node&) = delete;

  [[nodiscard]] const std::string& name() const { return defaults_.name; }
  [[nodiscard]] bool running() const;
  /// The last run has joined, and `end` has not succeeded yet.
  [[nodiscard]] bool needs_end() const;
  [[nodiscard]] bool watchdog_fired() const;
  /// One line for an error's text.
  [[nodiscard]] std::string describe_state() const;

  /// These throw unless the node runs.
  void require_running() const;
  [[nodiscard]] caf::actor_system& system() const;
  [[nodiscard]] cluster& api() const;
  void kill_at_end(const caf::strong_actor_ptr& actor);
  void report_proof(const registry::certify_end& proof) const;
  void on_time_moved() const;

  /// Begins a run: makes its config and actor system. `process` needs only its proofs,
  /// `proof_settled` and clock. REQUIRES: not needs_end().
  void prepare(simulated_process process);
  /// Joins with the prepared run.
  void join();

  /// Ends the run, and returns the proof of that (F4). If an actor does not end in time it throws,
  /// and can be called again. REQUIRES: needs_end().
  enum class ending : std::uint8_t { crash, stop };
  registry::certify_end end(ending how);

private:
  struct run;

  [[nodiscard]] run& current() const;
  [[nodiscard]] node_options configure(caf::actor_system_config& config) const;

  const node_options defaults_;
  const testing::cluster_options& options_;
  const std::shared_ptr<storage::store> store_;
  /// Earlier runs stay, because the test may still have handles of their actors.
  std::vector<std::unique_ptr<run>> runs_;
};

} // namespace paxtor::actors
