#pragma once

#include <vector>

#include "libpaxtor/base/random.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// R20, after the calm. Singletons call each other under a steady load, while some or all of their
/// hosts are drained at once. Nothing fails meanwhile, so every hand-over must finish its work.
class deploy_trial {
public:
  deploy_trial(sim_context& all, process_list& processes, generator random)
      : all_(all), processes_(processes), random_(random) {}

  /// `since`: when the calm began. Does nothing if the run's delays alone may cost a leader.
  void run(moment since);

private:
  void draw_load();
  void run_load(duration time);
  void drain(const process& host, bool on);
  [[nodiscard]] bool has_hand_over() const;

  sim_context& all_;
  process_list& processes_;
  generator random_;
  /// Those that have not left.
  std::vector<process*> nodes_;
  /// Each is sent once in a period.
  std::vector<call_chain> load_;
  /// The first singleton of each chain also asks the second by a timer of its own.
  bool has_timers_ = false;
};

} // namespace paxtor::sim
