#pragma once

/// \file
/// The faults of runs with saved state, and what must have happened when they are over.

#include <cstdint>
#include <string>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// D5: the `disk_reserve` of all voters.
inline constexpr std::uint64_t simulated_disk_reserve = 1000;

/// Wall clocks jump, cell stores are damaged, and disks run low. An operator stops singletons,
/// erases state, imports old messages and sets a tiny quota.
class state_faults {
public:
  state_faults(sim_context& all, process_list& processes, generator random)
      : all_(all), processes_(processes), random_(random) {}

  void start();

  /// C5: an alarm that must still run in the calm, or receipts that must still be cleared away.
  /// Empty: there is none. `state` is the leader's registry, and `now_ms` its time of day.
  [[nodiscard]] std::string missing(const registry::machine& state, std::uint64_t now_ms) const;

private:
  void strike(generator own);
  void jump(process& victim, generator& own);
  void damage(generator& own);
  void fill_disk(process& victim, generator& own);
  /// Exports the messages of a singleton now. Later it stops that singleton, and imports them.
  void restore_messages(process& at, generator& own);
  [[nodiscard]] registry::command draw_erase(generator& own) const;

  sim_context& all_;
  process_list& processes_;
  generator random_;
};

} // namespace paxtor::sim
