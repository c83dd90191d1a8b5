#pragma once

/// \file
/// What nodes and voters say to each other, above the log.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/machine/machine.hpp"

namespace paxtor::session {

/// Commands of one node, each encode(registry::command), to be proposed in this order.
struct submit {
  std::vector<std::string> commands;
  /// Positions in `commands`, rising: acquires that may rest if they can only be queued. The
  /// cluster has not heard of their owners before, and they have time. Also reports of starts
  /// that nobody waits for.
  std::vector<std::uint32_t> patient{};
  /// R24: the node wants `answers::received` for the releases among them.
  bool wants_receipt = false;
  /// R24: somebody waits until a release is decided, so the leader delays nothing.
  bool is_urgent = false;
  void fields(auto& archive) {
    archive(commands, patient, unless_default{wants_receipt}, unless_default{is_urgent});
  }
};

/// A renewal must stay small.
inline constexpr std::size_t max_unreachable_owners = 100;

/// S1: keep my session open. `watermark`: the last effects_for::at that was taken.
struct renew {
  session_id session;
  std::uint64_t n = 0;
  index watermark;
  /// The node's time of day, for people. 0: it is not known.
  std::uint64_t unix_ms = 0;
  /// The actors for which lock_holder::unreachable is true.
  std::vector<std::uint64_t> unreachable_owners{};
  void fields(auto& archive) {
    archive(session, n, watermark, unless_default{unix_ms}, unless_default{unreachable_owners});
  }
};

/// A linearizable question.
struct read {
  std::uint64_t id = 0;
  registry::query what;
  void fields(auto& archive) { archive(id, what); }
};

/// F4: a proof that owners of another node have ended: of a guardian, of a process that has taken
/// over a data directory, of an operator. Answered by `certified`, once for every asker; asking
/// again does no harm.
struct certify {
  registry::certify_end proof;
  void fields(auto& archive) { archive(proof); }
};

using paxtor::voter_change;

/// L6: how the voters should change, or (look) who they are. Answered by `read_answer` as things
/// stand now; who wants it done asks again until it is.
struct change_voters {
  std::uint64_t id = 0;
  voter_change kind = voter_change::look;
  /// The node's name.
  std::string name;
  /// add, replace: where others reach it, HOST:PORT; empty: where it says that it listens.
  std::string address;
  /// replace: the node that comes; empty: the same, with a new store or at a new address.
  std::string with;
  [[nodiscard]] bool needs_operator() const { return kind != voter_change::look; }
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) { archive(id, kind, name, address, with); }
};

/// D4: how far a voter has come with its copy of another one's cells. It is for people.
struct copy_status {
  /// True: it copies all cells. False: only those that it has missed.
  bool whole = false;
  std::uint64_t rows = 0;
  /// About how many cells the sender has. 0: it has not said yet.
  std::uint64_t total_rows = 0;

  bool operator==(const copy_status&) const = default;
  void fields(auto& archive) { archive(whole, rows, total_rows); }
};

/// How a voter's cell store is doing.
struct store_condition {
  /// D5. The bytes are rounded down, so that they seldom change.
  disk_room room = disk_room::enough;
  std::optional<std::uint64_t> free_bytes{};
  /// D3: too many of its cells are not in the store yet.
  bool merges_lag = false;
  std::optional<copy_status> copy{};

  bool operator==(const store_condition&) const = default;
  void fields(auto& archive) { archive(room, free_bytes, merges_lag, copy); }
};

/// What a voter or a standby says of itself to the leader.
struct voter_report {
  voter_id voter;
  std::string name;
  std::string address;
  slot decided_upto;
  /// The last slot that a durable snapshot covers.
  slot stored_upto;
  /// V1: the highest feature level that its build applies.
  std::uint64_t level = 0;
  store_condition store{};
  void fields(auto& archive) {
    archive(voter, name, address, decided_upto, stored_upto, unless_default{level},
            unless_default{store});
  }
};

/// Node -> leader (or through any voter that knows one). Append only.
using node_message = std::variant<submit, renew, read, certify, change_voters, voter_report>;

struct answers {
  session_id session; ///< not valid() for open_session
  std::vector<registry::answer> items;
  /// R24: releases that the leader will propose before all that reaches it later.
  std::vector<seq> received{};
  void fields(auto& archive) { archive(session, items, unless_default{received}); }
};

/// `by`: the ballot that was confirmed by a majority after renew(n) arrived (S1). No renewal has
/// the number 0: with it a new leader announces itself, and grants no lease (S7).
struct renewed {
  session_id session;
  std::uint64_t n = 0;
  ballot by;
  /// V1: the feature level in force.
  std::uint64_t level = 0;
  /// As in node_report.
  std::optional<std::chrono::milliseconds> clock_offset{};
  /// C8: the cluster's time, in ms since 1970. 0: the leader does not know it.
  std::uint64_t cluster_ms = 0;
  void fields(auto& archive) {
    archive(session, n, by, unless_default{level}, unless_default{clock_offset},
            unless_default{cluster_ms});
  }
};

/// The session is not open in the registry (any more), as of the confirmed ballot.
struct session_over {
  session_id session;
  void fields(auto& archive) { archive(session); }
};

struct read_answer {
  std::uint64_t id = 0;
  std::string what; ///< encode(registry::report)
  /// S6: why the leader has refused an operator's call.
  std::string forbidden{};
  void fields(auto& archive) { archive(id, what, unless_default{forbidden}); }
};

/// I do not lead; try `leader` if it is valid(). `at`: the highest ballot known there.
struct not_leading {
  voter_id leader;
  ballot at;
  void fields(auto& archive) { archive(leader, at); }
};

/// The leader is full: send again later.
struct overloaded {
  std::uint64_t unused = 0;
  void fields(auto& archive) { archive(unused); }
};

/// A proof was decided and applied: nothing of what it names is left, unless `problem` says why not
/// (one line). `closed`: the sessions that this very one ended; a repeated one ends none.
struct certified {
  node_id node;
  session_id session;
  std::uint64_t closed = 0;
  std::string problem;
  /// S6: the problem is that the asker is no operator.
  bool forbidden = false;
  void fields(auto& archive) { archive(node, session, closed, problem, unless_default{forbidden}); }
};

/// R13, D9: the answer to this observer's last `query_holders` or `query_changes` may be out of
/// date. Only a node that has asked that gets this message, so it needs no frame version.
struct holders_changed {
  std::uint64_t observer = 0;
  void fields(auto& archive) { archive(observer); }
};

/// Voter -> node. Append only.
using voter_message =
  std::variant<answers, registry::effects_for, renewed, session_over, read_answer, not_leading,
               overloaded, certified, holders_changed>;

/// Who votes, as of the slot that made it so. The higher slot is the newer.
struct voters_now {
  slot since;
  paxos::configuration voters;

  [[nodiscard]] bool known() const { return !voters.members.empty(); }
  [[nodiscard]] bool newer_than(const voters_now& other) const {
    return known() && (!other.known() || since > other.since);
  }
  void fields(auto& archive) { archive(since, voters); }
};

/// A message for a node; the driver knows by which link (or through which voter) it was last heard.
struct to_node {
  node_id node;
  voter_message what;
};

/// A message of a node for a voter.
struct to_voter {
  voter_id voter;
  node_message what;
};

} // namespace paxtor::session
