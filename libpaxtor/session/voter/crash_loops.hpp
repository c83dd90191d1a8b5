#pragma once

/// \file
/// R22: the leader's warning of a host that keeps crashing.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/singletons/balance_round.hpp"

namespace paxtor::session {

/// Owned by `balancer`. The registry has the counts, and this adds when it saw each one rise. So a
/// new leader warns from that host's next crash on.
class crash_loops {
public:
  static constexpr std::uint64_t crashes_to_warn = 3;
  static constexpr std::chrono::minutes warns_for{10};

  /// Returns a line for each such host. Costs O(`host_crashes::max_names`).
  [[nodiscard]] std::vector<std::string> look(time_point now, const registry::balance_view& view) {
    std::vector<std::string> warnings;
    const auto& crashes = view.crashes.all();
    std::erase_if(crashed_at_, [&](const auto& known) { return !crashes.contains(known.first); });
    for (const auto& [name, row] : crashes) {
      if (seen_upto_ && row.at > *seen_upto_)
        crashed_at_[name] = now;
      const auto last = crashed_at_.find(name);
      if (row.in_a_row < crashes_to_warn || last == crashed_at_.end()
          || now - last->second >= warns_for)
        continue;
      warnings.push_back("node " + name + " has crashed " + std::to_string(row.in_a_row)
                         + " times in a row (last time: "
                         + (row.detail.empty() ? "it fell silent" : row.detail) + "): see its log");
    }
    seen_upto_ = view.last;
    return warnings;
  }

private:
  std::optional<index> seen_upto_;
  std::map<std::string, time_point> crashed_at_;
};

} // namespace paxtor::session
