#pragma once

#include <string>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/node/key_observers.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class process;
class node_side;

/// R13: an actor that observes the first key, in runs with `sharing`. Each of its reports must be
/// linearizable, so that none goes back, and the last one must be true when all faults have ended.
class observer_model {
public:
  observer_model(sim_context& all, process& home, node_side& node)
      : all_(all), home_(home), node_(node) {}

  void start(generator random);
  void on_report(const holder_report& report);
  /// Empty if the observer knows the present holders, or cannot know them.
  [[nodiscard]] std::string unsettled() const;

private:
  void ask();

  sim_context& all_;
  process& home_;
  node_side& node_;
  generator random_{0};
  /// The oldest entry that the next report may reflect.
  index oldest_;
  holder_report last_;
};

} // namespace paxtor::sim
