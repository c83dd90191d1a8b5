#pragma once

/// \file
/// What a host and its starters share. A starter takes the next order without waiting for the host,
/// and the host adopts all that was made meanwhile. So a burst of starts wakes each of them once.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>

#include "actors/common/instance_state.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "net/caf/bytes/arguments.hpp"

namespace paxtor::actors {

/// What became of an order.
struct made_singleton {
  term name;
  token grant;
  std::string type;
  registry::activation activate = registry::activation::usual;
  /// Null: `problem` says why.
  caf::strong_actor_ptr actor{};
  std::set<std::string> interface {};
  net::packed_times times{};
  std::shared_ptr<detail::instance_state> state{};
  caf::error problem{};
  /// The actor runs only when this is gone: so the host monitors it before it can end.
  std::shared_ptr<void> parked{};
  /// The log has said that it takes long.
  bool was_slow = false;
};

/// Thread-safe.
class start_queue {
public:
  using clock = std::chrono::steady_clock;

  // -- for the host -------------------------------------------------------------------------------
  /// Returns the starter that must be woken, if one rests.
  [[nodiscard]] caf::actor push(registry::start_singleton order);
  /// The host must wake it.
  void add_starter(const caf::actor& starter);
  /// The oldest, up to `most`. If that many are returned, the host must call it again.
  [[nodiscard]] std::vector<made_singleton> take_made(std::size_t most);
  /// The orders that no starter has.
  [[nodiscard]] std::deque<registry::start_singleton> take_orders();

  struct counts {
    std::size_t waiting = 0;
    std::size_t starters = 0;
    /// Starters that have an order.
    std::size_t working = 0;
    /// Since the beginning.
    std::uint64_t made = 0;
  };
  [[nodiscard]] counts count() const;

  struct start {
    term name;
    std::string type;
    clock::time_point since;
    /// An earlier `mark_slow` has returned it.
    bool is_slow = false;
  };
  /// The starts that are under way, and began before this time.
  [[nodiscard]] std::vector<start> mark_slow(clock::time_point before);

  /// The host ends. Kills all that was made or will be, and returns the starters.
  [[nodiscard]] std::vector<caf::actor> close();

  // -- for starters -------------------------------------------------------------------------------
  /// Wait until the host wakes you.
  struct rest {};
  /// Another starter is enough.
  struct leave {};
  using step = std::variant<registry::start_singleton, rest, leave>;
  [[nodiscard]] step next_step(caf::actor_id starter);
  /// Returns true if the host must be woken.
  [[nodiscard]] bool finish(caf::actor_id starter, made_singleton made);

private:
  struct starter_state {
    caf::actor handle;
    bool rests = false;
    std::optional<start> work{};
  };

  mutable std::mutex mutex_;
  std::deque<registry::start_singleton> orders_;
  std::map<caf::actor_id, starter_state> starters_;
  std::deque<made_singleton> made_;
  std::uint64_t made_count_ = 0;
  bool is_closed_ = false;
};

} // namespace paxtor::actors
