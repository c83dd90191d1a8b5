#pragma once

#include <cstdint>
#include <set>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// R22: while no node comes, goes or is drained, the leaders move each key once at most. A host
/// that was left out for its crashes comes when a step first includes it.
class balance_checker {
public:
  [[nodiscard]] verdict applied(const registry::command& command, const registry::outcome& out);

  [[nodiscard]] std::uint64_t moves() const { return moves_; }
  /// Counts the steps, also those that move nothing, and the changes of the nodes.
  [[nodiscard]] std::uint64_t activity() const { return activity_; }

private:
  std::set<term> moved_;
  /// The fewest of the steps that have filled `moved_`.
  std::uint64_t left_out_ = 0;
  std::uint64_t moves_ = 0;
  std::uint64_t activity_ = 0;
};

} // namespace paxtor::sim
