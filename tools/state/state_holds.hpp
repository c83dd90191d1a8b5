#pragma once

/// \file
/// Keeps the singletons of an import from running, while their callers wait (C20).

#include <chrono>
#include <future>
#include <vector>

#include "libpaxtor/registry/commands.hpp"
#include "tools/cli/client.hpp"
#include "tools/state/state_spool.hpp"

namespace paxtor::tools {

class state_holds {
public:
  /// REQUIRES: `node` outlives this.
  state_holds(client& node, std::chrono::milliseconds patience)
      : node_(&node), patience_(patience) {}
  /// Lets all go on, and starts those again that were running.
  ~state_holds();

  state_holds(const state_holds&) = delete;
  state_holds& operator=(const state_holds&) = delete;

  /// Returns when none of the spool's singletons has an instance. Call it once. THROWS: a
  /// `failure`.
  void take(state_spool& spool);

private:
  [[nodiscard]] std::vector<caf::expected<control_report>>
  send(const std::vector<registry::control>& orders) const;

  client* node_;
  std::chrono::milliseconds patience_;
  /// One for each key.
  std::vector<registry::control> releases_;
  std::promise<void> ended_;
  /// Repeats the holds until `ended_`.
  std::future<void> repeater_;
};

} // namespace paxtor::tools
