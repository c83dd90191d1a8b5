#pragma once

/// \file
/// What a caller may choose, request by request: always the last argument, as in
/// `cluster.why(self, "apple", {.deadline = 5s})`. `deadline` means the same in all of them: give
/// up after this time (errc::timed_out; `put` and `drain` say outcome_unknown if it may have been
/// done); none: wait until the cluster answers.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace paxtor {

/// Whether silence is enough to take a lock away. `bounded`: the owner is killed before its lease
/// ends, then the next one gets the lock. `strict`: only proof of the owner's end frees it, however
/// long that takes. An owner that also has something bounded, or asked for the same key both ways,
/// is killed as well; what it has strictly is free once its end is known.
/// The log has these numbers: append only.
enum class ownership : std::uint8_t { bounded, strict };

/// For `lock_options::holders`: a reader, which shares the key with as many owners as it can have.
inline constexpr std::uint32_t shared = 4096;

struct lock_options {
  /// Give up after this time (errc::timed_out). None: wait for ever. Zero or less: wait for no
  /// other owner, as with try_once (errc::busy).
  std::optional<std::chrono::milliseconds> deadline{};
  /// Fail with errc::busy instead of waiting.
  bool try_once = false;
  ownership kind = ownership::bounded;
  /// What the owner says of itself, at most 256 bytes: `why`, lists and history show it.
  std::string note{};
  /// How many owners may hold each key at once, this one included: 1 for an exclusive lock, N for a
  /// semaphore, `shared` for a reader.
  std::uint32_t holders = 1;
  /// If the owner's process dies or loses the cluster, nobody takes its place for this long, so
  /// that its calls to other services can end. At most 10 minutes.
  std::chrono::milliseconds lock_delay{0};
};

/// Why a singleton's instance is asked to end. Voters send these numbers to hosts: append only.
enum class stop_reason : std::uint8_t {
  none,       ///< Paxtor has not asked it to end
  drain,      ///< its host is drained, and it starts again on another node
  move,       ///< an operator or a rebalance moves it to another node
  restart,    ///< an operator restarts it
  stop,       ///< an operator stops it
  idle,       ///< it has been idle for its idle timeout
  retire,     ///< it has asked to retire
  lease_lost, ///< its host has lost its lease; the instance is killed
  leave,      ///< its host leaves the cluster; the instance is killed
};

struct name_options {
  /// The host must carry these labels. Nodes that run a voter or a standby carry paxtor.votes=yes;
  /// without labels they host only what no other node can.
  std::map<std::string, std::string> labels{};
  /// Choose the host with the fewest singletons instead of by hashing the name.
  bool fewest = false;
  /// What happens when the singleton ends with an error. Default: the next message starts a new
  /// one. Either way, a request that reaches the old one while it ends gets not_delivered.
  bool restart_on_failure = false;
  /// With restart_on_failure: its host starts it again after this pause, by its own clock. The
  /// pause doubles with each failure up to `max_backoff`, and is short again once it has run for
  /// that long. There is no last try. What is sent meanwhile waits. `why` tells how often it has
  /// failed in a row, and when the next try is. At least 1 ms.
  std::chrono::milliseconds min_backoff{100};
  std::chrono::milliseconds max_backoff{30'000};
  /// What the singleton says of itself, as lock_options::note. Who starts it decides.
  std::string note{};
  /// The singleton starts without a message, and runs whenever a node can host it, until an
  /// operator stops it. The cluster stores this, so it outlasts all hosts and all callers.
  bool always_on = false;
  /// After its host has gone, the singleton starts only with its next message. Default: at once.
  bool start_on_demand = false;
  /// For tools that only want the singleton to run. These settings hold until a caller without this
  /// flag uses the name. If that caller's differ, the singleton is restarted with them.
  bool provisional = false;
  /// Passivates the singleton when no handle has sent it a message for this long, and it has no
  /// work left. That loses no message, and the next one starts a new instance. At least 1 ms.
  /// It excludes `always_on`.
  std::optional<std::chrono::milliseconds> idle_timeout{};
};

/// Which locks, singletons or entries a page lists: those that fit all that is given.
struct list_options {
  /// The key is a text that begins so, or an array whose first part is one: `invoice` finds
  /// "invoice/7" and ["invoice",7].
  std::string prefix{};
  /// Locks: held or waited for by an actor of this node. Singletons: they live there.
  std::string node{};
  bool waited = false;       ///< locks: only those that somebody waits for
  std::string after{};       ///< `next` of the page before
  std::uint64_t limit = 100; ///< at most 1000
  std::optional<std::chrono::milliseconds> deadline{};
  /// Saved states: only those of this singleton type, and with this tag.
  std::string type{};
  std::string tag{};
  /// Saved states: only those that are `near_limit` or `stuck`.
  bool warnings = false;
  /// Saved states: with their `value`. It needs the right to read values, and a page may have fewer
  /// states than `limit`.
  bool values = false;
};

/// Which events a list has: those that fit the prefix, behind a place in the log.
struct event_options {
  /// As list_options::prefix. Empty: events of all keys, and of nodes, leaders and voters.
  std::string prefix{};
  /// `next_index` and `next_part` of the list before. 0 and 0: the latest `limit` events.
  std::uint64_t after_index = 0;
  std::uint64_t after_part = 0;
  std::uint64_t limit = 100; ///< at most 1000
  /// `next_number` of the list before: by it those are counted that are not kept any more. 0: they
  /// count as one.
  std::uint64_t after_number = 0;
  std::optional<std::chrono::milliseconds> deadline{};
  /// Lists the latest `limit` operators' calls instead, however old. It ignores `prefix` and the
  /// place.
  bool operators = false;
};

struct history_options {
  /// Only who still had the key then, or got it later.
  std::optional<std::chrono::sys_time<std::chrono::milliseconds>> since{};
  std::optional<std::chrono::milliseconds> deadline{};
};

/// Of questions and changes with nothing else to choose.
struct ask_options {
  std::optional<std::chrono::milliseconds> deadline{};
};

struct drain_options {
  /// Take an earlier drain back.
  bool undo = false;
  std::optional<std::chrono::milliseconds> deadline{};
  /// Go on with a drain that has halted because a move failed. Set it in the first call, and not in
  /// those that wait for the result.
  bool retry = false;
};

struct rebalance_options {
  /// No move begins while this many are under way in the cluster.
  std::uint64_t max_moving = 10;
  std::string after{}; ///< `next` of the step before; empty: begin a pass
  std::optional<std::chrono::milliseconds> deadline{};
};

/// A change of one voter; `look` changes nothing.
enum class voter_change : std::uint8_t { look, add, remove, replace, raise_level, move_leader };

/// How the voters should change.
struct voter_wish {
  voter_change kind = voter_change::look;
  std::string node; ///< which: its name
  /// add, replace: where others reach it, HOST:PORT; empty: where it says that it listens.
  std::string address;
  /// replace: the node that comes; empty: the same, with a new store or at a new address.
  std::string with;
};

struct put_options {
  /// Erase the entry when the actor that puts it ends. A lost session erases it too, and the node
  /// puts it again in the next one. If the key is taken by then, the actor is killed.
  bool owned = false;
  std::optional<std::chrono::milliseconds> deadline{};
};

/// The conditions of admin::erase_entry. An entry that fails one stays (errc::conflict).
struct erase_options {
  /// JSON text, as `stored_entry::value` or `document::value.dump()`.
  std::optional<std::string> if_value{};
  /// `stored_entry::since`. Unlike the value, it differs if the entry was erased and put again.
  std::optional<std::uint64_t> if_since{};
  std::optional<std::chrono::milliseconds> deadline{};
};

/// Of an operator's change of a saved state.
struct state_options {
  /// The `stored_state::version` that it must have, or else errc::conflict. 0: it must not exist.
  std::optional<std::uint64_t> if_version{};
  std::optional<std::chrono::milliseconds> deadline{};
  /// import_state: this is the page with this number, from 0, of a state that came in pages. Give
  /// each the version that the one before has saved. The singleton cannot start before the last.
  std::optional<std::uint64_t> page{};
};

} // namespace paxtor
