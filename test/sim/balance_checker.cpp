#include "test/sim/balance_checker.hpp"

#include <algorithm>
#include <utility>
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
  if (const auto* declined = std::get_if<registry::move_declined>(&command)) {
    ++activity_;
    moved_.erase(declined->name);
  }
  // A failed move begins a round too.
  const auto* exited = std::get_if<registry::singleton_exited>(&command);
  if (std::holds_alternative<registry::start_failed>(command)
      || (exited != nullptr && exited->reason.starts_with(registry::singleton_exited::loss_prefix)))
    moved_.clear();
  const auto* step = std::get_if<registry::balance_step>(&command);
  if (step == nullptr)
    return {};
  ++activity_;
  if (step->left_out < std::exchange(left_out_, step->left_out))
    moved_.clear();
  for (const auto& to : out.effects) {
    const bool is_exchange =
      std::ranges::count(step->moves, to.session, &registry::balance_step::move::target) > 0;
    for (const auto& effect : to.effects) {
      const auto& name = std::get<registry::hand_over>(effect).name;
      ++moves_;
      if (!moved_.insert(name).second && !is_exchange)
        return wrong("balance", name.text() + " moves a second time among the same hosts");
    }
  }
  return {};
}

} // namespace paxtor::sim
