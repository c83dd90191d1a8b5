#pragma once

/// \file
/// Keeps the singletons of an import or a repair from running, while their callers wait (C20).

#include <atomic>
#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/registry/commands.hpp"
#include "tools/cli/before_leaving.hpp"
#include "tools/cli/client.hpp"
#include "tools/state/import/state_spool.hpp"

namespace paxtor::tools {

[[nodiscard]] registry::control hold_for(const stored_state& singleton);
/// THROWS: a `failure` if the spool has too many singletons.
[[nodiscard]] std::vector<registry::control> holds_for(state_spool& spool);

class state_holds {
public:
  /// REQUIRES: `node` outlives this.
  state_holds(client& node, std::chrono::milliseconds patience)
      : node_(&node), patience_(patience) {}
  ~state_holds() { release(); }

  state_holds(const state_holds&) = delete;
  state_holds& operator=(const state_holds&) = delete;

  /// Returns when none of these singletons has an instance. Call it once. THROWS: a `failure` with
  /// `consequence`, which is a sentence without its full stop.
  void take(const std::vector<registry::control>& holds, const std::string& consequence);
  /// Lets all go on, and starts those again that were running. Ctrl-C lets them go on, too.
  void release();

private:
  enum class hold_phase : std::uint8_t { free, ending, held };
  struct held_key {
    registry::control hold;
    hold_phase phase = hold_phase::free;
    bool was_running = false;
  };

  [[nodiscard]] std::vector<caf::expected<control_report>>
  send(const std::vector<registry::control>& orders, std::chrono::milliseconds patience) const;
  /// These two concern the keys in this phase, and throw a `failure`.
  void send_holds(hold_phase phase, const std::string& consequence);
  void send_releases(hold_phase phase);
  void await_ends(const std::string& consequence);

  client* node_;
  std::chrono::milliseconds patience_;
  std::vector<held_key> keys_;
  std::promise<void> ended_;
  /// Repeats the holds until `ended_`.
  std::future<void> repeater_;
  /// A signal ends the process, so no further hold may be sent.
  std::atomic<bool> is_interrupted_{false};
  std::optional<before_leaving> on_signal_;
};

} // namespace paxtor::tools
