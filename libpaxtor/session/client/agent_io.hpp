#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/loss_probe.hpp"
#include "libpaxtor/session/client/agent_messages.hpp"
#include "libpaxtor/session/client/awaited_releases.hpp"
#include "libpaxtor/session/client/command_queue.hpp"
#include "libpaxtor/session/client/leader_finder.hpp"

namespace paxtor::session {

/// What all parts of an agent use: the time of the input that is handled, the leader, and what goes
/// out. Owned by the agent.
struct agent_io {
  time_point now;
  leader_finder finder;
  /// Commands for the log, which are sent when the input is handled.
  command_queue commands{};
  awaited_releases releases{};
  agent_output out{};
  /// The leader is full: no command is sent before this.
  std::optional<time_point> hold_until{};
  /// Messages that were late, foreign or malformed.
  std::uint64_t dropped = 0;
  /// Renewals carry the time of day, for the cluster's time (C8) and for operators.
  wall_reading wall{};
  paxos::loss_probe losses{};
  /// As in `renew`.
  std::vector<std::uint64_t> unreachable_owners{};

  void tell(notice what) { out.notices.push_back(std::move(what)); }

  /// Does nothing while there is nobody to talk to.
  void send(node_message what) {
    if (finder.target().valid())
      out.send.push_back({finder.target(), std::move(what)});
  }

  /// F8: asks whether the unanswered commands and queries are lost. The probe is a cheap read,
  /// which the leader answers behind all that came before it.
  void probe_for_losses() {
    if (!finder.known())
      return;
    if (const auto id = losses.start(now, losses.is_open() ? finder.slow() : finder.quick())) {
      commands.on_probe_sent(finder.target());
      send(read{*id, registry::query_get{"-", term::from_canonical("0")}});
    }
  }
};

} // namespace paxtor::session
