#pragma once

/// \file
/// C21: the calls to one instance whose handler has said "not yet".

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/durable/reply_gate.hpp"
#include "libpaxtor/session/wire/hang_up_flag.hpp"

namespace paxtor::session {

/// C21: if so, no handler may run for the call. `flag` may be null.
[[nodiscard]] bool has_hung_up(const std::shared_ptr<hang_up_flag>& flag);

class turn_runner;

/// Of one instance.
inline constexpr std::size_t max_waiting_calls = 1000;

/// Why a call waits no longer, although its handler has not answered it.
enum class wait_end : std::uint8_t {
  /// Its time is up, or its caller has ended the wait.
  timed_out,
  no_room,
  /// It is not delivered: its caller's node sends it again, to the next instance.
  returned,
};

/// The driver's side of one such call. Its functions must not call the waiting_calls.
class waiter {
public:
  waiter() = default;
  virtual ~waiter() = default;
  waiter(const waiter&) = delete;
  waiter& operator=(const waiter&) = delete;
  waiter(waiter&&) = delete;
  waiter& operator=(waiter&&) = delete;

  /// The connection to its caller's node has ended.
  [[nodiscard]] virtual bool has_left() const = 0;
  /// Gives the call to turn_runner::on_call. False: not yet. Otherwise it has sent or held its
  /// reply.
  [[nodiscard]] virtual bool run() = 0;
  /// Replies. `held` is as in call_result.
  virtual void end(wait_end why, std::optional<reply_id> held) = 0;
};

/// Nothing of a waiting call is saved. After a move or a crash, its caller's node sends it again.
/// The next instance cannot know which calls are on their way, so it orders only those that it has.
///
/// Each change may let any of them through, but to run a thousand handlers after each change would
/// take all of the instance's time. So there are two steps:
/// - `after_turn` runs the oldest call of each kind, and the next ones for as long as they succeed.
///   Thus a queued job goes to the oldest poller, and before a new poller can take it.
/// - `settle` runs all the rest, but spends at most a third of the time on that.
class waiting_calls {
public:
  struct terms {
    /// As in call_notes.
    std::uint64_t ticket = 0;
    /// Equal for the calls of one handler.
    std::uint64_t kind = 0;
    time_point since{};
    time_point until{};
    /// As in call_notes. The call does not run once this is set. It may be null.
    std::shared_ptr<hang_up_flag> hung_up{};
  };

  /// REQUIRES: `turns` outlives this.
  explicit waiting_calls(turn_runner& turns) : turns_(&turns) {}

  /// Runs the call, and keeps it if its handler says "not yet".
  void add(const terms& wait, std::unique_ptr<waiter> call);
  /// The caller ends its wait. The ticket may be unknown.
  void end(std::uint64_t ticket);
  /// The instance is handed over.
  void return_all();

  /// Call it after each input of the runner.
  void after_turn();
  /// Call it after turn_runner::settle, so that the calls delay no save, and at `next_wake`.
  void settle(const std::function<time_point()>& read_clock);
  [[nodiscard]] std::optional<time_point> next_wake() const;

  [[nodiscard]] bool empty() const { return calls_.empty(); }

private:
  struct entry {
    terms wait;
    std::unique_ptr<waiter> call;
    /// turn_runner::changes at its last run.
    std::uint64_t seen = 0;
  };
  using position = std::list<entry>::iterator;

  /// False: the instance is backlogged, or closes. In the second case all calls are returned.
  [[nodiscard]] bool may_run();
  /// True: it has its answer, or nobody waits for one.
  [[nodiscard]] bool run(entry& waiting);
  void run_oldest();
  void run_all();
  void end_late_calls(time_point now);
  void end(waiter& call, wait_end why);
  position erase(position place);

  turn_runner* turns_;
  /// The oldest comes first.
  std::list<entry> calls_;
  /// How many calls each kind has.
  std::map<std::uint64_t, std::size_t> kinds_;
  /// The oldest calls, and all calls, have seen so many changes.
  std::uint64_t oldest_have_seen_ = 0;
  std::uint64_t all_have_seen_ = 0;
  time_point next_pass_{};
  /// No call ends earlier.
  time_point first_end_ = time_point::max();
};

} // namespace paxtor::session
