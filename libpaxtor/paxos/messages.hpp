#pragma once

/// \file
/// Everything the roles of the log say to each other: one message, one struct; one variant for all.
/// The roles share no state, so that each can be a CAF actor of its own: also what passes between
/// two roles of one voter is a message here ("local"), and local messages never cross the wire.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"

namespace paxtor::paxos {

enum class role : std::uint8_t { acceptor, proposer, learner };

/// What a log entry is. `command` is opaque here; `epoch` (S2) and `configure` (L6) are the log's
/// own. So is `begin` (B1, B2), whose data is encode(index): the least index that it takes.
enum class entry_kind : std::uint8_t { noop, epoch, configure, command, begin };

struct entry {
  entry_kind kind = entry_kind::noop;
  /// command: the command's bytes. epoch: encode(ballot). configure: encode(configuration). noop:
  /// empty.
  std::string data;
  /// When it was proposed, by the leader's clock: Unix time in ms. For people: nothing is decided
  /// by it, and most entries have none (0). Without it an entry has the bytes that it had before
  /// there was a time, and who knows of none skips it.
  std::uint64_t unix_ms = 0;

  bool operator==(const entry&) const = default;

  void fields(auto& archive) { archive(kind, data, unless_default{unix_ms}); }
};

/// The value of a slot, encoded once where it is proposed: encode(std::vector<entry>).
using batch = blob;

/// What an acceptor has accepted in one slot.
struct accepted_value {
  ballot at;
  batch value;
  void fields(auto& archive) { archive(at, value); }
};

/// F4: one run of a node, and the SHA-256 of its secret. Empty if nobody can certify its end.
struct process_seal {
  node_id node;
  std::string digest;

  bool operator==(const process_seal&) const = default;
  void fields(auto& archive) { archive(node, digest); }
};

/// F4: what a death certificate shows to open that seal.
struct death_proof {
  node_id node;
  std::string secret;

  bool operator==(const death_proof&) const = default;
  void fields(auto& archive) { archive(node, secret); }
};

/// Pre-vote: would you promise this ballot? Changes nothing where it is asked. proposer ->
/// proposer.
struct prevote_request {
  ballot next;
  slot decided_upto;
  /// L8: the leader's death certificate, if that is why the candidate asks.
  death_proof proof{};
  void fields(auto& archive) { archive(next, decided_upto, unless_default{proof}); }
};

/// proposer -> proposer. `granted` is false while the asked voter hears a leader, or knows a higher
/// ballot.
struct prevote_reply {
  ballot next;
  bool granted = false;
  ballot highest_seen;
  /// L7: the leader has chosen the candidate as its successor, which needs no other pre-vote.
  bool chosen = false;
  void fields(auto& archive) { archive(next, granted, highest_seen, unless_default{chosen}); }
};

/// Phase 1a for all slots from `from` on. proposer -> acceptor.
struct prepare {
  ballot at;
  slot from;
  /// The first part of the promise that is asked for. An acceptor tells a few from there on, and is
  /// asked again for the rest: so nothing waits behind a long log that is on its way.
  std::uint32_t part = 0;
  /// F8: a timer has sent it. Instead of bulk data, the answer is a promise of zero parts.
  bool repeated = false;
  void fields(auto& archive) { archive(at, from, part, unless_default{repeated}); }
};

/// Phase 1b: all that was accepted at or above `from`. May come in several parts (`part` of
/// `parts`). acceptor -> proposer, after the promise is durable.
struct promise {
  ballot at;
  std::uint32_t part = 0;
  std::uint32_t parts = 1;
  std::map<slot, accepted_value> accepted;
  /// Slots up to here were truncated behind a snapshot: the proposer must learn them, not propose
  /// them.
  slot truncated_upto;
  /// The `from` that was asked. A voter that restarts may ask again in the same ballot for more,
  /// and must not take a late answer to the shorter question for a full one.
  slot from;
  void fields(auto& archive) { archive(at, part, parts, accepted, truncated_upto, from); }
};

/// A higher ballot was promised. acceptor -> proposer.
struct rejected {
  ballot asked;
  ballot promised;
  void fields(auto& archive) { archive(asked, promised); }
};

/// Phase 2a. proposer -> acceptor.
struct accept {
  ballot at;
  slot where;
  batch value;
  slot decided_upto;
  void fields(auto& archive) { archive(at, where, value, decided_upto); }
};

/// Phase 2b. acceptor -> learner of the voter that leads `at`, after the acceptance is durable.
struct accepted {
  ballot at;
  slot where;
  void fields(auto& archive) { archive(at, where); }
};

/// Leader's sign of life and confirmation round (S1). proposer -> acceptor.
struct heartbeat {
  ballot at;
  std::uint64_t round = 0;
  slot decided_upto;
  /// L8: the seal of the leader's process.
  process_seal seal{};
  /// L7: the leader offers its role to these voters.
  std::vector<voter_id> offered_to{};
  void fields(auto& archive) {
    archive(at, round, decided_upto, unless_default{seal}, unless_default{offered_to});
  }
};

/// The acceptor has promised nothing above `at` at this moment. acceptor -> proposer.
struct heartbeat_reply {
  ballot at;
  std::uint64_t round = 0;
  void fields(auto& archive) { archive(at, round); }
};

/// A learner misses slots from `from` on. learner -> learner (of any voter that has them).
struct learn {
  slot from;
  /// F8: not 0 if a timer has sent it. The answer then has no values if they are bulk data.
  std::uint64_t probe = 0;
  void fields(auto& archive) { archive(from, unless_default{probe}); }
};

/// Consecutive decided slots from `first` on; `decided_upto` tells how far the sender is. learner
/// -> learner.
struct learned_values {
  slot first;
  std::vector<batch> values;
  slot decided_upto;
  /// As in the `learn` that it answers.
  std::uint64_t probe = 0;
  void fields(auto& archive) { archive(first, values, decided_upto, unless_default{probe}); }
};

/// A part of a snapshot, for a learner that is behind the sender's log. learner -> learner.
/// The receiver asks for the next part by `learn_snapshot`.
struct snapshot_chunk {
  slot upto;
  index last;
  configuration voters;
  std::uint64_t offset = 0;
  std::uint64_t total = 0;
  blob bytes;
  slot voters_since{};
  void fields(auto& archive) { archive(upto, last, voters, offset, total, bytes, voters_since); }
};

struct learn_snapshot {
  slot upto;
  std::uint64_t offset = 0;
  /// F8: a timer has sent it, so the answer is a small chunk.
  bool repeated = false;
  void fields(auto& archive) { archive(upto, offset, unless_default{repeated}); }
};

/// A snapshot's image may leave a part of the state to a store of the state machine's. Whoever
/// drives the learner copies that part with these two, which are opaque here. learner -> learner.
struct learn_state {
  /// The answer repeats it.
  std::uint64_t number = 0;
  blob request;
  void fields(auto& archive) { archive(number, request); }
};

struct learned_state {
  std::uint64_t number = 0;
  blob page;
  void fields(auto& archive) { archive(number, page); }
};

/// Checksums of the sender's state, which are opaque here. learner -> learner.
struct compare_state {
  blob checksums;
  blob singletons{};
  void fields(auto& archive) { archive(checksums, unless_default{singletons}); }
};

/// Local, proposer -> its own learner: what is being proposed, so that counting needs no second
/// copy.
struct proposed {
  ballot at;
  slot where;
  batch value;
  void fields(auto& archive) { archive(at, where, value); }
};

/// Local, acceptor -> its own learner: accepted here; with `observed` the learner can conclude
/// decisions.
struct accepted_here {
  ballot at;
  slot where;
  batch value;
  void fields(auto& archive) { archive(at, where, value); }
};

/// Local, acceptor -> its own learner and proposer: a live leader of ballot `at` was heard; it says
/// that all slots up to `decided_upto` are decided.
struct observed {
  ballot at;
  slot decided_upto;
  /// For the proposer: the seal in that leader's heartbeat.
  process_seal seal{};
  /// For the proposer: that leader has offered its role to this voter, and all that was
  /// accepted by then is durable. This may come late, so it is no sign of life.
  bool offered = false;
  /// For the learner, from its own proposer: this voter's promise has said so, and it has the log.
  voter_id source{};
  void fields(auto& archive) {
    archive(at, decided_upto, unless_default{seal}, unless_default{offered},
            unless_default{source});
  }
};

/// Local, learner -> its own proposer: all slots up to `upto` are decided, known here and applied,
/// and these are the voters from `upto` + 1 on.
struct advanced {
  slot upto;
  configuration voters;
  /// The last of these slots that was not counted here, but told by another voter. A leader that
  /// hears this of a slot of its own epoch stands down: it may have proposed something else there
  /// (see docs/internals/log.md).
  slot told_upto;
  /// The highest ballot whose leader has told of a slot, and the last slot that another learner has
  /// taught instead, which names no ballot. The word of an earlier leader ends no epoch.
  ballot told_by{};
  slot taught_upto{};
  void fields(auto& archive) { archive(upto, voters, told_upto, told_by, taught_upto); }
};

/// Local, learner -> its own acceptor: a snapshot up to `upto` is durable; slots up to `upto` may
/// go (L4).
struct truncate {
  slot upto;
  void fields(auto& archive) { archive(upto); }
};

/// Local, proposer -> its own learner: phase 1 found that a majority accepted these in one earlier
/// ballot each, and all before them is decided, too.
struct already_decided {
  std::map<slot, batch> values;
  void fields(auto& archive) { archive(values); }
};

/// Append only: the position is the number on the wire.
using message =
  std::variant<prevote_request, prevote_reply, prepare, promise, rejected, accept, accepted,
               heartbeat, heartbeat_reply, learn, learned_values, snapshot_chunk, learn_snapshot,
               proposed, accepted_here, observed, advanced, truncate, already_decided, learn_state,
               learned_state, compare_state>;

/// What each role is told. A message that stands in no list does not compile.
using for_acceptor = std::variant<prepare, accept, heartbeat, truncate>;
using for_proposer = std::variant<prevote_request, prevote_reply, promise, rejected,
                                  heartbeat_reply, observed, advanced>;
using for_learner =
  std::variant<accepted, learn, learned_values, snapshot_chunk, learn_snapshot, proposed,
               accepted_here, observed, already_decided, learn_state, learned_state, compare_state>;
/// What passes between the roles of one voter.
using local_message =
  std::variant<proposed, accepted_here, observed, advanced, truncate, already_decided>;

/// True for messages that only ever pass between roles of one voter. A local message from a peer is
/// counted and dropped.
[[nodiscard]] bool is_local(const message& what);

/// True if the voter `self` may take this as a message of another voter: neither a local one, nor
/// one that claims to be its own.
[[nodiscard]] inline bool is_foreign(voter_id self, voter_id from, const message& what) {
  return from.valid() && from != self && !is_local(what);
}

/// A message on its way to one role of one voter.
struct envelope {
  voter_id from;
  voter_id to;
  role to_role = role::acceptor;
  message what;
};

/// What a role wants sent: the same message to several voters is encoded once.
struct outgoing {
  std::vector<voter_id> to;
  role to_role = role::acceptor;
  message what;
};

} // namespace paxtor::paxos
