#pragma once

#include <string>

#include "libpaxtor/base/random.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// R22, after the calm. Many singletons start on one host, and then the others become available.
/// The leader changes while they move. The moves must end, and that host must have given its part.
class balance_trial {
public:
  balance_trial(sim_context& all, process_list& processes, links& reach, generator random)
      : all_(all), processes_(processes), links_(reach), random_(random) {}

  /// `since`: when the calm began. Does nothing if the run's delays alone may cost a leader.
  void run(moment since);

private:
  [[nodiscard]] const log_witness& log() const { return all_.clusters.current().log; }
  /// A node that may give an operator's orders. Null: none is left.
  [[nodiscard]] process* operators_node() const;
  void run_for(duration time);
  /// An empty name undoes all drains.
  void drain_all_but(const std::string& host);
  void await_rest();
  void check_share_of(const std::string& host);

  sim_context& all_;
  process_list& processes_;
  links& links_;
  generator random_;
};

} // namespace paxtor::sim
