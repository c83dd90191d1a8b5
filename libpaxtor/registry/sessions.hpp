#pragma once

/// \file
/// Sessions: who is in the cluster (S1-S5 happen at the leader and the nodes; here is what the log
/// says). An expired session with strict owners stays, closed, until their end is proven (F5).

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/singleton.hpp"
#include "libpaxtor/registry/window.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

/// FNV-1a, 64 bits: fixed, so that replicas of different builds agree.
[[nodiscard]] std::uint64_t hash_text(std::string_view text);

/// The most sessions at once. Beyond, open_session is refused as invalid.
inline constexpr std::size_t max_sessions = 65536;

/// How many nodes with an ended session are remembered: so that a ghost of their open_session opens
/// nothing, and that `why` and `members` can say how they ended. A ghost that comes later still
/// opens a session that nobody renews: it expires after one ttl.
inline constexpr std::size_t max_ended_remembered = 1024;

/// A walk through the singletons of a drained node, in the order of their names, that looks for a
/// host for each. It may take several entries.
struct drain_sweep {
  /// How many it has yet to look at; 0: none is under way.
  std::uint64_t left = 0;
  /// It goes on behind this name, and then from the first; none: it begins with the first.
  std::optional<term> after;
  /// The one before it found no host for them, and no node has come since.
  bool repeated = false;
};

struct session {
  session_id id;
  node_id node;
  std::uint64_t nth = 0;
  std::string name;
  std::string endpoint;
  std::vector<std::string> types; // sorted, distinct
  std::map<std::string, std::string> labels;
  std::uint64_t capacity = 0;
  /// F4: what a certificate of its process's end must match; empty: nothing does.
  std::string seal;
  /// S8: how long its lease lasts. 0 below level 2, and once it has ended.
  std::uint64_t ttl_ms = 0;
  /// False: it has ended, and is kept for its strict owners, or for what is still to be reaped.
  bool open = true;
  std::uint64_t at = 0; ///< when it was opened; as event_recorder::now
  /// For placement: derived from `name`, which outlives the incarnation.
  std::uint64_t name_hash = 0;
  /// The last entry with effects for this session; at first the entry that opened it.
  index last_effect;
  window applied;
  tombstones<local_actor_id> ended_owners;
  tombstones<term> forgotten;
  /// The locks whose state it has replaced.
  tombstones<term> saved;
  std::set<name_it, by_name> hosted;
  /// How many of those have started, and how many of these move or stop.
  struct tally {
    std::uint64_t started = 0;
    std::uint64_t moving = 0;
    bool operator==(const tally&) const = default;
  } of_hosted;
  /// R22: those of `hosted` that do not end, and whose type `allows_rebalance`. Only while open.
  std::uint64_t rebalanced_load = 0;
  /// The same for each type. A type may have no row.
  std::map<std::string, std::uint64_t> rebalanced_by_type;
  /// Some of `hosted`, among them all that `remembers_failures`: the end of the host judges these.
  std::set<name_it, by_name> with_failures;
  /// An operator wants it empty of singletons: it gets no new ones. Open sessions only.
  bool drained = false;
  /// It is drained, but still starts the singletons that no other node can host.
  bool is_last_resort = false;
  drain_sweep sweep;
  /// Singletons that move here, once they have ended where they are. They count for capacity.
  std::set<name_it, by_name> incoming;
  /// Singletons that have ended here to move, and have not started on their next host.
  std::set<name_it, by_name> outgoing;
  /// The names it resolved, with the seq of the latest resolve.
  std::map<name_it, seq, by_name> watching;

  [[nodiscard]] bool hosts_type(std::string_view type) const;
  /// What it hosts, and what it keeps room for.
  [[nodiscard]] std::size_t load() const { return hosted.size() + incoming.size(); }
};

/// The latest session of a node that has ended, and by which proof (F4).
struct ended_session {
  node_id node;
  std::uint64_t nth = 0;
  session_id session;
  std::string name;
  /// The entry that ended it: also the token of those who were granted by its end (S5).
  index at;
  end_reason reason = end_reason::left;
  std::string detail;
  /// So is the node's next session: draining is for as long as a process lives.
  bool drained = false;
  /// The entries behind `at` that granted what it had left, in order.
  std::vector<index> reaped;
  /// From level 7 on: the losses of its drain, with the singletons that have ended with it.
  std::uint64_t lost_in_drain = 0;
};

/// All sessions. Addresses are stable until `erase`.
class sessions {
public:
  /// Opens one, or finds the one that the repeated command opened. On refusal returns null, with
  /// the status and detail in `reply`.
  session* open(index at, const open_session& what, answer& reply, bool& fresh);

  /// Not open from now on: the name and the node are free for a new session.
  void shut(session& who);

  /// It ended so, with the entry `at`. Once for the end of a session, and again when the end of the
  /// strict owners of one that had expired is proven.
  void note_end(const session& who, index at, end_reason reason, const std::string& detail);

  /// S5: the entry `at` granted what this session had left.
  void note_reaped(session_id who, index at);

  /// As in "its node ... has died".
  [[nodiscard]] std::string_view how_ended(session_id who) const;

  /// The session whose end granted in the entry `at`; null: none that is remembered.
  [[nodiscard]] const ended_session* ended_by(index at) const;

  /// How it ended; null: that is not remembered any more.
  [[nodiscard]] const ended_session* end_of(session_id who) const;
  /// REQUIRES: `note_end` was last called for a drained session.
  void note_lost_in_drain(std::uint64_t count) { ended_.back().lost_in_drain = count; }
  /// Of the node's latest session that has ended.
  [[nodiscard]] std::uint64_t lost_in_drain(node_id node) const;

  /// Oldest first.
  [[nodiscard]] const std::deque<ended_session>& ended() const { return ended_; }

  /// F4: all sessions of this node, open or kept for strict owners.
  [[nodiscard]] std::vector<session_id> of_node(node_id node) const;

  /// It has an open session: its process lives, as far as anybody knows.
  [[nodiscard]] bool is_here(node_id node) const { return by_node_.contains(node); }

  /// REQUIRES: it is open.
  void drain(session& who, bool on);

  /// The cluster's feature level, on which the placement depends.
  void use_level(std::uint64_t level) { level_ = level; }
  [[nodiscard]] std::uint64_t level() const { return level_; }

  /// Open sessions that are drained.
  [[nodiscard]] const std::set<session_id>& drained() const { return drained_; }

  /// REQUIRES: nothing refers to it.
  void erase(session_id id);

  [[nodiscard]] session* find(session_id id);
  [[nodiscard]] const session* find(session_id id) const;
  [[nodiscard]] session* find_open(session_id id);
  [[nodiscard]] const session* find_open(session_id id) const;
  /// The open session of the node with this name, or null.
  [[nodiscard]] session* find_named(const std::string& name);
  [[nodiscard]] const session* find_named(const std::string& name) const;

  [[nodiscard]] const std::map<session_id, session>& all() const { return all_; }
  [[nodiscard]] std::map<session_id, session>& all() { return all_; }

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;

  void save(image_writer& out) const;
  [[nodiscard]] bool load(image_reader& in);

private:
  std::map<session_id, session> all_;
  std::map<std::string, session_id> by_name_; // open ones
  std::map<node_id, session_id> by_node_;     // open ones
  std::set<session_id> drained_;              // open ones
  std::deque<ended_session> ended_;           // oldest first, at most max_ended_remembered
  std::uint64_t level_ = 0;
};

[[nodiscard]] node_end describe_end(const ended_session& x);

/// Whose end made this grant: the token is the index of the entry that ended it (S5). None if the
/// owner before exited on a node that lives on, or there was none.
[[nodiscard]] std::optional<node_end> taken_from(token grant, const sessions& who);

} // namespace paxtor::registry
