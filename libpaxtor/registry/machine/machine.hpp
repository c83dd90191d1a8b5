#pragma once

/// \file
/// The registry: the state machine that the log drives. Deterministic: the same entries give the
/// same state, answers and effects on every replica.

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/cells/cell_section.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/key_prefix.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

struct balance_view;

/// Questions that change nothing, each with the type of its answer.
struct query_get {
  using reply = std::optional<stored_entry>;
  std::string bucket;
  term key;
  void fields(auto& archive) { archive(bucket, key); }
};
/// As list_options says; `after`: a key's canonical text, only later ones.
struct query_entries {
  using reply = entry_list;
  std::string bucket{};
  std::string prefix{};
  std::string after{};
  std::uint64_t limit = 100;
  void fields(auto& archive) { archive(bucket, prefix, after, limit); }
};
struct query_locks {
  using reply = lock_list;
  std::string prefix{};
  std::string node{};
  bool waited = false;
  std::string after{};
  std::uint64_t limit = 100;
  void fields(auto& archive) { archive(prefix, node, waited, after, limit); }
};
struct query_names {
  using reply = name_list;
  std::string prefix{};
  std::string node{};
  std::string after{};
  std::uint64_t limit = 100;
  void fields(auto& archive) { archive(prefix, node, after, limit); }
};
/// R7: who holds the key, since which token, who waits.
struct query_why {
  using reply = lock_report;
  term key;
  void fields(auto& archive) { archive(key); }
};
/// R13: only the holders of a key. The leader then tells this observer of the next change.
struct query_holders {
  using reply = lock_report;
  term key;
  /// Unique on its node.
  std::uint64_t observer = 0;
  void fields(auto& archive) { archive(key, observer); }
};
/// Sessions: name, node, types, how many locks, waits and singletons.
struct query_members {
  using reply = member_list;
  std::uint64_t limit = 1000;
  void fields(auto& archive) { archive(limit); }
};
/// Where a name is, without starting it.
struct query_name {
  using reply = std::optional<singleton_report>;
  term name;
  /// R23: asks for `singleton_table::twin_of` instead. A voter of 0.9.0 skips this field, so a
  /// report of `name` itself means none.
  std::optional<std::string> twin_of_type{};
  void fields(auto& archive) { archive(name, unless_default{twin_of_type}); }
};
/// Counts of all that the registry holds.
struct query_counts {
  using reply = cluster_counts;
  std::uint64_t unused = 0;
  /// Asks for a backup_part instead of the counts (session/voter/backup.hpp).
  std::optional<backup_cursor> backup{};
  [[nodiscard]] bool needs_operator() const { return backup.has_value(); }
  [[nodiscard]] static std::string summary() { return "download a backup"; }
  void fields(auto& archive) { archive(unused, unless_default{backup}); }
};
/// As event_options says. The registry knows the present alone, so it answers this and the next
/// with what it has; whoever keeps the past completes that (`is_of_the_past`).
struct query_events {
  using reply = event_list;
  std::string prefix{};
  std::uint64_t after_index = 0;
  std::uint64_t after_part = 0;
  std::uint64_t limit = 100;
  std::uint64_t after_number = 0;
  bool operators = false;
  void fields(auto& archive) {
    archive(prefix, after_index, after_part, limit, after_number, unless_default{operators});
  }
};
/// `since_ms`: see cluster::history, since 1970; 0: all.
struct query_history {
  using reply = key_history;
  term key;
  std::uint64_t since_ms = 0;
  std::uint64_t limit = 100;
  void fields(auto& archive) { archive(key, since_ms, limit); }
};
/// The cell of a key, with a page of its parts. One page holds a cell of up to 1 MiB. A lock's
/// cell may have another spelling of the key (R23).
struct query_state {
  using reply = std::optional<stored_state>;
  state_kind kind = state_kind::singleton;
  term key;
  /// `stored_state::next_part` of the page before.
  std::string next_part{};
  /// Not 0: asks for a smaller page.
  std::uint64_t page_bytes = 0;
  /// V1: every node is above this level. Tests show with it how a newer question is held back.
  [[nodiscard]] static std::uint64_t level() { return 1; }
  void fields(auto& archive) {
    archive(kind, key, unless_default{next_part}, unless_default{page_bytes});
  }
};
/// As list_options says. With parts, a page has about 1 MiB and at least one cell.
struct query_states {
  using reply = state_list;
  state_kind kind = state_kind::singleton;
  bool with_parts = false;
  std::string prefix{};
  std::string after{};
  std::uint64_t limit = 100;
  row_labels wanted{};
  /// With `with_parts`: only the value is needed.
  bool only_value = false;
  void fields(auto& archive) {
    archive(kind, with_parts, prefix, after, limit, unless_default{wanted},
            unless_default{only_value});
  }
};
/// The buckets whose name begins with `prefix`; `after` is a name.
struct query_buckets {
  using reply = bucket_list;
  std::string prefix{};
  std::string after{};
  std::uint64_t limit = 100;
  void fields(auto& archive) { archive(prefix, after, limit); }
};
/// D9: the next page of a feed. If that is current, the leader tells the follower of the next
/// change.
struct query_changes {
  using reply = feed_page;
  feed_filter filter{};
  feed_position from{};
  /// As `query_holders::observer`, and unlike those on its node.
  std::uint64_t follower = 0;
  /// Not 0: asks for a smaller page.
  std::uint64_t page_bytes = 0;
  /// The node returns `feed_position::shortcuts`, so a cell's row may come in parts. A node of
  /// 0.9.0 may send false.
  bool keeps_shortcuts = false;
  void fields(auto& archive) {
    archive(filter, from, follower, page_bytes, unless_default{keeps_shortcuts});
  }
};
/// Append only. A leader drops a question that it does not know, so a new one has a `level()`.
using query = std::variant<query_get, query_entries, query_why, query_members, query_name,
                           query_counts, query_locks, query_names, query_events, query_history,
                           query_state, query_states, query_buckets, query_holders, query_changes>;

[[nodiscard]] inline bool is_of_the_past(const query& what) {
  return std::holds_alternative<query_events>(what) || std::holds_alternative<query_history>(what);
}

/// V1: no agent asks the question below this level.
[[nodiscard]] inline std::uint64_t level_needed(const query& question) {
  return std::visit([](const auto& x) { return level_of(x); }, question);
}

/// The cursor if `what` asks for a part of a backup, else null.
[[nodiscard]] inline const backup_cursor* backup_cursor_of(const query& what) {
  const auto* counts = std::get_if<query_counts>(&what);
  return counts != nullptr && counts->backup ? &*counts->backup : nullptr;
}

/// Whether `answer` is of the type that the question wants: a peer may say anything.
[[nodiscard]] bool is_answer_to(const query& what, const report& answer);

/// The most that one answer lists.
inline constexpr std::uint64_t max_listed = 1000;
/// The most that one question about a list looks at, to find what fits.
inline constexpr std::uint64_t max_looked_at = 10000;

/// About how much work the answer is, in commands of one lock.
[[nodiscard]] std::uint64_t effort(const query& what);

/// What only the leader knows of a session, for `why` and `members`: microseconds.
struct silence {
  duration silent{0};
  /// Until it may be expired, if it stays silent.
  duration release_due_in{0};
  /// The ttl that the leader waits for.
  duration ttl{0};
  /// As in node_report.
  std::optional<std::chrono::milliseconds> clock_offset{};
  /// The actors for which lock_holder::unreachable is true.
  std::vector<std::uint64_t> unreachable_owners{};
};

using silences = std::map<session_id, silence>;

/// The cells of an image; none if it is below level 2, or malformed. The rows share its bytes.
[[nodiscard]] std::optional<cell_section> cells_of_image(const blob& image, bool with_rows);
/// D1: whether the image leaves cells to a store.
[[nodiscard]] bool needs_cell_store(const blob& image);

/// D1: where a registry has its cells.
struct cell_memory {
  /// Some cells are only in the store.
  bool stored = false;
  /// As in `cell_cache`.
  std::size_t unmerged_bytes = 0;
  std::size_t cached_bytes = 0;
  std::uint64_t reads = 0;
  /// D6: of the keys, stamps and sizes of all cells, wherever they are.
  std::uint64_t checksum = 0;
  /// D6: of the singletons that have a record, and their tokens.
  std::uint64_t singletons_checksum = 0;
};

/// The effort of anything that may read the cell store: too much for a thread that must not block.
inline constexpr std::uint64_t effort_of_reading = 1000;

/// With a store, every function may read it, and throw cell_store_error. The machine is of no use
/// after that. No function writes it.
///
/// I11 no key has more owners than one of them accepts; an owner's session is open, or expired with
/// a strict lock.
/// I12 a token granted now is larger than any granted before.
/// I13 nothing refers to an owner, a session or a key that has nothing: no residue (R6).
/// I14 each waiting request stands in the queue of each key that it waits for, in log order, and is
/// first in not all.
/// I15 the wait graph has no cycle (R3).
/// I65 who is still to be reaped (S5) has something left, and gets nothing more.
/// I55 what moves runs, and has room where it goes: names.hpp.
class machine {
public:
  explicit machine(cell_storage storage = {});
  ~machine();
  machine(machine&&) noexcept;
  machine& operator=(machine&&) noexcept;

  /// Applies the command at position `at`. REQUIRES: `at` is larger than any before.
  /// A command that is malformed, repeated, late or from a session that is not open changes nothing
  /// (R1).
  void apply(index at, const command& what, outcome& out);

  /// About how much work `apply` would have with it now, in commands of one lock.
  [[nodiscard]] std::uint64_t effort(const command& what) const;
  [[nodiscard]] std::uint64_t effort(const query& what) const;

  /// D2: the store has merged the snapshot with these cells. REQUIRES: its entries are applied.
  void on_merged(const cell_section& merged);
  /// Frees some memory if the cache is too large. Call it regularly.
  void trim_cache();
  [[nodiscard]] cell_memory cells_in_memory() const;
  /// The keys of stored rows that a `reap` is about to need at this time of day.
  [[nodiscard]] std::vector<std::string> rows_due(std::uint64_t unix_ms) const;

  /// A new epoch starts here (S2, S3).
  void begin_epoch(index at, ballot by, outcome& out);

  /// B1: applies a `begin` entry. A new cluster now grants the locks and starts the singletons that
  /// were asked for.
  void begin_granting(index at, outcome& out);

  /// V2: the log begins with entries of the build 19d7842. REQUIRES: nothing is applied yet.
  void expect_legacy_log();

  /// Makes this the state of a new cluster, at the newest level, which waits for its `begin` (B1).
  /// `shared_ttl_ms`: the old cluster's ttl. It counts only if that cluster was below level 2.
  void refound(std::uint64_t shared_ttl_ms = 0);

  [[nodiscard]] registry::standing standing() const;

  /// For people, as all that follows from it (I66): the leader's clock, as the log has it. Unix
  /// time in ms.
  void time_is(std::uint64_t unix_ms);
  /// The entry `at` named other voters: "a, b, c".
  void voters_are(index at, std::string names, outcome& out);
  /// False: outcomes have no events. The image does not differ.
  void tell_events(bool on);
  /// R13: while this is on, the machine collects the `key_number` of each lock whose holders may
  /// have changed. The image does not differ, and `restore` turns it off.
  void track_holders(bool on);
  [[nodiscard]] std::vector<std::uint64_t> take_changed_locks();
  /// D9: the same for the cells of singletons.
  void track_cells(bool on);
  [[nodiscard]] std::vector<std::uint64_t> take_changed_cells();

  /// R4: what `session` should know and may have missed since `watermark`, from state. nullopt: it
  /// is not open.
  [[nodiscard]] std::optional<effects_for> sync(session_id session, index watermark) const;

  /// The watermark of a session that has missed nothing; not valid() if the session is not open.
  [[nodiscard]] index last_effect(session_id session) const;

  [[nodiscard]] bool is_open(session_id session) const;
  [[nodiscard]] std::vector<session_opened> open_sessions() const;
  [[nodiscard]] ballot epoch() const;
  /// Acquires that wait for a lock.
  [[nodiscard]] std::uint64_t waiting() const;
  /// S5: an end, or a drain, left more than one entry does; `reap` goes on with it.
  [[nodiscard]] bool has_to_reap() const;
  [[nodiscard]] std::uint64_t reaped_at_once() const;
  /// R9, R14: a timer runs, so the leader should propose `advance_clock`.
  [[nodiscard]] bool needs_clock() const;
  /// C5: from this time of day on, the leader should propose a `reap` with its time. 0: never.
  [[nodiscard]] std::uint64_t next_wake_ms() const;
  /// C6: from this time on, a `reap` has receipts to erase. 0: never.
  [[nodiscard]] std::uint64_t next_receipt_expiry_ms() const;
  /// R22: it is valid until this machine changes.
  [[nodiscard]] balance_view balance() const;

  /// `silent` gives what the leader knows of each session; may be empty.
  [[nodiscard]] report ask(const query& what, const silences& silent = {}) const;
  /// The same of one question, with its own type of answer.
  template <class Query>
  [[nodiscard]] typename Query::reply ask(const Query& what, const silences& silent = {}) const {
    return std::get<typename Query::reply>(ask(query{what}, silent));
  }

  /// The image: everything, versioned. It reads all stored cells.
  [[nodiscard]] blob image() const;
  /// The image for a snapshot (L4): without the cells that the store has.
  [[nodiscard]] blob snapshot_image() const;
  /// Returns false, and changes nothing, if the image cannot be read, or needs a store and there is
  /// none. REQUIRES: the store is `store_fit::ready` for it.
  /// With `share`, cells refer to the image's bytes and keep all of them alive. That saves memory
  /// in a machine that lives no longer than the image anyway.
  [[nodiscard]] bool restore(const blob& image, bool share = false);
  /// `snapshot_image`, unless it has more than about `most_bytes`: then it gives up at that size.
  [[nodiscard]] std::optional<blob> image_within(std::size_t most_bytes) const;

  /// Full check of I11-I15, I55 and I65, for tests and the simulator: O(state). The cheap parts are
  /// checked after every command.
  void check_all() const;

  /// For checkers: the exclusive owner of a key, if any.
  struct holder {
    owner_id owner;
    token grant;
    ownership kind = ownership::bounded;
  };
  [[nodiscard]] std::optional<holder> holder_of(const term& key) const;
  /// True if nothing is held, waited for, hosted or open (R6). Cells and KV entries without an
  /// owner do not count, nor do singletons that wait for a host or for the end of a quarantine.
  [[nodiscard]] bool nothing_left() const;

private:
  struct impl;
  std::unique_ptr<impl> impl_;
};

} // namespace paxtor::registry
