#pragma once

/// \file
/// What a host counts for each singleton type.

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "actors/common/slow_log.hpp"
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
  /// A handler is known to run, and so to keep a thread from others.
  bool in_handler = false;
  /// The actor without progress is one that the instance has adopted.
  bool in_child = false;
  void fields(auto& archive) { archive(key, seconds, in_handler, in_child); }

  /// Lists are short, so causes must come before the instances that only wait for a thread.
  [[nodiscard]] bool comes_before(const stalled_key& other) const {
    return std::tie(in_handler, in_child, seconds)
           > std::tie(other.in_handler, other.in_child, other.seconds);
  }
};

/// Where the time of one request has gone on its host.
struct request_times {
  std::chrono::nanoseconds start{};
  std::chrono::nanoseconds mailbox{};
  std::chrono::nanoseconds handler{};
  std::chrono::nanoseconds save{};
};

/// Counts for one type. No call of an instance takes a lock or allocates, except `record_slow`.
class type_meter {
public:
  using clock = std::chrono::steady_clock;

  /// `slow_after` is node_options::slow_request.
  type_meter(std::string type, bool durable, std::chrono::milliseconds slow_after = {})
      : type_(std::move(type)), durable_(durable), slow_after_(slow_after) {}

  [[nodiscard]] const std::string& type() const { return type_; }
  [[nodiscard]] bool durable() const { return durable_; }

  // -- for durable instances, on any thread -------------------------------------------------------
  void count_handler(std::chrono::nanoseconds time) { own_shard().handler.add(time); }
  void count_reply(std::chrono::nanoseconds time) { own_shard().reply.add(time); }
  void count_error() { own_shard().errors.add(); }
  void count_refused_message() { refused_messages_.add(); }
  void count_save(std::uint64_t bytes);
  /// A call begins (1) or ends (-1) its wait for a change.
  void count_waiting_call(int change) {
    waiting_calls_.fetch_add(change, std::memory_order_relaxed);
  }
  /// Both are times of day.
  void count_alarm(std::uint64_t due_ms, std::uint64_t now_ms);

  // -- slow requests, on any thread ---------------------------------------------------------------
  [[nodiscard]] bool is_slow(const request_times& times) const {
    return slow_after_.count() > 0
           && times.start + times.mailbox + times.handler + times.save >= slow_after_;
  }
  /// Does nothing unless `is_slow`. The record has this thread's trace.
  void record_slow(const std::string& key, std::string_view message, const request_times& times);
  [[nodiscard]] slow_log::period end_slow_period();
  [[nodiscard]] std::vector<slow_request> slow_requests() const;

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
  [[nodiscard]] std::int64_t waiting_calls() const { return waiting_calls_; }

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
  const std::chrono::milliseconds slow_after_;
  std::atomic<std::int64_t> waiting_calls_ = 0;
  net::shared_counter refused_messages_;
  net::counter plain_requests_;
  net::counter starts_;
  net::counter passivations_;
  net::gauge running_;
  mutable std::mutex stalled_mutex_;
  std::vector<stalled_key> stalled_;
  mutable std::mutex slow_mutex_;
  slow_log slow_;
};

/// One meter for each actor type of a program, by name.
using type_meters = std::map<std::string, std::shared_ptr<type_meter>>;

} // namespace paxtor::actors
