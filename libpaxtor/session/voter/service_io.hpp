#pragma once

/// \file
/// What the parts of `leader_service` share: this voter's view of the log, and the turn's output.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/session/voter/durable/cell_jobs.hpp"
#include "libpaxtor/session/voter/voter_news.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

struct service_output {
  /// For proposer::propose, in order, with the node to tell if it is refused.
  struct proposal {
    node_id node;
    std::string command; ///< encode(decoded)
    /// Not valid(): it is no numbered command of a session.
    session_id session{};
    seq number{};
    registry::command decoded{};
  };
  std::vector<proposal> proposals;
  /// For proposer::confirm.
  std::vector<std::uint64_t> confirms;
  std::vector<to_node> send;
  /// For the registrar.
  std::vector<ready_read> reads;
  std::vector<watermark_note> watermarks;
  /// D3: for `read_cells`.
  std::optional<prefetch_order> prefetch{};
  /// S6: lines for this voter's log.
  std::vector<std::string> notices;
};

/// Owned by `leader_service`, which alone changes the view of the log.
struct service_io {
  voter_id self;
  lease_options options;
  paxos::leadership leadership{};
  /// The last epoch, the last slot and the feature level (V1), as far as the log is applied here.
  ballot epoch{};
  slot applied{};
  std::uint64_t level = 0;
  /// False: openings and renewals of sessions wait (B1, V3).
  bool admits_sessions = true;

  service_output out{};
  /// Commands and messages that were refused without an answer.
  std::uint64_t dropped = 0;
  /// A node gets each of these two answers once in a turn.
  std::set<node_id> told_not_leading{};
  std::set<node_id> told_overloaded{};

  /// S2: this voter leads, and its own epoch entry is applied here.
  [[nodiscard]] bool barrier_passed() const { return leadership.leading && epoch == leadership.at; }

  void say_not_leading(node_id node) {
    const auto leader = leadership.leader == self ? voter_id{} : leadership.leader;
    if (told_not_leading.insert(node).second)
      out.send.push_back({node, not_leading{leader, leadership.at}});
  }

  void say_overloaded(node_id node) {
    if (told_overloaded.insert(node).second)
      out.send.push_back({node, overloaded{}});
  }
};

} // namespace paxtor::session
