#pragma once

/// \file
/// What the registry tells the nodes. Answers go to the command that asked; effects go to a session
/// and are derived from state, so that they can be sent again (R4).

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <paxtor/options.hpp>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

enum class status : std::uint8_t {
  ok,            ///< done; the fields that the command answers are set
  granted,       ///< acquire, withdraw: `grant` is the token
  queued,        ///< acquire: it waits
  withdrawn,     ///< withdraw: the wait ended; acquire (repeated): it was withdrawn
  busy,          ///< acquire with try_once: somebody else holds or waits
  deadlock,      ///< acquire: waiting would close a cycle; `detail` is from `encode_cycle`
  located,       ///< resolve: `where` is set
  starting,      ///< resolve: a node was told to start it; `name_located` or `name_gone` follows
  no_host,       ///< resolve: no open session hosts the type (with these labels, with room)
  type_mismatch, ///< resolve: it runs with another type; `detail` names both
  name_taken,    ///< open_session: another node is open under this name; `detail` says where
  no_session,    ///< the session is not open: nothing was done
  not_owner,     ///< put with an owner that ended, started/exited of something not theirs
  invalid,       ///< out of bounds or malformed; `detail` says what
  ended,         ///< resolve (repeated): it ended since, and no news will come: resolve anew
  no_node,       ///< drain: no node of this name is in the cluster; `detail` says what to do
  quarantined,   ///< resolve: it is not started for now; `detail` says why, and for how long
  full,          ///< save: the cell would grow beyond the quota of all cells
  conflict,      ///< save: the cell has another version than the one named
  forbidden,     ///< S6: the leader has refused an operator's call; never in the log or an image
};

/// Where a singleton lives.
struct location {
  term name;
  token grant;
  session_id session;
  node_id node;
  std::string node_name;
  std::string endpoint;
  local_actor_id actor;
  std::string type;
  /// S8: the ttl of the host's session. 0 below level 2.
  std::uint64_t ttl_ms = 0;
  bool operator==(const location&) const = default;
  void fields(auto& archive) {
    archive(name, grant, session, node, node_name, endpoint, actor, type, unless_default{ttl_ms});
  }
};

/// To `session` (or, for open_session, to `node`), for its command `number`. For open_session the
/// number is its `nth`; for close_session it is not valid().
struct answer {
  seq number;
  status code = status::ok;
  token grant;
  session_id opened; ///< open_session
  /// encode(report), the command's `reply`. put: the value chosen first. resolve: the caller's
  /// settings that are not in force, for people.
  std::string value;
  std::string detail;
  /// Zero or one. With `starting` it has no actor (R18).
  std::vector<location> where;
  /// resolve, with `no_host`: a host of this durable type is full, and may make room soon.
  bool hosts_are_full = false;
  /// With `granted`: as in `lock_granted`.
  std::vector<std::uint32_t> slots{};
  /// R20, with `starting`: where it still runs while it is handed over. Zero or one.
  std::vector<location> leaves{};
  void fields(auto& archive) {
    archive(number, code, grant, opened, value, detail, where, unless_default{hosts_are_full},
            unless_default{slots}, unless_default{leaves});
  }
};

/// A wait ended: `actor` owns `keys` from now on. Sent to sessions whose acquire was answered
/// `queued`. A sync has also those that were granted at once. `keys` are all of the acquire.
struct lock_granted {
  local_actor_id actor;
  seq of; ///< the acquire
  token grant;
  std::vector<term> keys;
  /// R12: the owner's slot for each key. Empty if it shares none of them.
  std::vector<std::uint32_t> slots{};
  void fields(auto& archive) { archive(actor, of, grant, keys, unless_default{slots}); }
};

/// Start this singleton now and answer with `started` or `start_failed` under the same token.
struct start_singleton {
  term name;
  token grant;
  singleton_spec spec;
  /// C2: the instance begins with this cell.
  cell state{};
  /// Above 0: `state` lacks its parts, which have this size. The host reads them with `query_state`
  /// before it starts the instance, a few at a time.
  std::uint64_t bytes_to_fetch = 0;
  /// C19: nothing but its wake time wants it.
  bool is_woken = false;
  /// R22: it ran well on another host, and can return there. So its start counts only once its
  /// actor function has returned. Hosts before 0.9.0 skip this field.
  bool can_return = false;
  void fields(auto& archive) {
    archive(name, grant, spec, unless_default{state}, unless_default{bytes_to_fetch},
            unless_default{is_woken}, unless_default{can_return});
  }
};

/// A name that this session resolved now lives at `where`. While it is started (again) elsewhere
/// nothing is said: this, or name_gone, follows.
struct name_located {
  location where;
  void fields(auto& archive) { archive(where); }
};

/// A name that this session resolved does not run any more; the next resolve starts it. `failed`:
/// it could not be started, or ended again and again, and who waits for it should be told.
struct name_gone {
  term name;
  token grant;
  bool failed = false;
  std::string reason;
  void fields(auto& archive) { archive(name, grant, failed, reason); }
};

/// Its node is drained, and another has room set aside for it: let every sender let go of it, have
/// it end behind its last message, and say singleton_exited. Only then it is started elsewhere.
struct hand_over {
  term name;
  token grant;
  stop_reason reason = stop_reason::drain;
  /// R22: if valid(), the entry that has offered this move. The host may answer with
  /// `move_declined`. One before 0.9.0 skips this field, and obeys.
  index offer{};
  void fields(auto& archive) {
    // A drain is not written, so it has the bytes that it had before there were other reasons.
    auto written = reason == stop_reason::drain ? stop_reason::none : reason;
    archive(name, grant, unless_default{written}, unless_default{offer});
    if (written != stop_reason::none && written != reason)
      reason = written;
  }
};

/// In a sync: a name that this session resolved is being started, or moves. name_located or
/// name_gone follows, so the session need not ask the log.
/// S5: the entry that ends a host and leaves singletons to `reap` also sends one, with the first of
/// those names, to each session that watches any name.
struct name_pending {
  term name;
  /// From level 2 on: the session of its host, if that has ended. A resolve of any of its
  /// singletons then places that one at once.
  session_id ended_host{};
  /// R20: as in `answer`. The session may have missed the news of that instance.
  std::vector<location> leaves{};
  void fields(auto& archive) { archive(name, unless_default{ended_host}, unless_default{leaves}); }
};

/// Append only.
using effect =
  std::variant<lock_granted, start_singleton, name_located, name_gone, hand_over, name_pending>;

/// The effects of one command in the order in which things happened; `machine` sorts by session,
/// one effects_for each.
struct effect_list {
  std::vector<std::pair<session_id, effect>> all;

  void add(session_id to, effect what) { all.emplace_back(to, std::move(what)); }
};

/// All effects of one command (or of a sync) for one session. The session takes them only if it has
/// seen everything up to `previous`; otherwise it asks for a sync. So nothing is lost when a
/// message is, and nothing is kept to re-send: a sync is computed from state.
struct effects_for {
  session_id session;
  node_id node;
  index at;
  /// `at` of the effects before these; for the first, the entry that opened the session.
  index previous;
  /// A sync: `effects` hold every grant and start order above `previous`, and *all* names that the
  /// session resolved: a name that is not among them is gone.
  bool complete = false;
  std::vector<effect> effects;
  /// A sync that is too large for one message comes as `parts`, in any order. Those of one sync
  /// have the same `as_of` (the entry up to which the state was applied) and `previous`; only
  /// together they say what one `complete` message says.
  std::uint64_t part = 0;
  std::uint64_t parts = 1;
  index as_of;
  void fields(auto& archive) {
    archive(session, node, at, previous, complete, effects, part, parts, as_of);
  }
};

/// An answer on its way.
struct answer_to {
  session_id session; ///< not valid() for open_session
  node_id node;
  answer what;
};

/// What the leader's lessor must know.
struct session_opened {
  session_id session;
  node_id node;
  std::string name;
  /// S8. 0: the one that all nodes shared below level 2.
  std::uint64_t ttl_ms = 0;
  /// It offers to host singletons.
  bool is_host = false;
};
/// Also the news of what its end freed, and by which proof (F4). Told again when a session that had
/// expired with strict owners is ended for good.
struct session_closed {
  session_id session;
  node_id node;
  end_reason reason = end_reason::left;
  std::string name;
  std::string detail;
  std::uint64_t locks_freed = 0;
  std::uint64_t waits_granted = 0; ///< to other owners, by the same entry (S5)
  /// Placed on another node by this entry.
  std::uint64_t singletons_moved = 0;
  std::uint64_t entries_erased = 0; ///< by this entry and by each `reap` (S5); counted to 1000
  /// Those that it holds strictly, if silence ended it (F5), and those that `reap` frees (S5).
  std::uint64_t locks_left = 0;
  /// Ended with the node, and not placed again: no node can host them, or they are not to start.
  std::uint64_t singletons_stopped = 0;
  /// Those that `reap` deals with (S5).
  std::uint64_t singletons_left = 0;
};
/// A certify_end was applied; `problem` is empty if nothing of what it names is left.
struct end_certified {
  certify_end what;
  std::uint64_t closed = 0; ///< sessions
  std::string problem;
};
struct epoch_began {
  ballot at;
};
/// An acquire of one key waits. Whoever asks for the key later can only be queued, as long as fewer
/// than `owners` ends (`most_ended`) follow on the `ends` of this epoch that were applied before.
struct lock_wanted {
  std::uint64_t key = 0;    ///< key_number
  std::uint64_t owners = 0; ///< those that hold it or wait for it
  std::uint64_t ends = 0;
};
/// A `reap` was applied.
struct reaped {
  /// It has freed locks, waits or entries, and has sent nothing but grants.
  bool only_freed = false;
  std::uint64_t grants = 0;
};
/// V2: two keys that the build 19d7842 kept apart are equal now. What was stored as `old` has moved
/// to `spare`, because `key` is taken.
struct key_collision {
  std::string bucket; ///< of an entry; empty for a lock
  std::string old;
  term key;
  term spare;
};
using session_event = std::variant<session_opened, session_closed, epoch_began, end_certified,
                                   lock_wanted, reaped, key_collision>;

/// A hash of a key, for who keeps no keys: two keys seldom have the same.
[[nodiscard]] inline std::uint64_t key_number(std::string_view key) {
  return std::hash<std::string_view>{}(key);
}
[[nodiscard]] inline std::uint64_t key_number(const term& key) {
  return key_number(std::string_view{key.text()});
}

/// Everything that some commands caused, in order. Callers pass the same object for many commands.
struct outcome {
  std::vector<answer_to> answers;
  std::vector<effects_for> effects;
  std::vector<session_event> events;
  /// For people.
  std::vector<told_event> told;
};

} // namespace paxtor::registry
