#pragma once

/// \file
/// What a host counts for each singleton type.

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "net/telemetry/metrics.hpp"

namespace paxtor::actors {

/// The upper bounds of the buckets, in nanoseconds. One more bucket takes the rest. Nodes add up
/// each other's buckets by position, so these never change.
inline constexpr std::int64_t type_time_bounds[] = {
  10'000,         25'000,         50'000,         100'000,        250'000,       500'000,
  1'000'000,      2'500'000,      5'000'000,      10'000'000,     25'000'000,    50'000'000,
  100'000'000,    250'000'000,    500'000'000,    1'000'000'000,  2'500'000'000, 5'000'000'000,
  10'000'000'000, 30'000'000'000, 60'000'000'000, 300'000'000'000};
inline constexpr std::size_t type_time_buckets = std::size(type_time_bounds) + 1;

/// A histogram of durations, as plain numbers.
struct time_counts {
  /// Not cumulative. A peer may send any number of them.
  std::vector<std::uint64_t> buckets = std::vector<std::uint64_t>(type_time_buckets);
  std::uint64_t sum_ns = 0;

  [[nodiscard]] std::uint64_t total() const;
  time_counts& operator+=(const time_counts& other);
  time_counts& operator-=(const time_counts& earlier);
  void fields(auto& archive) { archive(buckets, sum_ns); }
};

/// What the singletons of one type have done on one host. docs/reference/metrics.md has the
/// meanings.
struct type_counts {
  std::uint64_t requests = 0;
  std::uint64_t errors = 0;
  std::uint64_t saves = 0;
  std::uint64_t saved_bytes = 0;
  std::uint64_t starts = 0;
  std::uint64_t passivations = 0;
  time_counts handler{};
  time_counts reply{};
  time_counts alarm_late{};
  std::uint64_t refused_messages = 0;

  type_counts& operator-=(const type_counts& earlier);
  void fields(auto& archive) {
    archive(requests, errors, saves, saved_bytes, starts, passivations, handler, reply, alarm_late,
            refused_messages);
  }
};

/// An instance that has work, and makes no progress.
struct stalled_key {
  std::string key; ///< canonical
  std::uint64_t seconds = 0;
  void fields(auto& archive) { archive(key, seconds); }
};

/// Counts for one type. No call of an instance takes a lock, or allocates.
class type_meter {
public:
  using clock = std::chrono::steady_clock;

  type_meter(std::string type, bool durable) : type_(std::move(type)), durable_(durable) {}

  [[nodiscard]] const std::string& type() const { return type_; }
  [[nodiscard]] bool durable() const { return durable_; }

  // -- for durable instances, on any thread -------------------------------------------------------
  void count_handler(std::chrono::nanoseconds time) { own_shard().handler.add(time); }
  void count_reply(std::chrono::nanoseconds time) { own_shard().reply.add(time); }
  void count_error() { own_shard().errors.add(); }
  void count_refused_message() { refused_messages_.add(); }
  void count_save(std::uint64_t bytes);
  /// Both are times of day.
  void count_alarm(std::uint64_t due_ms, std::uint64_t now_ms);

  // -- for the host alone -------------------------------------------------------------------------
  void count_start();
  void count_end(bool passivated);
  void count_plain_requests(std::uint64_t requests) { plain_requests_.add(requests); }
  void set_stalled(std::vector<stalled_key> keys) {
    const std::lock_guard guard{stalled_mutex_};
    stalled_ = std::move(keys);
  }

  // -- for readers, on any thread -----------------------------------------------------------------
  [[nodiscard]] type_counts read() const;
  [[nodiscard]] std::vector<stalled_key> stalled() const {
    const std::lock_guard guard{stalled_mutex_};
    return stalled_;
  }
  [[nodiscard]] bool has_started() const { return starts_.value() > 0; }
  [[nodiscard]] std::uint64_t running() const {
    return static_cast<std::uint64_t>(running_.value());
  }

private:
  struct shared_times {
    std::array<net::shared_counter, type_time_buckets> buckets;
    net::shared_counter sum_ns;

    void add(std::chrono::nanoseconds time);
    void add_to(time_counts& sum) const;
  };

  /// Each thread keeps to one shard, so that workers do not fight for cache lines.
  struct alignas(64) shard {
    shared_times handler;
    shared_times reply;
    shared_times alarm_late;
    net::shared_counter errors;
    net::shared_counter saves;
    net::shared_counter saved_bytes;
  };
  static constexpr std::size_t shard_count = 16;

  [[nodiscard]] shard& own_shard();

  std::array<shard, shard_count> shards_;
  const std::string type_;
  const bool durable_;
  net::shared_counter refused_messages_;
  net::counter plain_requests_;
  net::counter starts_;
  net::counter passivations_;
  net::gauge running_;
  mutable std::mutex stalled_mutex_;
  std::vector<stalled_key> stalled_;
};

/// One meter for each actor type of a program, by name.
using type_meters = std::map<std::string, std::shared_ptr<type_meter>>;

} // namespace paxtor::actors
