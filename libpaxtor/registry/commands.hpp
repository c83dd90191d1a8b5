#pragma once

/// \file
/// What the log drives the registry with: one command, one struct; one variant for all. Commands
/// are validated where they enter (`validate`), and again deterministically where they are applied:
/// a peer's bytes are never trusted.
///
/// A command that callers wait for describes itself with these members, so that nothing between
/// the public call and its table needs to know it (docs/internals/adding-a-command.md):
/// - `reply`: the alternative of `report` that answers it.
/// - `repeatable()`: true if it may take effect twice. After the loss of its session it is then
///   sent again in the next one. Without this member its caller hears `outcome_unknown`.
/// - `overwritten_key()`: not null if its owner's next command for this key makes it obsolete. Only
///   the latest of them is then sent again in a new session.
/// - `owning_actor()` and `own_by(actor)`: the actor whose end undoes it, if any.
/// - `level()`: the feature level that it needs (V1). This may depend on its fields.
/// - `needs_operator()` or `needs_operator(sender)`: true if it is an operator's call (S6). This
///   may depend on its fields, and on the name of the node that sends it. `summary()` then says
///   what it does, for errors and the history.
/// - `is_hosts_work()`: true if a node that hosts singletons may make that call too.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

/// Bounds of what one command may carry. Beyond them a command is refused as `status::invalid`.
inline constexpr std::size_t max_keys_per_acquire = 64;
inline constexpr std::size_t max_enclosing_owners = 64;
inline constexpr std::uint32_t max_holders = 4096;
static_assert(max_holders == paxtor::shared);
inline constexpr std::uint64_t max_lock_delay_ms = 600'000;
inline constexpr std::size_t max_types_per_node = 1024;
inline constexpr std::size_t max_value_bytes = std::size_t{64} << 10;
inline constexpr std::size_t max_text_bytes = 1024;
inline constexpr std::size_t max_labels = 64;
/// What an owner says of itself: UTF-8.
inline constexpr std::size_t max_note_bytes = 256;

/// Labels that begin so are what a node says of itself: users give none.
inline constexpr std::string_view own_label_prefix = "paxtor.";

/// Of a node that runs a voter or a standby, with the value "yes". Others do not carry it.
inline constexpr const char* votes_label = "paxtor.votes";
/// The version of Paxtor that a node runs.
inline constexpr const char* version_label = "paxtor.version";

/// Of a host of durable types, or of types with `rebalance_tag_suffix`: a hash of its program.
inline constexpr const char* build_label = "paxtor.build";
/// R22: a leader of 0.9.0 requires a probe only of hosts with this label. Later ones probe all.
inline constexpr const char* needs_probe_label = "paxtor.needs-probe";

/// A host of durable types lists this among its types: it reads extended cells.
inline constexpr const char* extended_cells_tag = "@extended";

/// R22: a host lists a plain type once more with this suffix if the leader may move its instances.
inline constexpr std::string_view rebalance_tag_suffix = "@paxtor.rebalance";
[[nodiscard]] inline bool is_rebalance_tag(std::string_view type) {
  return type.ends_with(rebalance_tag_suffix);
}

/// The secret of a certificate, in bytes. Its SHA-256 is the session's seal.
inline constexpr std::size_t min_secret_bytes = 16;
inline constexpr std::size_t max_secret_bytes = 64;
/// No node counts this far: a larger seq is a fault of its sender.
inline constexpr std::uint64_t max_seq = std::uint64_t{1} << 62;
/// The registry records no longer ttl. A leader admits only far shorter ones.
inline constexpr std::uint64_t max_logged_ttl_ms = 3'600'000;
/// Commands of one session that may be undone at once: the window of R1.
inline constexpr std::size_t max_window = 4096;

/// R1: which command of which session. `done_below`: the session has the answers of all seqs below
/// it.
struct origin {
  session_id session;
  seq number;
  seq done_below;
  bool operator==(const origin&) const = default;
  void fields(auto& archive) { archive(session, number, done_below); }
};

/// Both are in the log, as numbers: `end_reason` says by which proof something ended (F4).
/// `ownership` (F5): bounded owners are stopped and replaced on silence, strict ones only on proof.
using paxtor::end_reason;
using paxtor::ownership;

enum class acquire_mode : std::uint8_t { wait, try_once };

enum class placement : std::uint8_t { rendezvous, fewest };

/// What happens to a singleton that ended on its own. `never`: forgotten, the next message starts
/// it anew.
enum class restart_policy : std::uint8_t { never, on_failure };

/// No release sends this number, and hosts treat it as `never`. But every release applies and
/// stores it, so a voter that refused it would disagree with its peers. Never give it a meaning.
inline constexpr restart_policy reserved_restart_policy{2};

/// When a singleton that runs nowhere is started.
enum class activation : std::uint8_t {
  usual,     ///< by a message, and at once after a fail-over
  on_demand, ///< only by a message
  always,    ///< whenever a node can host it
};

/// How to make a singleton. `args` is opaque here.
struct singleton_spec {
  std::string type;
  blob args;
  std::map<std::string, std::string> labels; ///< wanted of the host
  placement where = placement::rendezvous;
  restart_policy restart = restart_policy::never;
  std::string note{}; ///< for people
  activation activate = activation::usual;
  /// The first spec without this flag replaces this one.
  bool provisional = false;
  /// The `interface_codes` of its callers' typed handle. It only guides the placement, and is no
  /// setting that callers must agree on. Below level 2 the registry ignores it.
  std::string interface {};
  /// Only in a resolve: a durable message waits for the singleton, so it may take a full host's
  /// spare room (C18). The registry does not keep it.
  bool for_message = false;
  /// True if an instance needs a restart to follow `other`: its host has its own copy of these
  /// settings, or may not be the right one any more.
  [[nodiscard]] bool starts_unlike(const singleton_spec& other) const {
    return args.view() != other.args.view() || labels != other.labels || restart != other.restart;
  }
  bool operator==(const singleton_spec&) const = default;
  void fields(auto& archive) {
    archive(type, args, labels, where, restart, unless_default{note}, unless_default{activate},
            unless_default{provisional}, unless_default{interface}, unless_default{for_message});
  }
};

/// A node joins. Idempotent by (node, nth): repeated, it answers the same session.
/// Refused with `name_taken` while another node has an open session under the same name.
struct open_session {
  node_id node;
  std::uint64_t nth = 1; ///< the node's count of sessions, from 1
  std::string name;
  std::string endpoint; ///< where other nodes reach it, or empty; opaque here
  std::vector<std::string> types;
  std::map<std::string, std::string> labels;
  std::uint64_t capacity = 0; ///< the most singletons it hosts; 0: no bound
  /// F4: the SHA-256 of the secret that a certificate of this process's end must show; empty:
  /// nobody can certify it. The log carries the seal alone, so who reads it can forge nothing.
  std::string seal;
  /// S8: the node's ttl. 0: the one that all nodes shared below level 2, where the registry ignores
  /// this field and the next.
  std::uint64_t ttl_ms = 0;
  /// S8: the longest ttl that the leader allows. Only the leader sets it.
  std::uint64_t max_ttl_ms = 0;
  void fields(auto& archive) {
    archive(node, nth, name, endpoint, types, labels, capacity, seal, unless_default{ttl_ms},
            unless_default{max_ttl_ms});
  }
};

/// All owners of `session` have ended, and its own node says so: frees bounded and strict ones.
struct close_session {
  session_id session;
  end_reason proof = end_reason::left; ///< left, or exited
  std::string detail;                  ///< for `members` and the log
  void fields(auto& archive) { archive(session, proof, detail); }
};

/// F4: somebody other than the node itself proves that owners have ended, bounded and strict ones.
/// `process_died` and `store_reopened` end every session of `node` whose seal is the SHA-256 of
/// `secret`: a node id lives as long as one process does. `forced`, an operator's word, ends
/// `session`, and only if silence has ended it before: it is still there for its strict owners.
struct certify_end {
  node_id node;
  session_id session; ///< forced only
  end_reason proof = end_reason::process_died;
  std::string secret;
  std::string detail; ///< an exit status or signal, an operator's name
  /// R9: the `culprit_hash_of` the singleton that has crashed the process; 0: none. Its name may be
  /// too long for a guardian's frame. Below level 2 the registry ignores it.
  std::uint64_t culprit_hash = 0;
  /// R12, forced only: the operator's program has looked for shared holders. That of 0.2.0 takes
  /// the oldest holder for the only one, so it may not end a session that shares a key.
  bool knows_shared_keys = false;
  [[nodiscard]] bool needs_operator() const { return proof == end_reason::forced; }
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) {
    archive(node, session, proof, secret, detail, unless_default{culprit_hash},
            unless_default{knows_shared_keys});
  }
};

/// `name` is the canonical text of a singleton's name. It allocates nothing.
[[nodiscard]] std::uint64_t culprit_hash_of(std::string_view name);

/// S3: does nothing unless `at` is the epoch in force where it stands in the log.
struct expire_session {
  session_id session;
  ballot at;
  void fields(auto& archive) { archive(session, at); }
};

/// One key or several atomically; FIFO; reentrant per owner. Keys are sorted and distinct.
struct acquire {
  origin from;
  local_actor_id actor;
  std::vector<term> keys;
  acquire_mode mode = acquire_mode::wait;
  ownership kind = ownership::bounded;
  std::string note{}; ///< what its owner says of itself, for people
  /// R12: how many other owners may hold each key at the same time.
  std::uint32_t co_holders = 0;
  /// R14: how long the keys stay taken if the owner ends with its session.
  std::uint64_t delay_ms = 0;
  /// R3: owners that cannot end while this request waits. Without a session, one is of the
  /// sender's. The agent fills in that of a strict owner which has outlived its session.
  std::vector<owner_id> enclosing{};
  [[nodiscard]] std::uint64_t level() const {
    if (!enclosing.empty())
      return nested_locks_level;
    return co_holders != 0 || delay_ms != 0 ? shared_locks_level : 0;
  }
  /// `enclosing`, each with its session.
  [[nodiscard]] std::vector<owner_id> enclosing_owners() const;
  [[nodiscard]] local_actor_id owning_actor() const { return actor; }
  void own_by(local_actor_id caller) { actor = caller; }
  void fields(auto& archive) {
    archive(from, actor, keys, mode, kind, unless_default{note}, unless_default{co_holders},
            unless_default{delay_ms}, unless_default{enclosing});
  }
};

/// A deadline or a cancel of the acquire numbered `of`. Answers withdrawn, or granted if the grant
/// came first.
struct withdraw {
  origin from;
  local_actor_id actor;
  seq of;
  void fields(auto& archive) { archive(from, actor, of); }
};

/// Frees everything of that owner: held keys, places in queues, owned KV entries. `owner_session`
/// may be an older, expired session of the same node (its strict owners end at last).
struct owner_exited {
  origin from;
  session_id owner_session;
  local_actor_id actor;
  std::string reason;
  /// R14: its node has stopped it, so its lock delays run. Only a node that uses delays sets this.
  bool stopped = false;
  /// R25: `actor` stands for these keys of `lender`, which keeps its others.
  local_actor_id lender{};
  std::vector<term> keys{};
  [[nodiscard]] std::uint64_t level() const { return lender.valid() ? nested_locks_level : 0; }
  void fields(auto& archive) {
    archive(from, owner_session, actor, reason, unless_default{stopped}, unless_default{lender},
            unless_default{keys});
  }
};

/// Where is the singleton? Places it if there is none. The session is told of every later change
/// until it says `forget`.
struct resolve {
  origin from;
  term name;
  singleton_spec spec;
  [[nodiscard]] std::uint64_t level() const {
    return spec.restart == reserved_restart_policy || spec.activate != activation::usual ? 1 : 0;
  }
  void fields(auto& archive) { archive(from, name, spec); }
};

/// R16: the most singletons that one `forget` or `started` may concern.
inline constexpr std::size_t max_bundled_reports = 64;

/// The session does not use the name any more: no more news of it.
struct forget {
  origin from;
  term name;
  std::vector<term> more{};
  [[nodiscard]] std::uint64_t level() const { return more.empty() ? 0 : bundled_reports_level; }
  void fields(auto& archive) { archive(from, name, unless_default{more}); }
};

/// If it has `more`, it is refused or applied as a whole.
struct started {
  struct instance {
    term name;
    token grant;
    local_actor_id actor;
    bool operator==(const instance&) const = default;
    void fields(auto& archive) { archive(name, grant, actor); }
  };

  origin from;
  term name;
  token grant;
  local_actor_id actor;
  std::vector<instance> more{};
  /// The first one, and `more`.
  [[nodiscard]] std::vector<instance> all() const;
  [[nodiscard]] std::uint64_t level() const { return more.empty() ? 0 : bundled_reports_level; }
  void fields(auto& archive) { archive(from, name, grant, actor, unless_default{more}); }
};

struct start_failed {
  origin from;
  term name;
  token grant;
  std::string error;
  void fields(auto& archive) { archive(from, name, grant, error); }
};

/// Its end is a log entry before any new start.
struct singleton_exited {
  /// Begins the `reason` if a hand-over has lost work.
  static constexpr std::string_view loss_prefix = "its hand-over was cut short: ";

  origin from;
  term name;
  token grant;
  bool failed = false;
  std::string reason;
  void fields(auto& archive) { archive(from, name, grant, failed, reason); }
};

/// Put-once: answers the value chosen first. With an owner, erased at its end. It is not
/// `repeatable`, because a second copy would bring back an entry that was erased after the first.
struct put {
  /// Only its `value` is set.
  using reply = std::optional<stored_entry>;
  origin from;
  std::string bucket;
  term key;
  std::string value;                  ///< canonical JSON
  std::optional<std::uint64_t> owner; ///< a local_actor_id of the session
  [[nodiscard]] local_actor_id owning_actor() const { return local_actor_id{owner.value_or(0)}; }
  void own_by(local_actor_id caller) { owner = caller.value; }
  void fields(auto& archive) { archive(from, bucket, key, value, owner); }
};

/// An operator wants the node named `node` empty of singletons, or, with `on` false, takes that
/// back. It gets no new ones, and those that run there begin to move, but for those that no other
/// node can host: these stay, and are told. Said again it tries again with them.
struct drain {
  using reply = drain_report;
  origin from;
  std::string node;
  bool on = true;
  /// Also goes on if the drain has halted because a move failed.
  bool retry = false;
  /// From level 7 on: the node still starts what no other can host. Its singletons may need that
  /// to finish. It lasts until a drain without this flag, and does not come back.
  bool is_last_resort = false;
  [[nodiscard]] static bool repeatable() { return true; }
  /// Any node may drain itself, but it may not undo an operator's drain.
  [[nodiscard]] bool needs_operator(std::string_view sender) const { return !on || node != sender; }
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) {
    archive(from, node, on, unless_default{retry}, unless_default{is_last_resort});
  }
};

/// S5: how many locks and waits, how many singletons and how many entries of an ended session one
/// entry of the log takes away at most, until a `reap` says otherwise. Never changed: a build that
/// began with another number would make another state of the same log.
inline constexpr std::uint64_t reaped_at_first = 500;

/// S5: one entry takes away `most` of each at most, from here on. This one goes on with an end or a
/// drain that left more than that. Whoever leads proposes it while something is left.
struct reap {
  std::uint64_t most = reaped_at_first;
  /// C5: the leader's time of day, if an alarm is due by it. The entry then starts the singletons
  /// that sleep and are due. The registry does not keep this time.
  std::uint64_t unix_ms = 0;
  /// C6: the cluster's time, if receipts of singletons that sleep have expired by it. The entry
  /// then erases them.
  std::uint64_t cluster_ms = 0;
  [[nodiscard]] std::uint64_t level() const { return cluster_ms != 0 ? 2 : unix_ms != 0 ? 1 : 0; }
  void fields(auto& archive) { archive(most, unless_default{unix_ms}, unless_default{cluster_ms}); }
};

/// V1: raises the feature level. Only a leader proposes it. It does nothing unless `at` is the
/// epoch in force.
struct set_level {
  std::uint64_t level = 0;
  ballot at;
  /// V2: the log before it was written by the build 19d7842, all of whose nodes have stopped.
  bool migrate = false;
  /// S8: the ttl that all nodes have shared so far. Only level 2 and above read it.
  std::uint64_t ttl_ms = 0;
  void fields(auto& archive) { archive(level, at, migrate, unless_default{ttl_ms}); }
};

/// R9: time has passed by the leader's monotonic clock. Only a leader proposes it, and only while a
/// singleton's or lock's timer runs. It does nothing unless `at` is the epoch in force.
struct advance_clock {
  ballot at;
  std::uint64_t elapsed_ms = 0;
  /// The longest time that a node is silent before its session expires.
  std::uint64_t ttl_ms = 0;

  [[nodiscard]] static std::uint64_t level() { return 1; }
  void fields(auto& archive) { archive(at, elapsed_ms, ttl_ms); }
};

/// Tells reports that a host waits to restart a singleton that has failed, or has restarted it.
struct backing_off {
  origin from;
  term name;
  token grant;
  bool waits = true;
  std::uint64_t failures = 0; ///< in a row
  std::string reason;

  [[nodiscard]] static std::uint64_t level() { return 1; }
  void fields(auto& archive) { archive(from, name, grant, waits, failures, reason); }
};

/// `erase` is a stop that also erases the singleton's cell, in the entry of its end.
/// C20: `hold` ends the instance, and lets callers and alarms wait until a `release`, another
/// order, or the end of `hold_ms`. `redefine` replaces the definition, and restarts an instance
/// that needs it.
enum class control_action : std::uint8_t {
  stop,
  restart,
  move,
  lift_quarantine,
  erase,
  hold,
  release,
  redefine,
};

/// Counted from the end of the instance, or from the latest `hold` after that.
inline constexpr std::uint64_t hold_ms = 30'000;
/// The `singleton_report::problem` of a singleton that is held.
inline constexpr std::string_view held_problem =
  "an operator holds it to change its state; if that command has died, run it again, or let the "
  "singleton go on as it is with paxtor singleton lift";

/// An operator's order for one singleton. The reply is the singleton as the order has left it.
struct control {
  using reply = control_report;

  origin from;
  term name;
  control_action action = control_action::stop;
  std::string node; ///< where it moves to
  /// Only for `erase`. It is then refused as `busy` while the singleton has a host, and as
  /// `conflict` if the cell has another version. 0: there must be no cell.
  std::optional<std::uint64_t> if_version{};
  /// For `redefine`. A `hold` needs its type, if the key may have neither a record nor a cell.
  std::optional<singleton_spec> spec{};
  [[nodiscard]] bool repeatable() const {
    return action == control_action::move || action >= control_action::hold;
  }
  [[nodiscard]] std::uint64_t level() const {
    return action >= control_action::hold || if_version || spec ? hold_level : 1;
  }
  [[nodiscard]] static bool needs_operator() { return true; }
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) {
    archive(from, name, action, node, unless_default{if_version}, unless_default{spec});
  }
};

/// One step of a pass over all singletons that moves them from fuller hosts to emptier ones.
struct rebalance {
  using reply = rebalance_report;

  origin from;
  /// It begins no move while this many are under way in the cluster.
  std::uint64_t max_moving = 1;
  /// The canonical text of the last name that the step before has looked at; empty: a new pass.
  std::string after;
  /// From `spared_plain_level` on, it moves and counts only types that `allows_rebalance`, and each
  /// move is an offer.
  bool spares_plain = false;

  [[nodiscard]] static bool repeatable() { return true; }
  [[nodiscard]] static std::uint64_t level() { return 1; }
  [[nodiscard]] static bool needs_operator() { return true; }
  [[nodiscard]] static std::string summary() { return "rebalance the singletons"; }
  void fields(auto& archive) { archive(from, max_moving, after, unless_default{spares_plain}); }
};

/// Changes the cell of a key, wholly or not at all. The writer must own the key where the command
/// stands in the log (C1). Refusals: `not_owner`; `busy` (an operator's, while the key has an
/// owner); `conflict` (`if_version`); `full` (the quota, or a disk); `invalid` (too large).
///
/// The log may have two saves of one session in either order (R1). A singleton's host therefore has
/// one under way at a time (C3). Of a lock holder's saves that `replace`, the later one stays.
struct save {
  using reply = save_report;

  origin from;
  state_kind kind = state_kind::singleton;
  term key;
  /// The writer. A singleton's host gives its token, a lock's holder its actor.
  token grant{};
  local_actor_id actor{};
  /// The writer is nobody's owner: it imports, repairs or erases.
  bool by_operator = false;
  /// If set, the cell must have this version. 0: there must be no cell.
  std::optional<std::uint64_t> if_version{};
  /// All parts that `parts` does not name are erased. Otherwise they stay.
  bool replace = false;
  /// An empty blob erases the part. A cell without parts and times ceases to exist (C7).
  cell_parts parts{};
  /// As in `cell`. Each save sets all three. They are 0 for a lock.
  std::uint64_t schema = 0;
  std::uint64_t alarm_ms = 0;
  std::uint64_t tidy_ms = 0;
  /// Only in an operator's save for a singleton: `stored_state::type` and `stored_state::spec`.
  /// If the cell exists, an empty one stays as it is.
  std::string type{};
  blob spec{};
  /// Only in such a save, too: `stored_state::stopped`. Unset: it stays as it is.
  std::optional<bool> stopped{};
  /// D5: the least room on any voter's disk. The leader sets it. Below level 2 it is ignored.
  disk_room room = disk_room::enough;
  /// As in `cell`. Each save sets or removes it.
  std::optional<cell_extension> extension{};
  /// C18: the bytes that durable messages will free because of this save, here or in other cells.
  /// So much of its growth is allowed in a full cluster. Below level 3 it is ignored.
  std::uint64_t credit = 0;

  /// A strict holder keeps its lock when its session is lost, and may save in the next one.
  [[nodiscard]] bool repeatable() const { return actor.valid() && replace && !if_version; }
  [[nodiscard]] const term* overwritten_key() const { return actor.valid() ? &key : nullptr; }
  [[nodiscard]] std::uint64_t level() const { return extension ? extended_cells_level : 1; }
  [[nodiscard]] local_actor_id owning_actor() const { return actor; }
  void own_by(local_actor_id caller) { actor = caller; }
  [[nodiscard]] bool needs_operator() const { return by_operator; }
  /// C19: it only erases answers, in a singleton that does not run.
  [[nodiscard]] bool is_hosts_work() const;
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) {
    archive(from, kind, key, grant, actor, by_operator, if_version, replace, parts, schema,
            alarm_ms, tidy_ms, unless_default{type}, unless_default{spec}, unless_default{stopped},
            unless_default{room}, unless_default{extension}, unless_default{credit});
  }
};

/// An operator sets the quota of all cells. If they are larger already, they can only shrink (C7).
struct set_quota {
  using reply = cluster_counts;

  origin from;
  std::uint64_t bytes = first_quota;

  [[nodiscard]] static bool repeatable() { return true; }
  [[nodiscard]] std::uint64_t level() const {
    return bytes > max_memory_quota ? stored_cells_level : 1;
  }
  [[nodiscard]] static bool needs_operator() { return true; }
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) { archive(from, bytes); }
};

/// S6: tells the history that the leader has admitted or refused an operator's call. It changes
/// nothing else. Only a leader proposes it.
struct record_call {
  node_id node;
  /// The operator that the node's certificate names. Empty: none, so the call was refused.
  std::string operator_name;
  std::string summary;
  /// Of a refused call: the subject of the node's certificate, if it is known. No rule reads it.
  std::string certificate_name{};

  [[nodiscard]] static std::uint64_t level() { return 1; }
  void fields(auto& archive) {
    archive(node, operator_name, summary, unless_default{certificate_name});
  }
};

/// An operator erases a put-once entry. It is refused as `conflict` if the entry exists, but
/// differs from a condition that is set, and as `busy` if an actor of another node owns it.
struct erase_entry {
  using reply = erase_report;

  origin from;
  std::string bucket;
  term key;
  /// Canonical JSON; empty: any value. Numbers that are equal match.
  std::string if_value{};
  std::optional<std::uint64_t> if_since{};

  [[nodiscard]] bool repeatable() const { return if_since.has_value(); }
  [[nodiscard]] static std::uint64_t level() { return 1; }
  [[nodiscard]] static bool needs_operator() { return true; }
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) { archive(from, bucket, key, if_value, if_since); }
};

/// R9: the code of this singleton has crashed, and its host's process is about to end. This is no
/// proof of that end, so it frees nothing.
struct singleton_crashed {
  /// It is empty. The host waits for it only to know that the report is in the log.
  using reply = control_report;

  origin from;
  term name;
  token grant;

  [[nodiscard]] static std::uint64_t level() { return crash_report_level; }
  void fields(auto& archive) { archive(from, name, grant); }
};

/// Notes that a backup has been written, so that monitoring can tell its age. No rule reads it.
struct record_backup {
  using reply = cluster_counts;

  origin from;

  [[nodiscard]] static bool repeatable() { return true; }
  [[nodiscard]] static std::uint64_t level() { return backup_time_level; }
  [[nodiscard]] static bool needs_operator() { return true; }
  [[nodiscard]] static std::string summary() { return "record a backup"; }
  void fields(auto& archive) { archive(from); }
};

/// C17: puts an operator's order about a singleton's messages into the history of its key. The
/// operator's program sends it before it carries the order out. A host *reports* with it an
/// outcome that no handler hears. No rule reads it.
struct record_order {
  /// It is empty.
  using reply = control_report;
  /// The text of a report begins so.
  static constexpr std::string_view report_prefix = "report that ";
  /// The history of this key has a copy of each report of a refusal.
  static constexpr std::string_view refusals_key = R"("paxtor.refusals")";

  origin from;
  term key;
  /// As in "drop 2 messages: (refund) to "bank"".
  std::string order;

  [[nodiscard]] static std::uint64_t level() { return message_orders_level; }
  [[nodiscard]] static bool needs_operator() { return true; }
  [[nodiscard]] bool is_hosts_work() const { return order.starts_with(report_prefix); }
  [[nodiscard]] std::string summary() const;
  void fields(auto& archive) { archive(from, key, order); }
};

/// R22: moves that the leader has chosen to even out the hosts. Only a leader proposes it. It does
/// nothing if the hosts have changed, or another step was applied, after the entry `planned_at`.
struct balance_step {
  static constexpr std::size_t max_moves = 64;

  struct move {
    term name;
    token grant;
    session_id target;
    void fields(auto& archive) { archive(name, grant, target); }
  };

  index planned_at;
  std::vector<move> moves;
  /// How many hosts the plan has left out, for example because they keep crashing.
  std::uint64_t left_out = 0;

  [[nodiscard]] static std::uint64_t level() { return balance_level; }
  void fields(auto& archive) { archive(planned_at, moves, left_out); }
};

/// R22: the instance stays on its host, and the nodes that have let go of it are told so. Without
/// `offer`, it only tells them again: a node has let go after the offer was declined.
struct move_declined {
  origin from;
  term name;
  token grant;
  index offer;
  std::string reason; ///< for people

  [[nodiscard]] static std::uint64_t level() { return offer_level; }
  void fields(auto& archive) { archive(from, name, grant, offer, reason); }
};

/// Append only: the position is the number in the log. A new command needs a new feature level.
using command =
  std::variant<open_session, close_session, expire_session, acquire, withdraw, owner_exited,
               resolve, forget, started, start_failed, singleton_exited, put, certify_end, drain,
               reap, set_level, advance_clock, backing_off, control, rebalance, save, set_quota,
               record_call, erase_entry, singleton_crashed, record_backup, record_order,
               balance_step, move_declined>;

template <class Command>
concept has_reply = requires {
  typename Command::reply;
};

/// True if `what` is within all bounds and well formed. Else sets `why` (one line).
[[nodiscard]] bool validate(const command& what, std::string& why);

/// The session that a command comes from; null for those that open or end one, or reap. `Command`:
/// `command`, const or not.
template <class Command>
[[nodiscard]] auto* origin_of(Command& what) {
  using found = std::conditional_t<std::is_const_v<Command>, const origin, origin>;
  return std::visit(
    [](auto& x) -> found* {
      if constexpr (requires { x.from; })
        return &x.from;
      else
        return nullptr;
    },
    what);
}

/// V1: the command's `level()`, or 0.
template <class Command>
[[nodiscard]] std::uint64_t level_of(const Command& cmd) {
  if constexpr (requires { cmd.level(); })
    return cmd.level();
  else
    return 0;
}

/// V1: below this level no agent sends the command, no leader proposes it, and no machine applies
/// it.
[[nodiscard]] std::uint64_t level_needed(const command& cmd);

/// S6: the `summary()` of a command or request that is an operator's call when the node named
/// `sender` makes it. Otherwise empty.
template <class Request>
[[nodiscard]] std::string operator_call_of(const Request& request, std::string_view sender) {
  if constexpr (requires { request.needs_operator(sender); })
    return request.needs_operator(sender) ? request.summary() : std::string{};
  else if constexpr (requires { request.needs_operator(); })
    return request.needs_operator() ? request.summary() : std::string{};
  else
    return {};
}

/// The same for the alternative that a variant holds.
template <class... Requests>
[[nodiscard]] std::string operator_call_of(const std::variant<Requests...>& request,
                                           std::string_view sender) {
  return std::visit([sender](const auto& x) { return operator_call_of(x, sender); }, request);
}

/// The error text for a command that needs a higher level than the one in force.
[[nodiscard]] std::string describe_low_level(std::uint64_t needed, std::uint64_t in_force);

/// The end of the error for a name that is taken by a session with this ttl.
[[nodiscard]] std::string describe_expiry(std::chrono::milliseconds ttl);

/// The command's `repeatable()`, or false.
[[nodiscard]] bool is_repeatable(const command& cmd);

/// The command's `overwritten_key()`, or null. It points into `cmd`.
[[nodiscard]] const term* overwritten_key(const command& cmd);

/// The command's `owning_actor()`. Not valid() if it has none.
[[nodiscard]] local_actor_id owning_actor(const command& cmd);

/// Calls the command's `own_by`, if it has one.
void own_by(command& cmd, local_actor_id actor);

/// How many owners it can take away from one key at most, those that hold it and those that wait.
[[nodiscard]] std::uint64_t most_ended(const command& what);

/// As the templates of base/codec.hpp, which would be instantiated anew by everybody who asks.
[[nodiscard]] std::string encode(const command& what);
[[nodiscard]] bool decode(std::string_view bytes, command& out);

/// A spec as a cell keeps it. `decode` also checks its bounds.
[[nodiscard]] std::string encode(const singleton_spec& spec);
[[nodiscard]] bool decode(std::string_view bytes, singleton_spec& out);

/// S6: whether a node that hosts singletons may send it, although it is an operator's call.
[[nodiscard]] bool is_hosts_work(const command& request);

} // namespace paxtor::registry
