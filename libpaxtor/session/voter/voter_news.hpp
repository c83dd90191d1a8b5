#pragma once

/// \file
/// What a voter's leader side and applier tell each other, and the applier whoever keeps the past:
/// local, in the order in which it is said.

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/session/voter/durable/host_saves.hpp"
#include "libpaxtor/session/voter/proposed_commands.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// A question that may be answered now: the registrar answers once `upto` is applied.
struct ready_read {
  node_id node;
  std::uint64_t id = 0;
  registry::query what;
  slot upto;
  /// As known when it was confirmed; null if the question does not show it.
  std::shared_ptr<const registry::silences> silent;
  /// S6: not null if the leader itself asks, to judge this save.
  std::shared_ptr<const host_save> to_judge{};
};

/// A renewal said that its session has missed effects, perhaps: the registrar compares and syncs
/// (R4).
struct watermark_note {
  session_id session;
  index watermark;
  /// The renewal's number (S10).
  std::uint64_t renewal = 0;
};

/// What the registrar applied: local, registrar -> leader_service, in log order.
struct applied_note {
  slot upto;
  std::vector<registry::session_event> events;
  /// Acquires that wait for a lock now.
  std::uint64_t waiting = 0;
  /// S5: an end is not done yet; how much of one an entry does.
  bool to_reap = false;
  std::uint64_t reaped_at_once = registry::reaped_at_first;
  registry::standing standing{};
  /// R9: a singleton's timer runs.
  bool needs_clock = false;
  /// C5: the time of day at which the first singleton that sleeps is due. 0: none is.
  std::uint64_t next_wake_ms = 0;
  /// C6: when the receipts of such a singleton expire first. 0: never.
  std::uint64_t next_receipt_expiry_ms = 0;
  /// D3: some cells are only in the store; too many are not in the store yet.
  bool cells_stored = false;
  bool merges_lag = false;
  /// S6: those of `ready_read::to_judge`, with their verdicts.
  std::vector<host_save> judged{};
  /// R22: for the leader to propose.
  std::optional<registry::balance_step> balance{};
};

/// leader side -> applier: leadership first, then what was asked under it.
struct leader_news {
  std::optional<bool> leading;
  /// With `leading`: the ballot that is led, or followed.
  ballot at;
  std::vector<watermark_note> watermarks;
  std::vector<ready_read> reads;
  /// Null, or not empty. It does not change once it is told.
  std::shared_ptr<std::vector<proposed_command>> proposed{};
  /// With `leading`: as in `lease_options`.
  duration rebalance_after{0};

  [[nodiscard]] bool empty() const {
    return !leading && watermarks.empty() && reads.empty() && !proposed;
  }
};

/// applier -> leader side, and whoever follows who votes; when one of them changes.
struct log_news {
  voters_now voters;
  /// The last slot that a durable snapshot covers.
  slot stored_upto;
  /// V1: the feature level as far as the log is applied. None: a new cluster has not chosen one.
  std::optional<std::uint64_t> level{};
  store_condition store{};
};

/// What the cell stores of all live voters ask of their leader.
struct store_pressure {
  /// D5: the least of any.
  disk_room room = disk_room::enough;
  /// D3
  bool follower_lags = false;
};

/// A question about the past, with what the registry can say to it: the present.
struct past_question {
  node_id node;
  std::uint64_t id = 0;
  registry::query what;
  registry::report known;
};

/// For whoever keeps what has happened, in the order of the log: a question is about all events
/// that came before it.
struct past_news {
  std::vector<registry::told_event> events;
  std::vector<past_question> questions;

  [[nodiscard]] bool empty() const { return events.empty() && questions.empty(); }
};

} // namespace paxtor::session
