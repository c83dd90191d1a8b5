#pragma once

/// \file
/// What the feed of changes costs, and how soon its readers have a change. Each part starts its own
/// voters, and throws std::runtime_error if something fails.

#include <chrono>
#include <cstdint>
#include <string>

#include "test/bench/bench.hpp"

namespace paxtor::tools {

struct follow_bench_options {
  /// Of one measurement. An idle follower of a key asks every 5 s, so a shorter one misses that.
  double seconds = 5;
  /// How often two sides take turns.
  int rounds = 3;
  std::uint64_t followers = 1000;
  std::uint64_t keys = 1'000'000;
  /// Of an archive: seven days.
  std::uint64_t moments = 604'800;
  /// Where voters have their data directories; empty: memory stores.
  std::string store_under;
  /// Where the mirror's file is made.
  std::string mirror_under;
  progress_text say;

  [[nodiscard]] milliseconds time() const {
    return std::chrono::round<milliseconds>(std::chrono::duration<double>{seconds});
  }
};

/// The time from a save's reply until a follower of that key has it.
[[nodiscard]] nlohmann::json bench_follow_latency(const follow_bench_options& how);

/// The time from a save's reply until the mirror shows it, while the bank has its full load.
[[nodiscard]] nlohmann::json bench_mirror_lag(const follow_bench_options& how);

/// Saves without readers and with a mirror and followers of single keys, in turn.
[[nodiscard]] nlohmann::json bench_followed_saves(const follow_bench_options& how);

/// The first copy of a tenth of the keys, and of all, by a mirror and by an archive.
[[nodiscard]] nlohmann::json bench_first_copy(const follow_bench_options& how);

/// Saves of many keys without an archive and with one, in turn.
[[nodiscard]] nlohmann::json bench_archived_saves(const follow_bench_options& how);

/// The export of one key from an archive with a tenth of the moments, and with all. It has no
/// voters.
[[nodiscard]] nlohmann::json bench_archived_past(const follow_bench_options& how);

/// Saves in a cluster without readers and in one whose reader has stopped reading, in turn.
[[nodiscard]] nlohmann::json bench_stalled_reader(const follow_bench_options& how);

/// The process of `bench_followed_saves` that follows the first `count` of its keys. It prints a
/// line when all followers are current. When stdin ends, it prints how many changes came later.
void run_key_followers(client& node, std::uint64_t count);

} // namespace paxtor::tools
