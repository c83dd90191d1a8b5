#pragma once

/// \file
/// What a node counts while it works. Each number lives where it is written, costs a few
/// nanoseconds there, and is read by whoever likes, at any time. Pages that show them: actors/http.

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <optional>
#include <span>

#include "libpaxtor/base/time.hpp"
#include "net/transport/link.hpp"

namespace paxtor::net {

/// Grows. One writer at a time, as an actor is: so it costs no more than a plain number.
class counter {
public:
  void add(std::uint64_t n = 1) noexcept {
    value_.store(value_.load(std::memory_order_relaxed) + n, std::memory_order_relaxed);
  }
  [[nodiscard]] std::uint64_t value() const noexcept {
    return value_.load(std::memory_order_relaxed);
  }

private:
  std::atomic<std::uint64_t> value_ = 0;
};

/// Grows. Any thread.
class shared_counter {
public:
  void add(std::uint64_t n = 1) noexcept { value_.fetch_add(n, std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t value() const noexcept {
    return value_.load(std::memory_order_relaxed);
  }

private:
  std::atomic<std::uint64_t> value_ = 0;
};

/// As things are. Any thread.
class gauge {
public:
  void set(std::int64_t value) noexcept { value_.store(value, std::memory_order_relaxed); }
  [[nodiscard]] std::int64_t value() const noexcept {
    return value_.load(std::memory_order_relaxed);
  }

private:
  std::atomic<std::int64_t> value_ = 0;
};

/// Upper bounds of the ranges that are counted apart; what is larger has a range of its own.
/// Times: nanoseconds, from 50 us to an hour. Sizes: bytes.
inline constexpr std::int64_t time_bounds[] = {50'000,           100'000,         250'000,
                                               500'000,          1'000'000,       2'500'000,
                                               5'000'000,        10'000'000,      25'000'000,
                                               50'000'000,       100'000'000,     250'000'000,
                                               500'000'000,      1'000'000'000,   2'500'000'000,
                                               5'000'000'000,    10'000'000'000,  30'000'000'000,
                                               60'000'000'000,   300'000'000'000, 1'800'000'000'000,
                                               3'600'000'000'000};
inline constexpr std::int64_t size_bounds[] = {64,     256,     1'024,     4'096,    16'384,
                                               65'536, 262'144, 1'048'576, 4'194'304};

/// One writer at a time.
template <auto& Bounds>
class histogram {
public:
  void observe(std::int64_t value) noexcept {
    const auto at = std::lower_bound(std::begin(Bounds), std::end(Bounds), value);
    ranges_[static_cast<std::size_t>(at - std::begin(Bounds))].add();
    sum_.add(static_cast<std::uint64_t>(std::max<std::int64_t>(value, 0)));
  }
  void observe(duration time) noexcept {
    observe(std::chrono::duration_cast<std::chrono::nanoseconds>(time).count());
  }

  [[nodiscard]] static std::span<const std::int64_t> bounds() { return Bounds; }
  [[nodiscard]] std::span<const counter> ranges() const { return ranges_; }
  [[nodiscard]] std::uint64_t sum() const { return sum_.value(); }

private:
  std::array<counter, std::size(Bounds) + 1> ranges_;
  counter sum_;
};

using times = histogram<time_bounds>;
using sizes = histogram<size_bounds>;

/// By mailbox, of frames. Any thread.
struct traffic {
  std::array<shared_counter, mailbox_count> frames;
  std::array<shared_counter, mailbox_count> bytes;

  void add(mailbox to, std::size_t size) noexcept {
    frames[static_cast<std::size_t>(to)].add();
    bytes[static_cast<std::size_t>(to)].add(size);
  }
};

/// Of one node. What one thread writes lies together, and apart from what others write.
struct metrics {
  static constexpr std::size_t codes = 32;
  static constexpr std::size_t reasons = 8;

  /// Written by the session agent.
  struct alignas(64) {
    times wait; ///< from a request for locks to its grant
    counter grants;
    times hold;                         ///< from an owner's first grant to its end
    std::array<counter, codes> refused; ///< requests of all kinds, by errc
    gauge oldest_request;               ///< when it came, in nanoseconds of the boot clock; 0: none
    counter renewals;
    counter fences;
    gauge guarded;    ///< bounded owners and singletons that the watchdog looks after
    gauge least_left; ///< nanoseconds
    gauge clock_offset; ///< milliseconds
    counter singletons_started;
    counter singletons_ended;
    counter singletons_failed; ///< at their start, or later
    counter singletons_moved;  ///< away
    counter hand_overs_with_loss;
  } agent;

  /// Written by the proposer.
  struct alignas(64) {
    times commit; ///< from the first proposal of a slot to its decision
    sizes batch;  ///< bytes of a slot
    gauge in_flight;
    gauge leads;
    gauge needs_token_floor;
    counter elected;
    counter leader_changes;
  } proposer;

  /// Written by the learner.
  struct alignas(64) {
    gauge log_length;
    gauge decided_upto; ///< slots
    gauge new_entries;  ///< as paxos::learner::new_entries
    gauge snapshot_at;  ///< nanoseconds of the boot clock; 0: this process has made none
    gauge snapshot_bytes;
    gauge locks;
    gauge waiters;
    gauge sessions;
    gauge names;
    gauge quarantined;
    gauge waiting_for_host;
    gauge imbalanced;
    gauge host_warnings;
    gauge states;
    gauge state_bytes;
    gauge state_quota;
    gauge states_near_limit;
    gauge stuck_outboxes;
    gauge alarms;
    gauge next_alarm; ///< milliseconds since 1970; 0: none is set
    gauge entries;
    gauge last_backup; ///< milliseconds since 1970; 0: none is known
    gauge level;
    std::array<counter, reasons> ended; ///< sessions, by end_reason; the leader alone counts
  } learner;

  /// Written by whoever writes to the store.
  struct alignas(64) {
    times sync;
    gauge waited; ///< nanoseconds that the write under way has taken; the learner looks
  } disk;

  /// Written by the transport, and by whoever sends.
  struct alignas(64) {
    traffic sent;
    traffic received;
    counter links_made;
    counter links_lost;
    counter forged;         ///< frames that spoke for another node, and were dropped
    gauge certificate_ends; ///< seconds since 1970; 0: plain TCP
  } net;

  /// Until this node's certificate ends; negative: it has. None: plain TCP.
  [[nodiscard]] std::optional<std::chrono::seconds> certificate_left() const {
    const auto ends = net.certificate_ends.value();
    return ends == 0 ? std::nullopt
                     : std::optional{std::chrono::seconds{ends - std::time(nullptr)}};
  }
};

} // namespace paxtor::net
