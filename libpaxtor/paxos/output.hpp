#pragma once

/// \file
/// What the roles hand to whoever drives them. The driver sends `send`, in order, to `outgoing::to`
/// (the voter itself included: its own roles), carries out `writes` in order and answers each with
/// `persisted(id)`.
/// L1: what must not leave before a write is durable is held back inside the role until
/// `persisted`, so a driver cannot get it wrong.

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/messages.hpp"

namespace paxtor::paxos {

/// What a store keeps for the acceptor.
struct write_promise {
  ballot promised;
  void fields(auto& archive) { archive(promised); }
};
struct write_accepted {
  slot where;
  accepted_value value;
  void fields(auto& archive) { archive(where, value); }
};
struct write_truncate {
  slot upto;
  void fields(auto& archive) { archive(upto); }
};
/// What a store keeps for the learner: an image of the registry that covers all slots up to `upto`.
struct write_snapshot {
  slot upto;
  index last;
  configuration voters;
  blob image;
  /// The slot of the `configure` that named these voters; 0: they are the initial ones.
  slot voters_since{};
  void fields(auto& archive) { archive(upto, last, voters, image, voters_since); }
};
/// What a store keeps for formation (L5): the pledge, and whether the cluster is formed.
struct write_formation {
  cluster_id cluster;
  configuration voters;
  bool formed = false;
  /// V2: the cluster's log begins with entries of the build 19d7842.
  bool legacy = false;
  /// L5: this store helped to found the cluster from empty stores. False in a store that joined
  /// later, was forced or restored, or was formed by a release that did not record it.
  bool founder = false;
  /// V1: a feature level that every founder applies. 0 if one of them did not tell its level.
  std::uint64_t level = 0;
  void fields(auto& archive) {
    archive(cluster, voters, formed, legacy, unless_default{founder}, unless_default{level});
  }
};

using write_op =
  std::variant<write_promise, write_accepted, write_truncate, write_snapshot, write_formation>;

/// To be durable as a whole, in order of `id`.
struct write {
  write_id id;
  std::vector<write_op> ops;
};

/// What a store gives back at start. A blank store gives `blank() == true`.
struct recovered {
  voter_id self;
  std::optional<write_formation> formation;
  ballot promised;
  std::map<slot, accepted_value> accepted;
  slot truncated_upto;
  std::optional<write_snapshot> snapshot;
  /// A restored backup, which waits for its cluster to form (seed.hpp). It names no voters.
  std::optional<write_snapshot> seed{};
  /// D7: `snapshot` cannot be used. The learner begins as a blank one does, and the acceptor keeps
  /// all that it has promised. No store sets this.
  bool snapshot_lost = false;
  /// L5: the cluster whose data this store was forced or restored from, if it was.
  cluster_id predecessor{};

  [[nodiscard]] bool blank() const {
    return !formation && !promised.valid() && accepted.empty() && !snapshot;
  }
};

/// Where the log of a voter goes on that has been recovered: behind its snapshot, or at its first
/// slot with the initial voters.
struct log_position {
  slot decided_upto;
  index last;
  configuration voters;
  /// The slot of the `configure` that named these voters; 0: they are the initial ones.
  slot voters_since;
};

[[nodiscard]] inline log_position position_of(const recovered& state, configuration initial) {
  if (const auto& image = state.snapshot; image && !state.snapshot_lost)
    return {image->upto, image->last, image->voters, image->voters_since};
  return {{}, {}, std::move(initial), {}};
}

struct acceptor_output {
  std::vector<outgoing> send;
  std::vector<write> writes;
};

/// One decided entry, in order of `at`; every index comes exactly once, without gaps (unless a
/// snapshot is installed, or the entry is a `begin`).
struct decided_entry {
  index at;
  slot where;
  entry what;
};

/// What a snapshot is made of: the snapshot before, and the values of all slots behind it. All of
/// it is immutable, so whoever makes it can do so at any pace while the log goes on (L4).
struct snapshot_task {
  /// None: from the beginning of the log.
  std::optional<write_snapshot> base;
  /// The slots behind `base`, up to `upto`.
  std::vector<batch> since;
  slot upto;
  index last;
  /// A change of the voters waits for it, or the log has grown to twice its usual length.
  bool urgent = false;
};

struct learner_output {
  std::vector<outgoing> send;
  std::vector<write> writes;
  /// Install this image in place of the registry *before* handling `decided`.
  std::optional<write_snapshot> install;
  std::vector<decided_entry> decided;
  /// Make this image, now or later, and hand it to `learner::snapshot_made`. A later task, or an
  /// `install`, makes it void.
  std::optional<snapshot_task> want_snapshot;
};

/// Leadership as seen by one proposer.
struct leadership {
  /// True from the end of phase 1 on, until it steps down.
  bool leading = false;
  /// The ballot that is led, or the highest ballot whose leader was heard.
  ballot at;
  /// Who leads, as far as known here; not valid() if unknown.
  voter_id leader;

  bool operator==(const leadership&) const = default;
};

struct proposer_output {
  std::vector<outgoing> send;
  /// Confirmations asked for by `confirm(id)` that are now done: a majority has confirmed the
  /// ballot in a heartbeat round that started after the call (S1). What is decided by then is
  /// decided up to `upto`: a linearizable read waits until the registry has applied it.
  struct confirmed {
    std::uint64_t id = 0;
    slot upto;
  };
  std::vector<confirmed> confirmations;
  /// Set when leadership changed since the last take_output(). On loss all open confirmations, and
  /// reads that still wait for their `upto`, are void and must be asked again.
  std::optional<leadership> changed;
};

} // namespace paxtor::paxos
