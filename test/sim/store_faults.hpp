#pragma once

#include <map>

#include "libpaxtor/base/random.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"
#include "test/sim/site_operator.hpp"

namespace paxtor::sim {

/// In runs that join: wipes a voter's store, puts back an old copy of one, or destroys them all.
/// It stays within what docs/guarantees.md promises, but for the founder with an outdated list.
class store_faults {
public:
  store_faults(sim_context& all, process_list& processes, const site_operator& site,
               generator random)
      : all_(all), processes_(processes), site_(site), timing_(random), random_(timing_.fork()) {}

  void start();

  /// A store has durably pledged: the worst moment for the loss of another (L5).
  void store_pledged();

private:
  struct store_copy {
    paxos::recovered state;
    paxos::openings_note openings;
  };

  void break_something();
  /// A process whose store may be lost; null if there is none.
  [[nodiscard]] process* victim();
  void wipe();
  /// Makes a copy of a store, or puts back the one made earlier.
  void copy_or_put_back();
  /// Returns whether every store that stays remembers a later opening than the copy's.
  [[nodiscard]] bool is_known_to_be_old(const store_copy& copy) const;
  void lose_all_stores();
  void found_again();
  /// The new voters lack those options of the old ones that this backup has to make up for.
  void forget_settings(const backup& file);
  void restore();

  sim_context& all_;
  process_list& processes_;
  const site_operator& site_;
  generator timing_;
  /// Of the fault at hand.
  generator random_;
  std::map<voter_id, store_copy> copies_;
};

} // namespace paxtor::sim
