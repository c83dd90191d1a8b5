#pragma once

/// \file
/// Whether anything collapses as it grows. Each part does one thing to more and more items; every
/// size has a cluster of its own, and what it did is measured alike, step by step.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "test/bench/bench.hpp"
#include "test/bench/kills.hpp"

namespace paxtor::tools {

struct scale_options {
  /// A step that takes longer is stopped, and its part with it.
  std::chrono::seconds patience{60};
  std::string ttl = "3s";
  /// Where voters have their data directories; empty: memory stores.
  std::string store_under;
  /// Of each durable singleton's state.
  std::int64_t state_bytes = 1000;
  /// `sleepers` imports its keys in ascending order, as an export has them.
  bool sorted = false;
  /// How often `sleepers` measures its cluster and an empty one in turn.
  int rounds = 1;
  /// How many singletons run on the host that `sleepers` kills.
  std::uint64_t running = 100;
};

/// One size of a part: its cluster, the client that measures, and the rows that its steps give.
class scale_run {
public:
  scale_run(const scale_options& how, const progress_text& say, nlohmann::json about,
            nlohmann::json& rows);

  [[nodiscard]] const scale_options& options() const { return how_; }
  [[nodiscard]] test_cluster& nodes() { return nodes_; }
  /// A second cluster with the same options, to compare with. The first call starts it.
  [[nodiscard]] test_cluster& empty_cluster();
  [[nodiscard]] client& here() { return *here_; }
  /// One lock after the other on a key that nobody else wants: what others notice.
  [[nodiscard]] lock_probe& others() { return others_; }
  [[nodiscard]] std::uint64_t size() const { return about_["size"].get<std::uint64_t>(); }

  /// Does `begin`, waits until `done()` is the size, and adds a row: how long it took, what others
  /// waited meanwhile, and what the largest voter and the process `whose` need more than before.
  /// If that takes too long, or `done` throws, the row says how far it came, and this throws
  /// std::runtime_error.
  void step(const std::string& what, pid_t whose, const std::function<void()>& begin,
            const std::function<std::uint64_t()>& done);

  /// A step that kills all voters, starts them again, and ends with the first grant.
  /// REQUIRES: they have data directories.
  void kill_voters(const std::string& label, pid_t measured = 0);

  /// Makes so many lock requests wait: `ask(first, count)` sends some of them, and no more than a
  /// node may have under way.
  void queue(const std::string& what,
             const std::function<void(std::uint64_t first, std::uint64_t count)>& ask);

  /// Adds a row of what each lock of a chain waits, for a second; divided by `items`.
  void locks(const std::string& what, lock_probe& chain, std::uint64_t items = 1);

  /// Adds a row of the p50 of these waits. They also stand in the place of what others wait.
  void add_waits(const std::string& what, const samples& waits, std::uint64_t items = 1);

private:
  struct picture;
  [[nodiscard]] picture look(pid_t whose);
  [[nodiscard]] std::uint64_t waiting();

  const scale_options& how_;
  const progress_text& say_;
  const nlohmann::json about_;
  nlohmann::json& rows_;
  test_cluster nodes_;
  /// Its destructor kills all child processes, so it must outlive the client of `nodes_`.
  std::optional<test_cluster> empty_;
  std::unique_ptr<client> here_;
  lock_probe others_;
};

/// Between two locks of a chain that looks at others: it shall not be their load.
inline constexpr milliseconds probe_rest{5};

/// Singletons of one host, which is killed, or drained, when all of them run.
void scale_names(scale_run& run);
void scale_drain(scale_run& run);

/// Singletons of one host that all retire at once; then others that are idle as soon as they have
/// answered.
void scale_passivate(scale_run& run);

/// Durable singletons of one host save, and save again. Then their host is killed, and then all
/// voters, if those have data directories.
void scale_state(scale_run& run);

/// The host of many durable singletons is killed, and callers ask for 100 of them: first on a node
/// that has handles of all, then on one that has only these.
void scale_asked(scale_run& run);

/// Starts `count` small durable singletons on the node `host`, and kills it. Adds a row of how long
/// 100 of them take to answer a node that has only their handles.
void kill_busy_host(scale_run& run, const std::string& host, std::uint64_t count);

/// A process dies that has locks, and others wait for each of them.
void scale_heirs(scale_run& run);

/// Many wait for one key, which is handed from one to the next.
void scale_waiters(scale_run& run);

/// Many durable singletons sleep. Some are woken, and all voters are killed, if those have data
/// directories. Locks and saves are compared with an empty cluster's. Then a host is killed.
void scale_sleepers(scale_run& run);

/// What a lock costs while many are held.
void scale_held(scale_run& run);

/// What a lock of several keys costs.
void scale_keys(scale_run& run);

/// What a lock costs while many processes are in the cluster.
void scale_clients(scale_run& run);

} // namespace paxtor::tools
