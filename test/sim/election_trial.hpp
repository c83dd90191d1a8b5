#pragma once

#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "test/sim/guardian.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// L3 while one cut lasts, after the calm. Other cuts heal before it can be told whether an
/// election was needed, or missed; these two do not:
/// - between the leader and one other voter: all others hear the leader, so it must go on to lead;
/// - of all that is sent to the leader: it is still heard, but must be replaced.
class election_trial {
public:
  /// `since`: when the calm began.
  election_trial(sim_context& all, process_list& processes, links& reach, generator random,
                 moment since);

  /// Cuts the leader from one other voter, and runs for a while. REQUIRES: all is calm.
  void one_link();

  /// Cuts the leader from all that is sent to it, and runs until another leads.
  void deaf_leader();

  /// L7, L8, S7: stops the leader, or kills it and certifies that. Every node must know its
  /// successor before an election timeout can end. Does nothing if links or disks are too slow to
  /// tell, or if a voter is down.
  void quick_succession(guardian& proofs);

private:
  [[nodiscard]] bool is_ready_for_succession(process& leads) const;
  [[nodiscard]] process* leader() const;
  /// The other voters of its configuration that live; none if they are no majority.
  [[nodiscard]] std::vector<process*> others(process& leads) const;
  /// The same for a leader that may have ended or restarted since it had this id and these voters.
  [[nodiscard]] std::vector<process*> others(const process& leads, voter_id id,
                                             const paxos::configuration& voters) const;
  void run_for(duration time);
  void heal();
  void stuck(const std::string& what);

  sim_context& all_;
  process_list& processes_;
  links& links_;
  generator random_;
};

} // namespace paxtor::sim
