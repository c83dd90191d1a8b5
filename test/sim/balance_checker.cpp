#include "test/sim/balance_checker.hpp"

#include <algorithm>
#include <variant>

namespace paxtor::sim {

verdict balance_checker::applied(const registry::command& command, const registry::outcome& out) {
  const auto changes_nodes = [](const registry::session_event& event) {
    return std::holds_alternative<registry::session_opened>(event)
           || std::holds_alternative<registry::session_closed>(event);
  };
  if (std::holds_alternative<registry::drain>(command)
      || std::ranges::any_of(out.events, changes_nodes)) {
    ++activity_;
    moved_.clear();
  }
  const auto* step = std::get_if<registry::balance_step>(&command);
  if (step == nullptr)
    return {};
  ++activity_;
  if (moved_.empty() || step->left_out < left_out_) {
    moved_.clear();
    left_out_ = step->left_out;
  }
  for (const auto& to : out.effects) {
    for (const auto& effect : to.effects) {
      const auto& name = std::get<registry::hand_over>(effect).name;
      ++moves_;
      if (!moved_.insert(name).second)
        return wrong("balance", name.text() + " moves a second time among the same hosts");
    }
  }
  return {};
}

} // namespace paxtor::sim
