#pragma once

#include <cstdint>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/wire/messages.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// An operator who adds, removes and replaces voters at random moments, as `paxtor members` does:
/// each wish is sent to some voter, and sent again for a while, whatever became of it. Nobody looks
/// first whether it is a good moment: that is for the leader to say (L6). He drains nodes as well,
/// and takes that back.
class operator_model {
public:
  operator_model(sim_context& all, process_list& processes, generator random)
      : all_(all),
        processes_(processes),
        changes_(random),
        drains_(changes_.fork()),
        random_(changes_.fork()),
        raises_(generator{drains_}.fork()),
        orders_(generator{raises_}.fork()),
        moves_(generator{orders_}.fork()) {}

  void start();

private:
  void next_change();
  void next_drain();
  /// V1: asks for the newest feature level, while the leader raises an old one by itself.
  void next_raise();
  /// Stops, restarts or moves a singleton, lifts its quarantine, rebalances, or repeats a drain.
  void next_order();
  /// L7: asks that some process become the leader, also one that is down or no voter.
  void next_leader_move();
  void want_something();
  void drain_something();
  void ask(const session::change_voters& what, unsigned times, generator own);
  [[nodiscard]] std::vector<process*> leaving() const;
  [[nodiscard]] std::vector<process*> coming() const;
  [[nodiscard]] process& one_of(const std::vector<process*>& some);

  sim_context& all_;
  process_list& processes_;
  generator changes_;
  generator drains_;
  /// Of the wish at hand: each has its own.
  generator random_;
  generator raises_;
  generator orders_;
  generator moves_;
};

} // namespace paxtor::sim
