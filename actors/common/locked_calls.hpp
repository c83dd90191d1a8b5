#pragma once

/// \file
/// The open `with_lock` calls of a node, and what an orderly stop does with them.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <caf/actor_addr.hpp>
#include <caf/fwd.hpp>

#include "libpaxtor/base/time.hpp"

namespace paxtor::actors {

/// Where `with_lock` was called.
struct lock_call_site {
  /// The worker whose function made the call. Null unless the call is nested.
  caf::actor_addr enclosing{};
  /// On a thread of CAF, so in a handler or a job. A singleton may depend on such a call.
  bool is_in_actor = false;
};

/// Describes the calling thread.
[[nodiscard]] lock_call_site current_lock_call_site();

inline constexpr std::size_t max_named_lock_keys = 10;

/// The first of these keys, as a text for people.
[[nodiscard]] std::string first_lock_keys(const std::vector<std::string>& keys);

/// The agent reports each call by its worker, the actor that owns the lock. Grants and the thread
/// that stops the node read the result. Thread-safe; it reads no clock and sends nothing.
///
/// A stop lets a function start only if work that has begun may depend on it:
///
/// | the call is made      | after `begin_stop` | after `close` |
/// | --------------------- | ------------------ | ------------- |
/// | by a running function | starts             | starts        |
/// | in an actor           | starts             | withdrawn     |
/// | on any other thread   | withdrawn          | withdrawn     |
///
/// A function that loops while its grant is valid looks like one that is about to finish. So each
/// grant stays valid for half of the time that is left when the stop or the function begins. The
/// other half is for the function's last step and its save, and the lock is held until it returns.
class locked_calls {
public:
  // -- the agent ---------------------------------------------------------------------------------

  /// False: the call is refused, and not kept.
  [[nodiscard]] bool on_call(const caf::actor_addr& worker, const lock_call_site& site);
  /// False if the stop withdraws this waiting call.
  [[nodiscard]] bool may_start(caf::actor_id worker) const;
  /// False: the call is withdrawn, so its worker must not hear of the grant.
  [[nodiscard]] bool on_granted(time_point now, caf::actor_id worker, std::string key);
  /// The node has lost its lease or leaves, and kills this owner. Returns the key if that is the
  /// worker of a running function.
  std::optional<std::string> on_killed(caf::actor_id owner);
  /// Returns the key if this owner's function has seen the stop make its grant invalid.
  std::optional<std::string> on_ended(caf::actor_id owner);

  // -- grants ------------------------------------------------------------------------------------

  /// Takes no lock.
  [[nodiscard]] bool is_stopping() const { return phase_ != phase::open; }
  /// How long the stop leaves this owner's grant valid. Empty: it sets no bound. The owner is taken
  /// to have seen a result of zero.
  [[nodiscard]] std::optional<duration> valid_for(time_point now, caf::actor_id owner);

  // -- the stop ----------------------------------------------------------------------------------

  /// `end` is the end of the grace period. Only the first call counts.
  void begin_stop(time_point now, time_point end);
  /// This worker's function waits for the stop. So the stop waits neither for it, nor for the
  /// functions that enclose it.
  void excuse(caf::actor_addr worker);
  /// Whether a function that ran at `begin_stop` still runs with a valid grant.
  [[nodiscard]] bool has_early_function(time_point now) const;
  /// No singleton is left that could need a lock.
  void close() { phase_ = phase::closed; }
  /// Whether the stop has a worker to wait for.
  [[nodiscard]] bool has_open_calls() const;
  /// The first key of each function that was killed during the stop, or that it waits for.
  [[nodiscard]] std::vector<std::string> unfinished_keys() const;
  /// The latest workers that have ended during the stop.
  [[nodiscard]] std::deque<caf::actor_addr> take_ended();

private:
  enum class phase : std::uint8_t { open, stopping, closed };

  /// A worker's address keeps its memory, and earlier callers have long had their answers.
  static constexpr std::size_t max_ended = 4096;

  struct open_call {
    caf::actor_addr worker;
    lock_call_site site;
    /// The first key, once the function runs.
    std::optional<std::string> key{};
    /// Set for a function that runs during a stop.
    std::optional<time_point> valid_until{};
    bool ran_before_stop = false;
    bool has_seen_invalid_grant = false;
    bool is_excused = false;
    bool is_killed = false;
  };

  // These require `mutex_`.
  [[nodiscard]] bool has_worker(const caf::actor_addr& worker) const;
  [[nodiscard]] bool admits(const lock_call_site& site) const;
  [[nodiscard]] time_point halfway_from(time_point now) const { return now + (end_ - now) / 2; }

  mutable std::mutex mutex_;
  std::atomic<phase> phase_ = phase::open;
  time_point end_{};
  std::map<caf::actor_id, open_call> calls_;
  std::deque<caf::actor_addr> ended_;
  /// Of the functions that were killed and have ended during the stop.
  std::vector<std::string> killed_keys_;
};

} // namespace paxtor::actors
