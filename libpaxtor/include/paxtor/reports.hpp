#pragma once

/// \file
/// What the cluster answers to questions: plain values, made by the leader from the state that the
/// log had when it was asked.
///
/// The same fields mean the same in all of them. `node`: a node's name. `node_id`: one life of its
/// process, a random number. `session`: that process's stay in the cluster. `actor`: an actor's id
/// on its node. `token`, `session`, `since` and `index` are positions in the log, so a later one is
/// larger. Keys, names and values of entries are JSON texts in canonical form. `note`: what an
/// owner says of itself, for people (lock_options::note). 0 and "" mean that there is none.
///
/// `fields` is not for users: it lists what travels between nodes and is kept by them, in this
/// order. A new field goes to its end.
///
/// As JSON they are what `paxtor ... --json` prints: `nlohmann::json(report)`, with
/// <nlohmann/json.hpp> included (with braces it would be an array). That has all fields but the
/// numbers of events; what is not known is null there.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/detail/json_abi.hpp>
#include <paxtor/errc.hpp>
#include <paxtor/options.hpp>

namespace paxtor {

/// A time of day. In reports it is by the clock of the voter that led then, and is for people.
using wall_time = std::chrono::sys_time<std::chrono::milliseconds>;

/// Why something ended. The log has these numbers: append only.
enum class end_reason : std::uint8_t {
  exited,         ///< the owner's node reported its exit
  left,           ///< the node left in good order, or closed a session that it had fenced
  expired,        ///< the node was silent for longer than its lease: not a proof
  process_died,   ///< a death certificate
  store_reopened, ///< a new process holds the same data directory
  forced,         ///< an operator's release --force
};

/// The end of a node's session, which frees what the node had.
struct node_end {
  std::string node;
  std::uint64_t node_id = 0;
  std::uint64_t session = 0;
  end_reason reason = end_reason::left;
  std::string detail; ///< what the proof says, for people
  std::uint64_t index = 0;
  bool operator==(const node_end&) const = default;
  void fields(auto& archive) { archive(node, node_id, session, reason, detail, index); }
};

/// An actor that owns something, or waits for it.
struct owner_info {
  std::string node;
  std::uint64_t node_id = 0;
  std::uint64_t session = 0;
  std::uint64_t actor = 0;
  std::string note;
  bool operator==(const owner_info&) const = default;
  void fields(auto& archive) { archive(node, node_id, session, actor, note); }
};

struct lock_holder : owner_info {
  std::uint64_t token = 0;
  ownership kind = ownership::bounded;
  /// False: silence ended the session, and its node has no other; this strict owner keeps its locks
  /// until its end is proved.
  bool session_open = true;
  /// Since its node was last heard of.
  std::optional<std::chrono::milliseconds> silent{};
  /// Until the lock is free if its node stays silent. None for a strict owner.
  std::optional<std::chrono::milliseconds> release_due_in{};
  /// The node whose end made this grant. None: the owner before ended by itself, there was none, or
  /// it is too long ago.
  std::optional<node_end> taken_from{};
  /// When it got the lock. None: the log has no time for that.
  std::optional<wall_time> at{};
  std::uint32_t slot = 0;        ///< as grant::slot
  std::uint32_t max_holders = 1; ///< its lock_options::holders
  /// Its last handle was lost when a connection was reset, so nobody can tell it to end.
  bool unreachable = false;
  bool operator==(const lock_holder&) const = default;
  void fields(auto& archive) {
    archive(node, node_id, session, actor, token, kind, session_open, silent, release_due_in,
            taken_from, note, at, slot, max_holders, unreachable);
  }
};

struct lock_waiter : owner_info {
  std::uint64_t position = 0; ///< 1: next
  std::uint64_t since = 0;
  std::optional<wall_time> at{}; ///< when it asked
  std::uint32_t max_holders = 1; ///< its lock_options::holders
  bool operator==(const lock_waiter&) const = default;
  void fields(auto& archive) {
    archive(node, node_id, session, actor, position, since, note, at, max_holders);
  }
};

/// The handlers and jobs of a durable singleton that have failed since its instance started.
struct handler_failures {
  std::uint64_t count = 0;
  /// Names the latest one and its error, for people.
  std::string last{};
  std::optional<wall_time> at{};
  bool operator==(const handler_failures&) const = default;
  void fields(auto& archive) { archive(count, last, at); }
};

/// How often a singleton with restart_on_failure has failed in a row, by its host.
struct singleton_failures {
  std::uint64_t in_a_row = 0;
  std::optional<std::chrono::milliseconds> restart_in{}; ///< none: it runs
  std::string last;                                      ///< the error that it ended with
  /// Known only to `why`, like `restart_in`. None: no handler has failed.
  std::optional<handler_failures> handlers{};
  bool operator==(const singleton_failures&) const = default;
  void fields(auto& archive) { archive(in_a_row, restart_in, last, handlers); }
};

enum class singleton_state : std::uint8_t {
  starting,
  running,
  moving,
  stopping,    ///< an operator has asked it to stop or to restart
  backing_off, ///< it has failed or ended, and is started again after a pause
  waiting,     ///< it is always on or its alarm is due, and no node can host it
  quarantined, ///< it has crashed its hosts; it is not started for now
};

/// The settings in force: those of the caller who started the singleton. See name_options.
struct singleton_settings {
  std::map<std::string, std::string> labels;
  bool fewest = false;
  bool restart_on_failure = false;
  bool always_on = false;
  bool start_on_demand = false;
  bool provisional = false;
  /// A hash of the arguments, the back-off and the idle timeout. 0: none is given.
  std::uint64_t arguments_hash = 0;

  bool operator==(const singleton_settings&) const = default;
  void fields(auto& archive) {
    archive(labels, fewest, restart_on_failure, always_on, start_on_demand, provisional,
            arguments_hash);
  }
};

/// A singleton and where it lives.
struct singleton_report {
  std::string name;
  singleton_state state = singleton_state::starting;
  std::string type; ///< the actor type
  std::string node;
  std::uint64_t node_id = 0;
  std::string endpoint; ///< the node's HOST:PORT
  /// 0: it has no host now; then there is no node either.
  std::uint64_t session = 0;
  std::uint64_t actor = 0; ///< 0 while it is started
  std::uint64_t token = 0;
  std::vector<std::string> watchers; ///< nodes that use the name; the first 100
  std::uint64_t watcher_count = 0;
  /// As in lock_holder.
  std::optional<node_end> taken_from{};
  /// `restart_in` is known only to `why`, and only if the host answers the node that asks.
  std::optional<singleton_failures> failures{};
  /// Why the node that asks cannot reach its host; "": it can, or has not tried.
  std::string unreachable;
  std::string note;              ///< name_options::note
  std::optional<wall_time> at{}; ///< when it was placed on this node
  std::optional<singleton_settings> settings{};
  /// Why it is backing off, waiting or quarantined, for people. `why` also tells here that an
  /// instance makes no progress, which locks it waits for, and what its hand-over waits for.
  std::string problem{};
  /// Until a back-off or a quarantine without a host ends.
  std::optional<std::chrono::milliseconds> retry_in{};
  bool operator==(const singleton_report&) const = default;
  void fields(auto& archive) {
    archive(name, state, type, node, node_id, endpoint, session, actor, token, watchers,
            watcher_count, taken_from, note, at, settings, problem, retry_in, failures);
  }
};

/// A lock and a singleton may have the same key. Each has a state of its own.
enum class state_kind : std::uint8_t { singleton, lock };

/// The saved state of a durable singleton, or of the holders of a lock.
struct stored_state {
  state_kind kind = state_kind::singleton;
  std::string key;
  std::uint64_t version = 0;     ///< the log entry of the last save
  std::optional<wall_time> at{}; ///< when that was
  std::uint64_t bytes = 0;       ///< what it counts towards the quota
  std::string type;              ///< the singleton's actor type
  std::uint64_t schema = 0;
  std::optional<wall_time> alarm{};
  /// When its last idempotency key expires.
  std::optional<wall_time> tidy_at{};
  /// An operator has stopped the singleton, so its alarm waits until a message starts it.
  bool stopped = false;
  /// The idempotency keys that it remembers.
  std::uint64_t receipts = 0;
  /// The stored bytes, if they were asked for. The part "value" is the user's value as CBOR.
  std::map<std::string, std::string> parts{};
  /// How to start the singleton for its alarm, if `parts` were asked for. Opaque bytes.
  std::string spec{};
  /// Why no node can run this singleton, if the cluster knows that. Not set together with `parts`.
  std::string problem{};
  /// It has maps, named alarms, messages, a tag, or more than 1 MiB.
  bool extended = false;
  /// See durable_actor::set_tag.
  std::string tag{};
  /// When its earliest named alarm is due, or its messages are next looked at.
  std::optional<wall_time> wake_at{};
  /// Describes its oldest durable message or job, if that has waited for more than a minute, or
  /// else its refused messages.
  std::string stuck{};
  /// Its value, or all of it, has more than 80 % of its size limit.
  bool near_limit = false;
  /// Not empty: `parts` is only a page. Get the next one with admin::get_state_page.
  std::string next_part{};
  /// With list_options::values: the saved value as JSON text, in the form that an export has.
  std::string value{};

  bool operator==(const stored_state&) const = default;
  void fields(auto& archive) {
    archive(kind, key, version, at, bytes, type, schema, alarm, tidy_at, stopped, receipts, parts,
            spec, problem, extended, tag, wake_at, stuck, near_limit, next_part);
  }
};

/// What a reader of the feed does with a `state_change`.
enum class change_kind : std::uint8_t {
  /// Drop all that you have. A new copy follows.
  reset,
  /// Store the singleton's value. With `replaces_rows`, first drop its rows and messages.
  singleton,
  /// Drop the singleton with its rows and messages. You may never have had it.
  erase,
  /// Store, or drop, one row of a map.
  row,
  erase_row,
  /// Drop all rows of `map`, or of all the singleton's maps if `map` is empty.
  clear,
  /// Store, or drop, one durable message or job that waits in the singleton.
  message,
  erase_message,
};

/// One item of the feed of changes: see cluster::follow.
struct state_change {
  change_kind kind = change_kind::reset;
  std::string key{};
  /// These three are the singleton's latest ones. A `reset` and an `erase` have none.
  std::string type{};
  std::string tag{};
  std::uint64_t version = 0;
  /// Of `value`. It is 0 for a message, and for a singleton whose import has not finished.
  std::uint64_t schema = 0;
  std::string map{};
  /// The key of a row as JSON text, or the id of a message, which is unique in its sender.
  std::string row{};
  /// JSON text, in the form that an export has. A message has `to`, `job`, `types`, `queued_ms` and
  /// `error`.
  std::string value{};
  bool replaces_rows = false;

  bool operator==(const state_change&) const = default;
};

/// A page of the feed of changes.
struct change_list {
  /// Apply them in this order.
  std::vector<state_change> changes{};
  /// For follow_options::after. Store it together with the effects of `changes`.
  std::string cursor{};
  /// With this page, the reader has exactly the state of one moment, across all its keys.
  bool current = false;
  /// If `current`: that moment, as a position in the log.
  std::uint64_t index = 0;
  /// Not `none`: this is no page, and `problem` tells people why. The feed keeps trying, unless it
  /// has `ended`: the options are invalid, the node may not read values or has left, or its cluster
  /// was replaced.
  errc error = errc::none;
  std::string problem{};
  bool ended = false;
  /// The log entries that the reader has not passed yet. If it keeps growing, the reader is slower
  /// than the writes. It is 0 for a current page.
  std::uint64_t behind = 0;

  bool operator==(const change_list&) const = default;
};

/// A page of the saved states of one kind, by key.
struct state_list {
  std::vector<stored_state> states;
  std::string next; ///< as in lock_list

  bool operator==(const state_list&) const = default;
  void fields(auto& archive) { archive(states, next); }
};

/// Answer to a save: it is on the disks of a majority.
struct save_report {
  std::uint64_t version = 0; ///< of the state from now on; 0: there is none

  bool operator==(const save_report&) const = default;
  void fields(auto& archive) { archive(version); }
};

/// `reserved`: nobody holds it, but its first waiter waits for another key too, or gets it in a
/// moment, or a lock delay runs.
enum class lock_state : std::uint8_t { free, held, reserved };

/// Answer of cluster::why.
struct lock_report {
  std::string key;
  lock_state state = lock_state::free;
  std::optional<lock_holder> holder{};
  std::vector<lock_waiter> waiting; ///< the first 100
  std::uint64_t waiting_count = 0;
  /// The singleton that has this key as its name.
  std::optional<singleton_report> singleton{};
  /// The saved states of the singleton and of the lock with this key, without their parts.
  std::vector<stored_state> saved{};
  /// The holders of a semaphore or shared lock, the oldest first; `holder` is that one. A list has
  /// only the first 10. Empty for an exclusive lock.
  std::vector<lock_holder> shared_by{};
  std::uint64_t shared_count = 0;
  /// Dead holders whose lock_options::lock_delay runs, and about when the first of them is over.
  std::uint64_t delayed_count = 0;
  std::optional<std::chrono::milliseconds> delay_left{};
  /// The exclusive holder, or else `shared_by`.
  [[nodiscard]] std::vector<lock_holder> holders() const {
    return holder && shared_by.empty() ? std::vector<lock_holder>(1, *holder) : shared_by;
  }
  bool operator==(const lock_report&) const = default;
  void fields(auto& archive) {
    archive(key, state, holder, waiting, waiting_count, singleton, saved, shared_by, shared_count,
            delayed_count, delay_left);
  }
};

/// The message that cluster::observe sends.
struct holder_report {
  std::string key{};
  /// The oldest first, without `silent`, `release_due_in`, `taken_from` and `unreachable`.
  /// Empty: it has none.
  std::vector<lock_holder> holders{};
  /// False: this node cannot ask the cluster, and `holders` are the last that it knew.
  bool current = false;
  /// Why it is not current, for people.
  std::string problem{};

  bool operator==(const holder_report&) const = default;
};

/// Answer of cluster::list_locks: what is held or waited for, by key.
struct lock_list {
  /// Each with its first 10 waiters, and without the singleton of that name.
  std::vector<lock_report> locks;
  /// Where the next page begins (list_options::after). Empty: this was the last. A page may be
  /// short, or empty, and yet have a next one: one question looks at a bounded number of locks.
  std::string next;
  bool operator==(const lock_list&) const = default;
  void fields(auto& archive) { archive(locks, next); }
};

/// Answer of cluster::list_names: singletons, by name.
struct name_list {
  std::vector<singleton_report> names;
  std::string next; ///< as in lock_list
  bool operator==(const name_list&) const = default;
  void fields(auto& archive) { archive(names, next); }
};

/// A node in the cluster.
struct node_report {
  std::string node;
  std::uint64_t node_id = 0;
  std::uint64_t session = 0;
  std::string endpoint; ///< HOST:PORT where it listens
  /// False: as in lock_holder.
  bool open = true;
  std::vector<std::string> types; ///< actor types that it hosts
  std::map<std::string, std::string> labels;
  std::uint64_t capacity = 0; ///< the most singletons that it takes; 0: no limit
  std::uint64_t locks = 0;    ///< held by its actors
  std::uint64_t waits = 0;    ///< keys that its actors wait for
  std::uint64_t singletons = 0;
  bool drained = false; ///< it gets no new singletons
  std::optional<std::chrono::milliseconds> silent{};
  std::optional<std::chrono::milliseconds> release_due_in{};
  /// The ttl of its session. None: it has ended.
  std::optional<std::chrono::milliseconds> ttl{};
  /// How far its time of day is ahead of the leader's; negative: behind. The delay of a renewal
  /// counts as behind. None: the leader is new.
  std::optional<std::chrono::milliseconds> clock_offset{};
  bool operator==(const node_report&) const = default;
  void fields(auto& archive) {
    archive(node, node_id, session, endpoint, open, types, labels, capacity, locks, waits,
            singletons, drained, silent, release_due_in, ttl, clock_offset);
  }
};

/// Answer of cluster::members.
struct member_list {
  std::vector<node_report> members; ///< the first 1000, by session
  bool more = false;
  std::vector<node_end> ended; ///< the latest 20 that did not leave by themselves, latest first
  bool operator==(const member_list&) const = default;
  void fields(auto& archive) { archive(members, more, ended); }
};

/// An entry that was put.
struct stored_entry {
  std::string key;
  std::string value;
  std::uint64_t since = 0;
  std::optional<owner_info> owned_by{}; ///< the entry ends with this actor
  bool operator==(const stored_entry&) const = default;
  void fields(auto& archive) { archive(key, value, since, owned_by); }
};

/// Answer of cluster::list_entries.
struct entry_list {
  std::string bucket;
  std::vector<stored_entry> entries; ///< by key
  std::string next;                  ///< as in lock_list
  bool operator==(const entry_list&) const = default;
  void fields(auto& archive) { archive(bucket, entries, next); }
};

/// A bucket that has entries. The numbers include owned entries whose owner has just ended.
struct bucket_report {
  std::string name;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0; ///< of their keys and values

  bool operator==(const bucket_report&) const = default;
  void fields(auto& archive) { archive(name, entries, bytes); }
};

/// Answer of cluster::list_buckets.
struct bucket_list {
  std::vector<bucket_report> buckets; ///< by name
  std::string next;                   ///< as in lock_list

  bool operator==(const bucket_list&) const = default;
  void fields(auto& archive) { archive(buckets, next); }
};

/// Answer of admin::erase_entry.
struct erase_report {
  bool erased = false; ///< false: there was no such entry

  bool operator==(const erase_report&) const = default;
  void fields(auto& archive) { archive(erased); }
};

/// Answer of cluster::counts: how much there is of everything.
struct cluster_counts {
  std::uint64_t sessions = 0; ///< nodes in the cluster
  std::uint64_t expired_with_strict_locks = 0;
  std::uint64_t locks = 0;   ///< held
  std::uint64_t owners = 0;  ///< actors that hold or wait
  std::uint64_t waiters = 0; ///< requests that wait
  std::uint64_t names = 0;   ///< singletons
  std::uint64_t entries = 0;
  std::uint64_t last_index = 0; ///< the last log entry
  std::uint64_t round = 0;      ///< of the leader's election: a later leader's is larger
  std::uint64_t leader = 0;     ///< the leader's voter id
  std::uint64_t level = 0;      ///< the cluster's feature level
  /// False while a new or restored cluster waits until the leases of an earlier one have ended.
  bool granting = true;
  std::uint64_t quarantined = 0;      ///< singletons
  std::uint64_t waiting_for_host = 0; ///< singletons that should run, but have no host
  std::uint64_t states = 0;           ///< keys with a saved state
  std::uint64_t state_bytes = 0;
  std::uint64_t state_quota = 0;
  std::uint64_t alarms = 0; ///< that are set, except those of stopped singletons
  /// The earliest of them. If it lies in the past, that alarm is overdue.
  std::optional<wall_time> next_alarm{};
  /// Saved singletons whose type has hosts, none of which reads their schema.
  std::uint64_t unreadable_states = 0;
  /// Keys with `stored_state::near_limit`, and with `stored_state::stuck`.
  std::uint64_t states_near_limit = 0;
  std::uint64_t stuck_outboxes = 0;
  /// When `paxtor snapshot save` last succeeded, by the leader's clock.
  std::optional<wall_time> last_backup{};
  /// One key for each of `next_alarm`, `quarantined` and `waiting_for_host`, and one type of the
  /// `unreadable_states`. Empty: there is none, or the leader does not know one.
  std::string next_alarm_key{};
  std::string quarantined_key{};
  std::string waiting_key{};
  std::string unreadable_type{};
  /// Saved singletons that cannot start, because their import is running or was interrupted.
  std::uint64_t unfinished_imports = 0;
  /// For people: which hosts have been very uneven for a while, and what to do. Empty: none have.
  /// Only `cluster::counts` tells it.
  std::string imbalance{};
  /// For people: whether the automatic rebalance is on, and what it waits for. It begins with "on"
  /// or "off", and is empty if the leader is older than 0.9.0.
  std::string rebalance{};
  /// For people: the hosts that keep crashing, cannot be reached, or fail their moves. At most 20.
  std::vector<std::string> host_warnings{};
  bool operator==(const cluster_counts&) const = default;
  void fields(auto& archive) {
    archive(sessions, expired_with_strict_locks, locks, owners, waiters, names, entries, last_index,
            round, leader, level, granting, quarantined, waiting_for_host, states, state_bytes,
            state_quota, alarms, next_alarm, unreadable_states, states_near_limit, stuck_outboxes,
            last_backup, next_alarm_key, quarantined_key, waiting_key, unreadable_type,
            unfinished_imports, imbalance, rebalance, host_warnings);
  }
};

/// How a voter's free disk space compares with its `disk_reserve`.
enum class disk_room : std::uint8_t {
  enough,
  low,  ///< saved state takes no new keys
  none, ///< saved state may not grow
};

/// A voter, or a standby: a node that follows the log and may become one.
struct voter_status {
  std::string node;
  std::string address;
  std::uint64_t voter = 0; ///< names its store, a random number
  bool leads = false;
  bool alive = false; ///< heard of lately
  std::optional<std::chrono::milliseconds> silent{};
  std::optional<std::uint64_t> behind{};      ///< log slots that it has not got yet
  std::optional<std::uint64_t> stored_upto{}; ///< the log slot up to which it has a snapshot
  disk_room room = disk_room::enough;
  std::optional<std::uint64_t> disk_free{}; ///< in bytes, rounded down; none: it has no disk
  /// Set while it copies saved state from another voter. The total is set only if it copies all.
  std::optional<std::uint64_t> keys_copied{};
  std::optional<std::uint64_t> keys_to_copy{};
  bool operator==(const voter_status&) const = default;
  void fields(auto& archive) {
    archive(node, address, voter, leads, alive, silent, behind, stored_upto, room, disk_free,
            keys_copied, keys_to_copy);
  }
};

enum class node_role : std::uint8_t {
  client,  ///< keeps no log
  standby, ///< follows the log, and may become a voter
  voter,
};

/// For how long what a node owns is its own.
struct lease_status {
  bool valid = false;
  std::chrono::milliseconds left{}; ///< at least
  /// The least that one had left when it was renewed or lost: far below the ttl, and this node or
  /// its links are too slow.
  std::chrono::milliseconds left_least{};
  std::uint64_t fences = 0; ///< how often it was lost, with all that the node owned
  bool operator==(const lease_status&) const = default;
};

/// Answer of cluster::status: what a node knows of itself.
struct node_status {
  std::string node;
  std::uint64_t node_id = 0;
  node_role role = node_role::client;
  std::string endpoint; ///< HOST:PORT where others reach it; "": it does not listen
  std::string http;     ///< HOST:PORT of its HTTP door; "": none
  std::string store;    ///< what keeps the log, for people; "": it keeps none
  /// False once it has left, or leaves. Then all below is as it was never known.
  bool joined = false;
  std::uint64_t cluster_id = 0; ///< one life of the cluster, a random number
  std::string leader;           ///< "": it knows of none
  std::vector<std::string> voters;
  lease_status lease;
  std::uint64_t requests_waiting = 0; ///< of its actors, for an answer of the cluster
  /// Singletons whose constructor has run here for more than a second: their keys, as JSON.
  std::vector<std::string> slow_starts;
  /// To singletons: plain messages that were refused, and requests whose sender ended meanwhile.
  std::uint64_t dropped_messages = 0;
  std::uint64_t lost_messages = 0; ///< to singletons whose node ended
  /// The process that tells the cluster when this one has died.
  std::optional<std::int64_t> guardian_pid{};
  /// Until the TLS certificate that it uses ends; negative: it has ended. None: plain TCP.
  std::optional<std::chrono::milliseconds> certificate_left{};
  /// Problems with this node's settings, for people.
  std::vector<std::string> warnings{};
  /// Why it has no lease, in one line for people; "": it has one.
  std::string problem{};
  /// Its voters now belong to another cluster of the same name, so its requests fail with
  /// wrong_cluster. Restart it, or leave and join again.
  bool cluster_replaced = false;
  bool operator==(const node_status&) const = default;
};

/// What became of a change of the voters. `waiting`: ask again.
enum class change_state : std::uint8_t { done, waiting, refused };

/// Answer of cluster::voters, and of what admin changes about them.
struct voter_set {
  change_state state = change_state::done;
  std::string why; ///< what it waits for, or what to do; one line
  std::vector<voter_status> voters;
  std::vector<voter_status> standbys;
  std::uint64_t decided_upto = 0; ///< the leader's last log slot
  std::uint64_t since = 0;        ///< the log slot that made these the voters
  std::uint64_t stored_by = 0;    ///< voters whose snapshot covers that slot
  std::string changing_to;        ///< the voters that are being decided, as "a, b, c"
  /// The ttls that the leader lets a node choose from.
  std::optional<std::chrono::milliseconds> min_ttl{};
  std::optional<std::chrono::milliseconds> max_ttl{};
  /// Set while a restored cluster grants nothing because it cannot tell how high the old cluster's
  /// fencing tokens are. The voters need a `token_floor` above all of those, and so above this.
  std::optional<std::uint64_t> needs_token_floor_above{};
  /// More than half of the voters have stored that they are the voters: one may be restarted.
  [[nodiscard]] bool is_stored() const { return stored_by > voters.size() / 2; }
  bool operator==(const voter_set&) const = default;
  void fields(auto& archive) {
    archive(state, why, voters, standbys, decided_upto, since, stored_by, changing_to, min_ttl,
            max_ttl, needs_token_floor_above);
  }
};

/// A singleton on a node that is drained.
struct drained_singleton {
  std::string name; ///< cut after 253 bytes, with "..." behind
  std::string type;
  singleton_state state = singleton_state::starting;
  std::string to; ///< the node that it moves to
  /// No other node can host it: it runs on.
  bool stays = false;
  bool operator==(const drained_singleton&) const = default;
  void fields(auto& archive) { archive(name, type, state, to, stays); }
};

/// A singleton that could not be started where it was to move, or whose hand-over has lost work.
struct failed_move {
  std::string name; ///< cut as in drained_singleton
  std::string node; ///< the last one that tried, or the one that has lost the work
  std::string error;

  bool operator==(const failed_move&) const = default;
  void fields(auto& archive) { archive(name, node, error); }
};

/// Answer of admin::drain: what is left on the node.
struct drain_report {
  std::string node;
  std::uint64_t node_id = 0;
  std::uint64_t session = 0;
  bool drained = false;
  /// All that are left, or have left and do not run on their next host yet: 0 when it is done.
  std::uint64_t singletons = 0;
  std::uint64_t moving = 0;
  std::uint64_t staying = 0;
  std::vector<drained_singleton> left; ///< the first 100
  bool more = false;
  /// Moves that have failed. Above 0, the drain has halted: see drain_options::retry.
  std::uint64_t failed = 0;
  std::vector<failed_move> failures{}; ///< the first 20
  /// Hand-overs that have lost work or messages. The drain goes on, but has failed. The count
  /// lasts until the drain is undone. It is 0 below the cluster's feature level 7.
  std::uint64_t lost = 0;
  std::vector<failed_move> losses{}; ///< the first 20
  bool operator==(const drain_report&) const = default;
  void fields(auto& archive) {
    archive(node, node_id, session, drained, singletons, moving, staying, left, more, failed,
            failures, lost, losses);
  }
};

/// Answer of admin::stop_singleton and its neighbours: the singleton just after the order was
/// logged. Its instance ends later, so follow it with cluster::why.
struct control_report {
  std::optional<singleton_report> singleton{}; ///< none: there is no such singleton any more

  bool operator==(const control_report&) const = default;
  void fields(auto& archive) { archive(singleton); }
};

/// Answer of admin::rebalance.
struct rebalance_report {
  std::uint64_t begun = 0;  ///< moves that this step has begun
  std::uint64_t moving = 0; ///< moves that are under way in the cluster
  /// True if this step has looked at the last singleton. Otherwise go on with `next`.
  bool pass_complete = false;
  std::string next;
  /// Moves that have failed since the cluster began, and the latest of them. From feature level 7
  /// on, a move of a rebalance also fails if it loses work. Its `node` is then the former host.
  std::uint64_t failed = 0;
  failed_move last_failure;
  /// By node: the singletons that it will host after these moves. The first 1000 hosts.
  std::map<std::string, std::uint64_t> hosts;
  /// Begun moves that hosts have declined since the cluster began, such as those of lock holders.
  std::uint64_t declined = 0;

  bool operator==(const rebalance_report&) const = default;
  void fields(auto& archive) {
    archive(begun, moving, pass_complete, next, failed, last_failure, hosts, declined);
  }
};

/// Answer of admin::force_release.
struct release_report {
  std::uint64_t closed = 0; ///< sessions that this ended; 0: it was done before
  lock_holder holder;       ///< who held the key
  bool operator==(const release_report&) const = default;
  void fields(auto& archive) { archive(closed, holder); }
};

enum class event_kind : std::uint8_t {
  lock_granted,      ///< `who` owns `key` from now on
  lock_freed,        ///< `who` does not any more: `reason`, `lasted`
  singleton_started, ///< `key` runs on `who`
  singleton_ended,   ///< it does not any more: `reason`, `lasted`
  node_joined,
  node_ended,             ///< with all that it had: `reason`
  leader_elected,         ///< `who` is the node of the voter that leads
  voters_changed,         ///< `detail`: the voters, as "a, b, c"
  singleton_start_failed, ///< `who` could not start `key`: `detail`
  singleton_quarantined,  ///< `key` is not started for now: `detail`
  operator_call,          ///< the operator `who.note` has asked on `who.node` for `detail`
  operator_call_refused,  ///< `who.node` was refused `detail`; `who.note` names its certificate
  message_order,          ///< an operator on `who.node` has ordered `detail` for `key`'s messages
};

/// Something that the log decided. Every voter tells the same of it.
struct event {
  /// The log entry, and the place among the events of that entry: no two events have both.
  std::uint64_t index = 0;
  std::uint64_t part = 0;
  event_kind kind = event_kind::lock_granted;
  std::optional<wall_time> at{};
  std::string key; ///< of the lock or singleton
  owner_info who;
  std::uint64_t token = 0;
  end_reason reason = end_reason::exited;
  std::string detail;                                ///< more about the reason, for people
  std::optional<std::chrono::milliseconds> waited{}; ///< lock_granted: since it asked
  std::optional<std::chrono::milliseconds> lasted{}; ///< what ended: since it began
  std::uint64_t number = 0;                          ///< among all events since the cluster began
  bool operator==(const event&) const = default;
  void fields(auto& archive) {
    archive(index, part, kind, at, key, who, token, reason, detail, waited, lasted, number);
  }
};

/// Some events, in the order of the log. What cluster::watch sends, and what its next question
/// begins with.
struct event_list {
  std::vector<event> events;
  /// Behind the last event that was looked at, whether or not it is listed: ask with it again.
  std::uint64_t next_index = 0;
  std::uint64_t next_part = 0;
  std::uint64_t next_number = 0;
  /// Events that nobody can tell any more: they were too many, or too long ago. 0: none is missing.
  std::uint64_t missed = 0;
  bool operator==(const event_list&) const = default;
  void fields(auto& archive) { archive(events, next_index, next_part, missed, next_number); }
};

/// Somebody who held a lock, or a singleton of that name.
struct past_owner : owner_info {
  std::uint64_t token = 0;
  event_kind kind = event_kind::lock_granted; ///< or singleton_started
  std::optional<wall_time> from{};
  std::optional<wall_time> to{}; ///< none: it still does
  std::optional<std::chrono::milliseconds> waited{};
  end_reason reason = end_reason::exited; ///< by which proof it ended
  std::string detail;
  bool operator==(const past_owner&) const = default;
  void fields(auto& archive) {
    archive(node, node_id, session, actor, note, token, kind, from, to, waited, reason, detail);
  }
};

/// Answer of cluster::history.
struct key_history {
  std::string key;
  std::vector<past_owner> owners; ///< latest first
  bool more = false;              ///< there were earlier ones
  /// How far back the voter that answered knows everything. None: it knows nothing yet.
  std::optional<wall_time> known_since{};
  /// The events of the kind `message_order`, latest first.
  std::vector<event> orders{};
  bool operator==(const key_history&) const = default;
  void fields(auto& archive) { archive(key, owners, more, known_since, orders); }
};

/// As in JSON: "process_died", "held", "running", "waiting".
[[nodiscard]] std::string to_string(end_reason what);
[[nodiscard]] std::string to_string(lock_state what);
[[nodiscard]] std::string to_string(singleton_state what);
[[nodiscard]] std::string to_string(state_kind kind);
[[nodiscard]] std::string to_string(disk_room room);
[[nodiscard]] std::string to_string(node_role what);
[[nodiscard]] std::string to_string(change_state what);
[[nodiscard]] std::string to_string(event_kind what);
/// As in RFC 3339, in UTC: "2026-01-31T03:12:11.042Z".
[[nodiscard]] std::string to_string(wall_time when);
[[nodiscard]] std::string to_string(change_kind kind);

PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const lock_report& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const holder_report& report);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const state_change& change);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const change_list& page);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const singleton_report& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const lock_list& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const name_list& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const member_list& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const entry_list& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const bucket_list& page);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const erase_report& report);
/// Has the member "value" if `state` has that part, and it is valid CBOR.
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const stored_state& state);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const state_list& page);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const save_report& report);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const cluster_counts& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const node_status& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const voter_set& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const drain_report& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const control_report& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const rebalance_report& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const release_report& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const event& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const event_list& what);
PAXTOR_JSON_ABI void to_json(nlohmann::json& out, const key_history& what);

} // namespace paxtor
