#pragma once

/// \file
/// What the benchmarks that kill processes share.

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "test/bench/bench.hpp"
#include "test/support/processes/test_cluster.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::tools {

/// When something happened, on both clocks.
struct instant {
  clock::time_point steady = clock::now();
  boot_time boot = boot_now();
};

/// The flags of the test_cluster's nodes.
[[nodiscard]] std::vector<std::string> flags_of(const failover_options& how);

/// This process, as a client node of the test_cluster. With `add_hosted` it listens, and hosts the
/// types that this adds. Throws std::runtime_error.
[[nodiscard]] std::unique_ptr<client>
join_test_cluster(const test_cluster& nodes, const std::string& ttl,
                  const std::function<void(caf::actor_system_config&)>& add_hosted = {});

/// The name of the voter that leads, as that one says itself. Throws std::runtime_error.
[[nodiscard]] std::string leader_of(test_cluster& nodes);

/// Empty, or why this machine cannot run `bench_container_owner_killed`.
[[nodiscard]] std::string why_no_container();

/// As `bench_owner_killed`, with the owner under `paxtor run` in a PID namespace of its own.
[[nodiscard]] nlohmann::json bench_container_owner_killed(const failover_options& how,
                                                          const progress_line& say);

/// One lock after the other on one key that nobody else wants, until it is told to stop: what
/// others notice of what happens to the cluster.
struct lock_chain {
  lock_chain(client& from, keys of, std::function<void(clock::time_point asked)> heard,
             milliseconds between = {})
      : node(from),
        api(from.api()),
        what(std::move(of)),
        rest(between),
        granted(std::move(heard)) {}

  client& node;
  const cluster api;
  const keys what;
  /// Between a release and the next lock.
  const milliseconds rest;
  /// Called at each grant, on a thread of the client's.
  const std::function<void(clock::time_point asked)> granted;
  std::atomic<bool> stopping{false};
  std::atomic<bool> running{true};
};

/// An owner of the chain: spawns the next one at its end, which is its release.
caf::behavior link_of(caf::event_based_actor* self, const std::shared_ptr<lock_chain>& chain);

/// Such a chain, and how long each of its locks waited.
class lock_probe {
public:
  lock_probe(client& from, const keys& what, milliseconds rest = {});
  ~lock_probe();
  lock_probe(const lock_probe&) = delete;
  lock_probe& operator=(const lock_probe&) = delete;

  /// What was waited since the last call. A lock that waits longer than any did counts as well.
  [[nodiscard]] samples take();

  /// Whether a lock was granted since the last call of `take`.
  [[nodiscard]] bool heard() const;

private:
  struct record {
    std::mutex mutex;
    samples waits;
    clock::time_point last = clock::now(); ///< a grant, or the last call of `take`
  };

  std::shared_ptr<record> record_;
  std::shared_ptr<lock_chain> chain_;
};

/// Has a lock (or waits) until it is told to end; `granted` is set at the grant.
caf::behavior keeper(caf::event_based_actor* self, const cluster& api, const nlohmann::json& what,
                     const std::shared_ptr<std::promise<instant>>& granted);

} // namespace paxtor::tools
